"""The guards of `execute_edit`, and what the writer concludes from a lost reply, on an in-memory tree."""

import errno
import json
import os

import pytest

from tests.tables import for_each, row
from tests.unit.znodes.editing import ConfirmingUser, apply_edit, undo_last
from tests.unit.znodes.fake_client import SESSION_ID, FakeZnodeClient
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
from zktui.znodes.edit.actions import ChangeKind
from zktui.znodes.edit.backup import find_last_change, list_backups
from zktui.znodes.edit.copy_move import build_copy_edit
from zktui.znodes.edit.delete import build_delete_edit
from zktui.znodes.edit.execute import WriteAccess, execute_edit
from zktui.znodes.edit.operations import CreateZnode, Edit, EditKind, PredictedFailure, UpdateZnode
from zktui.znodes.edit.plan import EditPlan
from zktui.znodes.edit.single_znode import build_acl_edit, build_create_edit, build_set_edit
from zktui.znodes.edit.sizes import MAX_REQUEST_BYTES, compute_request_size
from zktui.znodes.edit.undo import build_undo_edit
from zktui.znodes.edit.writer import MAX_FIRST_TRANSACTION_BYTES, MAX_TRANSACTION_BYTES, MAX_TRANSACTION_CHANGES
from zktui.znodes.errors import ChangeRefusedError, ProtectedZnodesError, StorageError
from zktui.znodes.fetch import fetch_znode
from zktui.znodes.progress import StoppedError

NO_CREATE_ACL, UNREADABLE_ACL = parse_acl(["world:anyone:dra"]), parse_acl(["world:anyone:w"])
MASKED_ACL = (AclEntry(31, "digest", "ann:x"),)
SET, DELETE, SET_ACL = build_set_edit("/a", b"new"), build_delete_edit("/a"), build_acl_edit("/a", NO_CREATE_ACL)
SET_PROTECTED, SET_ID = build_set_edit("/cluster/id", b"2"), build_set_edit("/id", b"2")
SET_QUOTA = build_set_edit("/zookeeper/quota", b"2")
NO_NODE = ZnodeError("/x", ZnodeErrorReason.NO_NODE)


class User(ConfirmingUser):
    def __init__(self, *unprotected, confirms=True):
        super().__init__()
        self.unprotected, self.confirms, self.was_asked, self.plan = unprotected, confirms, False, None

    def get_unprotected_paths(self, plan):
        return self.unprotected

    def confirm(self, plan):
        self.was_asked = True
        return self.confirms


def create(path, mode=CreateMode.PERSISTENT, acl=OPEN_ACL):
    return build_create_edit(CreateZnode(path, b"new", acl, mode))


def yielding(*items):
    return Edit("edit", lambda *_: items, EditKind.IMPORT)


def make_tree(chroot=""):
    client = FakeZnodeClient().populate(a=b"old", cluster__id=b"1", id=b"1", zookeeper__quota=b"")
    client.chroot = chroot
    return client


def get_outcome(client, state_dir, edit, user):
    """Return "changed" or "unchanged", or else the class of the refusal, which must have changed nothing."""
    before = client.dump()
    try:
        apply_edit(client, state_dir, edit, user)
    except (ChangeRefusedError, ZnodeError) as error:
        assert (client.dump(), user.was_asked) == (before, False)
        return type(error)
    return "unchanged" if client.dump() == before else "changed"


