"""Tests for the lists that are requested beside the check of the API server."""

import os
import signal
import subprocess
import sys
import threading

import pytest

from tests.deadline import DEADLINE
from tests.unit.clients.kube.apiserver import (
    ANY_PATH,
    in_sequence,
    make_page,
    make_status,
    make_watch_event,
    respond_with,
    route_by_query,
    stall,
    stream_chunks,
    unauthorized,
)
from tests.unit.clients.kube.conftest import WITH_TLS, collect_deltas, until_count
from tests.unit.clocks import FakeClock
from tests.waiting import block_until, wait_until
from zktui.clients.kube.api.early_list import EarlyList
from zktui.clients.kube.api.list_cache import MAX_LIST_AGE
from zktui.core.interfaces.deltas import Reset, SourceKind
from zktui.util.errors import EXIT_INTERRUPTED, CredentialsRejectedError

PODS_PATH = "/api/v1/pods"
PLUGIN = """#!/bin/sh
echo $$ >> "$0.pids"
[ "$(wc -l < "$0.pids")" -gt 1 ] && {renewal}
echo '{{"apiVersion": "client.authentication.k8s.io/v1", "kind": "ExecCredential", "status": {{"token": "t"}}}}'
"""


def serve_pod_lists(server, watch):
    lists = in_sequence(
        *(respond_with(make_page({"metadata": {"name": name, "uid": f"uid-{name}"}})) for name in ("first", "second"))
    )
    server.on("GET", PODS_PATH, route_by_query("watch", watch, lists))


async def collect_listed_uids(connection, count):
    deltas = await collect_deltas(connection, until_count(Reset, count), SourceKind.PODS)
    return [delta.items[0].uid for delta in deltas if isinstance(delta, Reset)]


def start_status(server, folder, renewal="true"):
    """Start `zktui status` with a credential plugin that runs `renewal` from its second call on."""
    plugin = folder / "plugin"
    plugin.write_text(PLUGIN.format(renewal=renewal))
    plugin.chmod(0o700)
    user = f"{{exec: {{apiVersion: client.authentication.k8s.io/v1, command: '{plugin}', interactiveMode: Never}}}}"
    command = [sys.executable, "-m", "zktui", "status", "--kubeconfig", server.write_kubeconfig(folder, user)]
    env = {"HOME": str(folder), "PATH": os.environ["PATH"]}
    return subprocess.Popen(command, env=env, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)


def list_plugin_pids(folder):
    file = folder / "plugin.pids"
    return file.read_text().split() if file.exists() else []


def is_running(pid):
    state = subprocess.run(["ps", "-o", "stat=", "-p", pid], capture_output=True, text=True, check=False).stdout
    return bool(state) and not state.strip().startswith("Z")


async def test_watch_uses_the_early_list_only_once(server, make_connection):
    expired = stream_chunks(make_watch_event("ERROR", make_status(410, "Expired", "too old")))
    serve_pod_lists(server, watch=in_sequence(expired, stream_chunks()))
    connection = make_connection(clock=FakeClock())
    connection.request_lists(None)
    await wait_until(lambda: server.get_requests(PODS_PATH))
    assert await collect_listed_uids(connection, 2) == ["uid-first", "uid-second"]


async def test_list_that_has_waited_for_a_slow_check_is_requested_again(server, make_connection):
    serve_pod_lists(server, watch=stream_chunks())
    clock = FakeClock()
    connection = make_connection(clock=clock)
    connection.request_lists(None)
    await wait_until(lambda: all(thread.name != "zktui-list" for thread in threading.enumerate()))
    clock.time += MAX_LIST_AGE + 1
    assert await collect_listed_uids(connection, 1) == ["uid-second"]


def test_internal_error_is_raised_in_the_watch():
    early_list = EarlyList(lambda: 1 / 0, FakeClock())
    with pytest.raises(ZeroDivisionError):
        early_list.take()


@WITH_TLS
def test_401_to_every_request_causes_one_renewal_and_one_error(server, tmp_path):
    async def reject_after_the_lists(request):
        await wait_until(lambda: server.get_requests("/api/v1/namespaces/zoo/pods"))
        return await unauthorized(request)

    server.on("GET", "/version", reject_after_the_lists)
    server.on("GET", ANY_PATH, unauthorized)
    with start_status(server, tmp_path) as process:
        output, _ = process.communicate(timeout=2 * DEADLINE)
    assert process.returncode == CredentialsRejectedError.exit_code
    assert len(output.splitlines()) == 1
    assert len(list_plugin_pids(tmp_path)) == 2


@WITH_TLS
def test_ctrl_c_during_the_check_ends_a_plugin_that_a_list_has_started(server, tmp_path):
    server.on("GET", "/version", stall)
    server.on("GET", ANY_PATH, unauthorized)
    with start_status(server, tmp_path, renewal="exec sleep 600") as process:
        try:
            block_until(lambda: len(list_plugin_pids(tmp_path)) == 2)
        finally:
            process.send_signal(signal.SIGINT)
        output, _ = process.communicate(timeout=DEADLINE)
    assert (process.returncode, output) == (EXIT_INTERRUPTED, "zktui: interrupted.\n")
    block_until(lambda: not is_running(list_plugin_pids(tmp_path)[-1]))
