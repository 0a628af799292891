"""Tests of the `kubectl get` columns: pod status, ages and selectors."""

from datetime import UTC, datetime, timedelta
from typing import Any

import pytest

from zktui.demo.apiserver.pod_printer import format_pod_restarts, format_pod_status
from zktui.demo.apiserver.tables import COLUMNS, build_table, format_selector
from zktui.demo.storage.resources import RESOURCES
from zktui.demo.storage.store import ObjectStore
from zktui.demo.storage.times import format_duration

DELETING_METADATA = {"deletionTimestamp": "2026-01-01T00:00:00Z"}


def make_pod(phase: str = "Running", metadata: Any = None, reason: str = "", **state: Any) -> dict[str, Any]:
    status: dict[str, Any] = {"phase": phase}
    if reason:
        status["reason"] = reason
    if state:
        status["containerStatuses"] = [{"name": "a", "ready": "running" in state, "state": state}]
    return {"metadata": {"name": "zk-0", **(metadata or {})}, "spec": {"containers": [{}]}, "status": status}


@pytest.mark.parametrize(
    ("pod", "expected"),
    [
        (make_pod("Pending"), "Pending"),
        (make_pod("Pending", waiting={"reason": "ContainerCreating"}), "ContainerCreating"),
        (make_pod(running={}), "Running"),
        (make_pod(waiting={"reason": "CrashLoopBackOff"}), "CrashLoopBackOff"),
        (make_pod(terminated={"reason": "Error", "exitCode": 1}), "Error"),
        (make_pod(terminated={"exitCode": 137}), "ExitCode:137"),
        (make_pod(terminated={"signal": 9}), "Signal:9"),
        (make_pod("Failed", reason="Evicted"), "Evicted"),
        (make_pod(metadata=DELETING_METADATA, running={}), "Terminating"),
        (make_pod("Failed", metadata=DELETING_METADATA, terminated={"reason": "Error"}), "Error"),
        (make_pod(metadata=DELETING_METADATA, reason="NodeLost"), "Unknown"),
    ],
)
def test_pod_status(pod: dict[str, Any], expected: str) -> None:
    assert format_pod_status(pod) == expected


def test_init_container_status_takes_precedence() -> None:
    pod = make_pod("Pending", waiting={"reason": "PodInitializing"})
    pod["spec"]["initContainers"] = [{}, {}]
    pod["status"]["initContainerStatuses"] = [{"state": {"terminated": {"exitCode": 0}}}, {"state": {"running": {}}}]
    assert format_pod_status(pod) == "Init:1/2"


def test_restarts_column_shows_time_since_last_restart() -> None:
    finished_at = (datetime.now(UTC) - timedelta(seconds=42)).strftime("%Y-%m-%dT%H:%M:%SZ")
    pod = make_pod(running={})
    pod["status"]["containerStatuses"][0].update(restartCount=2, lastState={"terminated": {"finishedAt": finished_at}})
    assert format_pod_restarts(pod) in ("2 (42s ago)", "2 (43s ago)")


@pytest.mark.parametrize(
    ("seconds", "expected"),
    [
        (0, "0s"),
        (119, "119s"),
        (121, "2m1s"),
        (599, "9m59s"),
        (600, "10m"),
        (3 * 3600, "3h"),
        (3 * 3600 + 60, "3h1m"),
        (47 * 3600, "47h"),
        (49 * 3600, "2d1h"),
        (9 * 86400, "9d"),
        (800 * 86400, "2y70d"),
        (-5, "<invalid>"),
    ],
)
def test_format_duration(seconds: float, expected: str) -> None:
    assert format_duration(seconds) == expected


@pytest.mark.parametrize(
    ("selector", "expected"),
    [
        ({"matchLabels": {"b": "2", "a": "1"}}, "a=1,b=2"),
        ({"app": "zk"}, "app=zk"),
        ({}, "<none>"),
        ({"matchExpressions": [{"key": "a", "operator": "In", "values": ["1", "2"]}]}, "a in (1,2)"),
    ],
)
def test_format_selector(selector: dict[str, Any], expected: str) -> None:
    assert format_selector(selector) == expected


@pytest.mark.parametrize(
    "resource", [resource for resource in RESOURCES if "list" in resource.verbs], ids=lambda resource: resource.key
)
def test_every_resource_builds_table_for_minimal_object(resource: Any) -> None:
    minimal: dict[str, Any] = {"metadata": {"name": "x", "resourceVersion": "1"}, "status": {"phase": "Bound"}}
    table = build_table(resource, [minimal], {"resourceVersion": "1"})
    assert len(table["rows"][0]["cells"]) == len(table["columnDefinitions"])
    assert "x" in table["rows"][0]["cells"]


def test_pdb_columns(store: ObjectStore) -> None:
    columns = [(name, cell) for name, _, cell in COLUMNS["poddisruptionbudgets.policy"]]
    budget = store.get("poddisruptionbudgets.policy", "default", "zk-pdb")
    cells = {name: cell(budget) for name, cell in columns}
    assert (cells["Min Available"], cells["Max Unavailable"], cells["Allowed Disruptions"]) == ("N/A", "1", 1)
