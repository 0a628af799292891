"""`zktui znode …` as it is typed, on a tree in memory: what it prints, changes, refuses and returns."""

from __future__ import annotations

import json
import os
import signal
import socket
import subprocess
import sys
import threading
import time
from collections.abc import Callable
from pathlib import Path

import pytest

from tests.unit.znodes.memory_client import SESSION, Memory
from zktui.cli.commands.znode import _build_connection_flags, build_handler
from zktui.cli.handlers.znode.auth import build_credentials
from zktui.cli.handlers.znode.common import CommandContext, ZnodeRequest, run_in_thread
from zktui.cli.parser import build_parser
from zktui.config.settings import Settings
from zktui.core.interfaces.znodes import AclEntry, CreateMode
from zktui.util.errors import EXIT_BLOCKED, EXIT_FAILED, EXIT_FORBIDDEN, EXIT_INTERRUPTED, UsageError, ZktuiError
from zktui.znodes.edit.backup import list_backups

Run = Callable[..., int]


@pytest.fixture
def memory() -> Memory:
    return Memory().make(app__a=b"one\ntwo", app__b=b"\xff\0\x1b[31m", app__c__d=None)


@pytest.fixture
def run(memory: Memory, tmp_path: Path) -> Run:
    async def typed(*words: str, read_only: bool = False) -> int:
        given = build_parser().parse_args(["znode", *words])
        settings = Settings(state_dir=tmp_path, read_only=read_only)
        request = ZnodeRequest(
            tmp_path, json=given.output == "json", rate=1e9, read_only_reason=settings.read_only_reason
        )
        return await run_in_thread(memory.reopen, request, build_handler(given, settings))

    return typed


async def test_values_are_printed_as_they_are(run: Run, capfdbinary: pytest.CaptureFixture[bytes]) -> None:
    assert await run("get", "/app/b") == 0
    assert capfdbinary.readouterr().out == b"\xff\0\x1b[31m"
    await run("ls", "/app")
    assert capfdbinary.readouterr().out == b"a\nb\nc\n"
    await run("tree", "/app", "--depth", "1")
    assert "  c  … 1 child\n" in capfdbinary.readouterr().out.decode()


async def test_each_znode_is_one_object_of_json(run: Run, capfd: pytest.CaptureFixture[str]) -> None:
    await run("get", "/app/b", "-o", "json")
    assert json.loads(capfd.readouterr().out)["base64"] == "/wAbWzMxbQ=="
    await run("find", "/", "--name", "[ab]", "-o", "json")
    rows = [json.loads(line) for line in capfd.readouterr().out.splitlines()]
    assert [(row["path"], row["size"]) for row in rows] == [("/app/a", 7), ("/app/b", 7)]


async def test_what_is_not_there_fails_and_what_is_shut_is_forbidden(run: Run, memory: Memory) -> None:
    with pytest.raises(ZktuiError, match="/x: it does not exist") as gone:
        await run("get", "/x")
    assert gone.value.exit_code == EXIT_FAILED
    memory.nodes["/app/a"].acl = (AclEntry(2, "world", "anyone"),)
    with pytest.raises(ZktuiError, match="--auth") as shut:
        await run("get", "/app/a")
    assert shut.value.exit_code == await run("find", "/", "--value", "x") == EXIT_FORBIDDEN


async def test_grep_returns_what_grep_does(run: Run, capfd: pytest.CaptureFixture[str]) -> None:
    assert await run("grep", "T.o", "-i") == 0
    assert capfd.readouterr().out == "/app/a:2:two\n"
    assert await run("grep", "T.o", "-F") == 1


async def test_a_subtree_is_deleted_after_a_plan_and_comes_back(
    run: Run, memory: Memory, capfd: pytest.CaptureFixture[str]
) -> None:
    memory.put("/app/e", b"", CreateMode.EPHEMERAL)
    before = set(memory.nodes)
    assert await run("rm", "-r", "/app", "--plan") == 0
    assert capfd.readouterr().out == (
        "Plan for rm -r /app:\n"
        "  Delete 6 znodes, 14 B of data\n"
        f"  1 live ephemeral znode of session 0x{SESSION:x} (client 10.0.0.7:40000): /app/e\n"
        "  Undo cannot restore /app/e: it is ephemeral\n"
        "Changes:\n" + "".join(f"  delete /app{name}\n" for name in ("", "/a", "/b", "/c", "/c/d", "/e"))
    )
    with pytest.raises(UsageError, match="no terminal to confirm on"):
        await run("rm", "-r", "/app")
    assert set(memory.nodes) == before
    assert await run("rm", "-r", "/app", "--yes") == 0
    assert set(memory.nodes) == {"/"}
    assert await run("undo", "--yes") == EXIT_BLOCKED
    assert set(memory.nodes) == before - {"/app/e"}
    assert "Not restored: /app/e: it was ephemeral" in capfd.readouterr().out


