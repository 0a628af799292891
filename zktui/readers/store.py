"""The store, which owns the cached cluster state, applies batches of deltas and returns immutable views.

It is synchronous and must be used from one event loop. Subscribers are woken by an event and fetch the latest view when
they are ready. Nothing is queued for them, so a slow subscriber costs nothing.
"""

import asyncio
from collections.abc import AsyncGenerator, Callable, Iterable, Sequence
from contextlib import asynccontextmanager
from typing import cast

from zktui.core.cache.view import ClusterView, EnsembleView, SourceState, SourceStatus, find_covering_budgets
from zktui.core.discovery.merge_groups import MergedEnsemble, OwnerGroup
from zktui.core.discovery.owner_groups import OwnerGroupRegistry
from zktui.core.discovery.remote_voters import evaluate_with_remote_voters, find_remote_parts
from zktui.core.discovery.workloads import detect_ensembles
from zktui.core.interfaces import Clock
from zktui.core.interfaces.deltas import (
    Batch,
    ConfigUpdate,
    Delta,
    PollResult,
    Remove,
    Reset,
    SourceFailure,
    SourceHeartbeat,
    SourceKind,
    Upsert,
    WatchedObject,
)
from zktui.core.kube.objects import DisruptionBudget, Node, Pod, StatefulSet
from zktui.core.kube.owners import is_statefulset
from zktui.core.zookeeper.quorum import QuorumHealth, assemble_members, evaluate_quorum
from zktui.core.zookeeper.quorum_reason import QuorumCause, QuorumReason
from zktui.core.zookeeper.types import Ensemble, EnsembleConfig, MemberReport
from zktui.util.natsort import natural_sort_key
from zktui.util.structs import replace

ObjectsByUid = dict[str, WatchedObject]


