"""Every znode once, parents first, in order, in few requests; and what is found in them."""

from __future__ import annotations

import random
import threading
import time

import pytest

from tests.unit.znodes.memory_client import Memory
from zktui.core.interfaces.znodes import AclEntry, CreateMode, ZnodeError
from zktui.util.concurrency import DaemonThreadPool
from zktui.util.errors import UsageError
from zktui.znodes.paths import find_path_error, is_within, split_path, to_absolute, to_relative
from zktui.znodes.progress import Progress, StoppedError, stream_batches
from zktui.znodes.search import SearchPattern, ZnodeFilter, compute_usage, find_znodes, grep
from zktui.znodes.stat import ZnodeKind
from zktui.znodes.walk import walk

MAX_REPLY = 8_000_000
SHUT = (AclEntry(2, "world", "anyone"),)


def grown(seed: int, count: int) -> Memory:
    chance = random.Random(seed)
    memory, paths = Memory(), [""]
    while len(paths) < count:
        name = f"{chance.choice(('a', 'a-b', 'ab', 'é', 'Z'))}{chance.randrange(99)}"
        path = f"{chance.choice(paths[-40:] + paths[:3])}/{name}"
        if path not in memory.nodes:
            memory.put(path, chance.choice((None, b"", b"x" * chance.randrange(30))))
            paths.append(path)
    return memory


@pytest.mark.parametrize("seed", range(5))
def test_a_walk_tells_every_znode_in_order_and_in_few_requests(seed: int) -> None:
    memory = grown(seed, 700)
    found = list(walk(memory, "/", Progress(1e9), values=True))
    assert [each.path for each in found] == sorted(memory.nodes, key=split_path)
    assert {each.path: each.data for each in found} == {path: node.data for path, node in memory.nodes.items()}
    assert memory.requests < 3 * 50, "each round reads stats, child lists and values"


def test_a_walk_stays_below_its_top_and_above_its_depth() -> None:
    memory = Memory().make(a__b__c=b"", a__d=b"", ab=b"")
    assert [each.path for each in walk(memory, "/a")] == ["/a", "/a/b", "/a/b/c", "/a/d"]
    assert [each.path for each in walk(memory, "/", depth=1)] == ["/", "/a", "/ab"]
    assert [each.path for each in walk(memory, "/", excluded=("/a",))] == ["/", "/ab"]
    with pytest.raises(ZnodeError, match="/x: it does not exist"):
        next(walk(memory, "/x"))


def test_what_can_not_be_read_is_told_with_its_stat() -> None:
    memory = Memory().make(a=b"secret", a__b=b"")
    memory.nodes["/a"].acl = SHUT
    _, found = walk(memory)
    assert (found.path, found.data, found.stat.num_children) == ("/a", None, 1)
    assert found.read_error == "not permitted by its ACL"


def test_no_reply_exceeds_the_bound_when_large_values_follow_small_ones() -> None:
    memory, large = Memory(), b"x" * 100_000
    for number in range(3000):
        memory.put(f"/a/{number}", b"v")
    for number in range(300):
        memory.put(f"/b/{number}", large)
    assert sum(len(znode.data or b"") for znode in walk(memory, "/", Progress(1e9), values=True)) == 30_003_000
    assert max(reply.size for reply in memory.replies) <= MAX_REPLY
    assert max(reply.values for reply in memory.replies) > 500, "small values are still read in large batches"


@pytest.mark.parametrize(("children", "name_length"), [(30, 900), (3, 20_000)])
def test_no_reply_exceeds_the_bound_with_many_long_names(children: int, name_length: int) -> None:
    memory = Memory()
    for parent in range(400):
        for child in range(children):
            memory.put(f"/{parent}/{child:0{name_length}}", None)
    assert sum(1 for _ in walk(memory, "/", Progress(1e9))) == len(memory.nodes)
    assert max(reply.size for reply in memory.replies) <= MAX_REPLY < sum(reply.size for reply in memory.replies)


def test_a_long_child_list_is_requested_alone() -> None:
    memory = Memory().make(a__child=b"", c__child=b"")
    for number in range(5000):
        memory.put(f"/b/{number:04}", None)
    assert len(list(walk(memory, "/", Progress(1e9)))) == len(memory.nodes)
    assert [reply.lists for reply in memory.replies if reply.size >= 20_000] == [1]


