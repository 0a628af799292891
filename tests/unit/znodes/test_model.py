"""Random commands on random trees against a real server, compared with a model of what each command means."""

from __future__ import annotations

import itertools
import os
import re
from collections.abc import Callable
from typing import NamedTuple

import pytest
from hypothesis import HealthCheck, Phase, event, given, note, settings
from hypothesis import strategies as st

from tests.unit.znodes.live import ANN, BOB, DEFAULT_MAX_BUFFER, OPEN, Result, Seen, Server, Terminal

NAMES = ["a", "b", "a-b", "a b", "é'$(x)", "[red]", ".x", "zookeeper", "q-0000000003", "0000000040", "q-0000005000"]
LARGEST = "the largest value that a write to this path accepts"
VALUES = [None, b"", b"text\n", b"other", b"\xff\x00\x1b", b"x" * 400_000, LARGEST]
ACLS = [
    *[(OPEN,)] * 6,
    (f"{ANN}:cdrwa",),
    (f"{ANN}:cdrwa", "world:anyone:r"),
    (f"{ANN}:cdrwa", "world:anyone:"),
    (f"{BOB}:cdrwa", "world:anyone:cdrw"),
    ("world:anyone:dra",),
    ("world:anyone:ra",),
    ("world:anyone:r",),
    ("world:anyone:cdwa",),
]
EXAMPLES = int(os.environ.get("ZNODE_EXAMPLES", "60"))
COMMON = {"deadline": None, "database": None, "suppress_health_check": list(HealthCheck), "print_blob": True}
Content = tuple[bytes | None, frozenset[str]]
Tree = dict[str, Content]
_numbers = itertools.count()


class Command(NamedTuple):
    argv: list[str]
    model: Callable[[Tree], Tree]
    """Returns the tree that the command must leave if it is accepted."""


def is_inside(path: str, top: str) -> bool:
    return path == top or path.startswith(f"{top}/")


def below(tree, top):
    return {path: value for path, value in tree.items() if is_inside(path, top)}


def contents(znodes: dict[str, Seen]) -> Tree:
    return {path: znode[:2] for path, znode in znodes.items()}


def differing(first, second) -> set[str]:
    return {path for path in first.keys() | second.keys() if first.get(path) != second.get(path)}


def touched(before: dict[str, Seen], after: dict[str, Seen]) -> set[str]:
    return differing(*({path: znode[:3] for path, znode in znodes.items()} for znodes in (before, after)))


def is_foreseen(failure: Result, plan: dict) -> bool:
    if failure.code == 4:
        return bool(plan.get("denied"))
    return "jute.maxbuffer" in failure.err and "jute.maxbuffer" in str(plan.get("warnings"))


