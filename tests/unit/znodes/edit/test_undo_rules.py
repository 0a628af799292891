"""What undo plans for a znode, given its entries in a backup and its present state."""

import json

import pytest

from tests.tables import for_each, row
from tests.unit.znodes.editing import apply_edit, undo_last
from tests.unit.znodes.fake_client import SESSION_ID, FakeZnodeClient, StoredZnode
from zktui.core.interfaces.znodes import CreateMode, ZnodeError, ZnodeErrorReason
from zktui.core.zookeeper.types import Stat
from zktui.znodes.acl import OPEN_ACL, parse_acl
from zktui.znodes.edit.actions import SkippedZnode
from zktui.znodes.edit.backup import BACKUP_FORMAT, Backup, fingerprint_acl, fingerprint_data
from zktui.znodes.edit.delete import build_delete_edit
from zktui.znodes.edit.operations import CreateZnode, DeleteZnode
from zktui.znodes.edit.undo import build_undo_edit
from zktui.znodes.errors import ChangeRefusedError
from zktui.znodes.fetch import TARGET_REPLY_BYTES
from zktui.znodes.progress import Progress, StoppedError
from zktui.znodes.transfer.export_format import ZnodeRecord, encode_record

ANN, BOB, AUTH = parse_acl(["digest:ann:hash:ra"]), parse_acl(["sasl:bob:ra"]), parse_acl(["auth::ra"])
MASKED, UNREADABLE = parse_acl(["digest:ann:x:ra"]), parse_acl(["world:anyone:a"])
DENIED = ZnodeErrorReason.NO_AUTH.value


def change(action, path="/a", *, old=b"old", old_acl=OPEN_ACL, owner="", new=b"new", new_acl=None, revision=1):
    """Return the backup's lines for one change. Without a revision, its reply was lost."""
    left = fingerprint_acl(new_acl) if new_acl else fingerprint_data(new)
    entry = {"do": action, "path": path, "left": left, "was": encode_record(ZnodeRecord(path, old, old_acl, owner))}
    return [entry] if revision is None else [entry, {"made": [[path, revision]]}]


def save(state_dir, lines, *, description="edit", ensemble="memory", at=1):
    file = state_dir / "znodes" / f"{description}-{at}.jsonl"
    file.parent.mkdir(exist_ok=True)
    header = {"format": BACKUP_FORMAT, "place": ensemble, "what": description, "at": at}
    file.write_text("".join(json.dumps(line) + "\n" for line in [header, *lines]))
    return Backup(file, ensemble, description, at, undone=False)


def znode(data=b"new", acl=OPEN_ACL, czxid=1, **stat):
    return StoredZnode(data, acl, Stat(czxid, **stat))


def plan_undo(backup, now=None, *, acl_for_masked=None, progress=None):
    client = FakeZnodeClient()
    if now:
        client.nodes["/a"] = now
        if now.acl is None:
            client.get_acls = lambda _: [ZnodeError("/a", ZnodeErrorReason.NO_AUTH)]
    return list(build_undo_edit(backup, acl_for_masked).compute(client, progress or Progress()))


CREATE, WRITE, DELETE, SET_ACL = change("create"), change("write"), change("delete"), change("acl", new_acl=ANN)
LOST_CREATE, SET_AUTH_ACL, DAMAGED = change("create", revision=None), change("acl", new_acl=AUTH), [{}]


@for_each(
    {
        "created znode was overwritten": row(CREATE, now=znode(b"theirs"), reason="modified"),
        "created znode was replaced by an equal one": row(CREATE, now=znode(czxid=2), reason="modified"),
        "created znode is unreadable": row(CREATE, now=znode(acl=UNREADABLE), reason=DENIED),
        "lost create finds an ephemeral": row(LOST_CREATE, now=znode(ephemeral_owner=SESSION_ID), reason="modified"),
        "lost create finds a rewritten znode": row(LOST_CREATE, now=znode(version=1), reason="modified"),
        "lost create has only a prefix": row(change("create", "/a/", revision=None), now=None, reason="sequential"),
        "deleted znode is back with different data": row(DELETE, now=znode(), reason="recreated"),
        "deleted znode is back and unreadable": row(DELETE, now=znode(acl=UNREADABLE), reason=DENIED),
        "deleted znode was ephemeral": row(change("delete", owner="0x1"), now=None, reason="ephemeral"),
        "deleted znode had a masked ACL": row(change("delete", old_acl=MASKED), now=None, reason="--acl"),
        "written znode is gone": row(WRITE, now=None, reason="deleted"),
        "written znode is unreadable": row(WRITE, now=znode(acl=UNREADABLE), reason=DENIED),
        "ACL is hidden": row(SET_ACL, now=znode(acl=None), reason=DENIED),
        "replaced ACL was masked": row(change("acl", old_acl=MASKED, new_acl=ANN), now=znode(acl=ANN), reason="--acl"),
        "ACL differs at the same version": row(SET_ACL, now=znode(acl=BOB, aversion=1), reason="ACL was modified"),
        "auth ACL has a later version": row(SET_AUTH_ACL, now=znode(acl=ANN, aversion=2), reason="ACL was modified"),
    }
)
def test_znode_is_skipped(tmp_path, case, now, reason):
    (skipped,) = plan_undo(save(tmp_path, case), now)
    assert reason in skipped.reason