async def test_a_subtree_goes_when_its_path_is_typed_in_full(
    run: Run, memory: Memory, monkeypatch: pytest.MonkeyPatch
) -> None:
    typed = iter(("/ap", "yes", None, "/app"))

    async def read_line() -> str | None:
        return next(typed)

    monkeypatch.setattr("zktui.cli.handlers.znode.common.is_interactive", lambda: True)
    monkeypatch.setattr("zktui.cli.handlers.znode.common.read_line", read_line)
    for _ in range(3):
        assert await run("rm", "-r", "/app") == 0
        assert "/app" in memory.nodes
    assert await run("rm", "-r", "/app") == 0
    assert "/app" not in memory.nodes


def test_a_line_to_be_typed_leads_to_the_same_ensemble() -> None:
    given = build_parser().parse_args(["znode", "rm", "/a", "--connect", "a:1/b", "--auth", "digest:ann", "--tls"])
    desk = CommandContext(Memory().reopen, ZnodeRequest(Path(), connection_flags=_build_connection_flags(given)), None)
    assert desk.format_command("undo", "1") == "zktui znode undo 1 --connect a:1/b --auth digest:ann --tls"


async def test_yes_skips_no_guard(run: Run, memory: Memory) -> None:
    memory.make(kafka__brokers__ids=b"")
    with pytest.raises(ZktuiError, match="--unprotect /kafka/brokers/ids") as refused:
        await run("rm", "-r", "/kafka", "--yes")
    assert refused.value.exit_code == EXIT_BLOCKED
    assert memory.commits == []
    assert await run("rm", "-r", "/kafka", "--yes", "--unprotect", "/kafka/brokers/ids") == 0
    memory.make(zookeeper__config=b"")
    with pytest.raises(ZktuiError, match="reserved by ZooKeeper"):
        await run("set", "/zookeeper/config", "x", "--unprotect", "/zookeeper/config")


async def test_protected_znodes_are_not_written_over_nor_shut(run: Run, memory: Memory, tmp_path: Path) -> None:
    memory.make(kafka__cluster__id=b"1")
    file = str(tmp_path / "kafka")
    assert await run("export", "/kafka", "--file", file) == 0
    assert await run("set", "/kafka/cluster/id", "2", "--unprotect", "/kafka/cluster/id") == 0
    for words in (
        ("set", "/kafka/cluster/id", "3"),
        ("import", "/kafka", file, "--overwrite", "--yes"),
        ("acl", "/kafka", "-r", "--set", "world:anyone:r", "--yes"),
        ("mv", "/kafka", "/old"),
    ):
        with pytest.raises(ZktuiError, match="/kafka/cluster/id is protected"):
            await run(*words)
    assert memory.nodes["/kafka/cluster/id"].data == b"2"


@pytest.mark.parametrize("words", [("set", "/app/a", "x"), ("rm", "/app/a"), ("cp", "/app", "/x"), ("undo",)])
async def test_read_only_refuses_every_change(run: Run, memory: Memory, words: tuple[str, ...]) -> None:
    with pytest.raises(UsageError, match="because of --read-only"):
        await run(*words, read_only=True)
    assert (memory.commits, memory.requests) == ([], 0)


@pytest.mark.parametrize("read_only", [False, True])
@pytest.mark.parametrize(
    ("argv", "expected"),
    [
        (("rm", "/app/a"), "Delete 1 znode, 7 B of data\n"),
        (("set", "/app/a", "x"), "Overwrite 1 znode, 1 B of data\n"),
        (("create", "/app/new", "xy"), "Create 1 znode, 2 B of data\n"),
    ],
)
async def test_plan_for_one_znode_changes_nothing(
    run: Run, memory: Memory, tmp_path: Path, capfd, argv: tuple[str, ...], expected: str, read_only: bool
) -> None:
    assert await run(*argv, "--plan", read_only=read_only) == 0
    assert expected in capfd.readouterr().out
    assert memory.commits == []
    assert not list_backups(tmp_path), "a plan saves no backup"