class Example:
    """One tree below /eNNNNN/in. Its siblings stand for everything else on the server."""

    def __init__(self, server: Server, directory, capture, draw) -> None:
        self.server, self.draw = server, draw
        self.area = f"/e{next(_numbers):05}"
        self.top = f"{self.area}/in"
        self.directory = directory / self.area[1:]
        self.directory.mkdir()
        self.chroot = self.top if draw(st.booleans()) else ""
        self.run = Terminal(
            server, self.directory, capture, chroot=self.chroot, user=draw(st.sampled_from(["ann", ""]))
        )
        self.run_as_root = Terminal(server, self.directory, capture, user="root")
        for path in (self.area, self.top, f"{self.top}2"):
            server.create(path)
        self._grow()

    def _grow(self) -> None:
        parents, paths = [self.top], set()
        for _ in range(self.draw(st.integers(3, 10))):
            path = f"{self.pick(parents)}/{self.pick(NAMES)}"
            if path not in paths:
                paths.add(path)
                is_ephemeral = self.pick([False] * 7 + [True])
                self.server.create(path, self.value_for(path), *self.pick(ACLS), ephemeral=is_ephemeral)
                parents += [] if is_ephemeral else [path]

    def pick(self, choices):
        return choices[self.draw(st.integers(0, len(choices) - 1))]

    def value_for(self, path: str) -> bytes | None:
        value = self.pick(VALUES)
        return b"L" * (DEFAULT_MAX_BUFFER - 20 - len(path.encode())) if value is LARGEST else value

    def typed(self, path: str) -> str:
        return path.removeprefix(self.chroot) or "/"

    def on_server(self, paths) -> set[str]:
        return {(self.chroot + path).rstrip("/") for path in paths}

    def dump(self) -> dict[str, Seen]:
        return self.server.dump(self.area)

    # Commands

    def draw_command(self, znodes: dict[str, Seen]) -> Command:
        existing = sorted(below(znodes, self.top))
        path = self.pick(existing[1:] or existing)
        new = f"{self.pick(existing)}/{self.pick(NAMES)}"
        separate = [key for key in existing if not is_inside(key, path)] or existing
        beside = f"{self.pick(separate)}/{self.pick(NAMES)}"
        other = self.pick([beside, beside, self.pick(separate), self.pick(existing)])
        return self.pick(
            [
                lambda: self.remove(path),
                lambda: self.copy("mv", path, other, znodes),
                lambda: self.copy("cp", path, other, znodes),
                lambda: self.load(path, other, znodes),
                lambda: self.set_acl(path),
                lambda: self.create(new, znodes),
                lambda: self.write(path),
            ]
        )()

    def value_flags(self, value: bytes | None) -> list[str]:
        if value is None:
            return ["--null"]
        (self.directory / "value").write_bytes(value)
        return ["--file", str(self.directory / "value")]

    def write(self, path: str) -> Command:
        value = self.value_for(path)
        argv = ["set", self.typed(path), *self.value_flags(value)]
        return Command(argv, lambda tree: {**tree, path: (value, tree[path][1])})

    def create(self, path: str, znodes: dict[str, Seen]) -> Command:
        acl, flags, parent = self.pick(ACLS), self.pick([[], ["-p"], ["--sequential"]]), path.rpartition("/")[0]
        created, value = path, self.pick(VALUES[:-1])
        if flags == ["-p"]:
            created = path = f"{path}/p/leaf"
        elif flags:
            path = self.pick([path, f"{parent}/"])
            created = f"{path}{znodes[parent].next_sequence:010}"
        flags = [*flags, *self.value_flags(value), *(f"--acl={entry}" for entry in acl)]
        parents = {created.rsplit("/", up)[0]: (None, frozenset(acl)) for up in (1, 2) if "-p" in flags}
        argv = ["create", self.typed(path), *flags]
        return Command(argv, lambda tree: {**parents, **tree, created: (value, frozenset(acl))})

    def remove(self, path: str) -> Command:
        argv = ["rm", self.typed(path), *self.pick([["-r", "--yes"], []])]
        return Command(argv, lambda tree: {key: tree[key] for key in tree.keys() - below(tree, path).keys()})

    def set_acl(self, path: str) -> Command:
        acl, recursive = self.pick(ACLS), self.draw(st.booleans())

        def model(tree: Tree) -> Tree:
            return tree | {key: (tree[key][0], frozenset(acl)) for key in (below(tree, path) if recursive else [path])}

        return Command(["acl", self.typed(path), *(f"--set={entry}" for entry in acl), *["-ry"] * recursive], model)

    def copy(self, verb: str, source: str, target: str, znodes: dict[str, Seen]) -> Command:
        choice = self.pick([(), ("source",), ("target",), self.pick(ACLS)])

        def model(tree: Tree) -> Tree:
            result = self.merged(tree, below(znodes, source), source, target, choice)
            return {key: result[key] for key in result.keys() - (below(tree, source).keys() if verb == "mv" else set())}

        flags = ["--overwrite", *(f"--acl={entry}" for entry in choice)]
        return Command([verb, self.typed(source), self.typed(target), *flags], model)

    def load(self, source: str, target: str, znodes: dict[str, Seen]) -> Command:
        file, deletes = self.directory / "export", self.draw(st.booleans())
        assert self.run_as_root("export", source, "--file", str(file)).code == 0
        header, *records, end = file.read_bytes().split(b"\n")[:-1]
        file.write_bytes(b"\n".join([header, *reversed(records), end]))

        def model(tree: Tree) -> Tree:
            exported = {target + path.removeprefix(source) for path in below(znodes, source)}
            result = self.merged(tree, below(znodes, source), source, target, ("source",))
            return {
                key: result[key]
                for key in result.keys() - (below(tree, target).keys() - exported if deletes else set())
            }

        return Command(["import", self.typed(target), str(file), "--overwrite", "-y", *["--delete"] * deletes], model)

    @staticmethod
    def merged(tree: Tree, copied: dict[str, Seen], source: str, target: str, choice: tuple[str, ...]) -> Tree:
        result = dict(tree)
        for path, znode in copied.items():
            if not znode.is_ephemeral:
                path_there = target + path.removeprefix(source)
                acl = znode.acl if choice in ((), ("source",), ("target",)) else frozenset(choice)
                if path_there in tree and choice in ((), ("target",)):
                    assert choice or tree[path_there][1] == acl, "differing ACLs need a choice"
                    acl = tree[path_there][1]
                result[path_there] = (znode.data, acl)
        return result

    # Checks

    def preview(self, argv: list[str], before: dict[str, Seen]) -> tuple[Result, dict, set[str]]:
        """Check that --plan and --read-only change nothing. Return the result, the plan and the paths it changes."""
        result = self.run(*argv, "--plan", "-o", "json")
        note(f"{argv}: {result}")
        assert self.run(*argv, read_only=True).code == 2
        assert self.dump() == before
        plan = next((document for document in result.documents if "changes" in document), {})
        paths = {change["path"] for change in plan.get("changes", ())}
        paths |= {line["path"] for line in result.documents if line.get("verdict") in ("create", "conflict")}
        return result, plan, self.on_server(paths)

    def check_command(self, command: Command, before: dict[str, Seen]) -> set[str] | None:
        """Run the command. Return the paths that its undo need not restore, or None if it changed nothing."""
        preview, plan, planned = self.preview(command.argv, before)
        result = self.run(*command.argv, "-o", "json")
        note(f"{result}")
        after = self.dump()
        event(f"{command.argv[0]}: exit {result.code}")
        if preview.code:
            assert (result.code, after) == (preview.code, before)
            return None
        changed, irreversible = touched(before, after), self.on_server(plan.get("irreversible", ()))
        skipped = self.on_server(plan.get("skipped", ()))
        if "--sequential" in command.argv:
            planned, irreversible = changed if len(changed) == 1 else set(), changed if irreversible else set()
        assert changed <= planned, "nothing outside the plan changes"
        assert not any(":x:" in entry for znode in after.values() for entry in znode.acl), "no masked ACL is written"
        if result.code:
            assert is_foreseen(result, plan), "a failure must be in the plan"
        else:
            unread = {path for top in skipped for path in below(before, top)}
            expected = command.model(contents(before)) if not unread - self.ephemerals(before) else contents(after)
            assert not differing(contents(after), expected), "the result equals the model"
            assert changed == planned, "the result equals the plan"
            if "--sequential" not in command.argv:
                self.check_acls(plan, after)
            self.check_counters(command.argv[0], plan, before, after)
        return irreversible if result.documents and result.documents[-1].get("saved") else None

    @staticmethod
    def ephemerals(znodes: dict[str, Seen]) -> set[str]:
        return {path for path, znode in znodes.items() if znode.is_ephemeral}

    def check_acls(self, plan: dict, after: dict[str, Seen]) -> None:
        for change in plan.get("changes", ()):
            (path,) = self.on_server([change["path"]])
            if "acl" in change:
                assert after[path].acl == set(change["acl"]), "the plan shows the resulting ACL"

    def check_counters(self, verb: str, plan: dict, before: dict[str, Seen], after: dict[str, Seen]) -> None:
        warned = self.on_server(plan.get("warnings", ()))
        for path in after.keys() - before.keys() if verb != "create" else ():
            parent = path.rpartition("/")[0]
            if (number := re.search(r"\d{10}$", path)) and parent not in warned:
                assert after[parent].next_sequence > int(number[0]), "the next sequential znode must sort last"

    def check_undo(self, original: dict[str, Seen], irreversible: set[str]) -> bool:
        """Undo the last change. Return whether the tree is exactly as it was before that change."""
        before = self.dump()
        _, plan, planned = self.preview(["undo", "--yes"], before)
        result = self.run("undo", "--yes")
        note(f"{result}")
        after = self.dump()
        assert touched(before, after) <= planned
        remaining = differing(contents(after), contents(original))
        assert remaining <= irreversible, "undo restores all that the plan did not warn about"
        assert result.code == (3 if remaining else 0)
        self.check_counters("undo", plan, before, after)
        event(f"undo: exit {result.code}")
        return not remaining

    def play(self) -> None:
        history = []
        for _ in range(4):
            before = self.dump()
            if len(below(before, self.top)) < 2:
                break
            irreversible = self.check_command(self.draw_command(before), before)
            if irreversible is not None:
                history.append((before, irreversible))
        for original, irreversible in reversed(history):
            if not self.check_undo(original, irreversible):
                break  # the earlier plans assumed a tree that cannot be restored


