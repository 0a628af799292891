"""Modes, ACLs, copies, exports, comparisons, pipes and logins, each by its keys."""

from __future__ import annotations

import gzip
import random
from contextlib import asynccontextmanager

import pytest

from tests.ui.pane_app import until
from tests.ui.znodes.driver import burst, desk
from tests.ui.znodes.memory_tree import Shared, session_over
from tests.ui.znodes.test_search_and_edit import editing, shows
from tests.unit.znodes.editing import apply
from tests.unit.znodes.memory_client import Memory
from zktui.core.interfaces.znodes import AclEntry, ConnectionLostError, CreateMode, CreateOp, DeleteOp, Login, SetDataOp
from zktui.tui.znodes import pipe
from zktui.znodes.acl import OPEN_ACL, parse_acl
from zktui.znodes.edit.apply_diff import build_diff_edit, find_selection_error, gather_differences
from zktui.znodes.transfer.export_format import read_subtree


class Servers(Shared):
    """Remembers how it was reached; zk-2 has data of its own."""

    def __init__(self):
        super().__init__()
        self.make(app__one=b"red", app__two=b"blue", app__two__deep=b"\xff\x00")
        self.logins = []
        self.behind = Shared().make(app__one=b"old")
        self.behind.member_name, self.behind.is_read_only = "zk-2", True

    def open(self, ensemble, pods, credentials=None):
        self.logins.append(credentials.login)
        if credentials.login and credentials.login.password != "s3cret":
            raise ConnectionLostError("it refused the credentials")
        return self.behind.open(ensemble, pods) if [p.name for p in pods] == ["zk-2"] else super().open(ensemble, pods)


@pytest.fixture
def memory():
    return Servers()


@pytest.fixture
def browse(world, memory, tmp_path):
    """Gives `do(keys, *texts)`: types, and waits for the texts."""

    @asynccontextmanager
    async def browsing(path, **how):
        async with desk(world, session_over(world, memory, tmp_path, **how), size=(200, 30)) as (at, pilot):

            async def do(keys, *texts):
                if keys.startswith("^"):
                    await pilot.press(f"ctrl+{keys[1]}")
                    keys = keys[2:]
                burst(pilot, keys)
                await shows(at, *texts)
                await at.settle(pilot)
                return at.screen_text()

            await do(f"g{path}\n", f"Znodes  {path}")
            yield do

    return browsing


async def test_an_ephemeral_znode_keeps_its_session(browse, memory):
    async with browse("/app") as do:
        await do("C", "Create a znode")
        await do("lock-\tme\tttl\n", "need a TTL in seconds")
        await do("^uephemeral sequential\n", "Created /app/lock-0000000002")
        assert memory.commits[0][0].mode is CreateMode.EPHEMERAL_SEQUENTIAL
        assert memory.nodes["/app/lock-0000000002"].data == b"me"
        assert memory.is_alive
    assert not memory.is_alive


async def test_an_acl_for_a_subtree_and_its_undo(browse, memory):
    before = memory.tree()
    async with browse("/app/two") as do:
        await do("A", "ACL of /app/two", "world:anyone:cdrwa")
        await do("^uworld:anyone:ra\tyes\n", "Change the ACL of 2 znodes", "world:anyone:ra")
        await do("/app/two\n", "Changed the ACL of 2 znodes")
        assert memory.nodes["/app/two/deep"].acl == (AclEntry(17, "world", "anyone"),)
        await do("U", "Undo the last change?")
        await do("y", "Undone")
    assert memory.tree() == before


async def test_copy_and_move_never_go_over_what_exists(browse, memory):
    async with browse("/app") as do:
        await do("c2\n", "Copy /app?", "4 znodes")
        await do("y", "Copied 4 znodes to /app2", "Znodes  /app2")
        await do("M")
        await do("^u/app\n", "/app already exists")
        await do("M3\n", "Move /app2?")
        await do("/app2\n", "Moved 4 znodes")
    assert memory.below["/"] == {"app", "app23"}
    assert memory.nodes["/app23/two/deep"].data == b"\xff\x00"


async def test_a_protected_znode_is_not_moved_with_its_parent(browse, memory):
    memory.put("/app/brokers/ids", b"")
    async with browse("/app") as do:
        await do("M2\n", "/app/brokers/ids is protected")
    assert not memory.commits


async def test_of_an_export_only_the_chosen_lines_come_back(browse, memory, tmp_path):
    file = tmp_path / "a.gz"
    async with browse("/app") as do:
        await do("X")
        await do(f"^u{file}\n", "Exported 4 znodes")
        memory.by_another(SetDataOp("/app/one", b"green", 0), SetDataOp("/app/two", b"black", 0))
        await do(f"I{file}\n", "2 differ, 2 same", "conflict: data", "-green", "+red")
        await do(" \n", "Overwrite 1 znode")
        await do("/app\n", "Made 1 change")
        assert [memory.nodes[path].data for path in ("/app/one", "/app/two")] == [b"red", b"black"]
        file.write_bytes(gzip.compress(gzip.decompress(file.read_bytes()))[:-30])
        await do(f"I{file}\n", "The export is damaged")


