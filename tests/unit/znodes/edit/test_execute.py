"""Tests for edits on an in-memory tree, with concurrent writes, lost connections and full disks at exact moments."""

import ast
import errno
import os
import random
import re
import stat
from pathlib import Path

import pytest

import zktui
from tests.unit.znodes.editing import ConfirmingUser, apply_edit, undo_last
from tests.unit.znodes.fake_client import FakeZnodeClient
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
from zktui.znodes.edit import single_znode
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

UNREADABLE_ACL = parse_acl(["world:anyone:w"])
NO_CREATE_ACL = parse_acl(["world:anyone:dra"])


def import_lines(client, state_dir, lines, top="/", **options):
    file = state_dir / "export.jsonl"
    file.write_bytes(b"".join(lines))
    with load_export(str(file)) as records:
        return apply_edit(client, state_dir, build_import_edit(top, records, ImportOptions(**options), lambda *_: None))


def make_large_tree(count=1200):
    client = FakeZnodeClient()
    for number in range(count):
        client.put(f"/a/{number:04}", b"x")
    return client


def make_random_tree(rng: random.Random) -> FakeZnodeClient:
    """Return a tree with arbitrary bytes and any names that ZooKeeper accepts."""
    client, paths = FakeZnodeClient(), [""]
    acls = [
        OPEN_ACL,
        (AclEntry(1, "world", "anyone"), AclEntry(31, "x509", "CN=a:b,O=ü")),
        (AclEntry(17, "ip", "::1/64"),),
    ]
    while len(paths) < 150:
        codes = (rng.choice((rng.randrange(32, 127), rng.randrange(0xA0, 0xFFF0))) for _ in range(5))
        path = f"{rng.choice(paths)}/{''.join(map(chr, codes))}"
        if not find_path_error(path) and path not in client.nodes:
            data = rng.choice((None, b"", rng.randbytes(rng.randrange(50)), 'é\0\n"\\ \u2028'.encode()))
            client.put(path, data, acl=rng.choice(acls))
            paths.append(path)
    return client


def test_only_writer_calls_write_methods():
    root = Path(zktui.__file__).parent
    callers = {
        str(file.relative_to(root))
        for file in root.rglob("*.py")
        if "demo" not in file.parts and re.search("commit|set_acl", file.read_text())
        for node in ast.walk(ast.parse(file.read_text()))
        if isinstance(node, ast.Attribute)
        and node.attr in ("commit", "set_acl")
        and "client" in ast.unparse(node.value)
    }
    assert callers == {"znodes/edit/writer.py"}


@pytest.mark.sweep(keep=1)
@pytest.mark.parametrize("seed", range(5))
def test_export_and_import_round_trip_in_any_line_order(seed, tmp_path):
    rng = random.Random(seed)
    source, target = make_random_tree(rng), FakeZnodeClient()
    header, *records, end = encode_export(read_subtree(source))
    rng.shuffle(records)
    assert import_lines(target, tmp_path, [header, *records, end]).error is None
    assert target.dump() == source.dump()
    assert import_lines(target, tmp_path, [header, *records, end], delete=True).applied == 0
    assert undo_last(target, tmp_path) == {}
    assert target.dump() == FakeZnodeClient().dump()


def test_import_deletes_nothing_below_znode_that_export_could_not_read(tmp_path):
    client = FakeZnodeClient().populate(secret__a__b=b"1", other=b"")
    client.nodes["/secret"].acl = UNREADABLE_ACL
    lines = list(encode_export(read_subtree(client)))
    client.nodes["/secret"].acl = OPEN_ACL
    client.populate(secret2=b"")
    assert import_lines(client, tmp_path, lines, delete=True).applied == 1
    assert set(client.nodes) == {"/", "/secret", "/secret/a", "/secret/a/b", "/other"}


def test_import_keeps_parent_of_exported_znode(tmp_path):
    client = FakeZnodeClient().populate(a__b=b"1", a__c=b"2")
    lines = encode_export(record for record in read_subtree(client) if record.path == "/a/b")
    assert import_lines(client, tmp_path, lines, delete=True).applied == 1
    assert set(client.nodes) == {"/", "/a", "/a/b"}


