"""`zktui report-fault`: print the details that a bug report needs, ready to paste."""

import argparse
import re
from collections.abc import Iterator

from zktui.cli.arguments import Parser, parse_positive_int
from zktui.util import terminal
from zktui.util.errors import EXIT_OK
lazy from zktui.config.settings import Settings
lazy from zktui.util.bounded_read import read_regular_file
lazy from zktui.util.crash_report import format_versions

HELP = "print versions and recent crashes for a bug report"
MORE = "Prints the error type and stack of each crash. Error messages are omitted, because they may contain your data."
EXAMPLES = ("", "--last 10")


def add_flags(parser: Parser) -> None:
    parser.add_argument(
        "--last", type=parse_positive_int, default=3, metavar="N", help="number of crashes to show (default: 3)"
    )


def run(args: argparse.Namespace, settings: Settings) -> int:
    files = sorted(settings.state_dir.glob("fault-*.txt"))[-args.last :]
    terminal.write_stdout(format_versions() + ("" if files else "\nNo crashes recorded.\n"))
    for file in files:
        try:
            lines = list(summarize_crash(read_regular_file(file).decode("utf-8", "replace")))
        except OSError as error:
            lines = [f"cannot read this report: {error.strerror}"]
        terminal.write_stdout("\n".join(("", file.name, *lines, "")))
    return EXIT_OK


def summarize_crash(report: str) -> Iterator[str]:
    """Yield the version, stack frames and exception types of a crash report, and nothing else.

    A type is recognized only directly after frames. Paths are shortened to their last two parts.
    """
    in_traceback = False
    if version := re.match(r"zktui [\w.+]+", report):
        yield version[0]
    for line in report.splitlines():
        stripped = re.sub(r"^ *\| ", "", line)  # the prefix of lines in an exception group
        if frame := re.fullmatch(r'  File ".*?((?:[\w.-]+/)?[\w.-]+\.py)", line (\d+), in ([\w<>]+)', stripped):
            in_traceback = True
            yield f"  {frame[1]}:{frame[2]} in {frame[3]}"
        elif in_traceback and (error_type := re.match(r"[\w.]+", stripped)):
            in_traceback = False
            yield error_type[0]
