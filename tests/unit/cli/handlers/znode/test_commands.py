"""The output, changes, rejections and exit codes of `zktui znode …` on an in-memory tree."""

import io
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

from tests.unit.znodes.fake_client import FakeZnodeClient
from tests.waiting import wait_until
from zktui.cli.commands.znode import _build_connection_flags, build_handler
from zktui.cli.handlers.znode.auth import build_credentials
from zktui.cli.handlers.znode.context import CommandContext, ZnodeRequest, run_in_thread
from zktui.cli.main import main
from zktui.cli.parser import build_parser
from zktui.config.settings import Settings
from zktui.core.interfaces.znodes import AclEntry, ClientCredentials, CreateMode, Login, TlsFiles
from zktui.util.errors import (
    EXIT_BLOCKED,
    EXIT_FAILED,
    EXIT_FORBIDDEN,
    EXIT_INTERRUPTED,
    EXIT_USAGE,
    UsageError,
    ZktuiError,
)
from zktui.znodes.edit.backup import list_backups

ZnodeRunner = Callable[..., int]


@pytest.fixture
def tree() -> FakeZnodeClient:
    return FakeZnodeClient().populate(app__a=b"one\ntwo", app__b=b"\xff\0\x1b[31m", app__c__d=None)


@pytest.fixture
def run_znode(tree: FakeZnodeClient, tmp_path: Path) -> ZnodeRunner:
    async def run_command(*argv: str, read_only: bool = False) -> int:
        args = build_parser().parse_args(["znode", *argv])
        settings = Settings(state_dir=tmp_path, read_only=read_only)
        request = ZnodeRequest(
            tmp_path, json=args.output == "json", rate=1e9, read_only_reason=settings.read_only_reason
        )
        return await run_in_thread(tree.reopen, request, build_handler(args, settings))

    return run_command


async def test_get_ls_and_tree_print_raw_output(
    run_znode: ZnodeRunner, capfdbinary: pytest.CaptureFixture[bytes]
) -> None:
    assert await run_znode("get", "/app/b") == 0
    assert capfdbinary.readouterr().out == b"\xff\0\x1b[31m"
    await run_znode("ls", "/app")
    assert capfdbinary.readouterr().out == b"a\nb\nc\n"
    await run_znode("tree", "/app", "--depth", "1")
    assert "  c  … 1 child\n" in capfdbinary.readouterr().out.decode()


async def test_json_output_has_one_object_per_znode(run_znode: ZnodeRunner, capfd: pytest.CaptureFixture[str]) -> None:
    await run_znode("get", "/app/b", "-o", "json")
    assert json.loads(capfd.readouterr().out)["base64"] == "/wAbWzMxbQ=="
    await run_znode("find", "/", "--name", "[ab]", "-o", "json")
    rows = [json.loads(line) for line in capfd.readouterr().out.splitlines()]
    assert [(row["path"], row["size"]) for row in rows] == [("/app/a", 7), ("/app/b", 7)]


async def test_missing_and_unreadable_znodes_have_distinct_exit_codes(
    run_znode: ZnodeRunner, tree: FakeZnodeClient
) -> None:
    with pytest.raises(ZktuiError, match=r"/x: .*not exist") as missing:
        await run_znode("get", "/x")
    assert missing.value.exit_code == EXIT_FAILED
    tree.nodes["/app/a"].acl = (AclEntry(2, "world", "anyone"),)
    with pytest.raises(ZktuiError, match="--auth") as forbidden:
        await run_znode("get", "/app/a")
    assert forbidden.value.exit_code == await run_znode("find", "/", "--value", "x") == EXIT_FORBIDDEN


async def test_grep_output_and_exit_codes_match_grep(run_znode: ZnodeRunner, capfd: pytest.CaptureFixture[str]) -> None:
    assert await run_znode("grep", "T.o", "-i") == 0
    assert capfd.readouterr().out == "/app/a:2:two\n"
    assert await run_znode("grep", "T.o", "-F") == 1


