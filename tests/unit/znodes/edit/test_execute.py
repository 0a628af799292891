"""Edits on a tree in memory, where another client, a lost connection or a full disk can strike at an exact moment."""

from __future__ import annotations

import ast
import errno
import os
import random
import stat
from pathlib import Path

import pytest

import zktui
from tests.unit.znodes.editing import AgreeingUser, apply, undo_last
from tests.unit.znodes.memory_client import Memory
from zktui.core.interfaces.znodes import (
    AclEntry,
    ConnectionLostError,
    CreateMode,
    CreateOp,
    DeleteOp,
    SetDataOp,
    ZnodeError,
    ZnodeErrorReason,
)
from zktui.znodes.acl import OPEN_ACL, parse_acl
from zktui.znodes.edit import basic
from zktui.znodes.edit.backup import list_backups
from zktui.znodes.edit.copy_move import build_copy_edit
from zktui.znodes.edit.delete import build_delete_edit
from zktui.znodes.edit.execute import execute_edit
from zktui.znodes.edit.import_tree import ImportOptions, build_import_edit
from zktui.znodes.edit.operations import CreateZnode
from zktui.znodes.errors import ChangeRefusedError, ProtectedZnodesError
from zktui.znodes.paths import find_path_error
from zktui.znodes.progress import StoppedError
from zktui.znodes.transfer.export_file import load_export
from zktui.znodes.transfer.export_format import encode_export, read_subtree

UNREADABLE = parse_acl(["world:anyone:w"])
CLOSED_PARENT = parse_acl(["world:anyone:dra"])


def import_lines(memory, state, lines, top="/", **options):
    file = state / "export.jsonl"
    file.write_bytes(b"".join(lines))
    with load_export(str(file)) as records:
        return apply(memory, state, build_import_edit(top, records, ImportOptions(**options), lambda *_: None))


def many_znodes(count=1200):
    memory = Memory()
    for number in range(count):
        memory.put(f"/a/{number:04}", b"x")
    return memory


def random_tree(chance: random.Random) -> Memory:
    """Return a tree with arbitrary bytes and any names that ZooKeeper accepts."""
    memory, paths = Memory(), [""]
    acls = [
        OPEN_ACL,
        (AclEntry(1, "world", "anyone"), AclEntry(31, "x509", "CN=a:b,O=ü")),
        (AclEntry(17, "ip", "::1/64"),),
    ]
    while len(paths) < 150:
        codes = (chance.choice((chance.randrange(32, 127), chance.randrange(0xA0, 0xFFF0))) for _ in range(5))
        path = f"{chance.choice(paths)}/{''.join(map(chr, codes))}"
        if not find_path_error(path) and path not in memory.nodes:
            data = chance.choice((None, b"", chance.randbytes(chance.randrange(50)), 'é\0\n"\\ \u2028'.encode()))
            memory.put(path, data, acl=chance.choice(acls))
            paths.append(path)
    return memory


def test_only_the_writer_calls_the_methods_that_write():
    root = Path(zktui.__file__).parent
    callers = {
        str(file.relative_to(root))
        for file in root.rglob("*.py")
        if "demo" not in file.parts and "link" in (source := file.read_text())
        for node in ast.walk(ast.parse(source))
        if isinstance(node, ast.Attribute) and node.attr in ("commit", "set_acl") and "link" in ast.unparse(node.value)
    }
    assert callers == {"znodes/edit/writer.py"}


@pytest.mark.parametrize("seed", range(5))
def test_export_and_import_in_any_line_order_give_the_same_tree(seed, tmp_path):
    chance = random.Random(seed)
    source, target = random_tree(chance), Memory()
    header, *records, end = encode_export(read_subtree(source))
    chance.shuffle(records)
    assert import_lines(target, tmp_path, [header, *records, end]).error is None
    assert target.tree() == source.tree()
    assert import_lines(target, tmp_path, [header, *records, end], delete=True).applied == 0
    assert undo_last(target, tmp_path) == {}
    assert target.tree() == Memory().tree()


def test_import_deletes_nothing_below_a_znode_that_the_export_could_not_read(tmp_path):
    memory = Memory().make(secret__a__b=b"1", other=b"")
    memory.nodes["/secret"].acl = UNREADABLE
    lines = list(encode_export(read_subtree(memory)))
    memory.nodes["/secret"].acl = OPEN_ACL
    memory.make(secret2=b"")
    assert import_lines(memory, tmp_path, lines, delete=True).applied == 1
    assert set(memory.nodes) == {"/", "/secret", "/secret/a", "/secret/a/b", "/other"}