@for_each(
    {
        "protected znode cannot be written": (SET_PROTECTED, ProtectedZnodesError),
        "protected znode keeps its ACL": (build_acl_edit("/cluster/id", NO_CREATE_ACL), ProtectedZnodesError),
        "protected znode stops a recursive rm": (build_delete_edit("/cluster", recursive=True), ProtectedZnodesError),
        "naming a protected znode unprotects it": row(SET_PROTECTED, named=["/cluster/id"], expected="changed"),
        "naming the parent unprotects no child": row(SET_PROTECTED, named=["/cluster"], expected=ProtectedZnodesError),
        "protected path can be created": (create("/live_nodes"), "changed"),
        "protected znode that is only read is no obstacle": (
            Edit("", lambda client, _: [UpdateZnode(fetch_znode(client, "/cluster/id"))], EditKind.SET),
            "unchanged",
        ),
        "name of a protected znode is free at a different path": (SET_ID, "changed"),
        "chroot does not hide a protected znode": row(SET_ID, chroot="/cluster", expected=ProtectedZnodesError),
        "path within the chroot unprotects": row(SET_ID, chroot="/cluster", named=["/id"], expected="changed"),
        "path on the server unprotects": row(SET_ID, chroot="/cluster", named=["/cluster/id"], expected="changed"),
        "naming a reserved znode does not help": row(
            SET_QUOTA, named=["/zookeeper/quota"], expected=ChangeRefusedError
        ),
        "/zookeeper itself is reserved": (build_set_edit("/zookeeper", b"2"), ChangeRefusedError),
        "chroot does not hide a reserved znode": row(SET, chroot="/zookeeper", expected=ChangeRefusedError),
        "/zookeeper within a chroot is not reserved": row(SET_QUOTA, chroot="/kafka", expected="changed"),
        "/zookeeper may be the prefix of a sequential name": (create("/zookeeper", CreateMode.SEQUENTIAL), "changed"),
        "masked ACL is refused for a new znode": (create("/b", acl=MASKED_ACL), ChangeRefusedError),
        "masked ACL is refused for an existing znode": (build_acl_edit("/a", MASKED_ACL), ChangeRefusedError),
        "first of two blockers is raised": (
            yielding(NO_NODE, ChangeRefusedError("no"), CreateZnode("/b", b"", OPEN_ACL)),
            ZnodeError,
        ),
        "blocker outranks a predicted failure": (
            yielding(PredictedFailure(NO_NODE), ChangeRefusedError("no")),
            ChangeRefusedError,
        ),
        "predicted failure stops the whole edit": (
            yielding(PredictedFailure(NO_NODE), CreateZnode("/b", b"", OPEN_ACL)),
            "unchanged",
        ),
    },
    chroot="",
    named=[],
)
def test_edit_is_applied_only_if_no_guard_refuses_it(tmp_path, case, chroot, named, expected):
    assert get_outcome(make_tree(chroot), tmp_path, case, User(*named)) == expected


@for_each({"set": row(SET_PROTECTED, deletes=False), "rm": row(build_delete_edit("/cluster/id"), deletes=True)})
def test_plan_tells_whether_it_deletes_a_protected_znode(case, deletes):
    assert execute_edit(case, make_tree(), User(), None).plan.deletes_protected is deletes


def test_declined_change_is_not_sent(tmp_path):
    client = make_tree()
    assert apply_edit(client, tmp_path, SET, User(confirms=False)) is None
    assert not client.commits


def test_empty_plan_needs_no_confirmation_and_no_session(tmp_path):
    user, access = User(), WriteAccess(lambda: pytest.fail("a session was opened"), tmp_path)
    assert execute_edit(build_set_edit("/a", b"old"), make_tree(), user, access).outcome.applied == 0
    assert not user.was_asked


@pytest.mark.parametrize("confirms", [False, True], ids=["declined", "confirmed"])
def test_undo_with_nothing_left_to_restore_is_marked_only_if_confirmed(tmp_path, confirms):
    client = make_tree()
    apply_edit(client, tmp_path, create("/b"))
    client.reopen().commit([DeleteOp("/b", 0)])
    apply_edit(client, tmp_path, build_undo_edit(list_backups(tmp_path)[0]), User(confirms=confirms))
    assert list_backups(tmp_path)[0].undone is confirms


def test_undo_that_is_stopped_can_be_repeated(tmp_path):
    client, user = make_tree().populate(b__c=b"", b__d=b""), User()
    apply_edit(client, tmp_path, build_delete_edit("/b", recursive=True))

    def stop_and_reject(_):
        user.progress.stop.set()
        raise NO_NODE

    client.before_commit = stop_and_reject
    outcome = apply_edit(client, tmp_path, build_undo_edit(find_last_change(tmp_path, "memory")), user)
    assert (type(outcome.error), outcome.skipped.count) == (StoppedError, 0)
    client.before_commit = lambda _: None
    assert undo_last(client, tmp_path) == {} and "/b/d" in client.nodes


