"""The requests that operations become, and the problems that their plan predicts."""

from contextlib import contextmanager

import pytest

from tests.tables import for_each, row
from tests.unit.znodes.fake_client import SESSION_ID, FakeZnodeClient, StoredZnode
from zktui.core.interfaces.znodes import (
    CheckOp,
    CreateMode,
    CreateOp,
    DeleteOp,
    SetDataOp,
    ZnodeError,
    ZnodeErrorReason,
)
from zktui.core.zookeeper.types import Stat
from zktui.znodes.acl import OPEN_ACL, parse_acl
from zktui.znodes.edit.operations import CreateZnode, DeleteZnode, Edit, EditKind, UpdateZnode
from zktui.znodes.edit.plan import AdvanceCounterOp, EditPlan, SetAclOp
from zktui.znodes.edit.schedule import MAX_COUNTER_STEPS, schedule_steps
from zktui.znodes.edit.sizes import MAX_REQUEST_BYTES, compute_request_size
from zktui.znodes.fetch import TARGET_REPLY_BYTES, ZnodeState
from zktui.znodes.progress import Progress, StoppedError

MASKED = parse_acl(["digest:ann:x:r"])
LARGEST_CREATE = bytes(MAX_REQUEST_BYTES - compute_request_size(CreateOp("/a", b"", OPEN_ACL), ""))
LARGEST_WRITE = bytes(MAX_REQUEST_BYTES - compute_request_size(SetDataOp("/a", b"", 0), ""))
TOO_LARGE = LARGEST_WRITE + b"x"


def world(permissions):
    return parse_acl([f"world:anyone:{permissions}"])


def mine(permissions):
    return parse_acl([f"ip:127.0.0.1:{permissions}"])


def create(path="/a", acl=OPEN_ACL, data=b"", mode=CreateMode.PERSISTENT):
    return CreateZnode(path, data, acl, mode)


def update(old=OPEN_ACL, new=None, data=None, **fields):
    return UpdateZnode(ZnodeState("/a", Stat(), b"old", old), data is not None, data, new, **fields)


def delete(path="/a", acl=OPEN_ACL, **stat):
    return DeleteZnode(ZnodeState(path, Stat(**stat), None, acl))


def create_with_child(acl):
    return [create(acl=acl), create("/a/b")]


def delete_with_child(acl):
    return [delete(acl=acl, num_children=1), delete("/a/b")]


def numbered(number):
    return f"/a/n{number:010}"


def tree(acl=OPEN_ACL, **stat):
    """Return a client that has the znode /a."""
    client = FakeZnodeClient()
    client.nodes["/a"] = StoredZnode(b"", acl, Stat(**stat))
    return client


@contextmanager
def schedule(operations, client=None, *, undo=False, advances_counters=True, progress=None):
    edit = Edit("", None, EditKind.IMPORT, advances_counters=advances_counters, undoes="backup" if undo else None)
    with EditPlan(edit, "memory", "") as plan:
        for operation in operations:
            plan.operations.add(operation.path, operation)
        schedule_steps(plan, client or tree(), progress or Progress())
        yield plan


def assert_notes(notes, words_by_path):
    assert notes.listed.keys() == words_by_path.keys()
    assert all(words in notes.listed[path] for path, words in words_by_path.items()), notes.listed


WRITE_A, DELETE_BOTH = SetDataOp("/a", b"new", 0), [DeleteOp("/a/b", 0), DeleteOp("/a", 0)]