class Store:
    """Holds the watched objects by kind and UID and the latest member reports, and builds views from them."""

    def __init__(self, clock: Clock, ensemble_filter: Callable[[Ensemble], bool] | None = None) -> None:
        """Create an empty store. `ensemble_filter` selects which discovered ensembles are shown (--ensemble)."""
        self._clock = clock
        self._ensemble_filter = ensemble_filter
        self._objects: dict[SourceKind, ObjectsByUid] = {kind: {} for kind in SourceKind}
        self._sources: dict[SourceKind, SourceStatus] = {}
        self._reports: dict[str, MemberReport] = {}
        self._configs: dict[str, ConfigUpdate] = {}
        """The configurations, by the UID of the owner group that reported them."""
        self._registry = OwnerGroupRegistry()
        self._revision = 0
        self._view: ClusterView | None = None
        self._nodes: tuple[Node, ...] | None = None
        """The sorted nodes, or None after a node has changed."""
        self._waiters: set[asyncio.Event] = set()

    def apply(self, batch: Batch) -> None:
        """Apply a batch atomically, so that readers see the state either before it or after it.

        Subscribers are not woken by a heartbeat of a live source, or by the removal of an unknown object.
        """
        unchanged = all(self._is_noop(delta) for delta in batch)
        for delta in batch:
            self._apply_delta(delta)
        if unchanged:
            return
        self._revision += 1
        self._view = None
        for waiter in self._waiters:
            waiter.set()

    def get_view(self) -> ClusterView:
        """Return the latest view. It is cached until the next revision or the next call of `rebuild_view`."""
        if self._view is None:
            self._view = self._build_view()
        return self._view

    def rebuild_view(self) -> ClusterView:
        """Return a view evaluated at the current time, because evidence may have expired since the last change."""
        self._view = None
        return self.get_view()

    @asynccontextmanager
    async def subscribe(self) -> AsyncGenerator[asyncio.Event]:
        """Yield an event that is set after each batch that changes the store. The subscriber must clear it."""
        event = asyncio.Event()
        self._waiters.add(event)
        try:
            yield event
        finally:
            self._waiters.discard(event)

    async def wait_for(self, predicate: Callable[[ClusterView], bool], timeout: float | None) -> ClusterView:
        """Return the first view that satisfies `predicate`.

        Raises TimeoutError after `timeout` seconds on the event loop's clock.
        """
        async with asyncio.timeout(timeout), self.subscribe() as changed:
            while not predicate(view := self.get_view()):
                await changed.wait()
                changed.clear()
        return view

    def _apply_delta(self, delta: Delta) -> None:
        match delta:
            case Reset(kind, items, seen_at):
                self._objects[kind] = {item.uid: item for item in items}
                self._mark_live(kind, seen_at)
            case Upsert(kind, item, seen_at):
                self._objects[kind][item.uid] = item
                self._mark_live(kind, seen_at)
            case Remove(kind, uid, seen_at):
                self._objects[kind].pop(uid, None)
                self._mark_live(kind, seen_at)
            case SourceHeartbeat(kind, seen_at):
                self._mark_live(kind, seen_at)
            case SourceFailure():
                self._mark_failed(delta)
            case PollResult(_, reports, seen_at):
                self._reports.update((report.pod.uid, report) for report in reports)
                self._mark_live(SourceKind.MEMBERS, seen_at)
            case ConfigUpdate(key, _, _, seen_at):
                self._configs[key.uid] = self._merge_config(delta)
                self._mark_live(SourceKind.CONFIG, seen_at)

        if isinstance(delta, (Reset, Upsert, Remove)) and delta.kind is SourceKind.NODES:
            self._nodes = None
        if isinstance(delta, (Reset, Remove)) and delta.kind in (SourceKind.PODS, SourceKind.OTHER_PODS):
            self._prune_reports()

    def _merge_config(self, new: ConfigUpdate) -> ConfigUpdate:
        """Return the update. After a failed read, keep the last configuration for display and attach the error."""
        old = self._configs.get(new.ensemble.uid)
        if new.config is None and old is not None and old.config is not None:
            return replace(old, error=new.error, pending=new.pending)
        return new

    def _prune_reports(self) -> None:
        pod_uids = self._objects[SourceKind.PODS].keys() | self._objects[SourceKind.OTHER_PODS].keys()
        self._reports = {uid: report for uid, report in self._reports.items() if uid in pod_uids}

    def _is_noop(self, delta: Delta) -> bool:
        if isinstance(delta, Remove):
            return self._is_live(delta.kind) and delta.uid not in self._objects[delta.kind]
        return isinstance(delta, SourceHeartbeat) and self._is_live(delta.kind)

    def _is_live(self, kind: SourceKind) -> bool:
        return kind in self._sources and self._sources[kind].state is SourceState.LIVE

    def _mark_live(self, kind: SourceKind, at: float) -> None:
        old = self._sources.get(kind)
        since = old.since if old is not None and old.state is SourceState.LIVE else at
        self._sources[kind] = SourceStatus(SourceState.LIVE, since, at)

    def _mark_failed(self, failure: SourceFailure) -> None:
        old = self._sources.get(failure.kind)
        state = SourceState.DENIED if failure.permanent else SourceState.STALE
        since = old.since if old is not None and old.state is state else failure.seen_at
        last_seen_at = old.last_seen_at if old is not None else float("-inf")
        self._sources[failure.kind] = SourceStatus(
            state=state, since=since, last_seen_at=last_seen_at, error=failure.error, grace_period=failure.grace_period
        )

    def _get_objects(self, kind: SourceKind) -> Iterable[WatchedObject]:
        return self._objects[kind].values()

    def _build_view(self) -> ClusterView:
        now = self._clock.now()
        unsorted_budgets = cast(Iterable[DisruptionBudget], self._get_objects(SourceKind.BUDGETS))
        budgets = tuple(sorted(unsorted_budgets, key=lambda b: (b.namespace, b.name)))

        ensembles = self._merge_ensembles()
        selected: list[MergedEnsemble] = []
        hidden: list[MergedEnsemble] = []
        for merged in ensembles:
            if self._ensemble_filter is None or self._ensemble_filter(merged.ensemble):
                selected.append(merged)
            else:
                hidden.append(merged)
        views = tuple(self._build_ensemble_view(merged, ensembles, budgets, now) for merged in selected)

        remote = {part.ensemble.key: part for merged in selected for part in find_remote_parts(merged, hidden)}
        unresolved_groups: list[tuple[Ensemble, tuple[Pod, ...]]] = []
        for merged in hidden:
            if merged.ensemble.key not in remote:
                unresolved_groups += self._iter_unresolved_groups(merged)

        return ClusterView(
            revision=self._revision,
            at=now,
            timestamp=self._clock.timestamp(),
            sources=dict(self._sources),
            ensembles=views,
            nodes=self._get_sorted_nodes(),
            pods=tuple(member.pod for view in views for member in view.members),
            budgets=budgets,
            unresolved_groups=tuple(unresolved_groups),
            remote_parts=tuple(self._build_ensemble_view(part, ensembles, budgets, now) for part in remote.values()),
        )

    def _get_sorted_nodes(self) -> tuple[Node, ...]:
        if self._nodes is None:
            nodes = cast(Iterable[Node], self._get_objects(SourceKind.NODES))
            self._nodes = tuple(sorted(nodes, key=lambda node: natural_sort_key(node.name)))
        return self._nodes

    def list_statefulsets(self) -> Iterable[StatefulSet]:
        """Return every watched StatefulSet, whatever it runs."""
        return cast(Iterable[StatefulSet], self._get_objects(SourceKind.STATEFULSETS))

    def _merge_ensembles(self) -> tuple[MergedEnsemble, ...]:
        """Return all ensembles, each with its pods."""
        ensembles = detect_ensembles(self.list_statefulsets())
        by_owner: dict[str, list[Pod]] = {e.statefulset.uid: [] for e in ensembles}
        others = list(cast(Iterable[Pod], self._get_objects(SourceKind.OTHER_PODS)))
        for pod in cast(Iterable[Pod], self._get_objects(SourceKind.PODS)):
            if pod.owner is not None and pod.owner.uid in by_owner:
                by_owner[pod.owner.uid].append(pod)
            elif not is_statefulset(pod.owner):
                others.append(pod)
        groups = (OwnerGroup(e, tuple(by_owner[e.statefulset.uid]), self._get_config(e)) for e in ensembles)
        return self._registry.update(groups, others, self._get_config)

    def _get_config(self, group: Ensemble) -> EnsembleConfig | None:
        update = self._configs.get(group.key.uid)
        return update.config if update is not None else None

    def _iter_unresolved_groups(self, merged: MergedEnsemble) -> Iterable[tuple[Ensemble, tuple[Pod, ...]]]:
        """Yield the groups of a filtered-out ensemble that have not reported yet, and may belong to a selected one."""
        for group in merged.owner_groups:
            if group.pods and group.ensemble.key.uid not in self._configs:
                yield group.ensemble, group.pods

    def _build_ensemble_view(
        self,
        merged: MergedEnsemble,
        all_ensembles: Sequence[MergedEnsemble],
        budgets: tuple[DisruptionBudget, ...],
        now: float,
    ) -> EnsembleView:
        ensemble = merged.ensemble
        config = merged.config
        ordered = sorted(merged.pods, key=member_sort_key)
        updates = (self._configs.get(group.ensemble.key.uid) for group in merged.owner_groups)
        failed_update = next((update for update in updates if update is not None and update.error), None)

        members = assemble_members(ordered, self._reports, config)
        with_remote = evaluate_with_remote_voters(merged, all_ensembles, self._reports, now)
        if with_remote is None:
            remote_voters = ()
            quorum = evaluate_quorum(members, config, now)
        else:
            remote_voters, quorum = with_remote

        pod_source = self._sources.get(SourceKind.PODS)
        are_pods_unread = not members and pod_source is not None and bool(pod_source.error)
        if are_pods_unread and quorum.health is QuorumHealth.NO_QUORUM:
            problem = QuorumReason(QuorumCause.PODS_UNREAD, error="cannot list pods")
            quorum = replace(quorum, health=QuorumHealth.UNKNOWN, problem=problem)

        return EnsembleView(
            ensemble=ensemble.with_timing(config),
            members=members,
            quorum=quorum,
            budgets=find_covering_budgets(budgets, tuple(ordered)),
            config=config,
            config_error=failed_update.error if failed_update is not None else "",
            remote_voters=remote_voters,
            config_pending=failed_update is not None and failed_update.pending,
        )


def member_sort_key(pod: Pod) -> tuple[str, float]:
    """Return a key that sorts pods by owner name and then by ordinal. Of two with one name, the older comes first."""
    return natural_sort_key(pod.name), pod.created_at or 0