def test_stop_before_the_first_transaction_changes_nothing(tmp_path):
    client, user = make_tree(), User()
    user.progress.stop.set()
    assert isinstance(apply_edit(client, tmp_path, SET, user).error, StoppedError)
    assert not client.commits


@pytest.mark.parametrize("is_read_only", [False, True], ids=["member with a quorum", "read-only member"])
def test_plan_syncs_first_unless_the_member_has_no_quorum(is_read_only):
    client, requests_at_sync = make_tree(), []
    client.is_read_only, client.sync = is_read_only, lambda: requests_at_sync.append(client.requests)
    assert execute_edit(SET, client, User(), None).plan.total == 1
    assert requests_at_sync == ([] if is_read_only else [0])


def test_each_new_session_syncs_before_it_reads(tmp_path):
    """A session may be on a member that lags behind the one that the previous session used."""
    client, first_requests = make_tree(), []

    def open_client():
        first_requests.append(client.requests)
        return client.reopen()

    syncs = []
    client.lose_reply, client.sync = True, lambda: syncs.append(client.requests)
    execute_edit(SET, client, User(), WriteAccess(open_client, tmp_path))
    assert syncs[1:] == first_requests and len(first_requests) == 2


@for_each({"created": row(path="/b", is_kept=True), "parent is gone": row(path="/missing/b", is_kept=False)})
def test_session_of_an_ephemeral_znode_is_kept_only_if_it_was_created(tmp_path, path, is_kept):
    client, kept = make_tree().populate(missing=b""), []
    user = ConfirmingUser(lambda: client.reopen().commit([DeleteOp("/missing", 0)]))
    execute_edit(create(path, CreateMode.EPHEMERAL), client, user, WriteAccess(client.reopen, tmp_path, kept.append))
    assert (bool(kept), client.is_alive) == (is_kept, is_kept)


def recreate(client):
    client.commit([DeleteOp("/a", -1), CreateOp("/a", b"old", OPEN_ACL)])


def write(client):
    client.commit([SetDataOp("/a", b"theirs", -1)])


def change_acl(client):
    client.set_acl("/a", parse_acl(["world:anyone:rwa"]), -1)


def delete(client):
    client.commit([DeleteOp("/a", -1)])


@pytest.mark.parametrize("moment", ["confirmation", "backup"])
@pytest.mark.parametrize("interfere", [recreate, write, change_acl, delete])
@pytest.mark.parametrize("edit", [SET, DELETE, SET_ACL], ids=["set", "rm", "acl"])
def test_znode_that_has_changed_since_the_plan_is_left_alone(tmp_path, monkeypatch, edit, interfere, moment):
    client, trees = make_tree(), []

    def interfere_once(*_):
        if not trees:
            interfere(client.reopen())
            trees.append(client.dump())

    if moment == "backup":
        monkeypatch.setattr(os, "fsync", interfere_once)
    outcome = apply_edit(client, tmp_path, edit, ConfirmingUser(interfere_once) if moment == "confirmation" else None)
    if edit is SET_ACL and interfere is write:
        assert (outcome.error, client.nodes["/a"].acl) == (None, NO_CREATE_ACL)
    else:
        assert outcome.error.code is (ZnodeErrorReason.NO_NODE if interfere is delete else ZnodeErrorReason.BAD_VERSION)
        assert len(client.commits) == (interfere is not change_acl), "the change must not even be sent"
        assert (client.dump(), outcome.applied, outcome.unknown, list_backups(tmp_path)) == (trees[0], 0, 0, [])


def test_znode_that_cannot_be_backed_up_is_not_deleted(tmp_path):
    client = make_tree()
    user = ConfirmingUser(lambda: setattr(client.nodes["/a"], "acl", UNREADABLE_ACL))
    assert apply_edit(client, tmp_path, DELETE, user).error.code is ZnodeErrorReason.NO_AUTH
    assert not client.commits


