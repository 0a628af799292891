"""`zktui where`: what is unfinished, and what to do."""

from __future__ import annotations

import argparse
from typing import TYPE_CHECKING

from zktui.cli.arguments import Parser, add_output, add_place

if TYPE_CHECKING:
    from zktui.config.settings import Settings

RANK = 80
HELP = "list unfinished runs and cordoned nodes (exit 3 if any)"
EXAMPLES = ("", "-o json")


def add_flags(target: Parser) -> None:
    add_place(target)
    add_output(target)


def run(given: argparse.Namespace, settings: Settings) -> int:
    from zktui.cli.bootstrap import with_session
    from zktui.cli.handlers.where import where

    return with_session(settings, lambda session: where(session, given.output))