@pytest.mark.parametrize("argv", [("rm", "/cluster/id"), ("set", "/cluster/id", "other")])
async def test_plan_reports_a_protected_znode_and_keeps_it(run: Run, memory: Memory, capfd, argv) -> None:
    memory.make(cluster__id=b"abc")
    assert await run(*argv, "--plan") == 0
    assert "  Protected: /cluster/id (the id of a Kafka cluster" in capfd.readouterr().out
    assert await run(*argv, "--plan", "-o", "json") == 0
    assert list(json.loads(capfd.readouterr().out)["protected"]) == ["/cluster/id"]
    with pytest.raises(ZktuiError, match="/cluster/id is protected"):
        await run(*argv)
    assert memory.commits == []


async def test_a_value_is_written_over_the_version_that_was_meant(run: Run, memory: Memory) -> None:
    with pytest.raises(ZktuiError, match="has version 0, not 3"):
        await run("set", "/app/a", "x", "--if-version", "3")
    assert await run("set", "/app/a", "x", "--if-version", "0") == 0
    assert await run("set", "/app/a", "--null") == 0
    assert memory.nodes["/app/a"].data is None
    assert await run("undo", "--yes") == await run("undo", "--yes") == 0
    assert memory.nodes["/app/a"].data == b"one\ntwo"


async def test_an_export_is_previewed_and_imported(
    run: Run, memory: Memory, tmp_path: Path, capfd: pytest.CaptureFixture[str]
) -> None:
    file = str(tmp_path / "app.gz")
    assert await run("export", "/app", "--file", file) == 0
    assert await run("diff", "/app", f"file:{file}") == 0
    assert await run("import", "/new/app", file, "--parents", "--yes") == 0
    assert await run("diff", "/app", "/new/app") == 0
    await run("set", "/new/app/a", "three")
    capfd.readouterr()
    assert await run("diff", "/app", "/new/app", "-u") == 1
    assert capfd.readouterr().out.startswith("~ /a  data (7 B, 5 B)\n    --- left\n")
    for flag in ("--plan", "--yes"):
        with pytest.raises(ZktuiError, match="1 znode would get other data") as conflict:
            await run("import", "/new/app", file, flag)
        assert conflict.value.exit_code == EXIT_BLOCKED
    assert await run("import", "/new/app", file, "--yes", "--overwrite", "--only", "/new/app/a") == 0
    assert memory.nodes["/new/app/a"].data == b"one\ntwo"
    (tmp_path / "app.gz").write_bytes(b"nonsense")
    with pytest.raises(ZktuiError, match="not a JSON object"):
        await run("import", "/x", file, "--yes")


async def test_an_import_can_make_a_subtree_just_what_the_export_has(
    run: Run, memory: Memory, tmp_path: Path, capfd: pytest.CaptureFixture[str]
) -> None:
    file = str(tmp_path / "app.jsonl")
    assert await run("export", "/app", "--file", file) == 0
    memory.make(app__new__deep=b"1", app__c__more=b"22")
    await run("set", "/app/a", "other")
    capfd.readouterr()
    assert await run("import", "/app", file, "--delete", "--overwrite", "--plan") == 0
    assert "Delete 3 znodes, 3 B of data\n" in capfd.readouterr().out
    assert await run("import", "/app", file, "--delete", "--overwrite", "--yes") == 0
    assert await run("diff", "/app", f"file:{file}") == 0
    assert await run("undo", "--yes") == 0
    assert memory.nodes["/app/new/deep"].data == b"1" and memory.nodes["/app/a"].data == b"other"


async def test_copies_do_not_mix_with_what_is_there(run: Run, memory: Memory) -> None:
    with pytest.raises(ZktuiError, match="/app/c already exists"):
        await run("cp", "/app/a", "/app/c")
    assert await run("mv", "/app/c", "/app/x") == 0
    assert {"/app/x", "/app/x/d"} <= set(memory.nodes) and "/app/c" not in memory.nodes


async def test_ctrl_c_ends_it_between_two_requests(run: Run, memory: Memory) -> None:
    read = memory.read

    def interrupted(*asked: object) -> object:
        os.kill(os.getpid(), signal.SIGINT)
        time.sleep(0.05)
        return read(*asked)

    memory.read = interrupted
    assert await run("tree", "/") == EXIT_INTERRUPTED
    assert not [each for each in threading.enumerate() if each.name.startswith("znode") and not each.daemon]