async def test_recursive_rm_shows_plan_and_can_be_undone(
    run_znode: ZnodeRunner, tree: FakeZnodeClient, capfd: pytest.CaptureFixture[str], snapshot
) -> None:
    tree.put("/app/e", b"", CreateMode.EPHEMERAL)
    before = set(tree.nodes)
    assert await run_znode("rm", "-r", "/app", "--plan") == 0
    assert capfd.readouterr().out == snapshot
    with pytest.raises(UsageError, match="--yes"):
        await run_znode("rm", "-r", "/app")
    assert set(tree.nodes) == before
    assert await run_znode("rm", "-r", "/app", "--yes") == 0
    assert set(tree.nodes) == {"/"}
    assert await run_znode("undo", "--yes") == EXIT_BLOCKED
    assert set(tree.nodes) == before - {"/app/e"}
    output = capfd.readouterr()
    assert "/app/e" in output.out and "znode undo" in output.err


async def test_recursive_rm_requires_full_path_as_confirmation(
    run_znode: ZnodeRunner, tree: FakeZnodeClient, monkeypatch: pytest.MonkeyPatch
) -> None:
    user_inputs = iter(("/ap", "yes", None, "/app"))

    async def read_line() -> str | None:
        return next(user_inputs)

    monkeypatch.setattr("zktui.cli.handlers.znode.context.is_interactive", lambda: True)
    monkeypatch.setattr("zktui.cli.handlers.znode.context.read_line", read_line)
    for _ in range(3):
        assert await run_znode("rm", "-r", "/app") == 0
        assert "/app" in tree.nodes
    assert await run_znode("rm", "-r", "/app") == 0
    assert "/app" not in tree.nodes


def test_suggested_command_keeps_connection_flags() -> None:
    args = build_parser().parse_args(["znode", "rm", "/a", "--connect", "a:1/b", "--auth", "digest:ann", "--tls"])
    ctx = CommandContext(
        FakeZnodeClient().reopen, ZnodeRequest(Path(), connection_flags=_build_connection_flags(args)), None
    )
    assert ctx.format_command("undo", "1") == "zktui znode undo 1 --connect a:1/b --auth digest:ann --tls"


async def test_yes_does_not_bypass_guards(run_znode: ZnodeRunner, tree: FakeZnodeClient) -> None:
    tree.populate(kafka__brokers__ids=b"")
    with pytest.raises(ZktuiError, match="--unprotect /kafka/brokers/ids") as exc_info:
        await run_znode("rm", "-r", "/kafka", "--yes")
    assert exc_info.value.exit_code == EXIT_BLOCKED
    assert tree.commits == []
    assert await run_znode("rm", "-r", "/kafka", "--yes", "--unprotect", "/kafka/brokers/ids") == 0
    tree.populate(zookeeper__config=b"")
    with pytest.raises(ZktuiError, match="reserved by ZooKeeper"):
        await run_znode("set", "/zookeeper/config", "x", "--unprotect", "/zookeeper/config")


async def test_protected_znode_rejects_overwrite_acl_change_and_move(
    run_znode: ZnodeRunner, tree: FakeZnodeClient, tmp_path: Path
) -> None:
    tree.populate(kafka__cluster__id=b"1")
    file = str(tmp_path / "kafka")
    assert await run_znode("export", "/kafka", "--file", file) == 0
    assert await run_znode("set", "/kafka/cluster/id", "2", "--unprotect", "/kafka/cluster/id") == 0
    for argv in (
        ("set", "/kafka/cluster/id", "3"),
        ("import", "/kafka", file, "--overwrite", "--yes"),
        ("acl", "/kafka", "-r", "--set", "world:anyone:r", "--yes"),
        ("mv", "/kafka", "/old"),
    ):
        with pytest.raises(ZktuiError, match="/kafka/cluster/id is protected"):
            await run_znode(*argv)
    assert tree.nodes["/kafka/cluster/id"].data == b"2"


@pytest.mark.parametrize("argv", [("set", "/app/a", "x"), ("rm", "/app/a"), ("cp", "/app", "/x"), ("undo",)])
async def test_read_only_rejects_every_change(
    run_znode: ZnodeRunner, tree: FakeZnodeClient, argv: tuple[str, ...]
) -> None:
    with pytest.raises(UsageError, match="--read-only"):
        await run_znode(*argv, read_only=True)
    assert (tree.commits, tree.requests) == ([], 0)


@pytest.mark.parametrize("read_only", [False, True])
@pytest.mark.parametrize(
    ("argv", "expected"),
    [
        (("rm", "/app/a"), "delete /app/a\n"),
        (("set", "/app/a", "x"), "write  /app/a\n"),
        (("create", "/app/new", "xy"), "create /app/new\n"),
    ],
)
async def test_plan_for_one_znode_changes_nothing(
    run_znode: ZnodeRunner,
    tree: FakeZnodeClient,
    tmp_path: Path,
    capfd,
    argv: tuple[str, ...],
    expected: str,
    read_only: bool,
) -> None:
    assert await run_znode(*argv, "--plan", read_only=read_only) == 0
    assert expected in capfd.readouterr().out
    assert tree.commits == []
    assert not list_backups(tmp_path), "a plan saves no backup"


