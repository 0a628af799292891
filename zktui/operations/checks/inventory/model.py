"""The inventory: everything that the checks of one ensemble evaluate, collected at one time."""

from collections.abc import Mapping

from msgspec import Struct

from zktui.core.health.access import CertificateReading
from zktui.core.health.model import UNMEASURED, Health
from zktui.core.interfaces import ExecResult, Rejection, Reply, Success
from zktui.core.kube.objects import Node, Pod
from zktui.core.kube.unstructured import Unstructured, get_objects, get_text
from zktui.core.zookeeper.peer_paths import PathResults
from zktui.core.zookeeper.types import Ensemble, EnsembleConfig, Member, MemberReport, MemberStorage
from zktui.core.zookeeper.write_check import WriteCheckResult
from zktui.operations.checks.inventory.drain_preview import DrainPreview
from zktui.operations.checks.inventory.member_paths import MemberPaths
from zktui.safety.model.finding import Finding
from zktui.safety.snapshot.server_files import ServerFiles

STANDALONE_SOURCE = "standalone"
"""The `source` of the configuration that is synthesized for a standalone server."""


class Lookup[T](Struct, frozen=True):
    """A value, or the reason why it is unknown. If `absent` is set, it is known not to exist."""

    value: T | None = None
    reason: str = "not collected"
    absent: bool = False
    unanswered: bool = False
    """Whether the request failed for a reason that says nothing about its subject, such as a timeout."""


def to_lookup[T](reply: Reply[T], subject: str) -> Lookup[T]:
    """Convert a reply to a lookup. A 404 means absent, and any other failure means unknown."""
    match reply:
        case Success(value=value):
            return Lookup(value, reason="")
        case Rejection(code=404):
            return Lookup(None, f"{subject} does not exist", absent=True)
        case Rejection(code=403, message=message):
            return Lookup(None, f"not permitted: {message}")
        case Rejection(message=message):
            return Lookup(None, f"{subject}: {message}")
        case _:
            return Lookup(None, f"{subject}: {reply.error}", unanswered=True)


Documents = tuple[Unstructured, ...]
CommandResults = Mapping[str, Lookup[ExecResult]]
"""The outcomes of commands in a container, by command name."""


class ContainerInspection(Struct, frozen=True):
    """The results of the commands that were run in one member's container."""

    commands: CommandResults = {}
    paths: MemberPaths = MemberPaths()
    storage: MemberStorage | None = None
    """The data directories' mounts and free space, as the review of a maintenance reads them."""
    log_tail: Lookup[tuple[str, ...]] = Lookup()
    """The last lines of the container's log. Read only if no logging configuration was found."""

    def get_output(self, name: str) -> Lookup[str]:
        """Return the named command's stdout without trailing newlines, or the reason why it did not succeed."""
        if name not in self.commands:
            if not self.commands:
                return Lookup(None, "not inspected: the pod is not running")
            # Without the processes and the configuration, the file could not be located.
            cause = self.find_unanswered("processes", "config")
            return Lookup(None, cause or "file location unknown", unanswered=bool(cause))

        result = self.commands[name]
        if result.value is None:
            return Lookup(None, result.reason, absent=result.absent, unanswered=result.unanswered)
        if result.value.exit_code != 0:
            error_lines = (result.value.stderr or result.value.stdout).strip().splitlines()
            reason = error_lines[-1] if error_lines else f"{name}: command exited with code {result.value.exit_code}"
            return Lookup(None, reason)
        return Lookup(result.value.stdout.rstrip("\n"), reason="")

    def find_unanswered(self, *names: str) -> str:
        """Return the reason why one of these commands got no reply, or "" if each did or was not needed."""
        lookups = (self.commands[name] for name in names if name in self.commands)
        return next((lookup.reason for lookup in lookups if lookup.unanswered), "")


class Inventory(Struct, frozen=True):
    """The data about one ensemble that the rules evaluate. Anything that was not collected is unknown."""

    ensemble: Ensemble
    timestamp: float
    """The time of collection, in seconds since the epoch."""
    pods: tuple[Pod, ...] = ()
    pods_error: str = ""
    """Why the pods could not be listed, or "" if they were."""
    reports: Mapping[str, MemberReport] = {}
    """The members' reports, by pod UID."""
    members: tuple[Member, ...] = ()
    config: Lookup[EnsembleConfig] = Lookup()
    inspections: Mapping[str, ContainerInspection] = {}
    """The container inspections, by pod name."""
    container_findings: tuple[Finding, ...] = ()
    """The findings about certificates and probes."""
    server_files: ServerFiles = {}
    """As in `RestartFacts`."""
    paths: PathResults = {}
    health: Health = UNMEASURED
    certificates: Mapping[str, CertificateReading] = {}
    """What the TLS client ports serve, by pod name."""
    word_replies: Mapping[tuple[str, str], Lookup[str]] = {}
    """The replies to `conf`, `envi` and `srvr`, by (pod name, four-letter word)."""
    statefulset: Lookup[Unstructured] = Lookup()
    """The StatefulSet, if a single one owns all the pods."""
    controllers: Mapping[str, Lookup[Unstructured]] = {}
    """The pods' controllers, by kubectl name, such as `deployment/zoo1`."""
    pod_documents: Mapping[str, Unstructured] = {}
    """The pods as the API server returns them, by name."""
    services: Lookup[Documents] = Lookup()
    """The Services of the namespace."""
    endpoint_slices: Lookup[Documents] = Lookup()
    """The EndpointSlices of the namespace."""
    claims: Lookup[Documents] = Lookup()
    volumes: Lookup[Documents] = Lookup()
    budgets: Lookup[Documents] = Lookup()
    nodes: Lookup[tuple[Node, ...]] = Lookup()
    probe_events: Lookup[Documents] = Lookup()
    """The namespace's Events about failed probes."""
    kill_events: Lookup[Documents] = Lookup()
    """The namespace's Events about containers that the kubelet stopped. They are read only if a member has exited."""
    synced: Mapping[str, Lookup[bool]] = {}
    """Whether a `sync` and a read through each member succeeded, by pod name."""
    write_check: Lookup[WriteCheckResult] = Lookup()
    """The result of the write check, if it was requested. It is the only part of the collection that writes."""
    drain_preview: Lookup[DrainPreview] = Lookup()
    """The maintenance service's review of the members' nodes."""

    def get_controller(self, group: Ensemble) -> Lookup[Unstructured]:
        """Return the controller of this owner group's pods."""
        if self.ensemble.is_statefulset:
            return self.statefulset
        return self.controllers.get(group.owner_names[0], Lookup[Unstructured]())

    @property
    def storage(self) -> dict[str, MemberStorage]:
        """The inspections of the members' data directories, by pod UID."""
        by_uid = {pod.uid: self.get_inspection(pod.name).storage for pod in self.pods}
        return {uid: storage for uid, storage in by_uid.items() if storage is not None}

    @property
    def has_all_pod_documents(self) -> bool:
        return all(pod.name in self.pod_documents for pod in self.pods)

    def get_inspection(self, pod_name: str) -> ContainerInspection:
        """Return the inspection of the pod's container, which is empty if the pod is not running."""
        return self.inspections.get(pod_name, ContainerInspection())


def find_server_container(inventory: Inventory, pod: Pod) -> Unstructured | None:
    """Return ZooKeeper's container from the pod's own spec, or None if the pod was not read."""
    document = inventory.pod_documents.get(pod.name, {})
    for container in get_objects(document, "spec", "containers"):
        if get_text(container, "name") == inventory.ensemble.get_owner_group(pod).container:
            return container
    return None
