"""Everything that the checks of one ensemble look at, gathered at one time."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Generic, TypeVar

from msgspec import Struct

from zktui.core.interfaces import ExecResult, Rejection, Reply, Success
from zktui.core.kube.objects import Pod
from zktui.core.kube.unstructured import Document, get_objects, get_text
from zktui.core.zookeeper.types import Ensemble, EnsembleConfig, Member, MemberReport
from zktui.core.zookeeper.write_check import WriteCheckResult
from zktui.operations.checks.inventory.drain_preview import Foresight
from zktui.operations.checks.inventory.member_paths import Places

STANDALONE = "standalone"
"""The source of a configuration that is none: that of a server that stands alone."""

T = TypeVar("T")
T_co = TypeVar("T_co", covariant=True)


class Known(Struct, Generic[T_co], frozen=True):
    """A value, or why it is not known. `absent`: it is known not to exist."""

    value: T_co | None = None
    why: str = "not asked"
    absent: bool = False


def known(reply: Reply[T], what: str) -> Known[T]:
    """A reply as knowledge: 404 is absence, every other refusal and every silence is not knowing."""
    match reply:
        case Success(value=value):
            return Known(value, "")
        case Rejection(code=404):
            return Known(None, f"{what} does not exist", absent=True)
        case Rejection(code=403, message=message):
            return Known(None, f"not permitted: {message}")
        case Rejection(message=message):
            return Known(None, f"{what}: {message}")
        case _:
            return Known(None, f"{what}: {reply.error}")


Documents = tuple[Document, ...]
Commands = Mapping[str, Known[ExecResult]]
"""By the name of what was asked for."""


class Inside(Struct, frozen=True):
    """What was read in one member's container, each a command's outcome by the name of what was asked for."""

    commands: Commands = {}
    places: Places = Places()
    printed: Known[tuple[str, ...]] = Known()
    """The last lines of its log; asked for where no file says what it logs."""

    def output(self, name: str) -> Known[str]:
        """Standard output of a command that ended well, without its last newline; else why there is none."""
        ran = self.commands.get(name, Known[ExecResult]())
        if ran.value is None:
            return Known(None, ran.why, ran.absent)
        if ran.value.exit_code != 0:
            why = (ran.value.stderr or ran.value.stdout).strip().splitlines()
            return Known(None, why[-1] if why else f"{name} ended with exit code {ran.value.exit_code}")
        return Known(ran.value.stdout.rstrip("\n"), "")


class Inventory(Struct, frozen=True):
    """Facts of one ensemble for the rules. What was not asked for is unknown, with the reason "not asked"."""

    ensemble: Ensemble
    wall: float
    """Seconds since the epoch, when it was gathered."""
    pods: tuple[Pod, ...] = ()
    pods_unread: str = ""
    """Why it is not known which pods there are; empty where it is."""
    reports: Mapping[str, MemberReport] = {}
    """By pod UID."""
    members: tuple[Member, ...] = ()
    config: Known[EnsembleConfig] = Known()
    inside: Mapping[str, Inside] = {}
    """By pod name."""
    words: Mapping[tuple[str, str], Known[str]] = {}
    """(pod name, four-letter word) to its reply: conf, envi."""
    statefulset: Known[Document] = Known()
    """What makes all the pods, where that is one StatefulSet."""
    makers: Mapping[str, Known[Document]] = {}
    """What makes them elsewhere, by its name as kubectl has it: `deployment/zoo1`."""
    pod_documents: Mapping[str, Document] = {}
    """By pod name, as the server shows them."""
    services: Known[Documents] = Known()
    """Of the namespace."""
    slices: Known[Documents] = Known()
    """EndpointSlices of the namespace."""
    claims: Known[Documents] = Known()
    volumes: Known[Documents] = Known()
    classes: Known[Documents] = Known()
    revisions: Known[Documents] = Known()
    """ControllerRevisions that the StatefulSet owns, oldest first."""
    budgets: Known[Documents] = Known()
    nodes: Known[Documents] = Known()
    synced: Mapping[str, Known[bool]] = {}
    """By pod name, whether a `sync` and a read through this member have succeeded."""
    sanity: Known[WriteCheckResult] = Known()
    """The round of writes and reads, where it was asked for: it alone writes."""

    foresight: Known[Foresight] = Known()
    """What the maintenance engine's own review says."""

    def document_of(self, crew: Ensemble) -> Known[Document]:
        """What makes the pods of this crew."""
        return (
            self.statefulset
            if self.ensemble.is_statefulset
            else self.makers.get(crew.owner_names[0], Known[Document]())
        )

    def in_pod(self, name: str) -> Inside:
        """What was read in this pod's container; empty (not asked) for one that does not run."""
        return self.inside.get(name, Inside())


def find_server_container(inventory: Inventory, pod: Pod) -> Document | None:
    """Return ZooKeeper's container from the pod's own spec, or None if the pod was not read."""
    document = inventory.pod_documents.get(pod.name, {})
    found = get_objects(document, "spec", "containers")
    return next((c for c in found if get_text(c, "name") == inventory.ensemble.get_owner_group(pod).container), None)
