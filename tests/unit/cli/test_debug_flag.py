"""`--debug-log` records requests and decisions, and no secret. Every planted secret contains the word PLANTED.

`test_kubectl_parity` also checks the log, for every kind of login, proxy and broken kubeconfig.
"""

import os
import re
import subprocess
import sys
from contextlib import suppress

import pytest
from aiohttp import web

from tests.deadline import DEADLINE
from tests.scenarios.cluster import wait_for
from tests.unit.cli.parsers import PARSERS
from tests.unit.clients.kube.apiserver import ANY_PATH, make_page, route_by_query, stream_chunks
from tests.unit.clients.kube.apiserver import respond_with as respond
from tests.unit.clients.kube.conftest import collect_deltas, make_connection, server
from tests.unit.clients.zookeeper.conftest import distribution, make_server
from tests.unit.clients.zookeeper.servers import LocalEnsemble, LoopbackDialer, make_pod
from tests.unit.clocks import RealClock
from tests.unit.util.debug_files import logging_to, patient_close, read_messages
from zktui.cli.commands import status
from zktui.cli.debug_flag import describe_invocation
from zktui.cli.main import main
from zktui.cli.parser import build_parser
from zktui.clients.zookeeper.admin import adminserver
from zktui.clients.zookeeper.admin.four_letter import NoReplyError, send_word
from zktui.clients.zookeeper.connection.endpoints import Endpoint
from zktui.core.interfaces.znodes import PASSWORD_ENV_VAR
from zktui.util.errors import EXIT_FAILED, EXIT_FORBIDDEN, EXIT_USAGE

__all__ = ["distribution", "make_connection", "make_server", "patient_close", "server"]
POD = make_pod("zk-0").key


@pytest.fixture
def log(tmp_path, monkeypatch):
    """The log's path. After the test it must hold no secret, not even one that redaction has caught."""
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    path = tmp_path / "debug.log"
    yield path
    assert not re.search(r"PLANTED|\[hidden\]", path.read_text())


def assert_logged(path, *patterns):
    messages = read_messages(path)
    assert [pattern for pattern in patterns if not any(re.match(pattern, line) for line in messages)] == [], messages


def test_every_command_takes_the_flag():
    assert [name for name, parser in PARSERS.items() if "--debug-log" not in parser._option_string_actions] == []


@pytest.mark.parametrize("argv", [["--debug-log", "f", "rollout", "status"], ["rollout", "status", "--debug-log=f"]])
def test_flag_works_before_and_after_the_command(argv):
    assert build_parser().parse_args(argv).debug_log == "f"


