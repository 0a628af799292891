"""A member whose container runs, for the tests of what looks inside it."""

from tests.ui.fakes import TIMESTAMP, FakeWorld
from zktui.core.interfaces.deltas import SourceKind

SERVER = "kubernetes-zookeeper"


def start_container(world: FakeWorld) -> None:
    world.upsert(SourceKind.PODS, world.make_pod(0, "node-1", start_times=((SERVER, TIMESTAMP - 7000),)))
