"""Cases that lost data or locked owners out, on real servers of each release, judged by kazoo."""

from __future__ import annotations

import itertools
import shlex
import threading
from functools import partial

import pytest

from tests.unit.clients.zookeeper.servers import left_behind
from tests.unit.znodes.live import ANN, DEFAULT_MAX_BUFFER, OPEN, Terminal
from zktui.util.errors import EXIT_BLOCKED, EXIT_FORBIDDEN

PRIVATE = (f"{ANN}:cdrwa",)
MASKED_FOR_OTHERS = (*PRIVATE, "world:anyone:r")
_numbers = itertools.count()


@pytest.fixture
def top(server):
    return server.create(f"/t{next(_numbers)}")


@pytest.fixture
def terminal(server, tmp_path, capfd):
    return partial(Terminal, server, tmp_path, capfd)


@pytest.fixture
def run(terminal):
    return terminal()


def contents(server, top):
    return {path: znode[:2] for path, znode in server.dump(top).items()}


def test_a_masked_acl_is_never_written(server, top, run, tmp_path):
    source, target, file = server.create(f"{top}/a", b"v", *MASKED_FOR_OTHERS), f"{top}/b", str(tmp_path / "export")
    before = server.dump(top)
    assert run("export", source, "--file", file).code == EXIT_FORBIDDEN
    for argv in (
        ("mv", source, target),
        ("cp", source, target, "--acl", "source"),
        ("import", target, file, "--yes"),
        ("acl", top, "--set", "digest:ann:x:cdrwa"),
        ("create", target, "--acl", "digest:ann:x:cdrwa"),
    ):
        result = run(*argv)
        assert (result.code, "is masked" in result.err) == (EXIT_BLOCKED, True), result
    assert server.dump(top) == before
    assert run("cp", source, target, "--acl", "world:anyone:r").code == 0
    assert contents(server, target) == {target: (b"v", {"world:anyone:r"})}


def test_a_znode_with_a_masked_acl_is_restored_only_with_a_given_acl(server, top, run):
    path = server.create(f"{top}/a", b"v", *MASKED_FOR_OTHERS)
    before = contents(server, top)
    assert f"Undo cannot restore {path}: its ACL is masked" in run("rm", path, "--plan").out
    removal = run("rm", path, "-o", "json")
    assert "Undo cannot restore" in removal.err
    assert run("undo", "--yes").code == EXIT_BLOCKED
    assert not server.dump(path)
    acl_flags = (f"--acl={entry}" for entry in MASKED_FOR_OTHERS)
    assert run("undo", removal.documents[0]["saved"], "--yes", *acl_flags).code == 0
    assert contents(server, top) == before


@pytest.mark.parametrize(("choice", "acl"), [("source", PRIVATE[0]), ("target", OPEN), ("auth::cdrwa", PRIVATE[0])])
def test_an_overwrite_needs_a_choice_where_acls_differ(server, top, terminal, choice, acl):
    source, target = server.create(f"{top}/new", b"secret", *PRIVATE), server.create(f"{top}/old", b"x")
    before, run = contents(server, top), terminal(user="ann")
    refused = run("mv", source, target, "--overwrite")
    assert (refused.code, "--acl source" in refused.err, contents(server, top)) == (EXIT_BLOCKED, True, before)
    shown = choice if ":" in choice else acl
    assert (
        f"Resulting ACL of {target}: {shown}" in run("mv", source, target, "--overwrite", "--acl", choice, "--plan").out
    )
    assert run("mv", source, target, "--overwrite", "--acl", choice).code == 0
    assert contents(server, target) == {target: (b"secret", {acl})}
    assert run("undo", "--yes").code == 0
    assert contents(server, top) == before


@pytest.mark.parametrize("user", ["", "ann"])
def test_parents_are_created_with_an_acl_that_forbids_creating(server, top, terminal, user):
    assert terminal(user=user)("create", f"{top}/a/b/c", "v", "-p", "--acl", "world:anyone:r").code == 0
    assert [acl for _, acl in contents(server, f"{top}/a").values()] == [{"world:anyone:r"}] * 3