def play(server, directory, capture, data) -> None:
    example = Example(server, directory, capture, data.draw)
    try:
        example.play()
    finally:
        server.witness.delete(example.area, recursive=True)


@settings(max_examples=15, derandomize=True, phases=[Phase.generate], **COMMON)
@given(st.data())
def test_commands_do_what_their_plan_says(server, tmp_path, capfd, data):
    play(server, tmp_path, capfd, data)


@pytest.mark.explore
@settings(max_examples=EXAMPLES, **COMMON)
@given(st.data())
def test_commands_do_what_their_plan_says_with_new_seeds(server, tmp_path, capfd, data):
    play(server, tmp_path, capfd, data)


def test_a_plan_shows_every_warning_about_one_znode(server, tmp_path, capfd):
    run, file = Terminal(server, tmp_path, capfd, user=""), str(tmp_path / "export")
    server.create("/queue", b"L" * (DEFAULT_MAX_BUFFER - 20 - len("/queue")))
    server.create("/queue/q-0000005000")
    try:
        assert run("export", "/queue", "--file", file).code == 0
        plan = run("import", "/longer-name", file, "--plan", "-o", "json").documents[-1]
    finally:
        server.witness.delete("/queue", recursive=True)
    assert "sequence counter" in plan["warnings"]["/longer-name"]
    assert "jute.maxbuffer" in plan["warnings"]["/longer-name"]
