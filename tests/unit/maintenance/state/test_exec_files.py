"""The names and modes of the files of --exec, and the command that is stored for a resume."""

import os
import stat
from pathlib import Path

import pytest

from zktui.maintenance.model.options import ExecCommand
from zktui.maintenance.state.exec_files import (
    create_private_file,
    get_output_path,
    get_status_path,
    load_command,
    remove_resume_files,
    save_command,
)
from zktui.maintenance.state.journal import get_journal_path, iter_journals

RUN = "20260101-000000-abcd"
ODD_NAMES = ("node-1", "a" * 253, "a" * 252 + "b", "../../up", "a/b", "a_b", "a b", "nöde", "\0", "\udcff", "x.jsonl")


def test_every_node_name_gets_its_own_file_beside_the_journal(tmp_path: Path) -> None:
    paths = [get_output_path(tmp_path, RUN, name, attempt) for name in ODD_NAMES for attempt in (1, 2)]
    for path in (*paths, *map(get_status_path, paths)):
        os.close(create_private_file(path))
    assert len(list(get_journal_path(tmp_path, RUN).parent.iterdir())) == 4 * len(ODD_NAMES)
    assert list(iter_journals(tmp_path)) == []


def test_run_id_from_the_cluster_cannot_select_another_file(tmp_path: Path) -> None:
    save_command(tmp_path, RUN, ExecCommand("true"))
    for run_id in (f"../runs/{RUN}", "*", f"{RUN}\0"):
        assert load_command(tmp_path, run_id).template == ""
        remove_resume_files(tmp_path, run_id)
    assert load_command(tmp_path, RUN).template == "true"


@pytest.mark.parametrize("template", ["echo {node}", "echo 'ü'\necho two\n", "echo \udcff"], ids=ascii)
def test_stored_command_is_private_and_loads_unchanged(tmp_path: Path, template: str) -> None:
    save_command(tmp_path, RUN, ExecCommand("an earlier, longer command"))
    save_command(tmp_path, RUN, ExecCommand(template))
    assert load_command(tmp_path, RUN) == ExecCommand(template)
    (path,) = (tmp_path / "runs").iterdir()
    assert (stat.S_IMODE(path.stat().st_mode), stat.S_IMODE(path.parent.stat().st_mode)) == (0o600, 0o700)


def test_command_of_another_user_is_not_loaded(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    save_command(tmp_path, RUN, ExecCommand("true"))
    monkeypatch.setattr(os, "getuid", lambda: tmp_path.stat().st_uid + 1)
    assert load_command(tmp_path, RUN).template == ""


def test_only_output_and_other_runs_outlast_a_run(tmp_path: Path) -> None:
    for run_id in (RUN, "other"):
        save_command(tmp_path, run_id, ExecCommand("true"))
        output = get_output_path(tmp_path, run_id, "node-1", 1)
        output.touch()
        get_status_path(output).touch()
    remove_resume_files(tmp_path, RUN)
    names = sorted(path.name for path in (tmp_path / "runs").iterdir())
    assert names == [f"{RUN}.node-1.1.log", "other.command", "other.node-1.1.log", "other.node-1.1.status"]