def test_import_creates_parents_of_selected_subtree(tmp_path):
    lines, client = list(encode_export(read_subtree(FakeZnodeClient().populate(a__b=b"1", c=b"")))), FakeZnodeClient()
    assert import_lines(client, tmp_path, lines, "/x/y", only=("/x/y/a/b",)).error.not_found
    assert import_lines(client, tmp_path, lines, "/x/y", only=("/x/y/a/b",), parents=True).applied == 4
    assert client.nodes["/x/y/a/b"].data == b"1"


def test_backup_is_private_and_on_disk_before_change_is_sent(tmp_path):
    client = FakeZnodeClient().populate(a__b=b"old")
    before, contents = client.dump(), []
    client.before_commit = lambda _: contents.append(list_backups(tmp_path)[0].file.read_text())
    assert apply_edit(client, tmp_path, build_delete_edit("/a", recursive=True)).applied == 2
    assert '"old"' in contents[0]
    assert stat.S_IMODE(list_backups(tmp_path)[0].file.stat().st_mode) == 0o600
    assert undo_last(client, tmp_path) == {}
    assert client.dump() == before


def test_without_write_access_nothing_is_confirmed_or_sent():
    client = FakeZnodeClient().populate(a__b=b"1")
    user = ConfirmingUser(lambda: pytest.fail("confirmation was requested without write access"))
    assert execute_edit(build_delete_edit("/a", recursive=True), client, user, None).outcome is None
    assert user.plan.total == 2
    assert not client.commits
    assert not any(reply.values for reply in client.replies), "the plan of a deletion needs no values"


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
def test_znode_changed_during_confirmation_is_not_deleted(tmp_path, edit, interference):
    client, trees = FakeZnodeClient().populate(a__b=b"1"), []
    user = ConfirmingUser(lambda: (client.reopen().commit(interference), trees.append(client.dump())))
    outcome = apply_edit(client, tmp_path, edit, user)
    assert isinstance(outcome.error, ZnodeError)
    assert client.dump() == trees[0]
    assert not list_backups(tmp_path), "a change that was not made is not offered for undo"


def test_znode_recreated_during_backup_is_not_deleted(tmp_path, monkeypatch):
    client = FakeZnodeClient().populate(a=b"1")
    monkeypatch.setattr(os, "fsync", lambda _: client.commit([DeleteOp("/a", 0), CreateOp("/a", b"theirs", OPEN_ACL)]))
    assert apply_edit(client, tmp_path, build_delete_edit("/a")).error.code is ZnodeErrorReason.BAD_VERSION
    assert client.nodes["/a"].data == b"theirs"


@pytest.mark.parametrize("interference", [DeleteOp("/b", 0), SetDataOp("/b", b"2", 0)])
@pytest.mark.parametrize("acl", [None, NO_CREATE_ACL])
def test_move_keeps_source_if_identical_target_changes(tmp_path, interference, acl):
    client = FakeZnodeClient().populate(a=b"1", b=b"1")
    user = ConfirmingUser(lambda: client.reopen().commit([interference]))
    edit = build_copy_edit("/a", "/b", move=True, overwrite=True, acl=acl)
    assert apply_edit(client, tmp_path, edit, user).error is not None
    assert "/a" in client.nodes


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
def test_move_that_would_lose_data_is_refused(tmp_path, source, target, reason):
    client = FakeZnodeClient().populate(a__b__b=b"1", zookeeper__quota=b"")
    client.put("/locks/e", b"", CreateMode.EPHEMERAL)
    with pytest.raises(ChangeRefusedError, match=reason):
        apply_edit(client, tmp_path, build_copy_edit(source, target, move=True, overwrite=True))
    assert not client.commits


def test_small_move_is_one_transaction(tmp_path):
    client = FakeZnodeClient().populate(a__b=b"1", a__c__d=None)
    before = client.dump()
    apply_edit(client, tmp_path, build_copy_edit("/a", "/z", move=True))
    assert len(client.commits) == 1
    assert client.dump() == FakeZnodeClient().populate(z__b=b"1", z__c__d=None).dump()
    undo_last(client, tmp_path)
    assert client.dump() == before


@pytest.mark.parametrize("source_is_private", [True, False])
def test_overwrite_exposes_neither_new_nor_old_secret(tmp_path, source_is_private):
    private = parse_acl(["ip:127.0.0.1:cdrwa"])
    client = FakeZnodeClient().populate(source=b"new", target=b"old")
    client.nodes["/source" if source_is_private else "/target"].acl = private
    acl_at_write = []
    client.before_commit = lambda _: acl_at_write.append(client.nodes["/target"].acl)
    apply_edit(client, tmp_path, build_copy_edit("/source", "/target", overwrite=True, acl="source"))
    assert acl_at_write == [private]
    assert client.dump()["/target"] == client.dump()["/source"]