@pytest.mark.parametrize("argv", [("rm", "/cluster/id"), ("set", "/cluster/id", "other")])
async def test_plan_reports_protected_znode_without_changing_it(
    run_znode: ZnodeRunner, tree: FakeZnodeClient, capfd, argv
) -> None:
    tree.populate(cluster__id=b"abc")
    assert await run_znode(*argv, "--plan") == 0
    assert "/cluster/id is protected" in capfd.readouterr().out
    assert await run_znode(*argv, "--plan", "-o", "json") == 0
    assert list(json.loads(capfd.readouterr().out)["protected"]) == ["/cluster/id"]
    with pytest.raises(ZktuiError, match="/cluster/id is protected"):
        await run_znode(*argv)
    assert tree.commits == []


async def test_set_honors_if_version_and_can_be_undone(run_znode: ZnodeRunner, tree: FakeZnodeClient) -> None:
    with pytest.raises(ZktuiError, match="has version 0, not 3"):
        await run_znode("set", "/app/a", "x", "--if-version", "3")
    assert await run_znode("set", "/app/a", "x", "--if-version", "0") == 0
    assert await run_znode("set", "/app/a", "--null") == 0
    assert tree.nodes["/app/a"].data is None
    assert await run_znode("undo", "--yes") == await run_znode("undo", "--yes") == 0
    assert tree.nodes["/app/a"].data == b"one\ntwo"


async def test_export_can_be_diffed_and_imported(
    run_znode: ZnodeRunner, tree: FakeZnodeClient, tmp_path: Path, capfd: pytest.CaptureFixture[str]
) -> None:
    file = str(tmp_path / "app.gz")
    assert await run_znode("export", "/app", "--file", file) == 0
    assert await run_znode("diff", "/app", f"file:{file}") == 0
    assert await run_znode("import", "/new/app", file, "--parents", "--yes") == 0
    assert await run_znode("diff", "/app", "/new/app") == 0
    await run_znode("set", "/new/app/a", "three")
    capfd.readouterr()
    assert await run_znode("diff", "/app", "/new/app", "-u") == 1
    assert capfd.readouterr().out.startswith("~ /a  data (7 B, 5 B)\n    --- left\n")
    for flag in ("--plan", "--yes"):
        with pytest.raises(ZktuiError, match="--overwrite") as conflict:
            await run_znode("import", "/new/app", file, flag)
        assert conflict.value.exit_code == EXIT_BLOCKED
    assert await run_znode("import", "/new/app", file, "--yes", "--overwrite", "--only", "/new/app/a") == 0
    assert tree.nodes["/new/app/a"].data == b"one\ntwo"
    (tmp_path / "app.gz").write_bytes(b"nonsense")
    with pytest.raises(ZktuiError, match="not a JSON object"):
        await run_znode("import", "/x", file, "--yes")


async def test_import_with_delete_makes_subtree_match_export(
    run_znode: ZnodeRunner, tree: FakeZnodeClient, tmp_path: Path, capfd: pytest.CaptureFixture[str]
) -> None:
    file = str(tmp_path / "app.jsonl")
    assert await run_znode("export", "/app", "--file", file) == 0
    tree.populate(app__new__deep=b"1", app__c__more=b"22")
    await run_znode("set", "/app/a", "other")
    capfd.readouterr()
    assert await run_znode("import", "/app", file, "--delete", "--overwrite", "--plan") == 0
    assert capfd.readouterr().out.count("  delete /app/") == 3
    assert await run_znode("import", "/app", file, "--delete", "--overwrite", "--yes") == 0
    assert await run_znode("diff", "/app", f"file:{file}") == 0
    assert await run_znode("undo", "--yes") == 0
    assert tree.nodes["/app/new/deep"].data == b"1" and tree.nodes["/app/a"].data == b"other"


async def test_cp_rejects_existing_target_and_mv_moves_subtree(run_znode: ZnodeRunner, tree: FakeZnodeClient) -> None:
    with pytest.raises(ZktuiError, match="/app/c already exists"):
        await run_znode("cp", "/app/a", "/app/c")
    assert await run_znode("mv", "/app/c", "/app/x") == 0
    assert {"/app/x", "/app/x/d"} <= set(tree.nodes) and "/app/c" not in tree.nodes


