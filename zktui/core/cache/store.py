"""The one owner of facts about the cluster: applies batches, hands out immutable views.

Synchronous and used from one event loop. Subscribers are woken by a flag and take the newest view when they like;
nothing is queued for them, so a slow reader costs nothing.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncGenerator, Callable, Iterable, Sequence
from contextlib import asynccontextmanager
from functools import lru_cache
from itertools import compress
from typing import cast

from msgspec.structs import replace

from zktui.core.cache.view import EnsembleView, Freshness, SourceState, View, covering
from zktui.core.deltas import Alive, Batch, Configured, Delta, Fact, Kind, Lost, Polled, Remove, Reset, Upsert
from zktui.core.discovery.membership import Crew, Joined
from zktui.core.discovery.owner_groups import Roll
from zktui.core.discovery.remote_voters import judge_afar
from zktui.core.discovery.workloads import discover
from zktui.core.interfaces import Clock
from zktui.core.kube.objects import Budget, Claim, Node, Pod, StatefulSet, Volume
from zktui.core.kube.owners import is_statefulset
from zktui.core.zookeeper.quorum import judge, members_of
from zktui.core.zookeeper.types import Ensemble, EnsembleConfig, MemberReport

Rows = dict[str, Fact]


class Store:
    """Facts by kind and UID, the members' newest reports, and the views built from them."""

    def __init__(self, clock: Clock, only: Callable[[Ensemble], bool] | None = None) -> None:
        """`only` narrows which of the discovered ensembles are shown (--ensemble)."""
        self._clock = clock
        self._only = only
        self._rows: dict[Kind, Rows] = {kind: {} for kind in Kind}
        self._sources: dict[Kind, Freshness] = {}
        self._reports: dict[str, MemberReport] = {}
        self._configs: dict[str, Configured] = {}
        """By the UID of the crew that has told it."""
        self._roll = Roll()
        self._revision = 0
        self._view: View | None = None
        self._nodes: tuple[Node, ...] | None = None
        """In order; None after one has changed."""
        self._waiters: set[asyncio.Event] = set()

    @property
    def revision(self) -> int:
        return self._revision

    def apply(self, batch: Batch) -> None:
        """Apply a batch whole. Readers see the state before or after it, never between.

        Nobody is woken to hear that a source which lives still does, or that something is gone which nobody knew.
        """
        beats = all(self._says_nothing(delta) for delta in batch)
        for delta in batch:
            self._apply(delta)
        if beats:
            return
        self._revision += 1
        self._view = None
        for waiter in self._waiters:
            waiter.set()

    def view(self) -> View:
        """The newest view; built once for each revision and each reading's age of evidence (see `refreshed`)."""
        if self._view is None:
            self._view = self._build()
        return self._view

    def refreshed(self) -> View:
        """The newest facts judged at this very moment: evidence may have grown old since the last change."""
        self._view = None
        return self.view()

    @asynccontextmanager
    async def changes(self) -> AsyncGenerator[asyncio.Event]:
        """An event that is set after each applied batch; the reader clears it."""
        event = asyncio.Event()
        self._waiters.add(event)
        try:
            yield event
        finally:
            self._waiters.discard(event)

    async def until(self, ready: Callable[[View], bool], timeout: float | None) -> View:
        """The first view for which `ready` holds. Raises TimeoutError after `timeout` seconds of the loop's time."""
        async with asyncio.timeout(timeout), self.changes() as changed:
            while not ready(view := self.view()):
                await changed.wait()
                changed.clear()
        return view

    def _apply(self, delta: Delta) -> None:
        match delta:
            case Reset(kind, items, seen_at):
                self._rows[kind] = {item.uid: item for item in items}
                self._heard(kind, seen_at)
            case Upsert(kind, item, seen_at):
                self._rows[kind][item.uid] = item
                self._heard(kind, seen_at)
            case Remove(kind, uid, seen_at):
                self._rows[kind].pop(uid, None)
                self._heard(kind, seen_at)
            case Alive(kind, seen_at):
                self._heard(kind, seen_at)
            case Lost():
                self._lose(delta)
            case Polled(_, reports, seen_at):
                self._reports.update((report.pod.uid, report) for report in reports)
                self._heard(Kind.MEMBERS, seen_at)
            case Configured(key, _, _, seen_at):
                self._configs[key.uid] = self._kept_config(delta)
                self._heard(Kind.CONFIG, seen_at)
        if isinstance(delta, (Reset, Upsert, Remove)) and delta.kind is Kind.NODES:
            self._nodes = None
        if isinstance(delta, (Reset, Remove)) and delta.kind in (Kind.PODS, Kind.SERVERS):
            self._forget_reports()

    def _kept_config(self, new: Configured) -> Configured:
        """A failed reading keeps the last configuration for the screen, with why it could not be read again."""
        old = self._configs.get(new.ensemble.uid)
        if new.config is None and old is not None and old.config is not None:
            return replace(old, why=new.why, pending=new.pending)
        return new

    def _forget_reports(self) -> None:
        pods = self._rows[Kind.PODS].keys() | self._rows[Kind.SERVERS].keys()
        self._reports = {uid: report for uid, report in self._reports.items() if uid in pods}

    def _says_nothing(self, delta: Delta) -> bool:
        if isinstance(delta, Remove):
            return self._lives(delta.kind) and delta.uid not in self._rows[delta.kind]
        return isinstance(delta, Alive) and self._lives(delta.kind)

    def _lives(self, kind: Kind) -> bool:
        return kind in self._sources and self._sources[kind].state is SourceState.LIVE

    def _heard(self, kind: Kind, at: float) -> None:
        old = self._sources.get(kind)
        since = old.since if old is not None and old.state is SourceState.LIVE else at
        self._sources[kind] = Freshness(SourceState.LIVE, since, at)

    def _lose(self, lost: Lost) -> None:
        old = self._sources.get(lost.kind)
        state = SourceState.DENIED if lost.permanent else SourceState.STALE
        since = old.since if old is not None and old.state is state else lost.seen_at
        heard = old.heard_at if old is not None else float("-inf")
        self._sources[lost.kind] = Freshness(state, since, heard, lost.why, lost.patience)

    def _values(self, kind: Kind) -> Iterable[Fact]:
        return self._rows[kind].values()

    def _build(self) -> View:
        now = self._clock.now()
        budgets = tuple(sorted(cast(Iterable[Budget], self._values(Kind.BUDGETS)), key=lambda b: (b.namespace, b.name)))
        found = self._joined()
        wanted = [self._only is None or self._only(joined.ensemble) for joined in found]
        views = tuple(self._ensemble_view(joined, found, budgets, now) for joined in compress(found, wanted))
        if self._nodes is None:
            nodes = cast(Iterable[Node], self._values(Kind.NODES))
            self._nodes = tuple(sorted(nodes, key=lambda node: natural(node.name)))
        claims = cast(Iterable[Claim], self._values(Kind.CLAIMS))
        volumes = cast(Iterable[Volume], self._values(Kind.VOLUMES))
        return View(
            revision=self._revision,
            at=now,
            wall=self._clock.wall(),
            sources=dict(self._sources),
            ensembles=views,
            nodes=self._nodes,
            pods=tuple(m.pod for v in views for m in v.members),
            statefulsets=tuple(c.statefulset for v in views for c in v.ensemble.parts if c.maker is None),
            budgets=budgets,
            claims={(claim.namespace, claim.name): claim for claim in claims},
            volumes={volume.name: volume for volume in volumes},
            unheard=tuple(
                crew for j, shown in zip(found, wanted, strict=True) if not shown for crew in self._unheard(j)
            ),
        )

    def _joined(self) -> tuple[Joined, ...]:
        """All ensembles, each with its pods."""
        ensembles = discover(cast(Iterable[StatefulSet], self._values(Kind.STATEFULSETS)))
        by_owner: dict[str, list[Pod]] = {e.statefulset.uid: [] for e in ensembles}
        others = list(cast(Iterable[Pod], self._values(Kind.SERVERS)))
        for pod in cast(Iterable[Pod], self._values(Kind.PODS)):
            if pod.owner is not None and pod.owner.uid in by_owner:
                by_owner[pod.owner.uid].append(pod)
            elif not is_statefulset(pod.owner):
                others.append(pod)
        crews = (Crew(e, tuple(by_owner[e.statefulset.uid]), self._config_of(e)) for e in ensembles)
        return self._roll.call(crews, others, self._config_of)

    def _config_of(self, crew: Ensemble) -> EnsembleConfig | None:
        configured = self._configs.get(crew.key.uid)
        return configured.config if configured is not None else None

    def _unheard(self, joined: Joined) -> Iterable[tuple[Ensemble, tuple[Pod, ...]]]:
        """Of those that are not wanted by name: any may belong to one that is, until it has told."""
        return ((c.ensemble, c.pods) for c in joined.crews if c.pods and c.ensemble.key.uid not in self._configs)

    def _ensemble_view(
        self, joined: Joined, everybody: Sequence[Joined], budgets: tuple[Budget, ...], now: float
    ) -> EnsembleView:
        ensemble, config = joined.ensemble, joined.config
        ordered = sorted(joined.pods, key=in_order)
        told = (self._configs.get(crew.ensemble.key.uid) for crew in joined.crews)
        untold = next((configured for configured in told if configured is not None and configured.why), None)
        members = members_of(ordered, self._reports, config)
        afar, quorum = judge_afar(joined, everybody, self._reports, now) or ((), judge(members, config, now))
        return EnsembleView(
            ensemble.timed(config),
            members,
            quorum,
            covering(budgets, tuple(ordered)),
            config,
            untold.why if untold is not None else "",
            afar,
            untold is not None and untold.pending,
        )


def in_order(pod: Pod) -> tuple[tuple[tuple[int, int | str], ...], float]:
    """As people read members: by the names of their owners, then by ordinal; the older of one name first."""
    return natural(pod.name), pod.created_at or 0


@lru_cache(maxsize=16384)  # a change of one node sorts them all
def natural(name: str) -> tuple[tuple[int, int | str], ...]:
    """A sort key in which node-2 comes before node-10."""
    parts: list[tuple[int, int | str]] = []
    digits = ""
    text = ""
    for char in name:
        if char.isdecimal():
            if text:
                parts.append((1, text))
                text = ""
            digits += char
        else:
            if digits:
                parts.append((0, int(digits)))
                digits = ""
            text += char
    if digits:
        parts.append((0, int(digits)))
    if text:
        parts.append((1, text))
    return tuple(parts)