@pytest.mark.sweep(keep=2)
@pytest.mark.parametrize(
    "edit",
    [
        build_delete_edit("/a", recursive=True),
        build_copy_edit("/a", "/b", move=True),
        build_copy_edit("/a", "/c", overwrite=True),
        single_znode.build_acl_edit("/a", NO_CREATE_ACL, recursive=True),
    ],
    ids=lambda edit: edit.description,
)
def test_no_edit_or_undo_requests_more_than_8_mb_in_one_reply(tmp_path, edit):
    client, large = FakeZnodeClient(), b"x" * 100_000
    for number in range(90):
        client.put(f"/a/{number}", b"" if edit.description.startswith("cp") else large)
        client.put(f"/c/{number}", large)
    before = client.dump()
    assert apply_edit(client, tmp_path, edit).error is None
    assert undo_last(client, tmp_path) == {}
    assert client.dump() == before
    assert max(reply.size for reply in client.replies) <= 8_000_000


def test_only_first_transaction_is_large(tmp_path):
    """A server keeps its last 500 transactions in memory."""
    client = FakeZnodeClient()
    for number in range(300):
        client.put(f"/a/{number}", b"x" * 10_000)
    assert apply_edit(client, tmp_path, build_copy_edit("/a", "/b")).applied == 301
    first, *others = (sum(len(op.data or b"") for op in ops) for ops in client.commits)
    assert max(others) <= 32_000 < first <= 700_000


def test_undo_skips_znodes_changed_since_and_restores_rest(tmp_path):
    client = FakeZnodeClient().populate(a=b"1", b=b"2", d=b"3")
    lines = encode_export(read_subtree(FakeZnodeClient().populate(a=b"mine", c=b"", d=b"mine", e__f=b"", g__h=b"")))
    import_lines(client, tmp_path, lines, overwrite=True, delete=True)
    concurrent_ops = [
        SetDataOp("/a", b"theirs", 1),
        CreateOp("/b", b"theirs", OPEN_ACL),
        DeleteOp("/c", 0),
        CreateOp("/c", b"", OPEN_ACL),
    ]
    client.reopen().commit([*concurrent_ops, CreateOp("/e/theirs", b"", OPEN_ACL)])
    skipped = undo_last(client, tmp_path)
    causes = {"/a": "modified", "/b": "recreated", "/c": "modified", "/e": "children"}
    assert skipped.keys() == causes.keys() and all(cause in skipped[path] for path, cause in causes.items())
    expected = FakeZnodeClient().populate(a=b"theirs", b=b"theirs", c=b"", d=b"3", e__theirs=b"")
    assert client.dump() == expected.dump()


def test_rejected_znode_does_not_block_others_or_earlier_undo(tmp_path):
    client = make_large_tree(20).populate(flag=b"old")
    apply_edit(client, tmp_path, single_znode.build_set_edit("/flag", b"new"))
    apply_edit(client, tmp_path, build_delete_edit("/a", recursive=True))

    def reject_one(ops):
        if any(op.path == "/a/0007" for op in ops):
            raise ZnodeError("/a/0007", ZnodeErrorReason.QUOTA_EXCEEDED)

    client.before_commit = reject_one
    assert undo_last(client, tmp_path) == {"/a/0007": ZnodeErrorReason.QUOTA_EXCEEDED.value}
    assert len(client.children["/a"]) == 19
    undo_last(client, tmp_path)
    assert client.nodes["/flag"].data == b"old"


def test_damaged_backup_line_does_not_block_others(tmp_path):
    client = FakeZnodeClient().populate(a__b=b"1", a__c=b"2")
    apply_edit(client, tmp_path, build_delete_edit("/a", recursive=True))
    (backup,) = list_backups(tmp_path)
    backup.file.write_text(backup.file.read_text().replace('"text": "1"', '"text": 1'))
    assert list(undo_last(client, tmp_path).values()) == ["it is damaged"]
    assert set(client.nodes) == {"/", "/a", "/a/c"}


def test_undo_removes_created_znode_that_earlier_undo_recreated(tmp_path):
    client = FakeZnodeClient()
    apply_edit(client, tmp_path, single_znode.build_create_edit(CreateZnode("/a", b"1", OPEN_ACL)))
    apply_edit(client, tmp_path, build_delete_edit("/a"))
    assert undo_last(client, tmp_path) == undo_last(client, tmp_path) == {}
    assert set(client.nodes) == {"/"}


