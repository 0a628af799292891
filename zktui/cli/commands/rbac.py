"""`zktui rbac`: the roles of manifests/rbac.yaml, by what their holders do."""

from __future__ import annotations

import argparse
from typing import TYPE_CHECKING

from zktui.cli.arguments import Parser
from zktui.util import terminal
from zktui.util.errors import EXIT_OK

if TYPE_CHECKING:
    from zktui.config.settings import Settings

RANK = 140
HELP = "print the roles that zktui needs, for kubectl apply"
EXAMPLES = ("viewer | kubectl apply -f -", "operator | kubectl apply -f -")
ROLES = {
    "viewer": "zktui-view",
    "operator": "zktui-maintain",
    "mend": "zktui-mend",
    "check": "zktui-check",
    "deploy": "zktui-deploy",
    "drill": "zktui-drill",
}


def add_flags(target: Parser) -> None:
    target.add_argument(
        "role",
        nargs="?",
        choices=tuple(ROLES),
        help="viewer: look; operator: also maintain; mend, check, deploy and drill: what those commands need beside "
        "that (default: all)",
    )


def run(given: argparse.Namespace, settings: Settings) -> int:  # noqa: ARG001  # as every command's
    terminal.write_stdout(manifest(given.role))
    return EXIT_OK


def manifest(role: str | None = None) -> str:
    """One role with its comments, as it stands in the file; without a name all of them."""
    from zktui.operations.rollout.manifest import read_manifest

    text = read_manifest("rbac.yaml")
    if role is None:
        return text
    name = f"\n  name: {ROLES[role]}\n"
    return next(part for part in text.split("---\n") if name in part)
