"""The details that `zktui status --explain` adds: whether each workload was detected as ZooKeeper, and why.

This reads all pods, because the store keeps only those that run ZooKeeper.
"""

import asyncio
import re
import sys
from collections.abc import Iterator, Mapping
from typing import NamedTuple

from zktui.cli.styled_text import format_paragraph, get_styled_width
from zktui.core.cache.view import ClusterView, EnsembleView
from zktui.core.discovery.detect import Detection, detect_server, non_detection_reason, runs_keeper
from zktui.core.interfaces import Rejection, Success
from zktui.core.kube.objects import OwnerReference, Pod, StatefulSet
from zktui.core.zookeeper.quorum import resolve_voter_view
from zktui.core.zookeeper.types import Member, ServerMode, VoterView
from zktui.session import Session
from zktui.util.text import format_path, join_names, sanitize
lazy from zktui.safety.journal.event import JsonValue

type JsonObject = dict[str, JsonValue]

_ZOOKEEPER_HINT_PATTERN = re.compile(r"zoo-?keeper|\bzk|\b2181\b", re.IGNORECASE)


class _ListedMember(NamedTuple):
    ensemble_view: EnsembleView
    member: Member


class Workload(NamedTuple):
    """A group of pods created from the same workload."""

    sample: Pod
    """The pod that detection is run on: a StatefulSet's template, or otherwise the newest pod."""
    pods: tuple[Pod, ...]
    detection: Detection | None

    @property
    def title(self) -> str:
        """The workload as `kind/name`, which is how the configuration file refers to it."""
        kind, name = self.sample.workload
        return f"{kind.lower()}/{name}"

    @property
    def resembles_zookeeper(self) -> bool:
        """Whether anything in the workload suggests ZooKeeper, so that the user may wonder why it is left out."""
        pod = self.sample
        texts = [self.title, *pod.labels.values()]
        for container in pod.spec.containers:
            texts += [
                container.image,
                *container.command,
                *(str(port) for _, port in container.ports),
                *(value for _, value in container.env),
            ]
        is_marked = bool(pod.override.sources or pod.override.errors)
        return is_marked or runs_keeper(pod.spec) or any(map(_ZOOKEEPER_HINT_PATTERN.search, texts))


class DetectionReport(NamedTuple):
    """The detection result of every workload in the selected namespaces."""

    config_file: str
    """The path of the user's configuration file, formatted for display."""
    workloads: tuple[Workload, ...] = ()
    unused_rules: tuple[str, ...] = ()
    """The user's rules that match no workload, as they were written."""
    read_error: str = ""
    """The reason why the pods could not be read, or ""."""

    def format_text(self, view: ClusterView) -> str:
        return "\n".join(_format_report(self, _index_members(view)))

    def build_documents(self, view: ClusterView) -> list[JsonValue] | None:
        """Return a JSON document for every workload, detected or not, or None if the pods could not be read."""
        members_by_uid = _index_members(view)
        if self.read_error:
            return None
        return [_build_workload_document(workload, members_by_uid) for workload in self.workloads]


async def read_detection_report(session: Session) -> DetectionReport:
    """Read all pods and StatefulSets in the selected namespaces, and run detection on each workload."""
    namespace = "" if session.settings.all_namespaces else session.context.namespace
    pods_reply, statefulsets_reply = await asyncio.gather(
        session.cluster.list_pods(namespace), session.cluster.list_statefulsets(namespace)
    )
    config_path = session.settings.config_path
    config_file = format_path(config_path) if config_path is not None else "zktui/config.toml"
    if not isinstance(pods_reply, Success):
        reason = pods_reply.message if isinstance(pods_reply, Rejection) else pods_reply.error
        return DetectionReport(config_file, read_error=f"cannot list pods: {reason}")

    pods_by_workload: dict[tuple[str, str, str], list[Pod]] = {}
    for pod in pods_reply.value:
        if not pod.is_finished:
            pods_by_workload.setdefault((pod.namespace, *pod.workload), []).append(pod)

    samples = {key: max(pods, key=lambda pod: pod.created_at or 0.0) for key, pods in pods_by_workload.items()}
    if isinstance(statefulsets_reply, Success):
        for statefulset in statefulsets_reply.value:
            samples[(statefulset.namespace, *statefulset.workload)] = _build_template_pod(statefulset)
    workloads = tuple(
        Workload(sample=pod, pods=tuple(pods_by_workload.get(key, ())), detection=detect_server(pod))
        for key, pod in sorted(samples.items())
    )

    unused_rules: list[str] = []
    for rule in session.config.rules:
        if rule.matches_context(session.context.name) and not any(rule.covers(*key) for key in samples):
            unused_rules.append(rule.override.sources[0])
    return DetectionReport(config_file, workloads, tuple(unused_rules))