def test_import_keeps_the_parent_of_a_znode_that_the_export_has(tmp_path):
    memory = Memory().make(a__b=b"1", a__c=b"2")
    lines = encode_export(record for record in read_subtree(memory) if record.path == "/a/b")
    assert import_lines(memory, tmp_path, lines, delete=True).applied == 1
    assert set(memory.nodes) == {"/", "/a", "/a/b"}


def test_import_creates_the_parents_of_the_part_that_was_chosen(tmp_path):
    lines, memory = list(encode_export(read_subtree(Memory().make(a__b=b"1", c=b"")))), Memory()
    assert import_lines(memory, tmp_path, lines, "/x/y", only=("/x/y/a/b",)).error.not_found
    assert import_lines(memory, tmp_path, lines, "/x/y", only=("/x/y/a/b",), parents=True).applied == 4
    assert memory.nodes["/x/y/a/b"].data == b"1"


def test_the_backup_is_private_and_on_disk_before_the_change_is_sent(tmp_path):
    memory = Memory().make(a__b=b"old")
    before, contents = memory.tree(), []
    memory.before = lambda _: contents.append(list_backups(tmp_path)[0].file.read_text())
    assert apply(memory, tmp_path, build_delete_edit("/a", recursive=True)).applied == 2
    assert '"old"' in contents[0]
    assert stat.S_IMODE(list_backups(tmp_path)[0].file.stat().st_mode) == 0o600
    assert undo_last(memory, tmp_path) == {}
    assert memory.tree() == before


def test_without_write_access_nothing_is_asked_or_sent():
    memory = Memory().make(a__b=b"1")
    user = AgreeingUser(lambda: pytest.fail("a plan asks nothing"))
    assert execute_edit(build_delete_edit("/a", recursive=True), memory, user, None).outcome is None
    assert user.plan.total == 2
    assert not memory.commits
    assert not any(reply.values for reply in memory.replies), "the plan of a deletion needs no values"


@pytest.mark.parametrize(
    "interference",
    [
        [SetDataOp("/a/b", b"theirs", 0)],
        [DeleteOp("/a/b", 0), CreateOp("/a/b", b"1", OPEN_ACL)],
        [CreateOp("/a/b/new", b"", OPEN_ACL)],
    ],
    ids=["written", "recreated", "new child"],
)
@pytest.mark.parametrize(
    "edit", [build_delete_edit("/a", recursive=True), build_copy_edit("/a", "/z", move=True)], ids=["rm", "mv"]
)
def test_a_znode_that_changed_during_the_question_is_not_deleted(tmp_path, edit, interference):
    memory, trees = Memory().make(a__b=b"1"), []
    user = AgreeingUser(lambda: (memory.reopen().commit(interference), trees.append(memory.tree())))
    outcome = apply(memory, tmp_path, edit, user)
    assert isinstance(outcome.error, ZnodeError)
    assert memory.tree() == trees[0]
    assert not list_backups(tmp_path), "a change that was not made is not offered for undo"


def test_a_znode_that_is_recreated_while_the_backup_is_written_is_not_deleted(tmp_path, monkeypatch):
    memory = Memory().make(a=b"1")
    monkeypatch.setattr(os, "fsync", lambda _: memory.commit([DeleteOp("/a", 0), CreateOp("/a", b"theirs", OPEN_ACL)]))
    assert apply(memory, tmp_path, build_delete_edit("/a")).error.code is ZnodeErrorReason.BAD_VERSION
    assert memory.nodes["/a"].data == b"theirs"


@pytest.mark.parametrize("interference", [DeleteOp("/b", 0), SetDataOp("/b", b"2", 0)])
@pytest.mark.parametrize("acl", [None, CLOSED_PARENT])
def test_a_move_keeps_its_source_if_a_target_with_the_same_data_changes(tmp_path, interference, acl):
    memory = Memory().make(a=b"1", b=b"1")
    user = AgreeingUser(lambda: memory.reopen().commit([interference]))
    assert (
        apply(memory, tmp_path, build_copy_edit("/a", "/b", move=True, overwrite=True, acl=acl), user).error is not None
    )
    assert "/a" in memory.nodes


@pytest.mark.parametrize(
    ("source", "target", "reason"),
    [
        ("/a", "/a/x", "overlap"),
        ("/a/b", "/a", "overlap"),
        ("/a", "/a", "overlap"),
        ("/a", "/zookeeper/a", "reserved"),
        ("/zookeeper", "/x", "reserved"),
        ("/locks", "/x", "it is ephemeral"),
        ("/a/b", "/locks/e", "would be lost"),
    ],
)
def test_a_move_that_would_lose_data_is_refused(tmp_path, source, target, reason):
    memory = Memory().make(a__b__b=b"1", zookeeper__quota=b"")
    memory.put("/locks/e", b"", CreateMode.EPHEMERAL)
    with pytest.raises(ChangeRefusedError, match=reason):
        apply(memory, tmp_path, build_copy_edit(source, target, move=True, overwrite=True))
    assert not memory.commits