@pytest.mark.parametrize(
    "words",
    [
        ("ls", "app"),
        ("rm", "/"),
        ("grep", "("),
        ("find", "/", "--session", "x"),
        ("create", "/x", "--container", "--ephemeral"),
        ("acl", "/x", "--set", "world:anyone"),
        ("set", "/x", "a", "--null"),
        ("create", "/x/"),
        ("export", "/app", "--without", "/app/c/"),
        ("cp", "/app", "/x", "--acl", "source", "--acl", "target"),
    ],
)
async def test_wrong_words_are_told_before_anybody_is_asked(run: Run, memory: Memory, words: tuple[str, ...]) -> None:
    if words == ("rm", "/"):
        with pytest.raises(ZktuiError, match="/ has 1 child"):
            await run(*words)
        return
    with pytest.raises(UsageError):
        await run(*words)
    assert memory.requests == 0


def test_passwords_come_from_a_file_or_the_environment(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def access(auth: str, file: str = "") -> object:
        return build_credentials(auth, file, tls=False, ca="", cert="", key="", port=None).login

    (tmp_path / "word").write_text("s3cret\nmore")
    login = access("digest:bob", str(tmp_path / "word"))
    assert getattr(login, "password", "") == "s3cret" and "s3cret" not in repr(login)
    monkeypatch.setenv("ZKTUI_PASSWORD", "other")
    assert getattr(access("sasl:bob"), "password", "") == "other"
    for wrong in ("digest:bob:s3cret", "bob", "x509:bob"):
        with pytest.raises(UsageError) as refused:
            access(wrong)
        assert "s3cret" not in str(refused.value)


def test_nothing_is_loaded_that_only_a_cluster_needs() -> None:
    with socket.create_server(("127.0.0.1", 0)) as server:
        port = server.getsockname()[1]
    words = ["znode", "ls", "/", "--connect", f"127.0.0.1:{port}"]
    code = f"import sys; from zktui.cli.main import main; print(main({words!r}), *sys.modules)"
    ended = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True)
    assert ended.stderr == f"zktui: no member serves (127.0.0.1:{port}: connection refused).\n"
    loaded = ended.stdout.split()
    assert loaded[0] == "1" and "kazoo.client" in loaded
    useless = ("zktui.clients.kube", "zktui.tui", "kubernetes", "urllib3", "textual", "rich", "yaml", "aiohttp")
    assert [name for name in loaded if f"{name}.".startswith(tuple(f"{each}." for each in useless))] == []


@pytest.mark.parametrize("readable", [True, False])
async def test_watch_says_what_the_server_does_not_report(run: Run, memory: Memory, capfd, readable: bool) -> None:
    def interrupt(*_: object) -> None:
        os.kill(os.getpid(), signal.SIGINT)

    memory.watch = interrupt
    if not readable:
        memory.nodes["/app"].acl = (AclEntry(2, "world", "anyone"),)
    assert await run("watch", "/app") == EXIT_INTERRUPTED
    notes = capfd.readouterr().err
    assert "reports no changes to znodes that your login cannot read" in notes
    assert ("The ACL of /app forbids reading it" in notes) != readable


async def test_stat_only_commands_fetch_no_values(run: Run, memory: Memory) -> None:
    for argv in (("du", "/"), ("tree", "/"), ("ls", "-l", "/app"), ("find", "/", "--name", "a"), ("stat", "/app/a")):
        assert await run(*argv) == 0
    assert not any(reply.values for reply in memory.replies)


async def test_du_lists_the_heaviest_subtrees_and_then_the_total(run: Run, capfd) -> None:
    assert await run("du", "/app", "--top", "2") == 0
    out, err = capfd.readouterr()
    assert [line.split()[::3] for line in out.splitlines()[1:]] == [["7", "/app/a"], ["7", "/app/b"], ["14", "/app"]]
    assert err.startswith("1 smaller subtree left out")


async def test_many_ephemeral_znodes_do_not_hide_another_undo_warning(run: Run, memory: Memory, capfd) -> None:
    for number in range(1100):
        memory.put(f"/app/locks/{number:04}", b"", CreateMode.EPHEMERAL)
    memory.put("/app/masked", b"v", acl=(AclEntry(31, "digest", "ann:x"), AclEntry(1, "world", "anyone")))
    assert await run("rm", "-r", "/app", "--plan") == 0
    plan = capfd.readouterr().out
    assert "Undo cannot restore /app/locks/0000 (and 1,099 more): it is ephemeral" in plan
    assert "Undo cannot restore /app/masked: its ACL is masked" in plan


async def test_export_says_when_it_replaces_a_file(run: Run, tmp_path: Path, capfd) -> None:
    for replaces in (False, True):
        assert await run("export", "/app", "--file", str(tmp_path / "app.jsonl")) == 0
        assert ("replaced the previous file" in capfd.readouterr().err) == replaces