def _build_template_pod(owner: StatefulSet) -> Pod:
    """Return a pod like the next one that the StatefulSet will create."""
    return Pod(
        owner.namespace,
        owner.name,
        owner.uid,
        labels={**owner.template_labels, **owner.labels},
        owner=OwnerReference("StatefulSet", owner.name, owner.uid),
        spec=owner.template,
        override=owner.override,
    )


def _index_members(view: ClusterView) -> Mapping[str, _ListedMember]:
    members_by_uid: dict[str, _ListedMember] = {}
    for ensemble in view.ensembles:
        for member in ensemble.members:
            members_by_uid[member.pod.uid] = _ListedMember(ensemble, member)
    return members_by_uid


# --- text output ------------------------------------------------------------------------------------------------------


def _format_report(report: DetectionReport, members_by_uid: Mapping[str, _ListedMember]) -> Iterator[str]:
    if report.read_error:
        yield _wrap(f"Detection results are unavailable: {report.read_error}.")
        return
    servers = [workload for workload in report.workloads if workload.detection is not None]
    undetected = [workload for workload in report.workloads if workload.detection is None]
    near_misses = [workload for workload in undetected if workload.resembles_zookeeper]
    others = [workload for workload in undetected if not workload.resembles_zookeeper]

    yield "Detected as ZooKeeper servers:" if servers else "No ZooKeeper servers were detected."
    for workload in servers:
        yield from _format_server(workload, members_by_uid)
    if near_misses:
        yield "\nNot detected, but possibly related to ZooKeeper:"
        for workload in near_misses:
            reasons = "; ".join((non_detection_reason(workload.sample), *workload.sample.override.errors))
            yield _wrap(f"{_format_name(workload)}: {reasons}", depth=1)
    if others:
        yield "\nUnrelated to ZooKeeper:"
        yield _wrap(", ".join(map(_format_name, others)), depth=1)
    if report.unused_rules:
        yield "\nConfigured rules that match no workload:"
        yield from (_wrap(rule, depth=1) for rule in report.unused_rules)
    yield from _format_override_hint(report.config_file, near_misses, others)


def _format_override_hint(config_file: str, near_misses: list[Workload], others: list[Workload]) -> Iterator[str]:
    candidates = [workload for workload in near_misses if not runs_keeper(workload.sample.spec)]
    if near_misses and not candidates:
        return  # No rule can make zktui work with ClickHouse Keeper.
    example = next((workload.title for workload in (*candidates, *others)), "statefulset/NAME")
    yield "\n" + _wrap(f"To override the detection, add a rule to {config_file}:")
    yield f'  [[workload]]\n  name = "{sanitize(example)}"'
    yield "  zookeeper = true   # or false; also: container, client-port, ensemble"


