"""The message that the main screen shows while there is no ensemble: what happened, and what to do about it."""

import enum
from collections.abc import Sequence

from msgspec import Struct

from zktui.config.settings import Settings
from zktui.core.advice import command_hints
from zktui.core.cache.view import ClusterView, SourceState
from zktui.core.interfaces import ClusterContext
from zktui.core.interfaces.deltas import SourceKind
from zktui.core.zookeeper.types import EnsembleKey
from zktui.readers.other_namespaces import MAX_LISTED
from zktui.tui.support.theme import Tone

REQUIRED_SOURCES = (SourceKind.STATEFULSETS, SourceKind.PODS, SourceKind.NODES, SourceKind.BUDGETS)
"""The sources that the main screen needs before it can show anything, most informative first."""


class EmptyReason(enum.Enum):
    CONNECTING = enum.auto()
    UNREACHABLE = enum.auto()
    DENIED = enum.auto()
    NOT_FOUND = enum.auto()


class EmptyState(Struct, frozen=True):
    """A headline that replaces the panes, and the lines of advice below it."""

    reason: EmptyReason
    headline: str
    lines: tuple[str, ...]
    tone: Tone


def find_empty_state(
    view: ClusterView, context: ClusterContext, settings: Settings, others: Sequence[EnsembleKey] = ()
) -> EmptyState | None:
    """Explain why there is no ensemble to show, or return None if there is one. `others` are in other namespaces."""
    if view.ensembles:
        return None
    denied = [kind for kind in REQUIRED_SOURCES if _get_source_state(view, kind) is SourceState.DENIED]
    if SourceKind.STATEFULSETS in denied or SourceKind.PODS in denied:
        return _build_denied_state(view, denied, context, settings)

    stale = [kind for kind in REQUIRED_SOURCES if _get_source_state(view, kind) is SourceState.STALE]
    if stale:
        return _build_unreachable_state(view, stale, context)

    if SourceState.STARTING in (
        _get_source_state(view, SourceKind.STATEFULSETS),
        _get_source_state(view, SourceKind.OTHER_PODS),
    ):
        return _build_connecting_state(view, context)
    return _build_not_found_state(context, settings, others)


def _get_source_state(view: ClusterView, kind: SourceKind) -> SourceState:
    freshness = view.sources.get(kind)
    return freshness.state if freshness is not None else SourceState.STARTING


def _describe_scope(context: ClusterContext, settings: Settings) -> str:
    return "in any namespace" if settings.all_namespaces else f"in namespace {context.namespace}"


def _build_denied_state(
    view: ClusterView, denied: list[SourceKind], context: ClusterContext, settings: Settings
) -> EmptyState:
    names = " and ".join(kind.value for kind in denied)
    user = context.user or "This user"
    return EmptyState(
        EmptyReason.DENIED,
        headline=f"{user} is not permitted to list {names} {_describe_scope(context, settings)}.",
        lines=(
            *(view.sources[kind].error for kind in denied),
            "",
            "Ask for a role that can get, list and watch these resources, or use --namespace or --context.",
            "Nothing was changed.",
        ),
        tone=Tone.BLOCKED,
    )


def _build_unreachable_state(view: ClusterView, stale: list[SourceKind], context: ClusterContext) -> EmptyState:
    # One outage affects every source, so the first source's error stands for all.
    return EmptyState(
        EmptyReason.UNREACHABLE,
        headline=f"Cannot reach the API server {context.server}.",
        lines=(
            view.sources[stale[0]].error,
            "",
            "Retrying. Check the network, the VPN and your credentials.",
            "Nothing was changed.",
        ),
        tone=Tone.BLOCKED,
    )


def _build_connecting_state(view: ClusterView, context: ClusterContext) -> EmptyState:
    starting = [kind.label for kind in REQUIRED_SOURCES if _get_source_state(view, kind) is SourceState.STARTING]
    waiting = starting or [SourceKind.OTHER_PODS.label]
    return EmptyState(
        EmptyReason.CONNECTING,
        headline=f"Connecting to {context.name}…",
        lines=(f"Waiting for {', '.join(waiting)} from {context.server}.",),
        tone=Tone.DIM,
    )


def _build_not_found_state(context: ClusterContext, settings: Settings, others: Sequence[EnsembleKey]) -> EmptyState:
    if settings.ensemble is not None:
        headline = f"No ZooKeeper ensemble named {settings.ensemble} {_describe_scope(context, settings)}."
    else:
        headline = f"No ZooKeeper ensemble found {_describe_scope(context, settings)}."

    lines = [
        *_list_other_ensembles(others, can_switch=not settings.served),
        "zktui detects ZooKeeper pods by their image, command, ports and labels.",
        "A new ensemble appears here as soon as it is created.",
        "",
    ]
    if not settings.all_namespaces and not others:
        lines.append("To search all namespaces, run zktui --all-namespaces.")
    lines.append(f"To see why a workload was not detected, run {command_hints.format_zktui('status', '--explain')}")
    return EmptyState(EmptyReason.NOT_FOUND, headline=headline, lines=tuple(lines), tone=Tone.WAITING)


def _list_other_ensembles(keys: Sequence[EnsembleKey], *, can_switch: bool) -> list[str]:
    if not keys:
        return []
    lines = ["Other namespaces have ensembles:"]
    lines += [f"  {key.namespace}/{key.name}" for key in keys[:MAX_LISTED]]
    if len(keys) > MAX_LISTED:
        lines.append(f"  and {len(keys) - MAX_LISTED} more")
    if can_switch:
        lines.append(f"To switch, type :ns {keys[0].namespace}, or :ns * for all namespaces.")
    return [*lines, ""]
