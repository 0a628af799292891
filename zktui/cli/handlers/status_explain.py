"""What `zktui status --explain` adds: for each workload what it was taken for, and why.

All pods are read for it, since the store keeps only what runs ZooKeeper.
"""

from __future__ import annotations

import asyncio
import re
import textwrap
from collections.abc import Iterator, Mapping
from typing import TYPE_CHECKING, NamedTuple

from zktui.core.cache.view import ClusterView, EnsembleView
from zktui.core.discovery.detect import Detection, detect_server, non_detection_reason
from zktui.core.interfaces import Rejection, Success
from zktui.core.kube.objects import OwnerReference, Pod, StatefulSet
from zktui.core.zookeeper.quorum import resolve_voter_view
from zktui.core.zookeeper.types import Member, ServerMode, VoterView
from zktui.session import Session
from zktui.util.text import format_path, join_names, sanitize

if TYPE_CHECKING:
    from zktui.maintenance.model.run import JsonValue

    Document = dict[str, JsonValue]

WIDTH = 80
_NEAR = re.compile(r"zoo-?keeper|\bzk|\b2181\b", re.IGNORECASE)


class Workload(NamedTuple):
    """Pods that are made alike."""

    sample: Pod
    """What is judged: a StatefulSet's template, else the newest pod."""
    pods: tuple[Pod, ...]
    found: Detection | None

    @property
    def title(self) -> str:
        """As the configuration file names it."""
        kind, name = self.sample.workload
        return f"{kind.lower()}/{name}"

    @property
    def is_near(self) -> bool:
        """Something about it speaks of ZooKeeper, so that somebody may wonder why it is left out."""
        pod = self.sample
        said = [self.title, *pod.labels.values()]
        for each in pod.spec.containers:
            said += [each.image, *each.command, *(str(port) for _, port in each.ports), *(v for _, v in each.env)]
        return bool(pod.override.sources or pod.override.errors) or any(map(_NEAR.search, said))


class Evidence(NamedTuple):
    file: str
    """The user's configuration file, as people know it."""
    workloads: tuple[Workload, ...] = ()
    idle: tuple[str, ...] = ()
    """The user's own rules that cover none of them, as they were written."""
    unread: str = ""
    """Why the pods could not be read."""

    def text(self, view: ClusterView) -> str:
        """Within 80 columns, as far as names allow."""
        return "\n".join(_lines(self, _seats(view)))

    def documents(self, view: ClusterView) -> list[JsonValue] | None:
        """Of each workload, whatever it was taken for. None: they could not be read."""
        seats = _seats(view)
        return None if self.unread else [_document(each, seats) for each in self.workloads]


async def gather(session: Session) -> Evidence:
    """Read everything where zktui looks."""
    namespace = "" if session.settings.all_namespaces else session.context.namespace
    there, sets = await asyncio.gather(
        session.cluster.list_pods(namespace), session.cluster.list_statefulsets(namespace)
    )
    file = (
        format_path(session.settings.config_path) if session.settings.config_path is not None else "zktui/config.toml"
    )
    if not isinstance(there, Success):
        why = there.message if isinstance(there, Rejection) else there.error
        return Evidence(file, unread=f"pods can't be read: {why}")
    alike: dict[tuple[str, str, str], list[Pod]] = {}
    for pod in there.value:
        if not pod.is_finished:
            alike.setdefault((pod.namespace, *pod.workload), []).append(pod)
    samples = {key: max(pods, key=lambda pod: pod.created_at or 0.0) for key, pods in alike.items()}
    for each in sets.value if isinstance(sets, Success) else ():
        samples[(each.namespace, *each.workload)] = _as_made(each)
    found = (Workload(pod, tuple(alike.get(key, ())), detect_server(pod)) for key, pod in sorted(samples.items()))
    idle = (
        rule.override.sources[0]
        for rule in session.config.rules
        if rule.matches_context(session.context.context) and not any(rule.covers(*key) for key in samples)
    )
    return Evidence(file, tuple(found), tuple(idle))


def _as_made(owner: StatefulSet) -> Pod:
    """As its next pod will be."""
    return Pod(
        owner.namespace,
        owner.name,
        owner.uid,
        labels={**owner.template_labels, **owner.labels},
        owner=OwnerReference("StatefulSet", owner.name, owner.uid),
        spec=owner.template,
        override=owner.override,
    )


def _seats(view: ClusterView) -> Mapping[str, tuple[EnsembleView, Member]]:
    return {member.pod.uid: (ensemble, member) for ensemble in view.ensembles for member in ensemble.members}


# --- for people -------------------------------------------------------------------------------------------------------