def lose_connection(client, *, applied, then=lambda _: None, sent=True):
    """Let the next change get no reply. `then` acts as another client before the writer looks for the result."""

    def intercept(name):
        def send(*args):
            del client.commit, client.set_acl
            if applied:
                getattr(client, name)(*args)
            then(client)
            raise ConnectionLostError("the connection was lost", sent=sent)

        return send

    client.commit, client.set_acl = intercept("commit"), intercept("set_acl")


def write_same(client):
    client.commit([SetDataOp("/a", b"new", -1)])


def hide(client):
    client.nodes["/a"].acl = UNREADABLE_ACL


@for_each(
    {
        "write that arrived is found": row(SET, arrived=True, found=True),
        "write that did not arrive is in doubt": row(SET, arrived=False),
        "different data from another client proves no write": row(SET, arrived=False, then=write),
        "write that another client has repeated is in doubt": row(SET, arrived=True, then=write_same),
        "write to a znode deleted since is in doubt": row(SET, arrived=True, then=delete),
        "write to a znode unreadable since is in doubt": row(build_set_edit("/a", None), arrived=True, then=hide),
        "delete that arrived is found": row(DELETE, arrived=True, found=True),
        "delete that did not arrive is in doubt": row(DELETE, arrived=False),
        "create that arrived is found": row(create("/b"), arrived=True, found=True),
        "create that did not arrive is in doubt": row(create("/b"), arrived=False),
        "znode named like the prefix proves no sequential create": row(
            create("/b", CreateMode.SEQUENTIAL), arrived=False, then=lambda c: c.put("/b", b"new")
        ),
        "ephemeral create is in doubt even if it arrived": row(create("/b", CreateMode.EPHEMERAL), arrived=True),
        "ACL that arrived is found": row(SET_ACL, arrived=True, found=True),
        "ACL that did not arrive is in doubt": row(SET_ACL, arrived=False),
        "different ACL from another client proves nothing": row(SET_ACL, arrived=False, then=change_acl),
        "ACL that another client has set again is in doubt": row(
            SET_ACL, arrived=True, then=lambda c: c.set_acl("/a", NO_CREATE_ACL, -1)
        ),
        "move onto an equal znode is found": row(
            build_copy_edit("/id", "/same", move=True, overwrite=True), arrived=True, found=True
        ),
    },
    then=lambda _: None,
    found=False,
)
def test_change_with_a_lost_reply_counts_only_if_it_is_found(tmp_path, case, arrived, then, found):
    client = make_tree().populate(same=b"1")
    lose_connection(client, applied=arrived, then=then)
    outcome = apply_edit(client, tmp_path, case)
    assert (outcome.applied, outcome.unknown) == ((1, 0) if found else (0, 1))
    assert (outcome.error is None, outcome.temporary_acls.count) == (not outcome.unknown, 0)
    assert len(list_backups(tmp_path)) == 1


def test_change_that_was_not_sent_is_not_in_doubt(tmp_path):
    client = make_tree()
    lose_connection(client, applied=False, sent=False)
    outcome = apply_edit(client, tmp_path, SET)
    assert (outcome.applied, outcome.unknown, list_backups(tmp_path)) == (0, 0, [])


def test_temporary_acl_that_may_remain_is_reported(tmp_path):
    client = make_tree().populate(a__b=b"")
    client.nodes["/a"].acl = NO_CREATE_ACL
    lose_connection(client, applied=False)
    assert list(apply_edit(client, tmp_path, build_copy_edit("/a", "/z")).temporary_acls.listed) == ["/z"]


@for_each(
    {
        "changed ACL is reported": row(lambda c: c.set_acl("/z", OPEN_ACL, -1), reported=["/z"]),
        "deleted znode is not reported": row(lambda c: c.nodes.pop("/z"), reported=[]),
    }
)
def test_temporary_acl_that_another_client_has_touched_is_not_replaced(tmp_path, case, reported):
    client, user = make_tree().populate(a__b=b""), User()
    client.nodes["/a"].acl = NO_CREATE_ACL
    user.progress.advance = lambda *_: case(client)
    outcome = apply_edit(client, tmp_path, build_copy_edit("/a", "/z"), user)
    assert (list(outcome.temporary_acls.listed), isinstance(outcome.error, ZnodeError)) == (reported, bool(reported))