@pytest.mark.parametrize("name", ["missing/log", ".", "fifo", ""])
def test_unwritable_path_is_a_usage_error_before_the_command_runs(name, tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    os.mkfifo("fifo")
    monkeypatch.setattr(status, "run", lambda *_: pytest.fail("the command ran"))
    assert main(["status", "--debug-log", name]) == EXIT_USAGE
    assert "--debug-log" in capsys.readouterr().err


@pytest.mark.parametrize(
    ("argv", "expected"),
    [
        ("-n PLANTED maintain PLANTED --exec=PLANTED --note --PLANTED -y", "zktui -n maintain --exec --note -y"),
        ("znode set /PLANTED -nPLANTED --auth digest:PLANTED -- --yes", "zktui znode set --auth"),
    ],
)
def test_command_line_is_recorded_without_values(argv, expected):
    assert describe_invocation(build_parser(), argv.split()) == expected


def test_crash_is_flushed_with_its_stack_before_the_process_exits(log):
    script = """
import sys
from zktui import __main__
from zktui.cli.commands import status
from zktui.util.debug_log import main_log

def run(*_):
    for number in range(3000):
        main_log.debug("%d", number)
    raise LookupError("PLANTED")

status.run = run
sys.exit(__main__.main())
"""
    command = [sys.executable, "-c", script, "status", "--debug-log", log]
    assert subprocess.run(command, capture_output=True, timeout=DEADLINE, check=False).returncode == EXIT_FAILED
    start, _, *numbers, crash = read_messages(log)
    assert re.match(r"start: zktui \d.*; Python 3\.", start)
    assert numbers == [*map(str, range(3000))]
    assert re.match(r"internal error: LookupError .*stack: .*zktui/cli/main\.py:\d+", crash)


def test_without_the_flag_nothing_is_loaded_for_it():
    script = "import sys; from zktui.cli.main import main; main(['completion', 'bash']); print([*sys.modules])"
    loaded = subprocess.run([sys.executable, "-c", script], capture_output=True, text=True, check=True).stdout
    assert "zktui.cli.main" in loaded and "debug_" not in loaded.splitlines()[-1]


@pytest.mark.parametrize("server", ["tls"], indirect=True)
def test_failed_plugin_is_recorded_without_its_arguments_or_output(server, tmp_path, log, capsys):
    user = (
        "{exec: {apiVersion: client.authentication.k8s.io/v1beta1, command: sh, env: [{name: A, value: PLANTED}],"
        " args: [-c, 'echo PLANTED; echo PLANTED-stderr >&2; exit 7']}}"
    )
    assert main(["status", "--kubeconfig", server.write_kubeconfig(tmp_path, user), "--debug-log", str(log)]) == (
        EXIT_FORBIDDEN
    )
    assert "PLANTED-stderr" in capsys.readouterr().err
    assert_logged(log, r"load credentials \(exec\) -> failed: CredentialsRejectedError.* at zktui/.*/exec_plugin\.py:")


async def test_api_requests_are_recorded_without_bodies_or_commands(server, make_connection, log):
    async def echo(request):
        return web.Response(status=502, text=f"PLANTED {request.url}", headers={"Server": "PLANTED"})

    pages = route_by_query("continue", respond(make_page()), respond(make_page(continue_token="PLANTED")))
    server.on("GET", "/api/v1/nodes", route_by_query("watch", stream_chunks(b"PLANTED\n", then="end"), pages))
    for method in ("GET", "POST"):
        server.on(method, ANY_PATH, echo)
    with logging_to(log):
        connection = make_connection()
        connection.prepare()
        await connection.executor.run(POD, "zk", ["echo", "PLANTED"])
        await connection.cluster.evict(POD, None)
        await collect_deltas(connection, lambda deltas: any(hasattr(delta, "error") for delta in deltas))
    pod_path = f"/api/v1/namespaces/{POD.namespace}/pods/zk-0"
    assert_logged(
        log,
        r"GET /version -> 200 \([\d.]+ms\)$",
        r"Kubernetes v1\.37\.2",
        f"GET {pod_path}/exec -> 502",
        "exec over SPDY rejected by a gateway",
        f"POST {pod_path}/eviction -> 502",
        r"GET /api/v1/nodes\?limit=500 -> 200",
        r"GET /api/v1/nodes\?.*watch=\w+.* -> 200",
        "stream /api/v1/nodes -> closed",
    )


def test_words_and_admin_commands_are_recorded_without_replies(make_server, log):
    replies = {b"envi": b"password=PLANTED\n", b"GET ": b"HTTP/1.0 200 OK\r\n\r\nPLANTED"}
    dialer = LoopbackDialer({"zk-0": make_server(lambda first, _: replies.get(first[:4], b"")).address})
    with logging_to(log):
        assert "PLANTED" in send_word(dialer, POD, 2181, "envi", DEADLINE)
        with pytest.raises(NoReplyError):
            send_word(dialer, POD, 2181, "ruok", DEADLINE)
        with suppress(adminserver.AdminServerError):  # the server closes without reading the whole request
            adminserver.query(dialer, RealClock(), POD, Endpoint(2181), "configuration", DEADLINE)
    assert_logged(
        log, "envi zk-0:2181 -> ok", "ruok zk-0:2181 -> failed: Closed", "GET /commands/configuration zk-0:8080 -> "
    )


@pytest.mark.cluster
@pytest.mark.smoke
def test_znode_commands_are_recorded_without_paths_data_or_passwords(distribution, tmp_path, log, monkeypatch, capsys):
    servers = LocalEnsemble(distribution, tmp_path, 1, "srvr")
    ((host, port),) = servers.addresses.values()
    monkeypatch.setenv(PASSWORD_ENV_VAR, "PLANTED-password")
    flags = [f"--connect={host}:{port}", "--auth=digest:PLANTED-user", f"--debug-log={log}"]
    try:
        wait_for("ZooKeeper to serve", lambda: main(["znode", "ls", "/", flags[0]]) == 0)
        assert main(["znode", "create", "/PLANTED-path", "PLANTED-data", *flags]) == 0
        assert main(["znode", "get", "/PLANTED-path", *flags]) == 0
    finally:
        servers.stop()
    assert capsys.readouterr().out.rstrip().endswith("PLANTED-data")
    assert_logged(
        log,
        r"open session \S+ -> ok",
        r"Auth \S+ -> ok",
        r"SingleChange \S+ -> ok",
        r"\w+ \S+ -> error -101",
        "exit: code 0",
    )