async def test_ctrl_c_stops_command_between_requests(run_znode: ZnodeRunner, tree: FakeZnodeClient) -> None:
    read = tree.read

    def interrupt_and_read(*args: object) -> object:
        os.kill(os.getpid(), signal.SIGINT)
        time.sleep(0.05)
        return read(*args)

    tree.read = interrupt_and_read
    assert await run_znode("tree", "/") == EXIT_INTERRUPTED
    assert not [thread for thread in threading.enumerate() if thread.name.startswith("znode") and not thread.daemon]


@pytest.mark.parametrize(
    ("stuck_in", "message"),
    [("reopen", "Nothing was changed"), ("get_acls", "Nothing was changed"), ("commit", "may have been applied")],
)
async def test_signal_during_stuck_request_tells_whether_a_write_was_sent(
    run_znode: ZnodeRunner,
    tree: FakeZnodeClient,
    monkeypatch: pytest.MonkeyPatch,
    capfd: pytest.CaptureFixture[str],
    tmp_path: Path,
    stuck_in: str,
    message: str,
) -> None:
    released = threading.Event()
    request = getattr(tree, stuck_in)

    def get_stuck(*args: object) -> object:
        is_planning = stuck_in == "get_acls" and not list_backups(tmp_path)
        if not is_planning:
            os.kill(os.getpid(), signal.SIGTERM)
            released.wait()
        return request(*args)

    monkeypatch.setattr(tree, stuck_in, get_stuck)
    monkeypatch.setattr("zktui.cli.handlers.znode.context.INTERRUPT_TIMEOUT", 0)
    assert await run_znode("set", "/app/a", "new") == EXIT_INTERRUPTED
    assert message in capfd.readouterr().err

    monkeypatch.setattr(tree, stuck_in, request)
    released.set()
    await wait_until(lambda: not any(thread.name.startswith("znode") for thread in threading.enumerate()), "the end")
    assert (tree.nodes["/app/a"].data == b"new") is (stuck_in == "commit")