def _format_server(workload: Workload, members_by_uid: Mapping[str, _ListedMember]) -> Iterator[str]:
    assert workload.detection is not None
    port = ""
    for pod in workload.pods:
        if pod.uid in members_by_uid:
            group = members_by_uid[pod.uid].ensemble_view.ensemble.get_owner_group(pod)
            port = f", client port {group.client_port}"
            break

    yield _wrap(f"{_format_name(workload)}, container {workload.detection.container.name}{port}", depth=1)
    for line in (*workload.detection.evidence, *workload.sample.override.errors):
        yield _wrap(line, depth=2)
    for pod in workload.pods:
        yield _wrap(f"{pod.name}: {_describe_member(pod, members_by_uid)}", depth=2)
    if not workload.pods:
        yield _wrap("no pods", depth=2)


def _describe_member(pod: Pod, members_by_uid: Mapping[str, _ListedMember]) -> str:
    """Describe the member's response, and how its server id and voter list were determined."""
    if pod.uid not in members_by_uid:
        return "not part of a listed ensemble"
    ensemble, member = members_by_uid[pod.uid]
    voters = _describe_voters(_get_voter_view(ensemble, member))
    return f"{_describe_response(member)}; {_describe_identity(ensemble, member)}; {voters}"


def _describe_response(member: Member) -> str:
    report = member.report
    if report.mode in (ServerMode.UNREACHABLE, ServerMode.UNKNOWN):
        error = report.error or "not queried"
        return f"{report.mode.label}: {error}"
    source = report.source or "srvr"
    return f"{source} reports {report.mode}"


def _describe_identity(ensemble: EnsembleView, member: Member) -> str:
    source = _get_id_source(ensemble, member)
    if source is None:
        return "server id unknown"
    origin = "self-reported" if source == "server" else "from its server.N line"
    return f"server {member.myid} ({origin})"


def _describe_voters(voter_view: VoterView) -> str:
    if voter_view.voters:
        ids = join_names(map(str, sorted(voter_view.voters)))
        return f"voters {ids} (from {voter_view.source})"
    return f"voter list unknown: {voter_view.error}" if voter_view.error else "voter list unknown"


def _get_id_source(ensemble: EnsembleView, member: Member) -> str | None:
    if member.myid is None:
        return None
    return "server" if ensemble.config is not None and member.pod.uid in ensemble.config.server_ids else "line"


def _get_voter_view(ensemble: EnsembleView, member: Member) -> VoterView:
    config = ensemble.config
    return resolve_voter_view(member, config) if config is not None else VoterView(error=ensemble.config_error)


def _format_name(workload: Workload) -> str:
    return f"{workload.sample.namespace} {workload.title}"


def _wrap(text: str, depth: int = 0) -> str:
    return format_paragraph(text, get_styled_width(sys.stdout), head="  " * depth)


# --- JSON output ------------------------------------------------------------------------------------------------------


def _build_workload_document(workload: Workload, members_by_uid: Mapping[str, _ListedMember]) -> JsonObject:
    kind, name = workload.sample.workload
    detection = workload.detection
    return {
        "namespace": workload.sample.namespace,
        "kind": kind,
        "name": name,
        "zookeeper": detection is not None,
        "container": detection.container.name if detection is not None else None,
        "why": list(detection.evidence) if detection is not None else [non_detection_reason(workload.sample)],
        "notFollowed": [*workload.sample.override.errors],
        "pods": [_build_pod_document(pod, members_by_uid) for pod in workload.pods],
    }


def _build_pod_document(pod: Pod, members_by_uid: Mapping[str, _ListedMember]) -> JsonObject:
    """Return the detection details of a pod. A member's other fields are in its ensemble's document."""
    if pod.uid not in members_by_uid:
        return {"pod": pod.name, "uid": pod.uid, "ensemble": None}
    ensemble_view, member = members_by_uid[pod.uid]
    voter_view = _get_voter_view(ensemble_view, member)
    return {
        "pod": pod.name,
        "uid": pod.uid,
        "ensemble": ensemble_view.ensemble.name,
        "clientPort": ensemble_view.ensemble.get_owner_group(pod).client_port,
        "myidKnownBy": _get_id_source(ensemble_view, member),
        "votersKnownBy": voter_view.source or None,
        "votersUnknown": voter_view.error or None,
    }