async def test_what_changed_since_the_comparison_is_not_overwritten(browse, memory):
    async with browse("/app") as do:
        await do("=zk-2:/app\n", "3 differ", "only here")
        memory.by_another(SetDataOp("/app/one", b"newer", 0))
        assert "Delete 2" not in await do("a\n", "Overwrite 1 znode")
        await do("/app\n", "changed in the meantime")
    assert memory.nodes["/app/one"].data == b"newer"


async def test_read_only_compares_and_applies_nothing(browse, memory):
    async with browse("/app", read_only=True) as do:
        await do("AIcM=default/zk:/app/two\n", "only there")
        assert "apply" not in await do("a \n")
    assert not memory.commits


async def test_a_login_is_tried_first_and_never_shown(browse, memory):
    async with browse("/app/one") as do:
        await do("L", "Connect")
        await do("\tdigest:ann\twrong\n", "refused the credentials", "digest:ann")
        await do("\t\t")
        assert "s3cret" not in await do("^us3cret")
        await do("\n", "/app/one · by zk-0 as ann", "red")
    assert memory.logins[-1] == Login("digest", "ann", "s3cret")


async def test_one_member_without_a_quorum_is_read_and_said_to_be(browse):
    async with browse("/app/one") as do:
        await do("L", "Connect")
        await do("zk-2\n", "/app/one · by zk-2 (no quorum", "│ old")


async def test_bytes_are_edited_as_hex(browse, memory, monkeypatch):
    editing(monkeypatch, lambda text: f"{text} 1", lambda text: f"{text}b")
    async with browse("/app/two/deep") as do:
        await do("E", "not pairs of hex digits")
        await do("e", "+ff 00 1b")
        await do("y", "Wrote")
    assert memory.nodes["/app/two/deep"].data == b"\xff\x00\x1b"


async def test_without_an_editor_it_is_edited_in_place(browse, memory, monkeypatch):
    monkeypatch.setenv("VISUAL", "no-such-editor")
    async with browse("/app/one") as do:
        await do("E", "Edit one")
        await do("ti", "tired")
        await do("^s", "+tired")
        await do("y", "Wrote")
        await until(lambda: memory.nodes["/app/one"].data == b"tired")


async def test_a_value_is_piped_as_input(browse):
    async with browse("/app/one") as do:
        await do("|tr a-z A-Z; exit 3\n", "RED", "exit code 3")


async def test_a_command_that_never_stops_printing_is_ended():
    assert await pipe.run_pipe("yes", b"x" * 1_000_000) == (b"y\n" * (pipe.MAX_OUTPUT_BYTES // 2), None)


@pytest.mark.parametrize("seed", range(20))
def test_all_differences_applied_make_both_the_same(seed, tmp_path):
    dice = random.Random(seed)
    here, there = Memory(), Memory()
    for tree in (here, there):
        for path in sorted({"/" + "/".join(dice.choices("abc", k=dice.randint(1, 3))) for _ in range(12)}):
            tree.put(path, dice.choice([None, b"", b"\xff"]), acl=(AclEntry(dice.choice([1, 31]), "world", "anyone"),))
    found = gather_differences("/", "", read_subtree(here), read_subtree(there))
    assert not find_selection_error(found, {each.path for each in found.differences})
    assert apply(here, tmp_path, build_diff_edit("/", found.differences)).error is None
    assert here.tree() == there.tree()


def test_lines_that_can_not_be_applied_alone():
    here, there = Memory().make(gone__child=b"", shut__child=b""), Memory().make(new__child=b"")
    there.put("/shut", None, acl=(AclEntry(0, "world", "anyone"),))
    found = gather_differences("/", "", read_subtree(here), read_subtree(there))
    assert "needs its parent" in find_selection_error(found, {"/new/child"})
    assert "without /gone/child" in find_selection_error(found, {"/gone"})
    assert "unread" in find_selection_error(found, {"/shut/child"})


async def test_a_znode_that_was_recreated_during_the_question_is_not_deleted(browse, memory):
    async with browse("/app") as do:
        await do("D", "Delete /app?")
        assert not memory.is_alive, "no session waits for the answer"
        memory.by_another(DeleteOp("/app/one", 0), CreateOp("/app/one", b"theirs", OPEN_ACL))
        await do("/app\n", "changed in the meantime")
    assert memory.nodes["/app/one"].data == b"theirs"


async def test_editing_a_protected_znode_needs_its_path(browse, memory, monkeypatch):
    memory.put("/cluster/id", b"old")
    editing(monkeypatch, lambda _: "new")
    async with browse("/cluster/id") as do:
        await do("E", "+new")
        await do("y", "/cluster/id is protected")
        assert not memory.commits
        await do("/cluster/id\n", "Wrote /cluster/id")
    assert memory.nodes["/cluster/id"].data == b"new"


async def test_a_masked_acl_is_neither_copied_nor_written_back(browse, memory):
    memory.nodes["/app/one"].acl = parse_acl(["digest:ann:x:cdrwa", "world:anyone:r"])
    before = memory.tree()
    async with browse("/app/one") as do:
        await do("c2\n", "The ACL for /app/one2 is masked")
        await do("A", "ACL of /app/one")
        await do("w\n", "The ACL for /app/one is masked")
        await do("D", "Undo cannot restore /app/one")
    assert memory.tree() == before
