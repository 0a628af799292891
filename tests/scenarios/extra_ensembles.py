"""Ensembles of other shapes than the project's own, each in its namespace, played one after another on four nodes."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pytest

from tests.e2e.drain_methods import Bench
from tests.e2e.measure import judging
from tests.e2e.quorum_stats import Verdict
from tests.scenarios.cluster import CLUSTER, Ended, Stage, eventually
from tests.scenarios.shapes import Shape
from tests.scenarios.waits import put_back

NODES = ("node-1", "node-2", "node-3", "node-4")
NO_GO = 3
SHORT = ("--dwell", "2s", "--hold", "0s")


def typed(stage: Stage, *words: str) -> str:
    ended = stage.kubectl(*words)
    assert ended.code == 0, ended
    return ended.out


def pods(stage: Stage, shape: Shape) -> list[Any]:
    return json.loads(typed(stage, "-n", shape.name, "get", "pods", "-l", shape.selector, "-o", "json"))["items"]


Play = Callable[[Shape, int], None]
"""Applies a shape's objects and waits until so many of its pods run."""


@contextmanager
def playing(stage: Stage, shape: Shape, folder: Path) -> Iterator[Play]:
    """The shape's first pods run while the block does, and what it plays in their place. Nothing of it is left."""
    if CLUSTER == "real" and shape.only_embedded:
        pytest.skip(f"not on real nodes: {shape.only_embedded}")
    path = folder / "manifest.json"
    disks = set[str]()

    def play(shape: Shape, count: int) -> None:
        def running() -> bool:
            if CLUSTER == "real":
                disks.update(made(stage, shape, path))
            return [pod["status"].get("phase") for pod in pods(stage, shape)].count("Running") == count

        path.write_text(json.dumps(shape.manifest(real=CLUSTER == "real")))
        typed(stage, "apply", "-f", str(path))
        eventually(f"{count} running pods", running)

    try:
        play(shape, min(3, shape.members))
        yield play
    finally:
        left = put_back(stage)
        typed(stage, "delete", "namespace", shape.name, "--grace-period=1")
        if disks:
            typed(stage, "delete", "persistentvolume", *disks)
    assert not left, left


def made(stage: Stage, shape: Shape, path: Path) -> list[str]:
    """Names of the volumes made for claims that have none: nothing provisions any where the nodes are real."""
    from tests.e2e.scenario_cluster import RealStage
    from tests.e2e.volumes import volume

    assert isinstance(stage, RealStage)
    claims = json.loads(typed(stage, "-n", shape.name, "get", "persistentvolumeclaims", "-o", "json"))["items"]
    lacking = [claim["metadata"]["name"] for claim in claims if not claim["spec"].get("volumeName")]
    disks = [volume(stage.cluster.folder / "disks", shape.name, name) for name in lacking]
    if disks:
        path.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": disks}))
        typed(stage, "apply", "-f", str(path))
    return [disk["metadata"]["name"] for disk in disks]


def options(stage: Stage, shape: Shape, folder: Path) -> list[str]:
    """How the judge gets at the members; a client's certificate is in a server's own key store."""
    found = [f"--namespace={shape.name}", f"--selector={shape.selector}", f"--service={','.join(shape.services)}"]
    if shape.tls:
        first = pods(stage, shape)[0]["metadata"]["name"]
        for option, store in (("key", "/tls/key.p12"), ("authority", "/tls/trust.p12")):
            held = folder / option
            held.write_text(typed(stage, "-n", shape.name, "exec", first, "--", "cat", store))
            found.append(f"--{option}={held}")
    return [*found, f"--port={shape.port}", f"--members={shape.members}"]


def maintained(stage: Stage, shape: Shape, folder: Path, *words: str) -> tuple[Ended, Verdict]:
    """`zktui maintain` of these nodes or with these options, and what the members said of it."""
    with judging(Bench(stage), folder / "client.log", *options(stage, shape, folder)) as judgement:
        ended = stage.zktui("-n", shape.name, "maintain", *words, "--yes", *SHORT, "-o", "jsonl")
    (folder / "maintain.jsonl").write_text(ended.out)
    assert judgement.verdict is not None
    return ended, judgement.verdict


def evicted(ended: Ended) -> list[str]:
    return [event["pod"] for event in ended.documents() if event["kind"] == "evict"]


def assert_no_trouble_but_elections(verdict: Verdict) -> None:
    """A majority served, and somebody led, but for the moments in which the epoch grew."""
    trouble = [episode for episode in verdict.episodes if not episode.epochs]
    assert not trouble, f"{trouble} among {verdict.episodes}"
    assert verdict.whole_since is not None, verdict
