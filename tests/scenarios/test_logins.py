"""Logins that end in the middle of a maintenance, and what else the way to the API server does meanwhile."""

from __future__ import annotations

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

from tests.chaos.faults import Storm
from tests.deadline import CLUSTER_DEADLINE
from tests.scenarios.cluster import Stage, has
from tests.scenarios.fault_proxy import Between
from tests.scenarios.terminal import Terminal
from tests.scenarios.waits import by_name, whole

VERSION = "client.authentication.k8s.io/v1"


def short_logins(kubeconfig: Path, seconds: int, *, told: bool) -> None:
    """Give its user a plugin that makes a new login each time, and says when it ends if `told`."""
    plugin = kubeconfig.with_name("plugin")
    end = f'"expirationTimestamp": "$(date -u -d "+{seconds} sec" +%FT%TZ)", ' if told else ""
    answer = f'{{"apiVersion": "{VERSION}", "kind": "ExecCredential", "status": {{{end}"token": "t$(date +%s%N)"}}}}'
    plugin.write_text(f"#!/bin/sh\ncat <<END\n{answer}\nEND\n")
    plugin.chmod(0o700)
    config: Any = yaml.safe_load(kubeconfig.read_text())
    config["users"][0]["user"] = {"exec": {"command": "./plugin", "apiVersion": VERSION, "interactiveMode": "Never"}}
    kubeconfig.write_text(json.dumps(config))


@pytest.mark.parametrize(("seconds", "told"), [(5, True), (11, False)], ids=["told", "untold"])
def test_a_maintenance_outlives_its_logins(stage: Stage, folder: Path, seconds: int, told: bool) -> None:
    before = whole(stage)
    victim = next(member for member in before["members"] if member["role"] == "follower")
    with Between(stage.kubeconfig, folder / "between", lasting=seconds) as between:
        short_logins(between.kubeconfig, seconds, told=told)
        ended = stage.zktui(
            "maintain", victim["node"], "--yes", "--dwell", "8s", "-o", "jsonl", KUBECONFIG=str(between.kubeconfig)
        )

    assert ended.code == 0, ended
    assert len(between.logins) > 1
    assert (between.came(r"\[401\]") == []) is told, "a login is renewed before its end where that is known"
    assert "HTTP 401" not in ended.out
    kept = [file for file in (stage.folder / "state").rglob("*") if file.is_file()]
    assert kept, "the journal"
    written = ended.out + ended.err + "".join(file.read_text() for file in kept)
    assert not [login for login in between.logins if login.removeprefix("Bearer ") in written]
    after = by_name(whole(stage))
    assert [name for name, member in by_name(before).items() if after[name]["uid"] != member["uid"]] == [victim["pod"]]


def test_a_maintenance_outlives_a_login_a_busy_server_and_a_gateway(stage: Stage, folder: Path) -> None:
    """From its eviction on every request is throttled for a while; then the gateway is started anew."""
    before = whole(stage)
    victim = next(member for member in before["members"] if member["role"] == "follower")
    storm = Storm("429", 5.0, random.Random(1), "eviction", share=1.0)
    restart = threading.Timer(8.0, lambda: between.restart(2.0))

    def evicts(line: str, _: bytes) -> None:
        if "eviction" in line and storm.since is None:
            restart.start()

    with Between(stage.kubeconfig, folder / "between", before=evicts, storm=storm, lasting=11) as between:
        short_logins(between.kubeconfig, 11, told=False)
        ended = stage.zktui(
            "maintain", victim["node"], "--yes", "--dwell", "8s", "-o", "jsonl", KUBECONFIG=str(between.kubeconfig)
        )
        assert ended.code == 0, ended
        restart.join()

    assert between.came(r"\[401\]")
    assert between.came(r"eviction \[throttled\]")
    assert between.asked.index("[restarted]") < len(between.asked) - 1, "it goes on after that"
    assert [line["status"] for line in ended.documents()[-1:]] == ["done"]
    after = by_name(whole(stage))
    assert [name for name, member in by_name(before).items() if after[name]["uid"] != member["uid"]] == [victim["pod"]]


@pytest.mark.skipif(not has("tmux"), reason="tmux is not on the PATH")
def test_the_screen_says_how_to_log_in_again_and_goes_on_afterwards(stage: Stage, folder: Path) -> None:
    """Its watches stay open when the login ends, and the plugin takes longer to fail than a member has to answer."""
    whole(stage)
    with Between(stage.kubeconfig, folder / "between", lasting=3600) as between:
        short_logins(between.kubeconfig, 3600, told=False)
        plugin = between.kubeconfig.with_name("plugin")
        expired = folder / "expired"
        advice = "The session has expired. " * 5 + "Run sso login --profile my-company-production"
        fails = f"if [ -e {expired} ]; then sleep 3; echo '{advice}' >&2; exit 255; fi\ncat"
        plugin.write_text(plugin.read_text().replace("cat", fails, 1))
        environment = {**stage.environment(), "KUBECONFIG": str(between.kubeconfig)}
        with closing(Terminal([sys.executable, "-m", "zktui"], environment, folder, 80, 23)) as terminal:
            terminal.wait("quorum 3/3")
            expired.touch()
            between.logins.update(dict.fromkeys(between.logins, -math.inf))
            terminal.wait("quorum not known", "(401)", "my-company-production)")
            expired.unlink()
            terminal.wait("quorum 3/3", without="(401)", deadline=CLUSTER_DEADLINE)
            terminal.press("q")
            assert terminal.exit_code() == 0