@pytest.mark.parametrize("edit", [SET, SET_ACL], ids=["set", "acl"])
def test_backup_records_the_revision_that_the_change_made(tmp_path, edit):
    client = make_tree()
    apply_edit(client, tmp_path, edit)
    stat, last_line = client.nodes["/a"].stat, list_backups(tmp_path)[0].file.read_text().splitlines()[-1]
    assert json.loads(last_line) == {"made": [["/a", stat.mzxid if edit is SET else stat.aversion]]}


def test_reserved_root_cannot_be_created(tmp_path):
    assert get_outcome(FakeZnodeClient(), tmp_path, create("/zookeeper"), User()) is ChangeRefusedError


@pytest.mark.parametrize("notes", ["irreversible", "unremovable", "lockouts", "warnings"])
def test_each_kind_of_warning_requires_a_confirmation(notes):
    with EditPlan(SET, "memory", "") as plan:
        assert not plan.has_warnings
        getattr(plan, notes).add("/a", "note")
        assert plan.has_warnings


@for_each(
    {
        "write shows its size and the znode's ACL": row(SET, sizes={ChangeKind.WRITE: 3}, acls=[OPEN_ACL]),
        "ACL change shows the new ACL": row(SET_ACL, sizes={ChangeKind.ACL: 0}, acls=[NO_CREATE_ACL]),
        "ephemeral znode shows its owner": row(build_delete_edit("/lock"), sizes={ChangeKind.DELETE: 2}, owners=1),
    },
    acls=[],
    owners=0,
)
def test_plan_shows_what_the_user_has_to_weigh(case, sizes, acls, owners):
    client = make_tree()
    client.put("/lock", b"me", CreateMode.EPHEMERAL)
    plan = execute_edit(case, client, User(), None).plan
    assert (dict(plan.sizes), list(plan.resulting_acls), plan.sessions[f"0x{SESSION_ID:x}"]) == (sizes, acls, owners)
    assert len(plan.clients) == owners


def test_sequence_counter_of_a_copy_is_advanced_in_small_transactions(tmp_path):
    client = FakeZnodeClient()
    client.put("/queue/item-0000000999", b"")
    assert apply_edit(client, tmp_path, build_copy_edit("/queue", "/copy")).applied == 2
    assert all(sum(compute_request_size(op, "") for op in ops) <= MAX_TRANSACTION_BYTES for ops in client.commits)
    assert len(client.commits) < 10
    (created,) = client.reopen().commit([CreateOp("/copy/item-", b"", OPEN_ACL, CreateMode.SEQUENTIAL)])
    assert created.path == "/copy/item-0000001000"


@for_each(
    {
        "many znodes": row(children=MAX_TRANSACTION_CHANGES, bytes_each=0, batches=[MAX_TRANSACTION_CHANGES, 1]),
        "large backup": row(children=5, bytes_each=1_000_000, batches=[4, 2]),
    }
)
def test_transaction_is_limited_in_changes_and_in_the_data_of_its_backup(tmp_path, children, bytes_each, batches):
    client = FakeZnodeClient()
    for number in range(children):
        client.put(f"/a/{number}", b"x" * bytes_each)
    apply_edit(client, tmp_path, build_delete_edit("/a", recursive=True))
    assert [len(ops) for ops in client.commits] == batches


@for_each(
    {
        "request at jute.maxbuffer is not blamed": row(excess_bytes=0, blamed=False),
        "request above jute.maxbuffer is blamed": row(excess_bytes=1, blamed=True),
    }
)
def test_lost_connection_is_explained_by_a_request_that_is_too_large(tmp_path, excess_bytes, blamed):
    client = make_tree()
    data = b"x" * (MAX_REQUEST_BYTES - compute_request_size(SetDataOp("/a", b"", 0), "") + excess_bytes)
    lose_connection(client, applied=False)
    outcome = apply_edit(client, tmp_path, build_set_edit("/a", data))
    assert ("jute.maxbuffer" in outcome.error.reason, outcome.error.sent, outcome.unknown) == (blamed, True, 1)


