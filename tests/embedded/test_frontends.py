"""Tests of context switching, plain text mode, the ZooKeeper login, and the web server."""

import asyncio
import base64
import hashlib
from contextlib import closing

import aiohttp
import pytest
import yaml

from tests.deadline import CLUSTER_DEADLINE
from tests.embedded.web_server import ZKTUI_COMMAND, run_web_server
from tests.scenarios.cluster import has_tool
from tests.scenarios.terminal import Terminal

requires_tmux = pytest.mark.skipif(not has_tool("tmux"), reason="tmux is not on the PATH")


@pytest.fixture
def contexts_env(cluster, tmp_path):
    """Provide an environment with two contexts besides the demo's: the read-only `a-prod`, and `zz-broken`."""
    kubeconfig = yaml.safe_load(cluster.kubeconfig.read_text())
    (demo_context,) = kubeconfig["contexts"]
    kubeconfig["contexts"] += [
        {**demo_context, "name": "a-prod"},
        {"name": "zz-broken", "context": {"cluster": "none"}},
    ]
    (tmp_path / "kubeconfig").write_text(yaml.safe_dump(kubeconfig))
    (tmp_path / "zktui").mkdir()
    (tmp_path / "zktui" / "config.toml").write_text('[[context]]\nname = "*-prod"\nread_only = true\n')
    return {"KUBECONFIG": str(tmp_path / "kubeconfig"), "XDG_CONFIG_HOME": str(tmp_path)}


@requires_tmux
def test_context_and_namespace_can_be_switched_in_tui(cluster, contexts_env, tmp_path):
    with closing(Terminal(ZKTUI_COMMAND, cluster.build_env() | contexts_env, tmp_path)) as terminal:

        def switch(*keys):
            terminal.press("K")
            terminal.wait_for_text("Contexts", "● current")
            terminal.press(*keys)

        terminal.wait_for_text("quorum 3/3")
        switch("Home", "Enter")
        terminal.wait_for_text("a-prod / default / zk", "READ-ONLY")
        switch("End", "Enter")
        terminal.wait_for_text("Context not switched", "a-prod / default / zk", "READ-ONLY")
        switch("Down", "n")
        terminal.wait_for_text("for all")
        terminal.press("kafka", "Enter")
        terminal.wait_for_text("No ZooKeeper ensemble", "namespace kafka", without="READ-ONLY")
        terminal.press("q")
        assert terminal.wait_for_exit() == 0


@pytest.mark.parametrize(
    "command_line", ["znode create /never", "maintain node-1 --yes --hold 1s", "rollout restart --yes"]
)
def test_read_only_context_rejects_write_commands(cluster, contexts_env, command_line):
    result = cluster.zktui("--context", "a-prod", *command_line.split(), **contexts_env)
    assert result.code != 0
    assert "read-only" in result.err, result


@requires_tmux
def test_plain_mode_prints_sentences_and_runs_commands(cluster, tmp_path):
    command = ["env", "TERM=dumb", *ZKTUI_COMMAND, "--plain", "--read-only"]
    with closing(Terminal(command, cluster.build_env(), tmp_path, rows=100)) as terminal:
        terminal.wait_for_text("3/3 up", "leader, ready, on node-", "Cordoned nodes: none.")
        terminal.press("znode tree /zookeeper", "Enter")
        terminal.wait_for_text("quota", "exited with code 0")
        terminal.press("znode create /never", "Enter")
        assert terminal.wait_for_text("--read-only", "exited with code 2").isascii()
        terminal.press("quit", "Enter")
        assert terminal.wait_for_exit() == 0


@requires_tmux
def test_plain_mode_error_names_read_only_config_section(cluster, contexts_env, tmp_path):
    command = ["env", "TERM=dumb", *ZKTUI_COMMAND, "--plain", "--context", "a-prod"]
    with closing(Terminal(command, cluster.build_env() | contexts_env, tmp_path, rows=100)) as terminal:
        terminal.wait_for_text("Cordoned nodes: none.")
        terminal.press("rollout pause", "Enter")
        assert "line3setsread_only" in "".join(terminal.wait_for_text("exited with code 3").split())
        terminal.press("quit", "Enter")
        assert terminal.wait_for_exit() == 0


@requires_tmux
def test_login_grants_access_to_acl_protected_znode(cluster, tmp_path):
    digest = base64.b64encode(hashlib.sha1(b"ann:s3cret").digest()).decode()
    assert cluster.zktui("znode", "create", "/shut", "for-ann", "--acl", f"digest:ann:{digest}:cdrwa").code == 0
    with closing(Terminal(ZKTUI_COMMAND, cluster.build_env(), tmp_path)) as terminal:
        terminal.wait_for_text("quorum 3/3", "shut")
        terminal.press("3")
        terminal.wait_for_text("g go to")
        terminal.press("L")
        terminal.wait_for_text("key password")
        terminal.press("zk-2", "Tab", "digest:ann", "Tab", "s3cret", "Enter")
        terminal.wait_for_text("via zk-2 as ann", "shut")
        terminal.press("g/shut", "Enter")
        terminal.wait_for_text("for-ann")
        terminal.press("D")
        terminal.wait_for_prompt("Delete /shut?")
        terminal.press("/shut", "Enter")
        terminal.wait_for_text("Deleted /shut")


@pytest.mark.parametrize("flags", [(), ("--allow-changes",)])
@pytest.mark.sample
async def test_web_server_checks_secret_host_and_origin(cluster, flags):
    with run_web_server(cluster, *flags) as base_url:
        assert base_url.host == "127.0.0.1"
        async with aiohttp.ClientSession() as browser:
            for url, headers, code in (
                (base_url, {}, 200),
                (base_url.origin(), {}, 403),
                (base_url.with_path("/wröng/ws"), {}, 403),
                (base_url, {"Host": f"example.test:{base_url.port}"}, 403),
            ):
                async with browser.get(url, headers=headers) as page:
                    assert page.status == code
                    assert (base_url.path in await page.text()) == (code == 200)
            for origin in (None, "null", "http://127.0.0.1:1"):
                with pytest.raises(aiohttp.WSServerHandshakeError, match="403"):
                    await browser.ws_connect(base_url / "ws", origin=origin)
            async with (
                browser.ws_connect(base_url / "ws", origin=str(base_url.origin())) as screen,
                asyncio.timeout(CLUSTER_DEADLINE),
            ):
                output = b""
                while b"quorum 3/3" not in output:
                    output += await screen.receive_bytes()
                assert (b"READ-ONLY" in output) == (not flags)


def test_web_server_requires_tls_for_non_loopback_address(cluster):
    result = cluster.zktui("serve", "--host", "0.0.0.0")
    assert (result.code, result.out) == (2, "")
    assert "requires TLS" in result.err