def test_a_small_move_is_one_transaction(tmp_path):
    memory = Memory().make(a__b=b"1", a__c__d=None)
    before = memory.tree()
    apply(memory, tmp_path, build_copy_edit("/a", "/z", move=True))
    assert len(memory.commits) == 1
    assert memory.tree() == Memory().make(z__b=b"1", z__c__d=None).tree()
    undo_last(memory, tmp_path)
    assert memory.tree() == before


@pytest.mark.parametrize("stricter", [True, False])
def test_an_overwrite_exposes_neither_the_new_nor_the_old_secret(tmp_path, stricter):
    private = parse_acl(["ip:127.0.0.1:cdrwa"])
    memory = Memory().make(source=b"new", target=b"old")
    memory.nodes["/source" if stricter else "/target"].acl = private
    acl_at_write = []
    memory.before = lambda _: acl_at_write.append(memory.nodes["/target"].acl)
    apply(memory, tmp_path, build_copy_edit("/source", "/target", overwrite=True, acl="source"))
    assert acl_at_write == [private]
    assert memory.tree()["/target"] == memory.tree()["/source"]


@pytest.mark.parametrize(
    "edit",
    [
        build_delete_edit("/a", recursive=True),
        build_copy_edit("/a", "/b", move=True),
        build_copy_edit("/a", "/c", overwrite=True),
        basic.build_acl_edit("/a", CLOSED_PARENT, recursive=True),
    ],
    ids=lambda edit: edit.description,
)
def test_no_edit_or_undo_asks_for_more_than_8_mb_in_one_reply(tmp_path, edit):
    memory, large = Memory(), b"x" * 100_000
    for number in range(90):
        memory.put(f"/a/{number}", b"" if edit.description.startswith("cp") else large)
        memory.put(f"/c/{number}", large)
    before = memory.tree()
    assert apply(memory, tmp_path, edit).error is None
    assert undo_last(memory, tmp_path) == {}
    assert memory.tree() == before
    assert max(reply.size for reply in memory.replies) <= 8_000_000


def test_only_the_first_transaction_is_large(tmp_path):
    """A server keeps its last 500 transactions in memory."""
    memory = Memory()
    for number in range(300):
        memory.put(f"/a/{number}", b"x" * 10_000)
    assert apply(memory, tmp_path, build_copy_edit("/a", "/b")).applied == 301
    first, *others = (sum(len(change.data or b"") for change in changes) for changes in memory.commits)
    assert max(others) <= 32_000 < first <= 700_000


def test_undo_leaves_what_was_changed_since_and_restores_the_rest(tmp_path):
    memory = Memory().make(a=b"1", b=b"2", d=b"3")
    lines = encode_export(read_subtree(Memory().make(a=b"mine", c=b"", d=b"mine", e__f=b"", g__h=b"")))
    import_lines(memory, tmp_path, lines, overwrite=True, delete=True)
    theirs = [
        SetDataOp("/a", b"theirs", 1),
        CreateOp("/b", b"theirs", OPEN_ACL),
        DeleteOp("/c", 0),
        CreateOp("/c", b"", OPEN_ACL),
    ]
    memory.reopen().commit([*theirs, CreateOp("/e/theirs", b"", OPEN_ACL)])
    assert undo_last(memory, tmp_path) == {
        "/a": "it has been changed since",
        "/b": "it has been recreated since",
        "/c": "it has been changed since",
        "/e": "it has children that stay",
    }
    expected = Memory().make(a=b"theirs", b=b"theirs", c=b"", d=b"3", e__theirs=b"")
    assert memory.tree() == expected.tree()


def test_one_refused_znode_does_not_block_the_others_or_earlier_changes(tmp_path):
    memory = many_znodes(20).make(flag=b"old")
    apply(memory, tmp_path, basic.build_set_edit("/flag", b"new"))
    apply(memory, tmp_path, build_delete_edit("/a", recursive=True))

    def refuse_one(changes):
        if any(change.path == "/a/0007" for change in changes):
            raise ZnodeError("/a/0007", ZnodeErrorReason.QUOTA_EXCEEDED)

    memory.before = refuse_one
    assert undo_last(memory, tmp_path) == {"/a/0007": ZnodeErrorReason.QUOTA_EXCEEDED.value}
    assert len(memory.below["/a"]) == 19
    undo_last(memory, tmp_path)
    assert memory.nodes["/flag"].data == b"old"


def test_a_damaged_backup_line_does_not_block_the_others(tmp_path):
    memory = Memory().make(a__b=b"1", a__c=b"2")
    apply(memory, tmp_path, build_delete_edit("/a", recursive=True))
    (backup,) = list_backups(tmp_path)
    backup.file.write_text(backup.file.read_text().replace('"text": "1"', '"text": 1'))
    assert list(undo_last(memory, tmp_path).values()) == ["it is damaged"]
    assert set(memory.nodes) == {"/", "/a", "/a/c"}


