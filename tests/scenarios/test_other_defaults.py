"""Real servers with the settings of other images: no mntr, another port for the AdminServer, and local sessions."""

import socket
import struct
import sys
from contextlib import ExitStack, closing

from tests.deadline import CLUSTER_DEADLINE, DEADLINE
from tests.scenarios.extra_ensembles import find_pod_node, list_pods
from tests.scenarios.small_ensembles import deploy_any_size, make_shape, run_zktui, wait_for_serving
from tests.scenarios.terminal import Terminal
from tests.steady_client import SteadyClient

SETTING = "mntr in 4lw.commands.whitelist"


def make_configured_shape(namespace, *lines):
    """Return three members whose zoo.cfg ends with these lines."""
    shape = make_shape(namespace)
    annotations = shape.objects[-1]["spec"]["template"]["metadata"]["annotations"]
    annotations["zktui.demo/zoo.cfg"] += "".join(f"{line}\n" for line in lines)
    return shape


def open_terminal(cluster, shape, folder, *arguments):
    command = [sys.executable, "-m", "zktui", "-n", shape.name, *arguments]
    return closing(Terminal(command, cluster.build_env(), folder, columns=80, rows=23))


def review(cluster, shape):
    return run_zktui(cluster, shape, "maintain", find_pod_node(cluster, shape, "zk-0"), "--plan", "-o", "json")


def list_notes(cluster, shape):
    """Return what the review and `incident` say was not measured."""
    findings = review(cluster, shape).json()["findings"]
    notes = [
        finding["message"] for finding in findings if (finding["code"], finding["level"]) == ("not-measured", "info")
    ]
    incident = run_zktui(cluster, shape, "incident", "-o", "json").json()
    return notes + [note for note in incident["notes"] if "measured" in note]


def open_session(address, timeout_ms):
    """Return a connection that has a session, and that never sends a ping."""
    connection = socket.create_connection((address, 2181), DEADLINE)
    request = struct.pack(">iqiqi16s", 0, 0, timeout_ms, 0, 16, b"")
    connection.sendall(struct.pack(">i", len(request)) + request)
    assert connection.recv(100)
    return connection


def test_everything_says_what_is_not_measured(cluster, folder):
    shape = make_configured_shape("unmeasured", "admin.enableServer=false")
    with deploy_any_size(cluster, shape, folder):
        assert [SETTING in note for note in list_notes(cluster, shape)] == [True, True]
        assert SETTING in run_zktui(cluster, shape, "check", "storage", "--verbose").out
        with open_terminal(cluster, shape, folder) as terminal:
            terminal.wait_for_text(SETTING, "zk-0", "zk-1", "zk-2", deadline=CLUSTER_DEADLINE)


def test_admin_server_on_a_port_that_only_zoo_cfg_names(cluster, folder):
    shape = make_configured_shape("admin-port", "4lw.commands.whitelist=srvr", "admin.serverPort=9990")
    with deploy_any_size(cluster, shape, folder):
        assert not list_notes(cluster, shape)
        assert "measured" not in run_zktui(cluster, shape, "status").out
        assert "are open" in run_zktui(cluster, shape, "check", "process", "--verbose").out


def test_check_uses_the_port_in_the_zoo_cfg_that_it_inspects(cluster, folder):
    shape = make_configured_shape("admin-port-conf", "admin.serverPort=9990")  # With `conf`, nothing else reads it.
    with deploy_any_size(cluster, shape, folder):
        assert "are open" in run_zktui(cluster, shape, "check", "process", "--verbose").out


def test_only_a_wave_of_local_sessions_is_named(cluster, folder):
    settings = ("4lw.commands.whitelist=*", "maxClientCnxns=0", "minSessionTimeout=1000", "maxSessionTimeout=600000")
    shape = make_configured_shape("local-sessions", *settings, "localSessionsEnabled=true")
    with deploy_any_size(cluster, shape, folder), ExitStack() as stack:
        by_role = {member["role"]: name for name, member in wait_for_serving(cluster, shape, 3).items()}
        addresses = {pod["metadata"]["name"]: pod["status"]["podIP"] for pod in list_pods(cluster, shape)}
        leader = by_role["leader"]
        follower = by_role["follower"]
        for _ in range(200):
            stack.enter_context(open_session(addresses[leader], 600_000))
        stack.enter_context(SteadyClient(addresses[leader], "/write", 10, writes=True))
        terminal = stack.enter_context(open_terminal(cluster, shape, folder, "--plain"))
        terminal.wait_for_text("Type a command", deadline=CLUSTER_DEADLINE)

        # The leader's expire first, so the line about the follower comes after any about the leader.
        for _ in range(12):
            open_session(addresses[leader], 2000).close()
        for _ in range(100):
            open_session(addresses[follower], 15_000).close()
        screen = terminal.wait_for_text(f"{follower} has expired many sessions", deadline=CLUSTER_DEADLINE)
        assert f"{leader} has expired" not in screen