def test_undo_restores_closed_parents_empty_permissions_and_the_largest_value(server, top, terminal):
    parent = server.create(f"{top}/closed", None, "world:anyone:dra")
    server.create(f"{parent}/a", b"v", *PRIVATE, "world:anyone:")
    server.create(f"{parent}/b", b"x" * (DEFAULT_MAX_BUFFER - 20 - len(f"{parent}/b")), "world:anyone:r")
    before, run = contents(server, top), terminal(user="ann")
    assert run("rm", "-r", top, "--yes").code == 0
    assert not server.dump(top)
    assert run("undo", "--yes").code == 0
    assert contents(server, top) == before


def test_a_copy_of_several_znodes_can_be_undone(server, top, run):
    """Older servers return no stat for a create inside a transaction."""
    server.create(f"{server.create(f'{top}/a')}/b")
    before = contents(server, top)
    assert run("cp", f"{top}/a", f"{top}/copy", "-o", "json").documents[0]["version"] == 0
    assert run("undo", "--yes").code == 0
    assert contents(server, top) == before


@pytest.mark.parametrize(("highest", "steps"), [(1000, 1000), (1001, None)])
def test_a_moved_queue_continues_its_sequence_or_the_plan_warns(server, top, run, highest, steps):
    queue, target = server.create(f"{top}/queue"), f"{top}/moved"
    server.create(f"{queue}/item-{highest:010}")
    assert ("not its sequence counter" in run("rm", "-r", queue, "--plan").out) == (steps is None)
    plan = run("mv", queue, target, "--plan").out
    assert (f"to {highest + 1} (1000 steps)" if steps else "sequence counter is not advanced") in plan
    assert run("mv", queue, target).code == 0
    following = server.create(f"{target}/item-", sequence=True)
    assert int(following[-10:]) == (highest + 1 if steps else 1)
    assert len(server.witness.get_children(target)) == 2, "the filler is gone"


def test_guards_use_the_full_path_under_a_chroot(server, top, terminal):
    server.create(f"{server.create(f'{top}/hbase')}/hbaseid")
    server.create(f"{top}/hbase/zookeeper", b"an application's own")
    run = terminal(chroot=f"{top}/hbase")
    assert "is protected" in run("rm", "/hbaseid").err
    assert "an application's own" in run("export", "/").out
    assert run("rm", "/zookeeper").code == run("rm", "/hbaseid", "--unprotect", "/hbaseid").code == 0
    assert "reserved by ZooKeeper" in terminal(chroot="/zookeeper")("create", "/x").err
    assert not server.witness.exists("/zookeeper/x")


def test_a_sequential_name_may_be_only_the_number_and_stays_inside_the_chroot(server, top, terminal, run):
    assert (
        run("create", f"{top}/", "--sequential").code == terminal(chroot=top)("create", "/", "--sequential").code == 0
    )
    assert sorted(server.witness.get_children(top)) == ["0000000000", "0000000001"]


def test_offered_flags_are_quoted_for_the_shell(server, top, run):
    path = server.create(f"{server.create(f'{top}/a $(echo b);c')}/flink")
    flags = shlex.split(run("rm", "-r", top, "--yes").err.rpartition(": ")[2])
    assert flags == ["--unprotect", path]
    assert run("rm", "-r", top, "--yes", *flags).code == 0


def test_a_recursive_delete_checks_the_version(server, top, run):
    assert run("rm", "-r", top, "--yes", "--if-version", "0").code == EXIT_BLOCKED
    assert run("rm", "-r", top, "--yes", "--if-version", "1").code == 0


def test_an_unreadable_leaf_blocks_a_delete_before_it_starts(server, top, run):
    server.create(f"{top}/a", b"v", "world:anyone:a")
    server.create(f"{top}/b")
    result = run("rm", "-r", top, "--plan", "-o", "json")
    assert (result.code, result.documents[0]["unread"]) == (EXIT_FORBIDDEN, f"{top}/a")


def test_a_refused_ttl_names_the_server_setting(top, run):
    for flags in ([], ["-p"]):
        result = run("create", f"{top}/{'a/' * len(flags)}b", "--ttl", "1m", *flags)
        assert "zookeeper.extendedTypesEnabled" in result.err


def test_a_change_leaves_no_thread_or_session(top, run):
    before = set(threading.enumerate())
    assert run("create", f"{top}/a/b", "-p", "--acl", "world:anyone:ra").code == run("undo", "--yes").code == 0
    assert left_behind(before) == []


def test_acls_are_listed_recursively(server, top, run):
    server.create(f"{top}/a", b"", "world:anyone:r")
    assert run("acl", "-r", top).out == f"{top}  {OPEN}\n{top}/a  world:anyone:r\n"
