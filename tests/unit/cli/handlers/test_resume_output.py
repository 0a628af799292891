"""What `zktui resume` and `zktui abort` print before they ask for confirmation."""

import pytest

from tests.snapshots.unfinished_runs import ABORTED, make_world
from zktui.cli.handlers import resume
from zktui.cli.handlers.resume import ResumeRequest, run_resume
from zktui.cli.handlers.unfinished import UnfinishedOverview
from zktui.maintenance.model.options import NO_HOLD, OptionChanges
from zktui.util.errors import EXIT_FAILED, EXIT_OK


@pytest.mark.parametrize(
    "resume_request",
    [ResumeRequest(), ResumeRequest(changes=OptionChanges(NO_HOLD)), ResumeRequest(abort=True)],
    ids=["resume", "changed hold", "abort"],
)
async def test_declined_confirmation(tmp_path, monkeypatch, capsys, snapshot, resume_request):
    async def read_overview(session):
        return UnfinishedOverview(session.context, (ABORTED,))

    async def read_line():
        return "no"

    monkeypatch.setattr(resume, "read_overview", read_overview)
    monkeypatch.setattr(resume, "read_line", read_line)
    monkeypatch.setattr(resume, "is_interactive", lambda: True)
    assert await run_resume(make_world().make_session(tmp_path), resume_request) == EXIT_FAILED
    out = capsys.readouterr().out
    assert out.count(ABORTED.next_step) == (resume_request == ResumeRequest()), "only if it still applies"
    assert out == snapshot


@pytest.mark.parametrize("output", ["text", "jsonl"])
async def test_without_a_run_only_text_output_goes_to_stdout(tmp_path, monkeypatch, capsys, output):
    async def read_overview(session):
        return UnfinishedOverview(session.context, ())

    monkeypatch.setattr(resume, "read_overview", read_overview)
    assert await run_resume(make_world().make_session(tmp_path), ResumeRequest(output=output)) == EXIT_OK
    captured = capsys.readouterr()
    assert (bool(captured.out), bool(captured.err)) == (output == "text", output == "jsonl")
