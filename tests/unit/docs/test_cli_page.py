"""Tests that docs/reference/cli.md is current and complete."""

import argparse
import re

from tests.unit.docs.cli_page import render_page
from tests.unit.docs.pages import ROOT
from zktui.cli.arguments import get_options, get_subcommands
from zktui.cli.parser import build_parser

PAGE_PATH = ROOT / "docs" / "reference" / "cli.md"


def test_page_is_current() -> None:
    assert PAGE_PATH.read_text() == render_page(), "run `make docs`"


def test_every_visible_flag_is_listed_under_its_command_or_a_parent() -> None:
    _, *parts = re.split(r"^#+ (Global options|Exit codes|zktui .*)\n", render_page(), flags=re.MULTILINE)
    sections = dict(zip(parts[::2], parts[1::2], strict=True))

    def check(parser, inherited: str) -> None:
        for command in get_subcommands(parser).values():
            text = inherited + sections[command.prog]
            listed = set(re.findall(r"-[\w-]+", " ".join(re.findall(r"^\| `(.*?)` \|", text, re.MULTILINE))))
            options = get_options(command)
            hidden = {flag for flag, action in options.items() if action.help == argparse.SUPPRESS}
            assert options.keys() - listed == hidden, command.prog
            check(command, text)

    check(build_parser(), sections["Global options"])