@pytest.mark.parametrize("acls", [False, True])
def test_a_walk_fetches_no_values_unless_asked(acls: bool) -> None:
    memory = grown(1, 100)
    assert len(list(walk(memory, "/", Progress(1e9), acls=acls))) == 100
    assert not any(reply.values for reply in memory.replies)


def test_a_backtracking_pattern_is_stopped(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("zktui.znodes.search.SEARCH_BUDGET", 0.01)
    memory = Memory().make(a=b"a" * 60 + b"!")
    with pytest.raises(UsageError, match="stopped at /a because the pattern is too slow"):
        list(grep(walk(memory, values=True), SearchPattern(b"^(a|aa)+$")))


def test_a_pace_holds_its_rate_and_ends_the_walk() -> None:
    memory = grown(1, 300)
    began, pace = time.monotonic(), Progress(1000)
    assert len(list(walk(memory, "/", pace))) == 300
    assert time.monotonic() - began >= 0.15
    stop = threading.Event()
    work = walk(memory, "/", Progress(stop=stop))
    next(work)
    stop.set()
    with pytest.raises(StoppedError):
        list(work)


async def test_a_loop_that_is_left_ends_the_work() -> None:
    memory, threads, pace = grown(2, 300), DaemonThreadPool("test", 1), Progress(1000)
    found = [each async for some in stream_batches(threads, pace, lambda: walk(memory), 0) for each in some]
    assert len(found) == 300
    some = stream_batches(threads, pace := Progress(1000), lambda: walk(memory, "/", pace), 0)
    async for _ in some:
        break
    await some.aclose()
    assert pace.stop.is_set()
    threads.close(1)


def test_znodes_are_found_by_name_value_and_kind() -> None:
    memory = Memory().make(brokers__ids__1=b'{"host":"a"}', brokers__topics__Orders=b"", config=b"host")
    memory.put("/brokers/ids/2", b"", CreateMode.EPHEMERAL)

    def paths(**wanted: object) -> list[str]:
        return [each.path for each in find_znodes(walk(memory, values=True), ZnodeFilter(**wanted))]

    assert paths(name="order") == ["/brokers/topics/Orders"]
    assert paths(name="ORDER") == []
    assert paths(name="[12]") == ["/brokers/ids/1", "/brokers/ids/2"]
    assert paths(name="/brokers/*/1") == ["/brokers/ids/1"]
    assert paths(value=b"host") == ["/brokers/ids/1", "/config"]
    assert paths(kind=ZnodeKind.EPHEMERAL) == paths(owner="0x100000000001") == ["/brokers/ids/2"]
    assert paths(min_size=5, max_size=20) == ["/brokers/ids/1"]


def test_grep_tells_lines_of_text_and_that_binary_data_matches() -> None:
    memory = Memory().make(a=b"one\ntwo\nthree", b=b"\0two", c=b"none")
    hits = list(grep(walk(memory, values=True), SearchPattern(b"^.?tw.")))
    assert [(hit.path, hit.line, hit.text) for hit in hits] == [("/a", 2, b"two"), ("/b", 0, b"")]


def test_usage_adds_up_children_before_their_parents() -> None:
    memory = Memory().make(a__b=b"12", a__c__d=b"345", e=b"6")
    found = [(each.path, each.znodes, each.size) for each in compute_usage(walk(memory), "/")]
    assert found == [("/a", 4, 5), ("/e", 1, 1), ("/", 6, 6)]


def test_paths_are_judged_as_zookeeper_does() -> None:
    refused = ("a", "/a/", "//", "/a/../b", "/.", "/a\x00", "/\U0001f600", "/\ue000")
    assert [path for path in refused if not find_path_error(path)] == []
    assert [path for path in ("/", "/a b", "/é/%", "/.a") if find_path_error(path)] == []
    assert is_within("/ab", "/a") is False
    assert to_absolute(to_relative("/a/b", "/a"), "/x") == "/x/b"
    assert to_absolute(to_relative("/a", "/a"), "/x") == "/x"
    assert to_absolute(to_relative("/a", "/"), "/x") == "/x/a"
