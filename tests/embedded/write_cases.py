"""Every command that changes something, the state that it needs, and a check that it wrote nothing."""

import argparse
from collections.abc import Callable, Generator, Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext
from dataclasses import dataclass

from tests.embedded.witness import WitnessedCluster
from tests.scenarios.cluster import CommandResult, wait_for
from tests.scenarios.waits import LEASES_PATH, PODS_PATH, STATEFUL_SET_PATH
from zktui.cli.arguments import get_subcommands
from zktui.cli.parser import build_parser
from zktui.core.kube.held_partition import HELD_ANNOTATION
from zktui.safety.model.object_names import LEASE_NAME


def walk_commands(parent: argparse.ArgumentParser, name: str = "") -> Iterator[tuple[str, argparse.ArgumentParser]]:
    """Yield every parser that can run, by its full name. The top-level parser, named "", opens the screen."""
    children = get_subcommands(parent)
    if not any(action.required and action.nargs == argparse.PARSER for action in parent._actions):
        yield name, parent
    for child_name, child in children.items():
        yield from walk_commands(child, f"{name} {child_name}".strip())


COMMANDS = dict(walk_commands(build_parser()))


@contextmanager
def prepare_znodes(cluster: WitnessedCluster, command_line: str = "") -> Generator[None]:
    """Create /app with a child, and run `command_line` if there is one."""
    cluster.zookeeper.create("/app/child", b"old", makepath=True)
    try:
        if command_line:
            assert cluster.run(expand_command_line(cluster, command_line)).code == 0
        yield
    finally:
        for path in ("/app", "/new"):
            cluster.zookeeper.delete(path, recursive=True)


def prepare_export(cluster: WitnessedCluster) -> AbstractContextManager[None]:
    return prepare_znodes(cluster, "znode export /app --file {folder}/app.jsonl")


def prepare_undoable_change(cluster: WitnessedCluster) -> AbstractContextManager[None]:
    return prepare_znodes(cluster, "znode set /app/child changed")


@contextmanager
def prepare_held_update(cluster: WitnessedCluster) -> Generator[None]:
    """Change the pod template during a pause, so that there is an update to resume or undo and no pod restarts."""

    def patch(spec: object, **metadata: object) -> None:
        generation = cluster.api.patch(STATEFUL_SET_PATH, {"metadata": metadata, "spec": spec})["metadata"][
            "generation"
        ]
        wait_for(
            "the controller to observe the patch",
            lambda: cluster.api.get(STATEFUL_SET_PATH)["status"]["observedGeneration"] >= generation,
        )

    patch({"updateStrategy": {"rollingUpdate": {"partition": 3}}}, annotations={HELD_ANNOTATION: "0"})
    patch({"template": {"metadata": {"annotations": {"test": "held"}}}})
    try:
        yield
    finally:
        patch({"template": {"metadata": {"annotations": None}}})
        patch({"updateStrategy": {"rollingUpdate": {"partition": 0}}}, annotations={HELD_ANNOTATION: None})


@contextmanager
def prepare_unfinished_run(cluster: WitnessedCluster) -> Generator[None]:
    """Leave the Lease and the journal of a maintenance that was killed just before it cordoned its node."""
    try:
        cluster.kill_at("patch nodes", expand_command_line(cluster, "maintain {node} --yes"))
        yield
    finally:
        cluster.api.delete(f"{LEASES_PATH}/{LEASE_NAME}")


@contextmanager
def prepare_unfinished_drill(cluster: WitnessedCluster) -> Generator[None]:
    """Leave the record of a storage drill that was killed just before it deleted the StatefulSet."""
    try:
        cluster.kill_at("delete statefulsets", ["drill", "storage", "--yes"])
    finally:
        cluster.api.delete(f"{LEASES_PATH}/{LEASE_NAME}")  # Otherwise --finish would wait for it to expire.
    yield


@dataclass(frozen=True)
class WriteCase:
    """Arguments with which a command changes something, and the state that it needs for that."""

    command: str
    arguments: str
    prepare: Callable[[WitnessedCluster], AbstractContextManager[object]] = nullcontext
    skips_writes: bool = False
    """When it is read-only, the command leaves out its writes and succeeds instead of refusing."""

    def __str__(self) -> str:
        return f"{self.command} {self.arguments}".strip()


WRITE_CASES = (
    WriteCase("maintain", "{node} --yes --probe-writes"),
    WriteCase("maintain", "{node} --yes --exec true --until rebooted"),
    WriteCase("restart", "zk-1 --yes"),
    WriteCase("deploy", "--name other --yes"),
    WriteCase("deploy", "--cpu 123m --force --yes"),
    WriteCase("set-resources", "--requests cpu=123m --yes"),
    WriteCase("rollout restart", "--yes"),
    WriteCase("rollout pause", ""),
    WriteCase("rollout resume", "--yes", prepare_held_update),
    WriteCase("rollout undo", "--yes", prepare_held_update),
    WriteCase("check", "identity --writes"),
    WriteCase("check", "sanity", skips_writes=True),
    WriteCase("probe", "--writes --for 2s"),
    WriteCase("drill process", "zk-1 --yes"),
    WriteCase("drill storage", "--yes"),
    WriteCase("drill storage", "--finish --yes", prepare_unfinished_drill),
    WriteCase("resume", "--yes", prepare_unfinished_run),
    WriteCase("abort", "--yes", prepare_unfinished_run),
    WriteCase("znode create", "/new/child value --parents", prepare_znodes),
    WriteCase("znode set", "/app/child value", prepare_znodes),
    WriteCase("znode rm", "/app/child --yes", prepare_znodes),
    WriteCase("znode rm", "--recursive /app --yes", prepare_znodes),
    WriteCase("znode acl", "/app/child --set world:anyone:cdra --yes", prepare_znodes),
    WriteCase("znode acl", "--recursive /app --set world:anyone:cdra --yes", prepare_znodes),
    WriteCase("znode cp", "/app /new", prepare_znodes),
    WriteCase("znode mv", "/app /new", prepare_znodes),
    WriteCase("znode import", "/new {folder}/app.jsonl --yes", prepare_export),
    WriteCase("znode undo", "--yes", prepare_undoable_change),
)


def expand_command_line(cluster: WitnessedCluster, command_line: str) -> list[str]:
    node = cluster.api.get(f"{PODS_PATH}/zk-1")["spec"]["nodeName"]
    return [word.format(node=node, folder=cluster.folder) for word in command_line.split()]


def run_without_writes(cluster: WitnessedCluster, argv: list[str], **environment: str) -> CommandResult:
    znodes, containers = cluster.dump_znodes(), cluster.list_containers()
    result = cluster.run(argv, **environment)
    assert cluster.writes == [], (argv, result)
    assert cluster.dump_znodes() == znodes, (argv, result)
    assert cluster.list_containers() == containers, (argv, result)
    return result
