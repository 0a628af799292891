"""`zktui rbac`: print the roles of manifests/rbac.yaml, selected by the user's task."""

import argparse

from zktui.cli.arguments import Parser
from zktui.util import terminal
from zktui.util.errors import EXIT_OK
lazy from zktui.config.settings import Settings
lazy from zktui.operations.rollout import manifest

HELP = "print the RBAC roles that zktui needs"
EXAMPLES = (
    "viewer | kubectl apply -f -  # Create the role for viewing",
    "operator | kubectl apply -f -  # Create the role for node maintenance",
)
ROLES = {
    "viewer": "zktui-view",
    "operator": "zktui-maintain",
    "mend": "zktui-mend",
    "check": "zktui-check",
    "deploy": "zktui-deploy",
    "drill": "zktui-drill",
}


def add_flags(parser: Parser) -> None:
    parser.add_argument(
        "role",
        nargs="?",
        choices=tuple(ROLES),
        help="role to print: viewer changes nothing in Kubernetes but can edit znodes, operator adds node "
        "maintenance, mend adds repairs, and check, deploy and drill add what those commands need (default: all)",
    )


def run(args: argparse.Namespace, settings: Settings) -> int:  # noqa: ARG001  # implements Command
    terminal.write_stdout(read_manifest(args.role))
    return EXIT_OK


def read_manifest(role: str | None = None) -> str:
    """Return the YAML of one role with its comments, or the whole file if `role` is None."""
    text = manifest.read_manifest("rbac.yaml")
    if role is None:
        return text
    name_line = f"\n  name: {ROLES[role]}\n"
    return next(part for part in text.split("---\n") if name_line in part)
