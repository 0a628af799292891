"""`zktui report-fault`: what a bug report needs, ready to paste."""

from __future__ import annotations

import argparse
import re
from collections.abc import Iterator
from typing import TYPE_CHECKING

from zktui.cli.arguments import Parser, positive
from zktui.util import terminal
from zktui.util.errors import EXIT_OK

if TYPE_CHECKING:
    from zktui.config.settings import Settings

RANK = 190
HELP = "print versions and the last faults for a bug report"
MORE = "Of each fault it prints the type and the place in the code, never the message, which may quote your data."
EXAMPLES = ("", "--last 10")


def add_flags(target: Parser) -> None:
    target.add_argument("--last", type=positive, default=3, metavar="N", help="number of faults (default: 3)")


def run(given: argparse.Namespace, settings: Settings) -> int:
    from zktui.util.crash_report import format_versions

    files = sorted(settings.state_dir.glob("fault-*.txt"))[-given.last :]
    terminal.write_stdout(format_versions() + ("" if files else "\nNo fault is on record.\n"))
    for file in files:
        try:
            lines = list(outline(file.read_text("utf-8", "replace")))
        except OSError as error:
            lines = [f"can't be read: {error.strerror}"]
        terminal.write_stdout("\n".join(("", file.name, *lines, "")))
    return EXIT_OK


def outline(fault: str) -> Iterator[str]:
    """Only what has the form of a frame, or of a type right behind frames, is passed on; paths lose their beginning."""
    within = False
    if written := re.match(r"zktui [\w.+]+", fault):
        yield written[0]
    for line in fault.splitlines():
        bare = re.sub(r"^ *\| ", "", line)  # of a group of exceptions
        if frame := re.fullmatch(r'  File ".*?((?:[\w.-]+/)?[\w.-]+\.py)", line (\d+), in ([\w<>]+)', bare):
            within = True
            yield f"  {frame[1]}:{frame[2]} in {frame[3]}"
        elif within and (kind := re.match(r"[\w.]+", bare)):
            within = False
            yield kind[0]
