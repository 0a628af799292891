"""Credentials that expire during a maintenance, alone and together with other faults of the API connection."""

import json
import math
import random
import sys
import threading
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest
import yaml

from tests.chaos.faults import FaultStorm
from tests.deadline import CLUSTER_DEADLINE
from tests.scenarios.cluster import ScenarioCluster, has_tool
from tests.scenarios.fault_proxy import FaultProxy
from tests.scenarios.terminal import Terminal
from tests.scenarios.waits import list_replaced_members, wait_for_healthy

EXEC_API_VERSION = "client.authentication.k8s.io/v1"


def install_exec_plugin(kubeconfig: Path, seconds: int, *, reports_expiry: bool) -> None:
    """Give the user an exec plugin that issues a new token on each call, with its expiry if `reports_expiry`."""
    plugin = kubeconfig.with_name("plugin")
    expiry = f'"expirationTimestamp": "$(date -u -d "+{seconds} sec" +%FT%TZ)", ' if reports_expiry else ""
    status = f'{{{expiry}"token": "t$(date +%s%N)"}}'
    credential = f'{{"apiVersion": "{EXEC_API_VERSION}", "kind": "ExecCredential", "status": {status}}}'
    plugin.write_text(f"#!/bin/sh\ncat <<END\n{credential}\nEND\n")
    plugin.chmod(0o700)
    config: Any = yaml.safe_load(kubeconfig.read_text())
    config["users"][0]["user"] = {
        "exec": {"command": "./plugin", "apiVersion": EXEC_API_VERSION, "interactiveMode": "Never"}
    }
    kubeconfig.write_text(json.dumps(config))


@pytest.mark.parametrize(
    ("seconds", "reports_expiry"), [(5, True), (11, False)], ids=["expiry reported", "expiry unknown"]
)
def test_maintenance_survives_token_expiry(
    cluster: ScenarioCluster, folder: Path, seconds: int, reports_expiry: bool
) -> None:
    before = wait_for_healthy(cluster)
    victim = next(member for member in before["members"] if member["role"] == "follower")
    with FaultProxy(cluster.kubeconfig, folder / "proxy", token_lifetime=seconds) as proxy:
        install_exec_plugin(proxy.kubeconfig, seconds, reports_expiry=reports_expiry)
        result = cluster.zktui(
            "maintain", victim["node"], "--yes", "--dwell", "8s", "-o", "jsonl", KUBECONFIG=str(proxy.kubeconfig)
        )

    assert result.code == 0, result
    assert len(proxy.token_first_seen) > 1
    assert (proxy.find_requests(r"\[401\]") == []) is reports_expiry, "only an unknown expiry causes a 401"
    assert "HTTP 401" not in result.out
    state_files = [file for file in (cluster.folder / "state").rglob("*") if file.is_file()]
    assert state_files, "no journal was written"
    written = result.out + result.err + "".join(file.read_text() for file in state_files)
    assert not [token for token in proxy.token_first_seen if token.removeprefix("Bearer ") in written]
    assert list_replaced_members(before, wait_for_healthy(cluster)) == [victim["pod"]]


def test_maintenance_survives_token_expiry_throttling_and_gateway_restart(
    cluster: ScenarioCluster, folder: Path
) -> None:
    """From the eviction on, every request is throttled for a while. Then the gateway restarts."""
    before = wait_for_healthy(cluster)
    victim = next(member for member in before["members"] if member["role"] == "follower")
    storm = FaultStorm("429", 5.0, random.Random(1), "eviction", share=1.0)
    restart = threading.Timer(8.0, lambda: proxy.restart(2.0))

    def schedule_restart_on_eviction(line: str, _: bytes) -> None:
        if "eviction" in line and storm.started_at is None:
            restart.start()

    with FaultProxy(
        cluster.kubeconfig,
        folder / "proxy",
        on_request=schedule_restart_on_eviction,
        choose_fault=storm,
        token_lifetime=11,
    ) as proxy:
        install_exec_plugin(proxy.kubeconfig, 11, reports_expiry=False)
        result = cluster.zktui(
            "maintain", victim["node"], "--yes", "--dwell", "8s", "-o", "jsonl", KUBECONFIG=str(proxy.kubeconfig)
        )
        assert result.code == 0, result
        restart.join()

    assert proxy.find_requests(r"\[401\]")
    assert proxy.find_requests(r"eviction \[throttled\]")
    assert proxy.requests.index("[restarted]") < len(proxy.requests) - 1, "no request followed the restart"
    assert [line["status"] for line in result.json_lines()[-1:]] == ["done"]
    assert list_replaced_members(before, wait_for_healthy(cluster)) == [victim["pod"]]


@pytest.mark.skipif(not has_tool("tmux"), reason="tmux is not on the PATH")
def test_tui_shows_login_advice_and_recovers_after_login(cluster: ScenarioCluster, folder: Path) -> None:
    """The watches and the port-forwards stay open when the token expires, and the plugin is slow to fail."""
    wait_for_healthy(cluster)
    with FaultProxy(cluster.kubeconfig, folder / "proxy", token_lifetime=3600) as proxy:
        install_exec_plugin(proxy.kubeconfig, 3600, reports_expiry=False)
        plugin = proxy.kubeconfig.with_name("plugin")
        expired = folder / "expired"
        advice = "The session has expired. " * 5 + "Run sso login --profile my-company-production"
        failure_script = f"if [ -e {expired} ]; then sleep 3; echo '{advice}' >&2; exit 255; fi\ncat"
        plugin.write_text(plugin.read_text().replace("cat", failure_script, 1))
        environment = {**cluster.build_env(), "KUBECONFIG": str(proxy.kubeconfig)}
        with closing(Terminal([sys.executable, "-m", "zktui"], environment, folder, 80, 23)) as terminal:
            terminal.wait_for_text("quorum 3/3")
            expired.touch()
            proxy.token_first_seen.update(dict.fromkeys(proxy.token_first_seen, -math.inf))
            terminal.wait_for_text("(401)", "my-company-production")
            expired.unlink()
            terminal.wait_for_text("quorum 3/3", without="(401)", deadline=CLUSTER_DEADLINE)
            terminal.press("q")
            assert terminal.wait_for_exit() == 0
