"""What the first screen says while there is nothing to show: what happened, and what to do about it."""

from __future__ import annotations

from msgspec import Struct

from zktui.config.settings import Settings
from zktui.core.cache.view import ClusterView, SourceState
from zktui.core.deltas import SourceKind
from zktui.core.interfaces import ClusterContext
from zktui.tui.support.theme import Tone

FIRST = (SourceKind.STATEFULSETS, SourceKind.PODS, SourceKind.NODES, SourceKind.BUDGETS)
"""Sources without which the first screen has nothing to show, the most telling first."""


class Situation(Struct, frozen=True):
    """A sentence in place of the panes, with the lines below it that say what to do."""

    headline: str
    lines: tuple[str, ...]
    tone: Tone


def situation(view: ClusterView, place: ClusterContext, settings: Settings) -> Situation | None:
    """Why there is no ensemble to show; None when there is one."""
    if view.ensembles:
        return None
    denied = [k for k in FIRST if _state(view, k) is SourceState.DENIED]
    if SourceKind.STATEFULSETS in denied or SourceKind.PODS in denied:
        return _denied(view, denied, place, settings)
    lost = [k for k in FIRST if _state(view, k) is SourceState.STALE]
    if lost:
        return _unreachable(view, lost, place)
    if SourceState.STARTING in (_state(view, SourceKind.STATEFULSETS), _state(view, SourceKind.OTHER_PODS)):
        return _starting(view, place)
    return _none_found(place, settings)


def _state(view: ClusterView, kind: SourceKind) -> SourceState:
    fresh = view.sources.get(kind)
    return fresh.state if fresh is not None else SourceState.STARTING


def _where(place: ClusterContext, settings: Settings) -> str:
    return "in any namespace" if settings.all_namespaces else f"in namespace {place.namespace}"


def _denied(view: ClusterView, denied: list[SourceKind], place: ClusterContext, settings: Settings) -> Situation:
    names = " and ".join(kind.value for kind in denied)
    who = place.user or "This user"
    return Situation(
        f"{who} is not permitted to list {names} {_where(place, settings)}.",
        (
            *(view.sources[kind].error for kind in denied),
            "",
            "Ask for a role that may get, list and watch them, or look elsewhere: --namespace, --context.",
            "Nothing was changed.",
        ),
        Tone.BLOCKED,
    )


def _unreachable(view: ClusterView, lost: list[SourceKind], place: ClusterContext) -> Situation:
    # One cut tells of all of them: the reasons of the first source stand for the rest.
    return Situation(
        f"The API server {place.server} can't be reached.",
        (
            view.sources[lost[0]].error,
            "",
            "zktui keeps trying. Check the network, the VPN and the credentials, or choose another --context.",
            "Nothing was changed.",
        ),
        Tone.BLOCKED,
    )


def _starting(view: ClusterView, place: ClusterContext) -> Situation:
    waiting = [kind.value for kind in FIRST if _state(view, kind) is SourceState.STARTING] or [
        SourceKind.OTHER_PODS.value
    ]
    return Situation(
        f"Connecting to {place.context} …",
        (f"Waiting for {', '.join(waiting)} from {place.server}.",),
        Tone.DIM,
    )


def _none_found(place: ClusterContext, settings: Settings) -> Situation:
    if settings.ensemble is not None:
        headline = f"There is no ZooKeeper ensemble {settings.ensemble} {_where(place, settings)}."
    else:
        headline = f"There is no ZooKeeper ensemble {_where(place, settings)}."
    elsewhere = "Try another --context." if settings.all_namespaces else "Try -n NAMESPACE, or --all-namespaces."
    return Situation(
        headline,
        (
            "zktui looks for pods that run ZooKeeper: by image, command, ports and operators' labels.",
            f"{elsewhere} zktui keeps watching: an ensemble that appears is shown at once.",
        ),
        Tone.WAITING,
    )