def test_undo_removes_a_created_znode_that_an_undo_has_recreated(tmp_path):
    memory = Memory()
    apply(memory, tmp_path, basic.build_create_edit(CreateZnode("/a", b"1", OPEN_ACL)))
    apply(memory, tmp_path, build_delete_edit("/a"))
    assert undo_last(memory, tmp_path) == undo_last(memory, tmp_path) == {}
    assert set(memory.nodes) == {"/"}


def test_undo_needs_unprotect_to_delete_a_protected_znode_but_not_to_move_it_back(tmp_path):
    class Unprotecting(AgreeingUser):
        def get_unprotected_paths(self, plan):
            return plan.protected

    memory = Memory().make(kafka__cluster__id=b"1")
    before = memory.tree()
    apply(memory, tmp_path, build_copy_edit("/kafka", "/old", move=True), Unprotecting())
    assert undo_last(memory, tmp_path) == {}
    assert memory.tree() == before
    apply(memory, tmp_path, build_copy_edit("/kafka", "/new"))
    with pytest.raises(ProtectedZnodesError, match="/new/cluster/id is protected"):
        undo_last(memory, tmp_path)


@pytest.mark.parametrize("server_returns", [True, False])
def test_a_lost_reply_is_looked_up_and_never_sent_again(tmp_path, server_returns):
    memory = many_znodes()
    before = memory.tree()

    def lose_second_reply(_):
        memory.lose_answer = len(memory.commits) == 1

    def refuse_connection():
        raise ConnectionLostError("no member serves")

    def lose_server(changes):
        lose_second_reply(changes)
        if memory.lose_answer:
            memory.sync = refuse_connection

    memory.before = lose_second_reply if server_returns else lose_server
    outcome = apply(memory, tmp_path, build_delete_edit("/a", recursive=True))
    expected = (1201, 0, 3) if server_returns else (500, 500, 2)
    assert (outcome.applied, outcome.unknown, len(memory.commits)) == expected
    assert (outcome.error is None) == server_returns
    memory.before, memory.lose_answer, memory.sync = lambda _: None, False, lambda: None
    assert undo_last(memory, tmp_path) == {}
    assert memory.tree() == before


def test_an_interrupted_copy_leaves_no_temporary_acl(tmp_path):
    memory, user = many_znodes(), AgreeingUser()
    memory.nodes["/a"].acl = CLOSED_PARENT
    memory.before = lambda _: user.pace.stop.set()
    outcome = apply(memory, tmp_path, build_copy_edit("/a", "/b"), user)
    assert isinstance(outcome.error, StoppedError)
    assert (outcome.applied, memory.nodes["/b"].acl) == (500, CLOSED_PARENT)


def test_a_full_disk_after_a_change_still_reports_it_and_allows_undo(tmp_path, monkeypatch):
    memory = many_znodes(5)
    memory.nodes["/a"].acl = CLOSED_PARENT
    before, write = memory.tree(), os.write

    def write_until_full(descriptor, data):
        if memory.commits:
            write(descriptor, data[:3])
            raise OSError(errno.ENOSPC, "No space left on device")
        return write(descriptor, data)

    with monkeypatch.context() as patch:
        patch.setattr(os, "write", write_until_full)
        outcome = apply(memory, tmp_path, build_copy_edit("/a", "/b"))
    assert "No space left" in str(outcome.error)
    assert (outcome.applied, outcome.backup_id) == (6, list_backups(tmp_path)[0].id)
    assert memory.nodes["/b"].acl == CLOSED_PARENT
    assert undo_last(memory, tmp_path) == {}
    assert memory.tree() == before


def test_nothing_is_sent_without_a_backup(tmp_path):
    memory = Memory().make(a=b"1")
    (tmp_path / "znodes").write_text("")
    assert "Cannot write the backup" in str(apply(memory, tmp_path, basic.build_set_edit("/a", b"2")).error)
    assert not memory.commits


def test_a_member_without_quorum_is_not_changed(tmp_path):
    memory = Memory().make(a=b"1")
    memory.is_read_only = True
    with pytest.raises(ChangeRefusedError, match="zk-0 has no quorum"):
        apply(memory, tmp_path, build_delete_edit("/a"))


def test_other_files_are_not_listed_as_backups(tmp_path):
    (tmp_path / "znodes").mkdir()
    for number, content in enumerate(["[1]", "", "[" * 100_000, '{"format": "zktui/znode-changes/v1"}']):
        (tmp_path / "znodes" / f"{number}.jsonl").write_text(content)
    assert list_backups(tmp_path) == []
