"""`zktui status --explain` shows how each workload was classified, and why."""

import json
from pathlib import Path

import pytest

from tests.ui.fakes import FakeWorld
from tests.unit.cli.handlers.status_helpers import make_session
from tests.unit.cli.terminals import use_terminal
from zktui.cli.handlers.status import run_status
from zktui.core.interfaces.deltas import Reset, SourceKind
from zktui.core.kube.overrides import Override, OverrideRule, OverrideValue
from zktui.util.errors import NoEnsembleError


def extract_section(text: str, title: str) -> str:
    """Return the text from the title to the next blank line, with whitespace collapsed."""
    return " ".join(text.partition(f"{title}\n")[2].partition("\n\n")[0].split())


async def test_explain_classifies_each_workload(tmp_path, capsys, monkeypatch) -> None:
    use_terminal(monkeypatch, columns=80)
    world = FakeWorld()
    world.set_ensemble()
    override = Override(zookeeper=OverrideValue(True, "config.toml line 3: zookeeper = true"))
    rules = (
        OverrideRule(("deployment/nope",), override),
        OverrideRule(("nope",), override, context="another"),
        OverrideRule(("deployment/web",), override),
    )
    assert await run_status(make_session(world, tmp_path, *rules), explain=True) == 0
    out = capsys.readouterr().out
    assert max(map(len, out.partition("Detected as")[2].splitlines())) <= 80
    servers = extract_section(out, "Detected as ZooKeeper servers:")
    assert "statefulset/zk, container" in servers and "zk-0: srvr" in servers
    assert "data deployment/coordination, container main annotation zktui/zookeeper=true" in servers
    assert "annotation zktui/client-port=21x: expected a port from 1 to 65535" in servers
    near_misses = extract_section(out, "possibly related to ZooKeeper:")
    assert near_misses == "data deployment/broker: image apache/kafka:3.6 runs kafka-server-start"
    others = extract_section(out, "Unrelated to ZooKeeper:")
    assert others == "data deployment/shop, data deployment/web"
    assert extract_section(out, "match no workload:") == override.sources[0]
    assert "deployment/job" not in out


async def test_explain_document_only_adds_workloads(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    world = FakeWorld()
    world.set_ensemble()
    session = make_session(world, tmp_path)
    await run_status(session, "json")
    plain = json.loads(capsys.readouterr().out)
    await run_status(session, "json", explain=True)
    explained = json.loads(capsys.readouterr().out)
    workloads = {workload["name"]: workload for workload in explained.pop("workloads")}
    assert explained == plain
    assert {name for name, workload in workloads.items() if workload["zookeeper"]} == {"zk", "coordination"}
    assert "image nginx:1.27" in workloads["web"]["why"][0]
    assert workloads["zk"]["pods"][0]["ensemble"] == "zk"
    assert workloads["zk"]["pods"][0]["myidKnownBy"] in ("server", "line")


async def test_explain_gives_reasons_when_no_ensemble_is_found(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("zktui.readers.waits.FIRST_POLL_TIMEOUT", 0.05)
    world = FakeWorld()
    for kind in (SourceKind.NODES, SourceKind.PODS, SourceKind.STATEFULSETS, SourceKind.BUDGETS):
        world.store.apply((Reset(kind, (), world.clock.now()),))
    with pytest.raises(NoEnsembleError, match="zktui status --explain"):
        await run_status(make_session(world, tmp_path), explain=True)
    assert "deployment/broker: image apache/kafka:3.6 runs" in capsys.readouterr().out


async def test_explain_reports_forbidden_pod_list(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    world = FakeWorld()
    world.set_ensemble()
    await run_status(make_session(world, tmp_path, forbidden=True), explain=True)
    assert "pods is forbidden" in capsys.readouterr().out
    await run_status(make_session(world, tmp_path, forbidden=True), "json", explain=True)
    assert json.loads(capsys.readouterr().out)["workloads"] is None
