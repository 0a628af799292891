"""The immutable types of drills: their clients, reviews and outcomes."""

from collections.abc import Callable
from pathlib import Path

from msgspec import Struct

from zktui.core.interfaces import Clock, DynamicClient, KubeClient, LogSource, MemberClient, PodExecutor, WriteChecker
from zktui.core.kube.objects import Pod
from zktui.core.kube.unstructured import Unstructured
from zktui.core.zookeeper.processes import Process
from zktui.core.zookeeper.types import Ensemble
from zktui.safety.journal.event import JournalEvent
from zktui.safety.lease.holder import LeaseObservations
from zktui.safety.model.review import Review

DRILL_CODE = "drill"
"""The code of what a drill needs besides the safety review."""

DrillEventCallback = Callable[[JournalEvent], None]
"""A callback that receives each event of a drill after it is written to the journal."""


class DrillClients(Struct, frozen=True):
    """The clients that drills use to read and change the cluster."""

    cluster: KubeClient
    members: MemberClient
    objects: DynamicClient
    executor: PodExecutor
    write_checker: WriteChecker
    clock: Clock
    lease_observations: LeaseObservations = {}
    """Earlier observations of Leases that other processes hold."""
    logs: LogSource | None = None
    read_only: bool = False


class ProcessReview(Struct, frozen=True):
    """The result of checking whether one member's server can be killed now."""

    ensemble: Ensemble
    member: str
    pod: Pod | None
    is_leader: bool
    process: Process | None
    """The server process in the member's container."""
    safety: Review

    @property
    def confirmation(self) -> str:
        """The text that the user must type to confirm the drill."""
        return self.member


class ProcessOutcome(Struct, frozen=True):
    """The outcome of a process drill. Times are seconds since the kill, or None if the event was not observed."""

    member: str
    was_leader: bool
    journal: Path
    stopped: float | None = None
    """When the server stopped serving."""
    elected: float | None = None
    """When another member became the leader. It is also None if no election was needed."""
    restarted: float | None = None
    """When the kubelet restarted the container."""
    ready: float | None = None
    rejoined: float | None = None
    """When the server was serving again and had caught up with the leader."""
    leader: str = ""
    """The leader at the end, or "" if there is none."""
    outage_seconds: float = 0.0
    """How long fewer than a majority were serving, or there was no leader."""
    unknown_seconds: float = 0.0
    """How long the state of the quorum was unknown."""
    error: str = ""
    """One sentence on what went wrong, or "" if nothing did."""

    @property
    def succeeded(self) -> bool:
        return self.rejoined is not None and not self.error


class StorageReview(Struct, frozen=True):
    """The result of checking whether the StatefulSet can be deleted and recreated now."""

    ensemble: Ensemble
    orphan: bool
    """Whether the pods remain (`--cascade=orphan`). Otherwise all members stop at once, which is an outage."""
    document: Unstructured | None
    """The StatefulSet as the API server returns it."""
    safety: Review
    pods: tuple[Pod, ...] = ()
    remarks: tuple[str, ...] = ()
    """Notes that the user should read before confirming."""

    @property
    def confirmation(self) -> str:
        return self.ensemble.name


class StorageOutcome(Struct, frozen=True):
    """The outcome of a storage drill. Times are seconds since the deletion, or None if the event was not observed."""

    name: str
    folder: Path
    """The directory with the drill's manifest, manual recovery steps and journal."""
    deleted: float | None = None
    """When the StatefulSet was deleted, including its last pod unless the pods were orphaned."""
    recreated: float | None = None
    recovered: float | None = None
    """When every member was serving again."""
    verified: tuple[str, ...] = ()
    """The pod names of the members that still had the test znode."""
    missing: tuple[str, ...] = ()
    """The members that did not have the test znode, each with the reason."""
    data_checked: bool = True
    """False if there was no data to check, because nothing was deleted or it was already verified.

    `verified` then lists the serving members.
    """
    error: str = ""
    """One sentence on what went wrong, or "" if nothing did."""

    @property
    def succeeded(self) -> bool:
        return bool(self.verified) and not self.missing and not self.error