@for_each(
    {
        "parent that forbids children is created with a temporary ACL": row(
            create_with_child(world("r")),
            expected=[CreateOp("/a", b"", world("r") + mine("ca")), CreateOp("/a/b", b"", OPEN_ACL)],
            final_acls=[world("r")],
        ),
        "value that just fits is sent with the create": (
            [create(data=LARGEST_CREATE)],
            [CreateOp("/a", LARGEST_CREATE, OPEN_ACL)],
        ),
        "value that fits only a write follows the create": (
            [create(data=LARGEST_WRITE)],
            [CreateOp("/a", None, OPEN_ACL), SetDataOp("/a", LARGEST_WRITE, 0)],
        ),
        "ACL that keeps the readers follows the data": (
            [update(new=world("r"), data=b"new")],
            [WRITE_A, SetAclOp("/a", world("r"), 0)],
        ),
        "ACL that excludes readers precedes the data": row(
            [update(new=mine("r"), data=b"new")],
            expected=[SetAclOp("/a", mine("r") + mine("wa"), 0), WRITE_A],
            final_acls=[mine("r")],
        ),
        "ACL that permits the write precedes the data": (
            [update(world("ra"), OPEN_ACL, b"new")],
            [SetAclOp("/a", OPEN_ACL, 0), WRITE_A],
        ),
        "stricter ACL without new data comes last": (
            [update(new=mine("r")), delete("/a/b")],
            [DeleteOp("/a/b", 0), SetAclOp("/a", mine("r"), 0)],
        ),
        "unwritten target of a move is checked": ([update(holds_copy=True)], [CheckOp("/a", 0)]),
        "undo relaxes an ACL that forbids deleting children": row(
            delete_with_child(world("ra")),
            undo=True,
            expected=[SetAclOp("/a", world("ra") + mine("d"), 0), *DELETE_BOTH],
            final_acls=[world("ra")],
        ),
        "undo leaves a sufficient ACL alone": row(delete_with_child(OPEN_ACL), undo=True, expected=DELETE_BOTH),
        "undo relaxes no ACL without admin": row(delete_with_child(world("r")), undo=True, expected=DELETE_BOTH),
        "undo writes back no masked ACL": row(delete_with_child(world("ra") + MASKED), undo=True, expected=DELETE_BOTH),
        "rm relaxes no ACL": (delete_with_child(world("ra")), DELETE_BOTH),
        "rm leaves it to the server to find children": ([delete(num_children=1)], [DeleteOp("/a", 0)]),
    },
    undo=False,
    final_acls=[],
)
def test_requests_and_their_order(case, undo, expected, final_acls):
    with schedule(case, undo=undo) as plan:
        steps = list(plan.iter_steps())
    assert [step.request for step in steps] == expected
    assert [step.final_acl for step in steps if step.final_acl] == final_acls
    assert sum(step.counted for step in steps) == plan.total


@for_each(
    {
        "parent is missing": row(
            [create("/x/b"), create("/x/b/c")], failure=ZnodeError("/x", ZnodeErrorReason.NO_NODE)
        ),
        "only the grandparent is created": row(
            [create("/x"), create("/x/b/c")], failure=ZnodeError("/x/b", ZnodeErrorReason.NO_NODE)
        ),
        "parent is ephemeral": row([create("/a/b")], failure=ZnodeError("/a/b", ZnodeErrorReason.EPHEMERAL_PARENT)),
        "undo lacks a parent": row([create("/x/b")], undo=True, skipped={"/x/b": "does not exist"}),
        "undo finds a foreign child": row([delete("/x", num_children=1)], undo=True, skipped={"/x": "children"}),
    },
    undo=False,
    failure=None,
    skipped={},
)
def test_impossible_operation_fails_an_edit_and_is_skipped_by_an_undo(case, undo, failure, skipped):
    with schedule(case, tree(ephemeral_owner=SESSION_ID), undo=undo) as plan:
        assert str(plan.failure) == str(failure)
        assert_notes(plan.skipped, skipped)


@for_each(
    {
        "write needs the write permission": row([update(world("ra"), data=b"")], denials={"/a": "write"}),
        "target of a move needs the read permission": row(
            [update(world("wa"), holds_copy=True)], denials={"/a": "read"}
        ),
        "new ACL needs the admin permission": row([update(world("rw"), OPEN_ACL)], denials={"/a": "admin"}),
        "ACL without admin locks the user out": row(
            [update(new=world("r"))], lockouts={"/a": ""}, irreversible={"/a": "admin"}
        ),
        "unreadable data cannot be restored": row([update(new=world("wa"), data=b"")], irreversible={"/a": "read"}),
        "masked ACL cannot be restored": row([update(OPEN_ACL + MASKED, OPEN_ACL)], irreversible={"/a": "masked"}),
        "deleted ephemeral cannot be restored": row(
            [delete(ephemeral_owner=SESSION_ID)], irreversible={"/a": "ephemeral"}
        ),
        "masked parent is lost with its child": row(
            delete_with_child(world("dr") + MASKED), irreversible={"/a": "masked", "/a/b": "parent"}
        ),
        "deleted parent needs no create permission for undo": row(delete_with_child(world("dr"))),
        "remaining parent needs create for undo": row(
            [delete("/a/b")], parent=world("dra"), irreversible={"/a/b": "create"}
        ),
        "existing parent needs delete for undo": row(
            [create("/a/b")], parent=world("cra"), unremovable={"/a/b": "delete"}
        ),
        "new parent with admin needs no delete for undo": row(create_with_child(world("ra"))),
        "new parent without admin needs delete for undo": row(
            create_with_child(world("cr")), unremovable={"/a": "children", "/a/b": "delete"}
        ),
        "parent whose ACL was masked needs delete for undo": row(
            [update(OPEN_ACL + MASKED, world("cra")), create("/a/b")],
            irreversible={"/a": "masked"},
            unremovable={"/a/b": "delete"},
        ),
        "parent with a hidden ACL may block the edit and its undo": row(
            [update(old=None), create("/a/b")], denials={"/a": "cannot read"}, unremovable={"/a/b": "cannot be read"}
        ),
        "unreadable new znode cannot be removed": row([create(acl=world("wa"))], unremovable={"/a": "read"}),
        "new ephemeral needs no removal": row([create(acl=world("wa"), mode=CreateMode.EPHEMERAL)]),
        "undo does not predict its own undo": row(
            [update(OPEN_ACL + MASKED, OPEN_ACL), create("/b", world("w")), delete("/c", MASKED)], undo=True
        ),
        "write may be too large": row([update(data=TOO_LARGE)], warnings={"/a": "too large"}),
        "create may be too large even for a write": row([create(data=TOO_LARGE)], warnings={"/a": "too large"}),
        "sequential create cannot be split": row(
            [create(data=LARGEST_WRITE, mode=CreateMode.SEQUENTIAL)], warnings={"/a": "too large"}
        ),
        "counter at the limit can be restored": row([delete(), delete(numbered(MAX_COUNTER_STEPS))]),
        "counter beyond the limit cannot be restored": row(
            [delete(), delete(numbered(MAX_COUNTER_STEPS + 1))], warnings={"/a": "counter"}
        ),
        "ephemeral child needs no counter": row(
            [delete(), delete(numbered(9999), ephemeral_owner=SESSION_ID)], irreversible={numbered(9999): "ephemeral"}
        ),
    },
    parent=OPEN_ACL,
    undo=False,
    denials={},
    lockouts={},
    irreversible={},
    unremovable={},
    warnings={},
)
def test_plan_predicts_problems(case, parent, undo, denials, lockouts, irreversible, unremovable, warnings):
    with schedule(case, tree(parent), undo=undo) as plan:
        assert_notes(plan.denials, denials)
        assert_notes(plan.lockouts, lockouts)
        assert_notes(plan.irreversible, irreversible)
        assert_notes(plan.unremovable, unremovable)
        assert_notes(plan.warnings, warnings)