def test_undo_needs_unprotect_to_delete_protected_znode_but_not_to_move_it_back(tmp_path):
    class UnprotectingUser(ConfirmingUser):
        def get_unprotected_paths(self, plan):
            return plan.protected

    client = FakeZnodeClient().populate(kafka__cluster__id=b"1")
    before = client.dump()
    apply_edit(client, tmp_path, build_copy_edit("/kafka", "/old", move=True), UnprotectingUser())
    assert undo_last(client, tmp_path) == {}
    assert client.dump() == before
    apply_edit(client, tmp_path, build_copy_edit("/kafka", "/new"))
    with pytest.raises(ProtectedZnodesError, match="/new/cluster/id is protected"):
        undo_last(client, tmp_path)


@pytest.mark.sweep(keep=1)
@pytest.mark.parametrize("server_recovers", [True, False])
def test_lost_reply_is_looked_up_and_never_resent(tmp_path, server_recovers):
    client = make_large_tree()
    before = client.dump()

    def lose_second_reply(_):
        client.lose_reply = len(client.commits) == 1

    def refuse_connection():
        raise ConnectionLostError("no member serves")

    def lose_server(ops):
        lose_second_reply(ops)
        if client.lose_reply:
            client.sync = refuse_connection

    client.before_commit = lose_second_reply if server_recovers else lose_server
    outcome = apply_edit(client, tmp_path, build_delete_edit("/a", recursive=True))
    expected = (1201, 0, 3) if server_recovers else (500, 500, 2)
    assert (outcome.applied, outcome.unknown, len(client.commits)) == expected
    assert (outcome.error is None) == server_recovers
    client.before_commit, client.lose_reply, client.sync = lambda _: None, False, lambda: None
    assert undo_last(client, tmp_path) == {}
    assert client.dump() == before


def test_interrupted_copy_leaves_no_temporary_acl(tmp_path):
    client, user = make_large_tree(), ConfirmingUser()
    client.nodes["/a"].acl = NO_CREATE_ACL
    client.before_commit = lambda _: user.progress.stop.set()
    outcome = apply_edit(client, tmp_path, build_copy_edit("/a", "/b"), user)
    assert isinstance(outcome.error, StoppedError)
    assert (outcome.applied, client.nodes["/b"].acl) == (500, NO_CREATE_ACL)


def test_full_disk_after_change_still_reports_it_and_allows_undo(tmp_path, monkeypatch):
    client = make_large_tree(5)
    client.nodes["/a"].acl = NO_CREATE_ACL
    before, write = client.dump(), os.write

    def write_until_full(descriptor, data):
        if client.commits:
            write(descriptor, data[:3])
            raise OSError(errno.ENOSPC, "No space left on device")
        return write(descriptor, data)

    with monkeypatch.context() as patch:
        patch.setattr(os, "write", write_until_full)
        outcome = apply_edit(client, tmp_path, build_copy_edit("/a", "/b"))
    assert "No space left" in str(outcome.error)
    assert (outcome.applied, outcome.backup_id) == (6, list_backups(tmp_path)[0].id)
    assert client.nodes["/b"].acl == NO_CREATE_ACL
    assert undo_last(client, tmp_path) == {}
    assert client.dump() == before


def test_nothing_is_sent_without_backup(tmp_path):
    client = FakeZnodeClient().populate(a=b"1")
    (tmp_path / "znodes").write_text("")
    assert "Cannot write the backup" in str(apply_edit(client, tmp_path, single_znode.build_set_edit("/a", b"2")).error)
    assert not client.commits


def test_member_without_quorum_is_not_changed(tmp_path):
    client = FakeZnodeClient().populate(a=b"1")
    client.is_read_only = True
    with pytest.raises(ChangeRefusedError, match="zk-0 has no quorum"):
        apply_edit(client, tmp_path, build_delete_edit("/a"))


def test_other_files_are_not_listed_as_backups(tmp_path):
    (tmp_path / "znodes").mkdir()
    for number, content in enumerate(["[1]", "", "[" * 100_000, '{"format": "zktui/znode-changes/v1"}']):
        (tmp_path / "znodes" / f"{number}.jsonl").write_text(content)
    assert list_backups(tmp_path) == []
