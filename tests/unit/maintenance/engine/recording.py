"""A harness that records a run's Events and its use of the client probe."""

import asyncio
from collections.abc import Sequence
from dataclasses import dataclass, field
from pathlib import Path

from tests.unit.maintenance.sim.fakes import Harness, make_harness
from zktui.core.interfaces import EventSpec, ProbeSummary, Reply, Success
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.types import Ensemble
from zktui.maintenance.service import MaintenanceService


@dataclass
class FakeProbe:
    """A client probe that returns a preset summary."""

    writes: bool = False
    start_calls: list[tuple[str, ...]] = field(default_factory=list[tuple[str, ...]])
    """The names and UIDs of the pods that were passed to each call of `start`."""
    stop_count: int = 0
    summary: ProbeSummary = field(default_factory=ProbeSummary)

    def start(self, ensemble: Ensemble, pods: Sequence[Pod]) -> None:
        assert not self.stop_count
        self.start_calls.append(tuple(f"{pod.name} {pod.uid}" for pod in pods))

    def summarize(self) -> ProbeSummary:
        return self.summary

    async def stop(self) -> ProbeSummary:
        self.stop_count += 1
        return self.summary


@dataclass
class FakeEventRecorder:
    """A recorder that collects Events. If `failure` is set, it is returned or raised instead of a success."""

    events: list[EventSpec] = field(default_factory=list[EventSpec])
    failure: Reply[str] | Exception | None = None

    async def record(self, event: EventSpec) -> Reply[str]:
        self.events.append(event)
        await asyncio.sleep(0)
        if isinstance(self.failure, Exception):
            raise self.failure
        return self.failure or Success("an-event", 0.0)

    @property
    def summaries(self) -> list[tuple[str, str, str]]:
        return [(event.kind, event.name, event.reason) for event in self.events]


class RecordingHarness(Harness):
    """A harness whose service has a fake client probe and a fake Event recorder."""

    def __post_init__(self) -> None:
        super().__post_init__()
        self.probes: list[FakeProbe] = []
        self.event_recorder = FakeEventRecorder()
        self.service = self.make_service()

    def make_service(self) -> MaintenanceService:
        def make_probe(writes: bool) -> FakeProbe:
            self.probes.append(FakeProbe(writes))
            return self.probes[-1]

        return MaintenanceService(
            self.cluster,
            self.members,
            self.clock,
            self.build_view,
            state_folder=self.state_dir,
            holder="ann@laptop",
            read_only=False,
            probe_factory=make_probe,
            event_recorder=self.event_recorder,
        )


def make_recording_harness(state_dir: Path, seed: int = 1) -> RecordingHarness:
    return RecordingHarness(make_harness(state_dir, seed).world, state_dir)
