"""Converts the exits that the members' pods report into incident events."""

from collections.abc import Iterator, Sequence

from zktui.core.cache.view import EnsembleView
from zktui.core.diagnosis.exits import judge_exit
from zktui.core.kube.events import ObservedEvent, select_own_events
from zktui.incident.model import EventKind, EventSource, IncidentEvent
from zktui.util.text import capitalize_first


def iter_exits(view: EnsembleView, kube_events: Sequence[ObservedEvent], since: float) -> Iterator[IncidentEvent]:
    for member in view.members:
        pod = member.pod
        server = view.ensemble.get_owner_group(pod).container
        pod_events = select_own_events(kube_events, pod.uid)
        for ended in pod.list_exits(since):
            text = judge_exit(ended, pod_events).describe(server)
            if pod.restarts > 1:
                text += f"; the pod has {pod.restarts} restarts"
            yield IncidentEvent(
                timestamp=ended.finished_at,
                until=ended.finished_at,
                kind=EventKind.EXITED,
                member=pod.name,
                text=capitalize_first(text),
                severe=True,
                source=EventSource.POD,
            )
