"""--yes is accepted wherever a znode changes, and a report lists it in place of what it implies."""

import pytest
from msgspec.structs import replace

from zktui.cli.commands.maintain import build_request
from zktui.cli.handlers.maintain import resolve_options
from zktui.cli.parser import build_parser
from zktui.maintenance.state.journal_metadata import format_given_flags, options_to_json


@pytest.mark.parametrize(
    "command",
    ["set /a x", "create /a", "rm /a", "acl /a --set world:anyone:r", "cp /a /b", "mv /a /b", "import /a file", "undo"],
)
@pytest.mark.parametrize("flag", ["--yes", "-y"])
def test_every_changing_znode_command_accepts_yes(command, flag):
    assert build_parser().parse_args(["znode", *command.split(), flag]).yes


@pytest.mark.parametrize(
    "flags",
    [
        "--yes",
        "--yes --hold=ask",
        "--yes --hold=90s --acknowledge=no-budget",
        "--acknowledge=elections --acknowledge=budget-never --hold=0s",
        "--until=rebooted",
        "--until=rebooted --hold=ask",
        "",
    ],
)
def test_report_lists_the_options_as_they_were_given(flags):
    request = build_request(build_parser().parse_args(["maintain", "node-1", *flags.split()]))
    options = resolve_options(replace(request, plan_only=True), 1)
    assert sorted(format_given_flags(options_to_json(options))) == sorted(set(flags.split()) - {"--until=rebooted"})