def _lines(evidence: Evidence, seats: Mapping[str, tuple[EnsembleView, Member]]) -> Iterator[str]:
    if evidence.unread:
        yield _wrapped(f"What there is can't be explained: {evidence.unread}.")
        return
    servers = [each for each in evidence.workloads if each.found is not None]
    near = [each for each in evidence.workloads if each.found is None and each.is_near]
    others = [each for each in evidence.workloads if each.found is None and not each.is_near]
    yield "Recognised as ZooKeeper servers:" if servers else "Nothing is recognised as a ZooKeeper server."
    for each in servers:
        yield from _server(each, seats)
    if near:
        yield "\nLeft out, though something about them suggests ZooKeeper:"
        for each in near:
            yield _wrapped(
                f"{_name(each)}: {'; '.join((non_detection_reason(each.sample), *each.sample.override.errors))}", 1
            )
    if others:
        yield "\nLeft out, with no sign of ZooKeeper:"
        yield _wrapped(", ".join(map(_name, others)), 1)
    if evidence.idle:
        yield "\nRules of yours that cover nothing here:"
        yield from (_wrapped(words, 1) for words in evidence.idle)
    example = next((each.title for each in (*near, *others)), "statefulset/NAME")
    yield "\n" + _wrapped(f"If this is wrong, say so in {evidence.file}, such as:")
    yield f'  [[workload]]\n  name = "{sanitize(example)}"'
    yield "  zookeeper = true   # or false; also: container, client-port, ensemble"


def _server(workload: Workload, seats: Mapping[str, tuple[EnsembleView, Member]]) -> Iterator[str]:
    assert workload.found is not None
    shown = next((seats[pod.uid][0].ensemble.get_owner_group(pod) for pod in workload.pods if pod.uid in seats), None)
    port = f", client port {shown.client_port}" if shown is not None else ""
    yield _wrapped(f"{_name(workload)}, container {workload.found.container.name}{port}", 1)
    for words in (*workload.found.evidence, *workload.sample.override.errors):
        yield _wrapped(words, 2)
    for pod in workload.pods:
        yield _wrapped(f"{pod.name}: {_told(pod, seats)}", 2)
    if not workload.pods:
        yield _wrapped("it has no pods", 2)


def _told(pod: Pod, seats: Mapping[str, tuple[EnsembleView, Member]]) -> str:
    """What a member answered, and by what it is known which server it is and which voters it counts."""
    if pod.uid not in seats:
        return "not among the ensembles that are shown"
    ensemble, member = seats[pod.uid]
    report, count = member.report, _count(ensemble, member)
    answer = f"{report.source or 'srvr'} says {report.mode}"
    if report.mode in (ServerMode.UNREACHABLE, ServerMode.UNKNOWN):
        answer = f"{report.mode}: {report.error or 'it was not asked'}"
    by = {None: "which server it is is not known", "server": "by its own word", "line": "by the line that names it"}
    identity = f"server {member.myid} " if member.myid is not None else ""
    voters = f"counts voters {join_names(map(str, sorted(count.voters)))} by {count.source}"
    if not count.voters:
        voters = f"which voters it counts is not known{f': {count.error}' if count.error else ''}"
    return f"{answer}; {identity}{by[_known_by(ensemble, member)]}; {voters}"


def _known_by(ensemble: EnsembleView, member: Member) -> str | None:
    if member.myid is None:
        return None
    return "server" if ensemble.config is not None and member.pod.uid in ensemble.config.server_ids else "line"


def _count(ensemble: EnsembleView, member: Member) -> VoterView:
    return (
        resolve_voter_view(member, ensemble.config)
        if ensemble.config is not None
        else VoterView(error=ensemble.config_error)
    )


def _name(workload: Workload) -> str:
    return f"{workload.sample.namespace} {workload.title}"


def _wrapped(words: str, depth: int = 0) -> str:
    """What goes on in the next line is set in further."""
    first, rest = "  " * depth, "  " * (depth + 1)
    lines = textwrap.wrap(
        sanitize(words),
        WIDTH,
        initial_indent=first,
        subsequent_indent=rest,
        break_long_words=False,
        break_on_hyphens=False,
    )
    return "\n".join(lines)


# --- for programs -----------------------------------------------------------------------------------------------------


def _document(workload: Workload, seats: Mapping[str, tuple[EnsembleView, Member]]) -> Document:
    kind, name = workload.sample.workload
    found = workload.found
    return {
        "namespace": workload.sample.namespace,
        "kind": kind,
        "name": name,
        "zookeeper": found is not None,
        "container": found.container.name if found is not None else None,
        "why": [*(found.evidence if found is not None else (non_detection_reason(workload.sample),))],
        "notFollowed": [*workload.sample.override.errors],
        "pods": [_pod(pod, seats) for pod in workload.pods],
    }


def _pod(pod: Pod, seats: Mapping[str, tuple[EnsembleView, Member]]) -> Document:
    """What else is known of a member stands with its ensemble."""
    ensemble, member = seats.get(pod.uid, (None, None))
    if ensemble is None or member is None:
        return {"pod": pod.name, "uid": pod.uid, "ensemble": None}
    count = _count(ensemble, member)
    return {
        "pod": pod.name,
        "uid": pod.uid,
        "ensemble": ensemble.ensemble.name,
        "clientPort": ensemble.ensemble.get_owner_group(pod).client_port,
        "myidKnownBy": _known_by(ensemble, member),
        "votersKnownBy": count.source or None,
        "votersUnknown": count.error or None,
    }
