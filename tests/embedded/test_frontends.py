"""Other ways to the same program: another context from within, plain text, a login, and a web server."""

from __future__ import annotations

import asyncio
import base64
import hashlib
import signal
import subprocess
import sys
from contextlib import closing, contextmanager

import aiohttp
import pytest
import yaml
from yarl import URL

from tests.deadline import CLUSTER_DEADLINE, DEADLINE
from tests.scenarios.cluster import has
from tests.scenarios.terminal import Terminal

ZKTUI = (sys.executable, "-m", "zktui")
in_tmux = pytest.mark.skipif(not has("tmux"), reason="tmux is not on the PATH")


@pytest.fixture
def contexts(stage, tmp_path):
    """Beside the demo's own: `a-prod`, which is read-only, and `zz-broken`."""
    found = yaml.safe_load(stage.kubeconfig.read_text())
    (own,) = found["contexts"]
    found["contexts"] += [{**own, "name": "a-prod"}, {"name": "zz-broken", "context": {"cluster": "none"}}]
    (tmp_path / "kubeconfig").write_text(yaml.safe_dump(found))
    (tmp_path / "zktui").mkdir()
    (tmp_path / "zktui" / "config.toml").write_text('[[context]]\nname = "*-prod"\nread_only = true\n')
    return {"KUBECONFIG": str(tmp_path / "kubeconfig"), "XDG_CONFIG_HOME": str(tmp_path)}


@in_tmux
def test_context_and_namespace_are_switched_from_within(stage, contexts, tmp_path):
    with closing(Terminal(ZKTUI, stage.environment() | contexts, tmp_path)) as terminal:

        def switch(*keys):
            terminal.press("K")
            terminal.wait("Contexts", "● here")
            terminal.press(*keys)

        terminal.wait("quorum 3/3")
        switch("Home", "Enter")
        terminal.wait("a-prod / default / zk", "READ-ONLY")
        switch("End", "Enter")
        terminal.wait("Not switched", "a-prod / default / zk", "READ-ONLY")
        switch("Down", "n")
        terminal.wait("for all")
        terminal.press("kafka", "Enter")
        terminal.wait("no ZooKeeper ensemble in namespace kafka", without="READ-ONLY")
        terminal.press("q")
        assert terminal.exit_code() == 0


@pytest.mark.parametrize("words", ["znode create /never", "maintain node-1 --yes --hold 1s", "rollout restart --yes"])
def test_a_read_only_context_refuses_commands_too(stage, contexts, words):
    ended = stage.zktui("--context", "a-prod", *words.split(), **contexts)
    assert ended.code != 0
    assert "read-only" in ended.err, ended


@in_tmux
def test_plain_is_sentences_and_typed_commands(stage, tmp_path):
    command = ["env", "TERM=dumb", *ZKTUI, "--plain", "--read-only"]
    with closing(Terminal(command, stage.environment(), tmp_path, rows=100)) as terminal:
        terminal.wait("3 of 3 voters serve", "leader, ready, on node-", "Cordoned nodes: none.")
        terminal.press("znode tree /zookeeper", "Enter")
        terminal.wait("quota", "exit code 0")
        terminal.press("znode create /never", "Enter")
        assert terminal.wait("--read-only", "exit code 2").isascii()
        terminal.press("quit", "Enter")
        assert terminal.exit_code() == 0


@in_tmux
def test_a_command_typed_in_plain_mode_names_the_read_only_section(stage, contexts, tmp_path):
    command = ["env", "TERM=dumb", *ZKTUI, "--plain", "--context", "a-prod"]
    with closing(Terminal(command, stage.environment() | contexts, tmp_path, rows=100)) as terminal:
        terminal.wait("Cordoned nodes: none.")
        terminal.press("rollout pause", "Enter")
        assert "line3setsread_only" in "".join(terminal.wait("exit code 3").split())
        terminal.press("quit", "Enter")
        assert terminal.exit_code() == 0


@in_tmux
def test_a_login_on_screen_opens_what_an_acl_closes(stage, tmp_path):
    digest = base64.b64encode(hashlib.sha1(b"ann:s3cret").digest()).decode()
    assert stage.zktui("znode", "create", "/shut", "for-ann", "--acl", f"digest:ann:{digest}:cdrwa").code == 0
    with closing(Terminal(ZKTUI, stage.environment(), tmp_path)) as terminal:
        terminal.wait("quorum 3/3", "shut")
        terminal.press("3")
        terminal.wait("g go to")
        terminal.press("L")
        terminal.wait("key password")
        terminal.press("zk-2", "Tab", "digest:ann", "Tab", "s3cret", "Enter")
        terminal.wait("by zk-2 as ann", "shut")
        terminal.press("g/shut", "Enter")
        terminal.wait("for-ann")
        terminal.press("D")
        terminal.wait("Delete /shut?")
        terminal.press("/shut", "Enter")
        terminal.wait("Deleted 1 znode")


@contextmanager
def served(stage, *flags):
    with subprocess.Popen([*ZKTUI, "serve", *flags], env=stage.environment(), stdout=subprocess.PIPE) as server:
        try:
            yield URL(server.stdout.readline().decode().strip())
        finally:
            server.send_signal(signal.SIGINT)
            try:
                server.wait(DEADLINE)
            finally:
                server.kill()
        assert server.returncode == 0


@pytest.mark.parametrize("flags", [(), ("--allow-changes",)])
@pytest.mark.sample
async def test_the_web_server_wants_its_secret_its_host_and_its_origin(stage, flags):
    with served(stage, *flags) as link:
        assert link.host == "127.0.0.1"
        async with aiohttp.ClientSession() as browser:
            for url, headers, code in (
                (link, {}, 200),
                (link.origin(), {}, 403),
                (link.with_path("/wröng/ws"), {}, 403),
                (link, {"Host": f"example.test:{link.port}"}, 403),
            ):
                async with browser.get(url, headers=headers) as page:
                    assert page.status == code
                    assert (link.path in await page.text()) == (code == 200)
            for origin in (None, "null", "http://127.0.0.1:1"):
                with pytest.raises(aiohttp.WSServerHandshakeError, match="403"):
                    await browser.ws_connect(link / "ws", origin=origin)
            async with (
                browser.ws_connect(link / "ws", origin=str(link.origin())) as screen,
                asyncio.timeout(CLUSTER_DEADLINE),
            ):
                drawn = b""
                while b"quorum 3/3" not in drawn:
                    drawn += await screen.receive_bytes()
                assert (b"READ-ONLY" in drawn) == (not flags)


def test_the_web_server_refuses_other_addresses_without_tls(stage):
    ended = stage.zktui("serve", "--host", "0.0.0.0")
    assert (ended.code, ended.out) == (2, "")
    assert "needs TLS" in ended.err
