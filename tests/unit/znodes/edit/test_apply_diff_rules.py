"""Which differences between two trees are listed, which can be chosen, and what applying them does."""

from tests.tables import for_each, row
from tests.unit.znodes.editing import apply_edit
from tests.unit.znodes.fake_client import FakeZnodeClient
from zktui.core.interfaces.znodes import CreateMode, CreateOp
from zktui.znodes.acl import OPEN_ACL, parse_acl
from zktui.znodes.edit import apply_diff
from zktui.znodes.edit.apply_diff import build_diff_edit, find_obstacles, find_selection_error, gather_differences
from zktui.znodes.transfer.export_format import ZnodeRecord, read_subtree

ANN, MASKED_ANN = parse_acl(["digest:ann:hash:cdrwa"]), parse_acl(["digest:ann:x:cdrwa"])


def znode(path="/a", data=b"", **fields):
    return ZnodeRecord(path, data, **fields)


def compare(local=(), other=()):
    return gather_differences("/", "", local, other)


@for_each(
    {
        "differences at both limits are all kept": row(kept=2, is_complete=True, same=2),
        "one difference too many ends the comparison": row(max_count=1, kept=1, is_complete=False, same=1),
        "one byte too many ends the comparison": row(max_bytes=5, kept=1, is_complete=False, same=1),
    },
    max_count=2,
    max_bytes=6,
)
def test_only_a_comparison_within_the_limits_can_be_applied(monkeypatch, max_count, max_bytes, kept, is_complete, same):
    monkeypatch.setattr(apply_diff, "MAX_DIFFERENCES", max_count)
    monkeypatch.setattr(apply_diff, "MAX_DIFFERENCE_BYTES", max_bytes)
    found = compare(
        local=[znode("/"), znode("/a", None), znode("/b", b"old"), znode("/c")],
        other=[znode("/"), znode("/b", b"new"), znode("/c")],
    )
    assert (len(found.differences), found.is_complete, found.same_count) == (kept, is_complete, same)
    assert (find_selection_error(found, ["/a"]) == "") is is_complete


@for_each(
    {
        "unreadable znode blocks its subtree and no sibling": row(
            local=[znode(), znode("/a/b"), znode("/c")],
            other=[znode(read_error="denied")],
            blocked={"/a": "unread", "/a/b": "unread"},
        ),
        "znode that is ephemeral on one side is blocked": row(
            local=[znode()], other=[znode(owner="0x1")], blocked={"/a": "ephemeral"}
        ),
        "reserved znode is blocked": row(other=[znode("/zookeeper")], blocked={"/zookeeper": "reserved by ZooKeeper"}),
        "masked ACL blocks a new znode": row(other=[znode(acl=MASKED_ANN)], blocked={"/a": "masked ACL"}),
        "masked ACL cannot replace a different one": row(
            local=[znode()], other=[znode(acl=MASKED_ANN)], blocked={"/a": "masked ACL"}
        ),
        "masked form of the local ACL blocks no write": row(
            local=[znode(acl=ANN)], other=[znode(data=b"new", acl=MASKED_ANN)], blocked={}
        ),
    },
    local=[],
)
def test_differences_that_cannot_be_applied(local, other, blocked):
    assert find_obstacles(compare(local, other)) == blocked


SUBTREE = [znode("/a"), znode("/a/b")]


@for_each(
    {
        "ephemeral znode cannot be chosen": row(other=[znode(owner="0x1")], chosen=["/a"], error="ephemeral"),
        "ephemeral znode may be left out": row(other=[znode(owner="0x1")], chosen=[]),
        "new child needs its new parent": row(other=SUBTREE, chosen=["/a/b"], error="parent"),
        "new parent needs no child": row(other=SUBTREE, chosen=["/a"]),
        "new subtree may be created whole": row(other=SUBTREE, chosen=["/a", "/a/b"]),
        "new subtree may be left out": row(other=SUBTREE, chosen=[]),
        "parent cannot be deleted without its child": row(local=SUBTREE, chosen=["/a"], error="without /a/b"),
        "child may be deleted without its parent": row(local=SUBTREE, chosen=["/a/b"]),
        "surplus subtree may be deleted whole": row(local=SUBTREE, chosen=["/a", "/a/b"]),
        "surplus subtree may be kept": row(local=SUBTREE, chosen=[]),
    },
    local=[],
    other=[],
    error="",
)
def test_selection_must_be_applicable_on_its_own(local, other, chosen, error):
    found = find_selection_error(compare(local, other), chosen)
    assert error in found if error else not found


def test_applied_differences_make_the_trees_equal_and_continue_a_sequence(tmp_path):
    local = FakeZnodeClient().populate(a=b"old", surplus=b"")
    other = FakeZnodeClient().populate(a=b"new")
    other.put("/x/n-0000000007", b"")
    apply_edit(local, tmp_path, build_diff_edit("/", compare(read_subtree(local), read_subtree(other)).differences))
    assert local.dump() == other.dump()
    assert local.reopen().commit([CreateOp("/x/n-", b"", OPEN_ACL, CreateMode.SEQUENTIAL)])[0].path == "/x/n-0000000008"