def test_move_onto_an_equal_znode_can_be_undone(tmp_path):
    client = make_tree().populate(same=b"1")
    before = client.dump()
    apply_edit(client, tmp_path, build_copy_edit("/id", "/same", move=True, overwrite=True))
    *_, last_line = list_backups(tmp_path)[0].file.read_text().splitlines()
    assert [path for path, _ in json.loads(last_line)["made"]] == ["/id"]
    assert undo_last(client, tmp_path) == {} and client.dump() == before


def test_progress_counts_the_bytes_that_are_written(tmp_path):
    user, steps = User(), []
    user.progress.advance = lambda *step: steps.append(step)
    apply_edit(make_tree(), tmp_path, SET, user)
    assert steps == [(1, 3, "/a")]


@for_each(
    {
        "full disk is reported and the final ACL is set": row(error=StorageError, acl=NO_CREATE_ACL),
        "stop is reported rather than the full disk": row(stopped=True, error=StoppedError, acl=NO_CREATE_ACL),
        "ACL that another client has set is kept": row(
            meanwhile=lambda c: c.set_acl("/z", UNREADABLE_ACL, -1), error=StorageError, acl=UNREADABLE_ACL
        ),
    },
    stopped=False,
    meanwhile=lambda _: None,
)
def test_temporary_acl_is_replaced_even_without_a_backup(tmp_path, monkeypatch, stopped, meanwhile, error, acl):
    client, user = FakeZnodeClient().populate(**{f"a__{n}": b"" for n in range(500 if stopped else 1)}), User()
    client.nodes["/a"].acl = NO_CREATE_ACL

    def fail(_):
        meanwhile(client)
        raise OSError(errno.ENOSPC, "No space left on device")

    user.progress.advance = lambda *_: (monkeypatch.setattr(os, "fsync", fail), stopped and user.progress.stop.set())
    outcome = apply_edit(client, tmp_path, build_copy_edit("/a", "/z"), user)
    assert (type(outcome.error), client.nodes["/z"].acl, outcome.temporary_acls.count) == (error, acl, 0)


def test_first_error_is_reported_if_a_temporary_acl_then_remains(tmp_path):
    client, user = FakeZnodeClient().populate(**{f"a__{n}": b"" for n in range(500)}), User()
    client.nodes["/a"].acl = NO_CREATE_ACL
    user.progress.advance = lambda *_: (client.set_acl("/z", OPEN_ACL, -1), user.progress.stop.set())
    outcome = apply_edit(client, tmp_path, build_copy_edit("/a", "/z"), user)
    assert (type(outcome.error), list(outcome.temporary_acls.listed)) == (StoppedError, ["/z"])


def test_temporary_acl_of_a_znode_that_was_recreated_is_not_replaced(tmp_path):
    client, user = make_tree().populate(a__b=b""), User()
    client.nodes["/a"].acl = NO_CREATE_ACL
    user.progress.advance = lambda *_: client.commit(
        [DeleteOp("/z/b", 0), DeleteOp("/z", 0), CreateOp("/z", b"", OPEN_ACL)]
    )
    apply_edit(client, tmp_path, build_copy_edit("/a", "/z"), user)
    assert client.nodes["/z"].acl == OPEN_ACL


def test_temporary_acl_is_replaced_if_the_server_returns_no_stat(tmp_path):
    client = make_tree().populate(a__b=b"")
    client.nodes["/a"].acl, commit = NO_CREATE_ACL, client.commit
    client.commit = lambda ops: [result._replace(stat=None) for result in commit(ops)]
    assert apply_edit(client, tmp_path, build_copy_edit("/a", "/z")).error is None
    assert client.nodes["/z"].acl == NO_CREATE_ACL


def test_transaction_may_be_exactly_as_large_as_its_limit(tmp_path):
    empty = [CreateZnode(path, b"", OPEN_ACL) for path in ("/b", "/c")]
    size = MAX_FIRST_TRANSACTION_BYTES - sum(compute_request_size(CreateOp(*znode[:3]), "") for znode in empty)
    client = make_tree()
    apply_edit(client, tmp_path, yielding(empty[0], empty[1]._replace(data=b"x" * size)))
    assert len(client.commits) == 1
