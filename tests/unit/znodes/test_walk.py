"""Tests for walking a tree (each znode once, parents first, in order, in few requests) and for searching it."""

import random
import threading
import time

import pytest

from tests.unit.znodes.fake_client import FakeZnodeClient
from zktui.core.interfaces.znodes import AclEntry, CreateMode, ZnodeError
from zktui.util.concurrency import DaemonThreadPool
from zktui.util.errors import UsageError
from zktui.znodes.paths import find_path_error, is_within, split_path, to_absolute, to_relative
from zktui.znodes.progress import Progress, StoppedError, stream_batches
from zktui.znodes.search import SearchPattern, ZnodeFilter, compute_usage, find_znodes, grep
from zktui.znodes.stat import ZnodeKind
from zktui.znodes.walk import walk

MAX_REPLY_BYTES = 8_000_000
WRITE_ONLY_ACL = (AclEntry(2, "world", "anyone"),)


def make_random_tree(seed: int, count: int) -> FakeZnodeClient:
    rng = random.Random(seed)
    client, paths = FakeZnodeClient(), [""]
    while len(paths) < count:
        name = f"{rng.choice(('a', 'a-b', 'ab', 'é', 'Z'))}{rng.randrange(99)}"
        path = f"{rng.choice(paths[-40:] + paths[:3])}/{name}"
        if path not in client.nodes:
            client.put(path, rng.choice((None, b"", b"x" * rng.randrange(30))))
            paths.append(path)
    return client


@pytest.mark.parametrize("seed", range(5))
def test_walk_yields_every_znode_in_order_in_few_requests(seed: int) -> None:
    client = make_random_tree(seed, 700)
    znodes = list(walk(client, "/", Progress(1e9), values=True))
    assert [znode.path for znode in znodes] == sorted(client.nodes, key=split_path)
    assert {znode.path: znode.data for znode in znodes} == {path: node.data for path, node in client.nodes.items()}
    assert client.requests < 3 * 50, "each round reads stats, child lists and values"


def test_walk_respects_top_depth_and_exclusions() -> None:
    client = FakeZnodeClient().populate(a__b__c=b"", a__d=b"", ab=b"")
    assert [znode.path for znode in walk(client, "/a")] == ["/a", "/a/b", "/a/b/c", "/a/d"]
    assert [znode.path for znode in walk(client, "/", depth=1)] == ["/", "/a", "/ab"]
    assert [znode.path for znode in walk(client, "/", excluded=("/a",))] == ["/", "/ab"]
    with pytest.raises(ZnodeError, match=r"/x: .*not exist"):
        next(walk(client, "/x"))


def test_unreadable_znode_is_yielded_with_stat_and_error() -> None:
    client = FakeZnodeClient().populate(a=b"secret", a__b=b"")
    client.nodes["/a"].acl = WRITE_ONLY_ACL
    _, znode = walk(client)
    assert (znode.path, znode.data, znode.stat.num_children) == ("/a", None, 1)
    assert "ACL" in znode.read_error


def test_reply_size_is_bounded_when_large_values_follow_small_ones() -> None:
    client, large = FakeZnodeClient(), b"x" * 100_000
    for number in range(3000):
        client.put(f"/a/{number}", b"v")
    for number in range(300):
        client.put(f"/b/{number}", large)
    assert sum(len(znode.data or b"") for znode in walk(client, "/", Progress(1e9), values=True)) == 30_003_000
    assert max(reply.size for reply in client.replies) <= MAX_REPLY_BYTES
    assert max(reply.values for reply in client.replies) > 500, "small values are still read in large batches"


@pytest.mark.sweep(keep=1)
@pytest.mark.parametrize(("children", "name_length"), [(30, 900), (3, 20_000)])
def test_reply_size_is_bounded_with_many_long_names(children: int, name_length: int) -> None:
    client = FakeZnodeClient()
    for parent in range(400):
        for child in range(children):
            client.put(f"/{parent}/{child:0{name_length}}", None)
    assert sum(1 for _ in walk(client, "/", Progress(1e9))) == len(client.nodes)
    assert max(reply.size for reply in client.replies) <= MAX_REPLY_BYTES < sum(reply.size for reply in client.replies)


def test_long_child_list_is_requested_alone() -> None:
    client = FakeZnodeClient().populate(a__child=b"", c__child=b"")
    for number in range(5000):
        client.put(f"/b/{number:04}", None)
    assert len(list(walk(client, "/", Progress(1e9)))) == len(client.nodes)
    assert [reply.lists for reply in client.replies if reply.size >= 20_000] == [1]