@for_each(
    {
        "child needs the root's permission": row([create()], denials={"/": "create"}),
        "bare sequential name is a child of the root": row(
            [create("/", mode=CreateMode.SEQUENTIAL)], denials={"/": "create"}
        ),
        "new chroot has no visible parent": row([create("/")], denials={}),
        "deleted chroot has no visible parent": row([delete("/")], denials={}),
    }
)
def test_read_only_root_denies_only_changes_of_its_children(case, denials):
    client = FakeZnodeClient()
    client.nodes["/"].acl = world("r")
    with schedule(case, client) as plan:
        assert_notes(plan.denials, denials)


@for_each(
    {
        "counter passes the highest child": row([create(numbered(5)), create("/a/plain")], steps=4),
        "earlier children have moved the counter": row(
            [create(numbered(5))], client=tree(cversion=5, num_children=1), steps=2
        ),
        "counter that the creates move far enough is left": row([create(numbered(0)), create(numbered(1))]),
        "counter is far enough if cversion has overflowed": row([create(numbered(5))], client=tree(cversion=-(2**31))),
        "plain create leaves the counter": row([create(numbered(5))], advances_counters=False),
        "steps may reach the limit": row([create(numbered(MAX_COUNTER_STEPS))], steps=MAX_COUNTER_STEPS),
        "largest sequence number is out of reach": row([create(numbered(2**31 - 1))], warnings={"/a": "limit"}),
        "number beyond 31 bits is not from a counter": row([create(numbered(2**31))]),
        "existing parent must allow deleting": row(
            [create(numbered(5))], client=tree(world("cra")), warnings={"/a": "permissions"}
        ),
        "new parent may have any ACL": row([create(acl=world("r")), create(numbered(5))], steps=5),
    },
    client=None,
    advances_counters=True,
    steps=0,
    warnings={},
)
def test_sequence_counter_is_advanced_past_recreated_children(case, client, advances_counters, steps, warnings):
    with schedule(case, client, advances_counters=advances_counters) as plan:
        auxiliary = [step.request for step in plan.iter_steps() if not step.counted]
    assert auxiliary == ([AdvanceCounterOp("/a", steps)] if steps else [])
    assert_notes(plan.warnings, warnings)


def test_old_and_new_data_limit_the_operations_that_share_a_read_of_their_parents():
    client, half = tree(), bytes(TARGET_REPLY_BYTES // 2)
    with schedule([create("/a/b", data=half), DeleteZnode(ZnodeState("/c", Stat(), half, OPEN_ACL))], client):
        assert client.requests == 2


def test_parent_is_not_read_for_an_update_or_if_it_is_in_the_plan():
    client = tree()
    with schedule([update(data=b"new"), create("/a/b")], client):
        assert client.requests == 0


def test_scheduling_can_be_stopped():
    progress = Progress()
    progress.stop.set()
    with pytest.raises(StoppedError), schedule([create()], progress=progress):
        pass
