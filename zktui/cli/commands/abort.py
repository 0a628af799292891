"""`zktui abort`: end an unfinished run."""

from __future__ import annotations

import argparse
from typing import TYPE_CHECKING

from zktui.cli.commands import resume

if TYPE_CHECKING:
    from zktui.config.settings import Settings

RANK = 100
HELP = "end an unfinished run, and name the nodes that it leaves cordoned"
EXAMPLES = ("", "--yes")
add_flags = resume.add_takeover_flags


def run(args: argparse.Namespace, settings: Settings) -> int:
    return resume.resume_or_abort(args, settings, abort=True)