@pytest.mark.parametrize(
    "argv",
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
async def test_invalid_arguments_are_rejected_before_any_request(
    run_znode: ZnodeRunner, tree: FakeZnodeClient, argv: tuple[str, ...]
) -> None:
    if argv == ("rm", "/"):
        with pytest.raises(ZktuiError, match="/ has 1 child"):
            await run_znode(*argv)
        return
    with pytest.raises(UsageError):
        await run_znode(*argv)
    assert tree.requests == 0


def test_password_comes_from_file_or_environment(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def build_login(auth: str, file: str = "") -> object:
        return build_credentials(auth, file, tls=False, ca="", cert="", key="", port=None).login

    (tmp_path / "word").write_text("s3cret\nmore")
    login = build_login("digest:bob", str(tmp_path / "word"))
    assert getattr(login, "password", "") == "s3cret" and "s3cret" not in repr(login)
    monkeypatch.setenv("ZKTUI_PASSWORD", "other")
    assert getattr(build_login("sasl:bob"), "password", "") == "other"
    for invalid_auth in ("digest:bob:s3cret", "bob", "x509:bob"):
        with pytest.raises(UsageError) as exc_info:
            build_login(invalid_auth)
        assert "s3cret" not in str(exc_info.value)


def test_direct_connection_imports_no_kubernetes_or_tui_modules() -> None:
    with socket.create_server(("127.0.0.1", 0)) as server:
        port = server.getsockname()[1]
    argv = ["znode", "ls", "/", "--connect", f"127.0.0.1:{port}"]
    code = f"import sys; from zktui.cli.main import main; print(main({argv!r}), *sys.modules)"
    result = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True)
    assert f"127.0.0.1:{port}" in result.stderr and "refused" in result.stderr
    loaded = result.stdout.split()
    assert loaded[0] == "1" and "kazoo.client" in loaded
    unneeded = ("zktui.clients.kube", "zktui.tui", "kubernetes", "urllib3", "textual", "rich", "yaml", "aiohttp")
    unneeded += ("javaproperties", "importlib.metadata")
    assert [name for name in loaded if f"{name}.".startswith(tuple(f"{package}." for package in unneeded))] == []


@pytest.mark.parametrize("readable", [True, False])
async def test_watch_warns_that_unreadable_znodes_are_not_reported(
    run_znode: ZnodeRunner, tree: FakeZnodeClient, capfd, readable: bool
) -> None:
    def interrupt(*_: object) -> None:
        os.kill(os.getpid(), signal.SIGINT)

    tree.watch = interrupt
    if not readable:
        tree.nodes["/app"].acl = (AclEntry(2, "world", "anyone"),)
    assert await run_znode("watch", "/app") == EXIT_INTERRUPTED
    err = capfd.readouterr().err
    assert "3.8.4" in err
    assert ("--auth" in err) != readable


async def test_stat_only_commands_fetch_no_values(run_znode: ZnodeRunner, tree: FakeZnodeClient) -> None:
    for argv in (("du", "/"), ("tree", "/"), ("ls", "-l", "/app"), ("find", "/", "--name", "a"), ("stat", "/app/a")):
        assert await run_znode(*argv) == 0
    assert not any(reply.values for reply in tree.replies)


async def test_du_lists_largest_subtrees_then_total(run_znode: ZnodeRunner, capfd) -> None:
    assert await run_znode("du", "/app", "--top", "2") == 0
    out, err = capfd.readouterr()
    assert [line.split()[::3] for line in out.splitlines()[1:]] == [["7", "/app/a"], ["7", "/app/b"], ["14", "/app"]]
    assert err.startswith("1 ") and "--top" in err


async def test_many_ephemeral_znodes_do_not_hide_another_undo_warning(
    run_znode: ZnodeRunner, tree: FakeZnodeClient, capfd
) -> None:
    for number in range(1100):
        tree.put(f"/app/locks/{number:04}", b"", CreateMode.EPHEMERAL)
    tree.put("/app/masked", b"v", acl=(AclEntry(31, "digest", "ann:x"), AclEntry(1, "world", "anyone")))
    assert await run_znode("rm", "-r", "/app", "--plan") == 0
    plan = capfd.readouterr().out
    assert "Undo cannot restore /app/locks/0000 (and 1,099 more): it is ephemeral" in plan
    assert "Undo cannot restore /app/masked: its ACL is masked" in plan


async def test_export_reports_replaced_file(run_znode: ZnodeRunner, tmp_path: Path, capfd) -> None:
    for replaces in (False, True):
        assert await run_znode("export", "/app", "--file", str(tmp_path / "app.jsonl")) == 0
        assert ("(replaced" in capfd.readouterr().err) == replaces


@pytest.fixture
def typed(monkeypatch):
    """The lines that a user at a terminal will type. A question without a line fails."""
    lines = []

    async def read_line():
        return lines.pop(0)

    monkeypatch.setattr("zktui.cli.handlers.znode.context.is_interactive", lambda: True)
    monkeypatch.setattr("zktui.cli.handlers.znode.context.read_line", read_line)
    return lines


@pytest.mark.parametrize("command", ["acl /app/a --set", "cp /app/b /app/a --overwrite --acl"])
async def test_lockout_is_confirmed_at_a_terminal(run_znode, tree, typed, command):
    before = tree.nodes["/app/a"].acl
    typed += ["y", "/app/a"]
    assert await run_znode(*command.split(), "world:anyone:cdrw") == 0
    assert tree.nodes["/app/a"].acl == before
    assert await run_znode(*command.split(), "world:anyone:cdrw") == 0
    assert tree.nodes["/app/a"].acl == (AclEntry(15, "world", "anyone"),)


@pytest.mark.parametrize("arguments", ["world:anyone:a", "world:anyone:r --yes"])
async def test_acl_change_that_keeps_admin_or_has_yes_does_not_ask(run_znode, tree, typed, arguments):
    before = tree.nodes["/app/a"].acl
    assert await run_znode("acl", "/app/a", "--set", *arguments.split()) == 0
    assert tree.nodes["/app/a"].acl != before


@pytest.mark.parametrize("command", ["acl /app/a --set", "cp /app/b /app/a --overwrite --acl"])
async def test_lockout_without_a_terminal_needs_yes(run_znode, tree, capfd, command):
    before = tree.dump()
    with pytest.raises(UsageError, match="--yes"):
        await run_znode(*command.split(), "world:anyone:r")
    assert tree.dump() == before
    assert "locked out of /app/a" in capfd.readouterr().err
    assert await run_znode(*command.split(), "world:anyone:r", "--yes") == 0
    assert tree.nodes["/app/a"].acl == (AclEntry(1, "world", "anyone"),)


async def test_acl_change_that_keeps_admin_needs_no_yes_without_a_terminal(run_znode, tree):
    assert await run_znode("acl", "/app/a", "--set", "world:anyone:ra") == 0
    assert tree.nodes["/app/a"].acl == (AclEntry(17, "world", "anyone"),)


@pytest.mark.parametrize(
    "command",
    [
        "acl /a --set",
        "acl -r /a --set",
        "create /a --acl",
        "cp /a /b --acl",
        "mv /a /b --acl",
        "import /a - --acl",
        "undo --acl",
    ],
)
def test_password_in_place_of_a_hash_is_neither_printed_nor_stored(command, tmp_path, monkeypatch, capfd):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    argv = ["znode", *command.split(), "digest:ann:planted:cdrwa", "--yes", "--debug-log", str(tmp_path / "log")]
    assert main(argv) == EXIT_USAGE
    output = capfd.readouterr()
    stored = "".join(file.read_text() for file in tmp_path.rglob("*") if file.is_file())
    assert "no password hash" in output.err
    assert stored
    assert "planted" not in output.out + output.err + stored


def test_acl_entry_without_its_option_is_not_printed(capfd):
    with pytest.raises(SystemExit):
        main(["znode", "acl", "/a", "digest:ann:planted:cdrwa"])
    assert "digest:ann:[hidden]" in capfd.readouterr().err


async def test_password_in_place_of_a_hash_is_not_imported(run_znode, tree, tmp_path, capfd):
    lines = [{"format": "zktui/znodes/v1"}, {"path": "/", "acl": ["digest:ann:planted:cdrwa"]}, {"end": 1}]
    file = tmp_path / "export.jsonl"
    file.write_text("\n".join(map(json.dumps, lines)))
    with pytest.raises(ZktuiError) as refusal:
        await run_znode("import", "/new", str(file), "--yes")
    assert refusal.value.exit_code == EXIT_BLOCKED
    assert "planted" not in str(refusal.value) + "".join(capfd.readouterr())
    assert not tree.commits and not list_backups(tmp_path)
    assert await run_znode("import", "/new", str(file), "--yes", "--acl", "world:anyone:ra") == 0


@pytest.mark.parametrize("command", ["set /app/a", "set /app/a --yes", "set /app/a --file -", "create /new --file -"])
async def test_empty_standard_input_is_refused(run_znode, tree, monkeypatch, command):
    monkeypatch.setattr(sys, "stdin", io.TextIOWrapper(io.BytesIO(b"")))
    with pytest.raises(UsageError):
        await run_znode(*command.split())
    assert not tree.commits


async def test_empty_pipe_is_refused_as_a_file_too(run_znode, tree):
    reading_end, writing_end = os.pipe()
    os.close(writing_end)
    with os.fdopen(reading_end), pytest.raises(UsageError, match="No data"):
        await run_znode("set", "/app/a", "--file", f"/dev/fd/{reading_end}")
    assert not tree.commits


async def test_empty_argument_empty_file_and_other_input_are_written(run_znode, tree, tmp_path, monkeypatch):
    monkeypatch.setattr(sys, "stdin", io.TextIOWrapper(io.BytesIO(b"\n")))
    (tmp_path / "empty").touch()
    assert await run_znode("set", "/app/a", "") == 0
    assert await run_znode("set", "/app/b", "--file", str(tmp_path / "empty")) == 0
    assert await run_znode("set", "/app/c") == 0
    assert [tree.nodes[f"/app/{name}"].data for name in "abc"] == [b"", b"", b"\n"]


@pytest.mark.parametrize(
    ("credentials", "identity"),
    [
        (ClientCredentials(), "--auth"),
        (ClientCredentials(tls=TlsFiles(ca="ca.pem")), "--auth"),
        (ClientCredentials(Login("digest", "ann", "s3cret")), "digest:ann"),
        (ClientCredentials(Login("sasl", "ann\x1b[2J", "s3cret")), "sasl:ann"),
        (ClientCredentials(tls=TlsFiles(cert="ann.pem", password="s3cret")), "certificate"),
    ],
)
def test_only_anonymous_users_are_told_to_log_in(credentials, identity):
    hint = CommandContext(FakeZnodeClient().reopen, ZnodeRequest(Path(), credentials=credentials), None).login_hint
    assert identity in hint and ("--auth" in hint) == (identity == "--auth")
    assert "s3cret" not in hint and "\x1b" not in hint