@for_each(
    {
        "created znode is gone": row(CREATE, now=None),
        "deleted znode is back": row(DELETE, now=znode(b"old")),
        "data and ACL are back": row(WRITE + SET_ACL, now=znode(b"old")),
    }
)
def test_znode_in_its_earlier_state_needs_nothing(tmp_path, case, now):
    assert plan_undo(save(tmp_path, case), now) == []


@for_each(
    {
        "write is reverted under a newer ACL": row(WRITE, now=znode(acl=BOB), data=b"old", acl=None),
        "data and ACL are reverted together": row(SET_ACL + WRITE, now=znode(acl=ANN), data=b"old"),
        "data that is back is not written": row(WRITE + SET_ACL, now=znode(b"old", ANN)),
        "ACL is reverted without reading the data": row(change("acl", new_acl=UNREADABLE), now=znode(acl=UNREADABLE)),
        "temporary ACL is passed over": row(SET_ACL + change("acl", old_acl=ANN, new_acl=BOB), now=znode(acl=BOB)),
        "expanded auth ACL is known by its version": row(SET_AUTH_ACL, now=znode(acl=ANN, aversion=1)),
        "masked ACL is known by its version": row(SET_ACL, now=znode(acl=MASKED, aversion=1)),
    },
    data=None,
    acl=OPEN_ACL,
)
def test_update_restores_only_what_differs(tmp_path, case, now, data, acl):
    (update,) = plan_undo(save(tmp_path, case), now)
    assert (update.writes_data, update.data, update.acl, update.skip_protection) == (bool(data), data, acl, True)


@for_each(
    {
        "saved ACL outranks --acl": row(saved=ANN, restored=ANN),
        "--acl replaces a masked ACL": row(saved=MASKED, restored=BOB),
        "backup without an ACL means the open one": row(saved=None, restored=OPEN_ACL),
    }
)
def test_deleted_znode_is_recreated(tmp_path, saved, restored):
    backup = save(tmp_path, change("delete", old_acl=saved))
    assert plan_undo(backup, acl_for_masked=BOB) == [CreateZnode("/a", b"old", restored)]


def test_lost_create_is_removed_despite_the_write_of_the_same_change(tmp_path):
    (item,) = plan_undo(save(tmp_path, change("create", new=None, revision=None) + WRITE), znode(version=1))
    assert isinstance(item, DeleteZnode)


RECREATE = change("create", revision=7)


@for_each(
    {
        "later undo counts despite a damaged line": (DAMAGED + RECREATE, DeleteZnode),
        "lost attempt does not hide the create": (LOST_CREATE + RECREATE, DeleteZnode),
        "ACL version is not a czxid": (change("acl", new_acl=ANN, revision=7), SkippedZnode),
        "ordinary edit does not count": row(RECREATE, description="create", expected=SkippedZnode),
        "undo on a different ensemble does not count": row(RECREATE, ensemble="other", expected=SkippedZnode),
        "undo that is no later than the change does not count": row(RECREATE, at=1, expected=SkippedZnode),
    },
    description="undo rm",
    ensemble="memory",
    at=2,
)
def test_recreated_znode_is_removed_only_if_a_later_undo_made_it(tmp_path, case, description, ensemble, at, expected):
    save(tmp_path, case, description=description, ensemble=ensemble, at=at)
    (item,) = plan_undo(save(tmp_path, CREATE), znode(czxid=7))
    assert isinstance(item, expected)


def test_sequence_continues_after_the_restored_children(tmp_path):
    client = FakeZnodeClient().populate(a__n0000000005=b"")
    apply_edit(client, tmp_path, build_delete_edit("/a", recursive=True))
    undo_last(client, tmp_path)
    client.put("/a/n", b"", CreateMode.SEQUENTIAL)
    assert client.children["/a"] == {"n0000000005", "n0000000006"}


def test_backup_of_a_different_ensemble_is_refused(tmp_path):
    with pytest.raises(ChangeRefusedError, match="made on other"):
        plan_undo(save(tmp_path, DELETE, ensemble="other"))


def test_stop_is_noticed_before_any_znode_is_read(tmp_path):
    progress = Progress()
    progress.stop.set()
    with pytest.raises(StoppedError):
        plan_undo(save(tmp_path, DELETE), progress=progress)
    assert progress.znode_count == 0


def test_large_saved_value_is_planned_in_a_batch_of_its_own(tmp_path):
    progress, reported = Progress(), []
    progress.on_progress = lambda: reported.append(progress.last_path)
    plan_undo(save(tmp_path, DELETE + change("delete", "/b", old=b"x" * TARGET_REPLY_BYTES)), progress=progress)
    assert reported == ["/a", "/b"]