@pytest.mark.parametrize("acls", [False, True])
def test_walk_fetches_no_values_unless_requested(acls: bool) -> None:
    client = make_random_tree(1, 100)
    assert len(list(walk(client, "/", Progress(1e9), acls=acls))) == 100
    assert not any(reply.values for reply in client.replies)


def test_backtracking_pattern_is_stopped(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("zktui.znodes.search.SEARCH_BUDGET", 0.01)
    client = FakeZnodeClient().populate(a=b"a" * 60 + b"!")
    with pytest.raises(UsageError, match="stopped at /a because the pattern is too slow"):
        list(grep(walk(client, values=True), SearchPattern(b"^(a|aa)+$"), Progress()))


def test_progress_limits_rate_and_stops_walk() -> None:
    client = make_random_tree(1, 300)
    start, progress = time.monotonic(), Progress(1000)
    assert len(list(walk(client, "/", progress))) == 300
    assert time.monotonic() - start >= 0.15
    stop = threading.Event()
    walker = walk(client, "/", Progress(stop=stop))
    next(walker)
    stop.set()
    with pytest.raises(StoppedError):
        list(walker)


async def test_closing_batch_stream_stops_walk(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("zktui.znodes.progress.BATCH_INTERVAL", 0)
    client, threads, progress = make_random_tree(2, 300), DaemonThreadPool("test", 1), Progress(1000)
    znodes = [znode async for batch in stream_batches(threads, progress, lambda: walk(client)) for znode in batch]
    assert len(znodes) == 300
    batches = stream_batches(threads, progress := Progress(1000), lambda: walk(client, "/", progress))
    async for _ in batches:
        break
    await batches.aclose()
    assert progress.stop.is_set()
    threads.close(1)


def test_znodes_are_found_by_name_value_and_kind() -> None:
    client = FakeZnodeClient().populate(brokers__ids__1=b'{"host":"a"}', brokers__topics__Orders=b"", config=b"host")
    client.put("/brokers/ids/2", b"", CreateMode.EPHEMERAL)

    def find_paths(**criteria: object) -> list[str]:
        return [znode.path for znode in find_znodes(walk(client, values=True), ZnodeFilter(**criteria), Progress())]

    assert find_paths(name="order") == ["/brokers/topics/Orders"]
    assert find_paths(name="ORDER") == []
    assert find_paths(name="[12]") == ["/brokers/ids/1", "/brokers/ids/2"]
    assert find_paths(name="/brokers/*/1") == ["/brokers/ids/1"]
    assert find_paths(value=b"host") == ["/brokers/ids/1", "/config"]
    assert find_paths(kind=ZnodeKind.EPHEMERAL) == find_paths(owner="0x100000000001") == ["/brokers/ids/2"]
    assert find_paths(min_size=5, max_size=20) == ["/brokers/ids/1"]


def test_grep_reports_text_lines_and_binary_matches() -> None:
    client = FakeZnodeClient().populate(a=b"one\ntwo\nthree", b=b"\0two", c=b"none")
    hits = list(grep(walk(client, values=True), SearchPattern(b"^.?tw."), Progress()))
    assert [(hit.path, hit.line, hit.text) for hit in hits] == [("/a", 2, b"two"), ("/b", 0, b"")]


def test_usage_adds_up_children_before_their_parents() -> None:
    client = FakeZnodeClient().populate(a__b=b"12", a__c__d=b"345", e=b"6")
    usages = [(usage.path, usage.znodes, usage.size) for usage in compute_usage(walk(client), "/")]
    assert usages == [("/a", 4, 5), ("/e", 1, 1), ("/", 6, 6)]


def test_path_validation_and_conversion_follow_zookeeper() -> None:
    invalid = ("a", "/a/", "//", "/a/../b", "/.", "/a\x00", "/\U0001f600", "/\ue000")
    assert [path for path in invalid if not find_path_error(path)] == []
    assert [path for path in ("/", "/a b", "/é/%", "/.a") if find_path_error(path)] == []
    assert is_within("/ab", "/a") is False
    assert to_absolute(to_relative("/a/b", "/a"), "/x") == "/x/b"
    assert to_absolute(to_relative("/a", "/a"), "/x") == "/x"
    assert to_absolute(to_relative("/a", "/"), "/x") == "/x/a"
