"""Tests that no command writes under --plan, --diff, --dry-run, --read-only or a broken config.toml.

Commands and their flags come from the real parser. Add a new command to `READ_COMMANDS`, `INTERACTIVE_COMMANDS` or
`WRITE_CASES` (write_cases.py). test_targets.py walks the `WRITE_CASES` too.
"""

import shutil
from collections.abc import Generator

import pytest

from tests.embedded.witness import WitnessedCluster, start_witnessed_cluster
from tests.embedded.write_cases import (
    COMMANDS,
    WRITE_CASES,
    WriteCase,
    expand_command_line,
    run_without_writes,
)
from tests.scenarios.cluster import CommandResult

PREVIEW_FLAGS = ("--plan", "--diff", "--dry-run")
BROKEN_CONFIG = '[[context]]\nname = "zktui-*"\nread-only = true\n'


def list_preview_flags(command: str) -> list[str]:
    """Return each way to ask a command for a preview, with every value of a flag that takes one."""
    flags = []
    for action in COMMANDS[command]._actions:
        for flag in sorted({*action.option_strings} & {*PREVIEW_FLAGS}):
            values = [value for value in action.choices or () if value != action.default]
            flags += [f"{flag}={value}" for value in values] or [flag]
    return flags


READ_COMMANDS = {
    *("completion", "incident", "logs", "man", "rbac", "report-fault", "runs", "status", "where"),
    *("rollout history", "rollout status"),
    *("znode diff", "znode du", "znode export", "znode find", "znode get", "znode grep", "znode ls"),
    *("znode stat", "znode tree", "znode watch", "znode whoami"),
}
STOPPING_COMMANDS = {
    *("maintain", "restart", "set-resources", "deploy", "drill process", "drill storage"),
    *("rollout restart", "rollout undo", "rollout resume", "rollout pause"),
}
"""These stop members or hold their update, so each must have --plan."""
INTERACTIVE_COMMANDS = {"", "demo", "serve"}
"""These open the screen, where only a key press changes anything. tests/ui covers their read-only mode."""


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Generator[WitnessedCluster]:
    folder = tmp_path_factory.mktemp("no-writes")
    (folder / "broken" / "zktui").mkdir(parents=True)
    (folder / "broken" / "zktui" / "config.toml").write_text(BROKEN_CONFIG)
    with start_witnessed_cluster(folder) as running:
        yield running


def assert_refused(case: WriteCase, result: CommandResult, cause: str) -> None:
    if case.skips_writes:
        assert result.code == 0 and "skipped" in result.out, result
        return
    refusal = result.err.strip().splitlines()[-1]
    assert result.code != 0 and "read-only" in refusal and "--help" not in refusal, result
    assert cause in refusal, result
    assert cause == "--read-only" or "--read-only" not in refusal, result


@pytest.mark.smoke
@pytest.mark.sample
def test_every_command_is_classified() -> None:
    write_commands = {case.command for case in WRITE_CASES}
    assert sorted([*READ_COMMANDS, *INTERACTIVE_COMMANDS, *write_commands]) == sorted(COMMANDS)
    assert {command for command in COMMANDS if list_preview_flags(command)} <= write_commands
    assert {command for command in COMMANDS if "--plan" in list_preview_flags(command)} >= STOPPING_COMMANDS


@pytest.mark.sample
@pytest.mark.parametrize("case", WRITE_CASES, ids=str)
def test_guarded_command_writes_nothing(cluster: WitnessedCluster, case: WriteCase) -> None:
    shutil.rmtree(cluster.folder / "state", ignore_errors=True)
    argv = expand_command_line(cluster, str(case))
    with case.prepare(cluster):
        for flag in list_preview_flags(case.command):
            preview = run_without_writes(cluster, [*argv, flag])
            assert preview.code == 0 and preview.out, (flag, preview)
        assert_refused(case, run_without_writes(cluster, [*argv, "--read-only"]), "--read-only")
        broken = run_without_writes(cluster, argv, XDG_CONFIG_HOME=str(cluster.folder / "broken"))
        assert_refused(case, broken, "config.toml line 3")

        # Without a guard the same arguments must write, or the checks above prove nothing.
        znodes = cluster.dump_znodes()
        unguarded = cluster.run(argv)
        assert cluster.writes or cluster.dump_znodes() != znodes, unguarded
