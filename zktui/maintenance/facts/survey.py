"""Reading what one decision needs, in parallel, fresh from the API server and from the members themselves.

A read that fails becomes an unknown reading with its reason, never an exception.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Hashable, Iterable, Mapping
from itertools import islice
from typing import TypeVar

from msgspec import Struct
from msgspec.structs import replace

from zktui.core.discovery import discover
from zktui.core.kube import Budget, Lease, Pod, StatefulSet
from zktui.core.leading import leads_unsaid, with_leader
from zktui.core.ports import Answer, Clock, Cluster, Members, Reply
from zktui.core.zookeeper import (
    DataDirs,
    Ensemble,
    EnsembleConfig,
    EnsembleKey,
    MemberReport,
    MemberSessions,
    Mode,
    Reports,
)
from zktui.maintenance.facts.fresh import Facts, OwnerKey, Pods, Reading, reading_of
from zktui.maintenance.facts.looking import AT_ONCE, Rooms, look_for_room
from zktui.maintenance.model.run import LEASE_NAME

POLL_TIMEOUT = 1.2
"""Seconds for a member's answer: with the pods' reading before it, still within the 2 s for which evidence holds."""
LEAVING_TIMEOUT = 0.5
"""Seconds for that of a terminating pod: it may serve to its last second, and what dies lets nobody wait."""
NOT_READY_TIMEOUT = 1.5
"""Seconds for a member that is not Ready, including fallbacks. After that it counts as not serving."""
SYNC_TIMEOUT = 1.5
MAX_DELAY = 0.8
"""Seconds by which an unresponsive member may delay a survey before everything else is read again."""
NODE_LEASE_NAMESPACE = "kube-node-lease"

K = TypeVar("K", bound=Hashable)
T = TypeVar("T")


class Scope(Struct, frozen=True):
    """What to read. The ensembles' pods, their budgets and their members' answers are always read."""

    ensembles: tuple[Ensemble, ...]
    nodes: tuple[str, ...] = ()
    """Nodes at work, each read with its pods."""
    decide: bool = False
    """Also what gates need: configuration, StatefulSets, leases, nodes with room, claims and volumes."""
    exact: bool = True
    """With `decide`: pods, budgets and StatefulSets as the server lists them now. Else a watch of them will do."""
    counts: bool = True
    """With `decide`: the configuration as well. It takes seconds where there is no quorum."""
    everywhere: bool = False
    """With `decide`: look for room on every node, however long that takes; gates have to be quick."""
    hopeful: tuple[str, ...] = ()
    """Nodes that had room for a member when the plan was made: they are looked at first."""
    select: bool = False
    """Also what sorting a node's pods needs: budgets of all their namespaces, owners, other ensembles."""
    permissions: bool = False
    sessions: bool = False
    """Also what members tell of their clients' sessions."""
    namespaces: frozenset[str] = frozenset()
    """Further namespaces whose budgets are read."""
    leaders: frozenset[str] = frozenset()
    """UIDs of the pods that led last: they are asked before those that have to prove that they have caught up."""
    proven: frozenset[str] = frozenset()
    """UIDs of the pods that have proven it: they are asked beside their leader."""
    sync: frozenset[str] = frozenset()
    """UIDs of pods through which a sync and a read are tried."""
    count_znodes: bool = False
    """Whether to ask every member for `mntr`, which counts the ephemeral znodes."""
    node_lease: str = ""
    """The node whose kubelet Lease is read."""

    @property
    def waits(self) -> bool:
        """Nothing is taken away on what this reads."""
        return not (self.decide and self.exact)


class _Begun(Struct, frozen=True):
    """Questions that the last reading let foresee, and that were put at once, beside the one whether it still holds.

    Far from the API server, one round trip after another takes longer than evidence lasts.
    """

    polls: dict[str, asyncio.Task[MemberReport]]
    """By pod UID."""
    on_node: dict[str, asyncio.Task[Reading[Pods]]]
    unresponsive: Reports
    """Reports of the members that are not asked again."""


async def survey(cluster: Cluster, members: Members, clock: Clock, scope: Scope, last: Facts | None = None) -> Facts:
    """Read all that the scope asks for.

    Waiting for an unresponsive member would let all other evidence expire. If one causes a delay, its report is kept
    and everything else is read again without it. `last` only says what to request early; none of it is in the result.
    """
    facts = await _read_all(cluster, members, clock, scope, last, {})
    if unresponsive := _find_delaying_members(facts, clock.now()):
        hints = replace(facts, on_node=last.on_node) if last is not None else facts
        return await _read_all(cluster, members, clock, scope, hints, unresponsive)
    return facts


def _find_delaying_members(facts: Facts, now: float) -> dict[str, MemberReport]:
    """Return the reports of the members that did not respond, if the survey was slow and another member did."""
    if now - facts.at <= MAX_DELAY or not any(map(_has_responded, facts.reports.values())):
        return {}
    running = {pod.uid for pods in facts.pods.values() for pod in pods.value or () if pod.phase == "Running"}
    return {uid: report for uid, report in facts.reports.items() if uid in running and not _has_responded(report)}


def _has_responded(report: MemberReport) -> bool:
    return report.mode not in (Mode.SILENT, Mode.UNKNOWN)


async def _read_all(
    cluster: Cluster, members: Members, clock: Clock, scope: Scope, last: Facts | None, unresponsive: Reports
) -> Facts:
    """Read everything once, without asking the `unresponsive` members.

    A first pass that an unresponsive member has delayed returns early, with only the pods and the reports.
    """
    begun, wall = clock.now(), clock.wall()
    early = _Begun({}, {}, unresponsive)
    async with asyncio.TaskGroup() as group:
        _foresee(group, cluster, members, scope, last, early)
        plain = group.create_task(_plain(cluster, scope, Facts(begun, wall)))
        pods = await _keyed({e.key: pods_of(cluster, e, waiting=scope.waits) for e in scope.ensembles})
        facts = Facts(begun, wall, pods=pods)
        objects = group.create_task(_objects(cluster, scope, facts, plain, early))
        synced = group.create_task(_sync_all(members, scope, facts, unresponsive))
        configs = group.create_task(_configs(members, scope, facts, unresponsive))
        facts = replace(facts, reports=await _poll_all(members, scope, facts, early))
        for poll in early.polls.values():  # Polls of pods that no longer exist are still pending.
            poll.cancel()
        if not unresponsive and _find_delaying_members(facts, clock.now()):
            for task in (plain, objects, synced, configs, *early.on_node.values()):
                task.cancel()
            return facts
        # These come after the polls, whose pre-dialled connections they would otherwise take.
        sessions = group.create_task(_sessions(members, scope, facts))
        data_dirs = group.create_task(_data_dirs(members, scope, facts))
    reports, told = facts.reports, configs.result()
    for ensemble in scope.ensembles:
        pods = facts.members_pods(ensemble)
        if ensemble.key not in told and leads_unsaid(pods, reports):  # who leads is told by who else there is
            told[ensemble.key] = await _config(members, scope, facts, ensemble, unresponsive)
        reports = with_leader(pods, reports, told[ensemble.key].value if ensemble.key in told else None)
    return replace(
        objects.result(),
        reports=reports,
        synced=synced.result(),
        configs=told,
        sessions=sessions.result(),
        data_dirs=data_dirs.result(),
    )


def _foresee(
    group: asyncio.TaskGroup, cluster: Cluster, members: Members, scope: Scope, last: Facts | None, early: _Begun
) -> None:
    """Members that need not be compared with their leader, and nodes that had room."""
    if last is None:
        return
    for ensemble in scope.ensembles:
        for pod in last.members_pods(ensemble) if ensemble.key in last.pods else ():
            if pod.phase == "Running" and pod.uid in (scope.leaders | scope.proven) - early.unresponsive.keys():
                early.polls[pod.uid] = group.create_task(_poll(members, scope, ensemble, pod))
    again = (name for name in last.on_node if name not in scope.nodes) if scope.decide else ()
    for name in islice(again, AT_ONCE):
        early.on_node[name] = group.create_task(_read(cluster.pods_on(name), f"pods on {name}"))


async def pods_of(cluster: Cluster, ensemble: Ensemble, *, waiting: bool = False) -> Reading[Pods]:
    """The pods of all its crews, and whatever else their selectors find. Unknown as soon as those of one crew are."""

    async def read(namespace: str, selector: str) -> Reading[Pods]:
        return reading_of(await cluster.pods(namespace, selector, waiting=waiting), "pods")

    selectors = dict.fromkeys((crew.namespace, str(crew.statefulset.selector or "")) for crew in ensemble.parts)
    found = await asyncio.gather(*(read(*selector) for selector in selectors))
    if len(found) == 1 or any(reading.value is None for reading in found):
        return next((reading for reading in found if reading.value is None), found[0])
    pods = {pod.uid: pod for reading in found for pod in reading.value or ()}
    return Reading(min(reading.at for reading in found), tuple(pods.values()), "")


def ensembles_in(facts: Facts) -> tuple[Ensemble, ...]:
    """Every ensemble among the StatefulSets that were read."""
    return discover(s for listed in facts.statefulsets.values() for s in listed.value or ())


async def _read(reply: Awaitable[Reply[T]], what: str) -> Reading[T]:
    return reading_of(await reply, what)


async def _keyed(reads: Mapping[K, Awaitable[T]]) -> dict[K, T]:
    values = await asyncio.gather(*reads.values())
    return dict(zip(reads.keys(), values, strict=True))


async def _plain(cluster: Cluster, scope: Scope, facts: Facts) -> Facts:
    """What the API server can be asked without knowing the ensembles' pods."""
    async with asyncio.TaskGroup() as group:
        node = group.create_task(_keyed({n: _read(cluster.node(n), f"node {n}") for n in scope.nodes}))
        on_node = group.create_task(_keyed({n: _read(cluster.pods_on(n), f"pods on {n}") for n in scope.nodes}))
        own = {part.namespace for e in scope.ensembles for part in e.parts}
        node_lease = group.create_task(_node_lease(cluster, scope.node_lease))
        budgets = group.create_task(_budgets(cluster, own | scope.namespaces, waiting=scope.waits))
        decided = group.create_task(_decisive(cluster, own, facts, waiting=scope.waits)) if scope.decide else None
    facts = replace(
        facts, node=node.result(), on_node=on_node.result(), budgets=budgets.result(), node_lease=node_lease.result()
    )
    if decided is not None:
        found = decided.result()
        facts = replace(
            facts,
            nodes=found.nodes,
            claims=found.claims,
            volumes=found.volumes,
            statefulsets=found.statefulsets,
            leases=found.leases,
        )
    return facts


async def _node_lease(cluster: Cluster, node: str) -> Reading[Lease]:
    if not node:
        return Reading()
    return await _read(cluster.lease(NODE_LEASE_NAMESPACE, node), f"Lease {NODE_LEASE_NAMESPACE}/{node}")


async def _objects(cluster: Cluster, scope: Scope, facts: Facts, plain: asyncio.Task[Facts], early: _Begun) -> Facts:
    """Everything from the API server."""
    facts = replace(await plain, pods=facts.pods)
    async with asyncio.TaskGroup() as group:
        room = group.create_task(_room(cluster, scope, facts, early)) if scope.decide else None
        sorting = group.create_task(_sorting(cluster, scope, facts)) if scope.select else None
        allowed = group.create_task(_permissions(cluster, scope, facts)) if scope.permissions else None
    if sorting is not None:
        found = sorting.result()
        facts = replace(facts, owners=found.owners, budgets=found.budgets, statefulsets=found.statefulsets)
    if room is not None:
        seen = room.result()
        facts = replace(facts, on_node=seen.on_node, labelled=seen.labelled, attach=seen.attach)
    if scope.everywhere and scope.select:
        facts = await _room_for_others(cluster, scope, facts)
    if allowed is not None:
        facts = replace(facts, permissions=allowed.result())
    return facts


async def _budgets(
    cluster: Cluster, namespaces: Iterable[str], *, waiting: bool = False
) -> dict[str, Reading[tuple[Budget, ...]]]:
    reads = {n: _read(cluster.budgets(n, waiting=waiting), f"budgets of {n}") for n in sorted(namespaces)}
    return await _keyed(reads)


async def _statefulsets(
    cluster: Cluster, namespaces: Iterable[str], *, waiting: bool = False
) -> dict[str, Reading[tuple[StatefulSet, ...]]]:
    reads = {n: _read(cluster.statefulsets(n, waiting=waiting), f"StatefulSets of {n}") for n in sorted(namespaces)}
    return await _keyed(reads)


async def _decisive(cluster: Cluster, namespaces: set[str], facts: Facts, *, waiting: bool) -> Facts:
    async with asyncio.TaskGroup() as group:
        sets = group.create_task(_statefulsets(cluster, namespaces, waiting=waiting))
        nodes = group.create_task(_read(cluster.nodes(), "nodes"))
        volumes = group.create_task(_read(cluster.volumes(), "volumes"))
        claims = group.create_task(_keyed({n: _read(cluster.claims(n), f"claims of {n}") for n in namespaces}))
        leases = group.create_task(
            _keyed({n: _read(cluster.lease(n, LEASE_NAME), f"lease {n}/{LEASE_NAME}") for n in namespaces})
        )
    return replace(
        facts,
        statefulsets=sets.result(),
        nodes=nodes.result(),
        volumes=volumes.result(),
        claims=claims.result(),
        leases=leases.result(),
    )


async def _room(cluster: Cluster, scope: Scope, facts: Facts, begun: _Begun) -> Facts:
    """What it takes to tell where the members of the nodes at work can land."""
    listed = {(e.namespace, e.statefulset.selector): facts.pods[e.key] for e in scope.ensembles if not e.crews}
    known = {(space, selector): read for (space, selector), read in listed.items() if selector is not None}
    leaving = {n: [p for e in scope.ensembles for p in facts.members_pods(e) if p.node == n] for n in scope.nodes}
    rooms = Rooms(cluster, leaving, begun.on_node, scope.hopeful, everywhere=scope.everywhere)
    return await look_for_room(rooms, replace(facts, labelled=known))


async def _room_for_others(cluster: Cluster, scope: Scope, facts: Facts) -> Facts:
    """Look for room for other pods that share a node and a PDB, because their drain can deadlock."""
    leaving: dict[str, list[Pod]] = {}
    for node in scope.nodes:
        pods = facts.on_node[node].value or ()
        for budget in (budget for listed in facts.budgets.values() for budget in listed.value or ()):
            covered = [pod for pod in pods if budget.covers(pod)]
            others = [pod for pod in covered if not any(ensemble.owns(pod) for ensemble in scope.ensembles)]
            if others and len(covered) > 1:
                leaving.setdefault(node, []).extend(others)
    if not leaving:
        return facts
    namespaces = {pod.namespace for pods in leaving.values() for pod in pods if pod.spec.claims} - facts.claims.keys()
    claims = await _keyed({n: _read(cluster.claims(n), f"claims of {n}") for n in sorted(namespaces)})
    facts = replace(facts, claims={**facts.claims, **claims})
    return await look_for_room(Rooms(cluster, leaving, {}, everywhere=True), facts)


async def _sorting(cluster: Cluster, scope: Scope, facts: Facts) -> Facts:
    pods = [pod for name in scope.nodes for pod in facts.on_node[name].value or ()]
    sets = {p.namespace for p in pods if p.owner is not None and p.owner.kind == "StatefulSet"}
    daemons = {
        OwnerKey(p.namespace, p.owner.kind, p.owner.name): p.owner
        for p in pods
        if p.owner is not None and p.owner.kind == "DaemonSet"
    }
    async with asyncio.TaskGroup() as group:
        # Always a list: the review finds its ensembles here, and a watch that is behind would hide a new one.
        more = group.create_task(_statefulsets(cluster, sets - facts.statefulsets.keys()))
        unread = {p.namespace for p in pods} - facts.budgets.keys()
        budgets = group.create_task(_budgets(cluster, unread, waiting=scope.waits))
        owners = group.create_task(
            _keyed(
                {
                    key: _read(cluster.owner_exists(key.namespace, key.kind, owner.api_version, key.name), key.name)
                    for key, owner in daemons.items()
                }
            )
        )
    return replace(
        facts,
        statefulsets={**facts.statefulsets, **more.result()},
        budgets={**facts.budgets, **budgets.result()},
        owners=owners.result(),
    )


async def _permissions(cluster: Cluster, scope: Scope, facts: Facts) -> dict[str, Reading[bool]]:
    """What a run will need, asked for by SelfSubjectAccessReview."""
    asked = {"patch nodes": cluster.allowed("patch", "nodes")}
    pods = {p.namespace for name in scope.nodes for p in facts.on_node[name].value or () if p.owner is not None}
    own = {part.namespace for e in scope.ensembles for part in e.parts}
    for namespace in sorted(pods | own):
        asked[f"create pods/eviction in {namespace}"] = cluster.allowed("create", "pods", namespace, "eviction")
    for namespace in sorted(own):
        for verb in ("create", "update"):
            words = f"{verb} leases.coordination.k8s.io in {namespace}"
            asked[words] = cluster.allowed(verb, "leases.coordination.k8s.io", namespace)
    return await _keyed({words: _read(reply, words) for words, reply in asked.items()})


async def _poll_all(members: Members, scope: Scope, facts: Facts, begun: _Begun) -> dict[str, MemberReport]:
    """Poll all members. Those whose zxid must be compared with the leader's wait for the presumed leaders."""
    reports: dict[str, MemberReport] = {}
    running: dict[str, tuple[Ensemble, Pod]] = {}
    for ensemble in scope.ensembles:
        for pod in facts.members_pods(ensemble):
            if pod.phase != "Running":
                # There is no process to ask, and that is known as of now.
                reports[pod.uid] = MemberReport(pod.key, facts.at, Mode.SILENT, error=f"the pod is {pod.status}")
            elif pod.uid in begun.unresponsive:
                reports[pod.uid] = begun.unresponsive[pod.uid]
            else:
                running[pod.uid] = ensemble, pod
    async with asyncio.TaskGroup() as group:

        def start(uid: str) -> asyncio.Task[MemberReport]:
            return begun.polls.get(uid) or group.create_task(_poll_listed(members, scope, facts, *running[uid]))

        first = scope.leaders | scope.proven
        polls = {uid: start(uid) for uid, (_, pod) in running.items() if pod.terminating or uid in first}
        await asyncio.gather(*(poll for uid, poll in polls.items() if uid in scope.leaders))
        polls.update({uid: start(uid) for uid in running if uid not in polls})
        reports.update(await _keyed(polls))
    return reports


async def _poll_listed(members: Members, scope: Scope, facts: Facts, ensemble: Ensemble, pod: Pod) -> MemberReport:
    """Poll a pod that was just listed. First contact with a hung server takes seconds, so that is cut short."""
    is_suspect = not pod.ready and any(other.ready for other in facts.members_pods(ensemble))
    try:
        async with asyncio.timeout(NOT_READY_TIMEOUT if is_suspect else None):
            return await _poll(members, scope, ensemble, pod)
    except TimeoutError:
        error = f"not Ready, and no answer in {NOT_READY_TIMEOUT:g} s"
        return MemberReport(pod.key, facts.at, Mode.UNKNOWN, error=error, took=NOT_READY_TIMEOUT)


async def _poll(members: Members, scope: Scope, ensemble: Ensemble, pod: Pod) -> MemberReport:
    """Gates want the details of all who stay: which voters each counts, and whom the leader has synced."""
    detail = scope.sessions or scope.count_znodes or (scope.decide and not pod.terminating)
    return await members.poll(ensemble, pod, LEAVING_TIMEOUT if pod.terminating else POLL_TIMEOUT, detail=detail)


async def _sync_all(members: Members, scope: Scope, facts: Facts, unresponsive: Reports) -> frozenset[str]:
    uids = scope.sync - unresponsive.keys()
    wanted = [(e, p) for e in scope.ensembles for p in facts.members_pods(e) if p.uid in uids]
    replies = await asyncio.gather(*(members.synced_read(e, p, SYNC_TIMEOUT) for e, p in wanted))
    return frozenset(
        pod.uid for (_, pod), reply in zip(wanted, replies, strict=True) if isinstance(reply, Answer) and reply.value
    )


async def _sessions(members: Members, scope: Scope, facts: Facts) -> dict[str, MemberSessions]:
    if not scope.sessions:
        return {}
    there = [(e, p) for e in scope.ensembles for p in facts.members_pods(e) if _has_responded(facts.reports[p.uid])]
    return await _keyed({pod.uid: members.sessions(ensemble, pod, POLL_TIMEOUT) for ensemble, pod in there})


async def _data_dirs(members: Members, scope: Scope, facts: Facts) -> dict[str, DataDirs]:
    """Look up the data directories of the members on the scope's nodes, or of all members if it names no node."""
    lookups: dict[str, Awaitable[DataDirs]] = {}
    for ensemble in scope.ensembles if scope.decide else ():
        pods = facts.members_pods(ensemble)
        serving = [pod for pod in pods if facts.reports[pod.uid].mode.serving and not pod.terminating]
        for pod in (pod for pod in pods if not scope.nodes or pod.node in scope.nodes):
            # A member that is down cannot be asked, but a pod from the same template uses the same paths.
            twins = (other for other in serving if (other.owner, other.revision) == (pod.owner, pod.revision))
            source = pod if pod in serving else next(twins, None) if pod.owner is not None else None
            if source is not None:
                lookups[pod.uid] = members.data_dirs(ensemble, source)
    return await _keyed(lookups)


async def _configs(
    members: Members, scope: Scope, facts: Facts, unresponsive: Reports
) -> dict[EnsembleKey, Reading[EnsembleConfig]]:
    if not scope.decide or not scope.counts:
        return {}
    return await _keyed({e.key: _config(members, scope, facts, e, unresponsive) for e in scope.ensembles})


async def _config(
    members: Members, scope: Scope, facts: Facts, ensemble: Ensemble, unresponsive: Reports
) -> Reading[EnsembleConfig]:
    what = f"configuration of {ensemble.name}"
    running = [p for p in facts.members_pods(ensemble) if p.phase == "Running" and not p.terminating]
    responsive = [pod for pod in running if pod.uid not in unresponsive]
    if running and not responsive:
        return Reading(facts.at, None, f"{what} can't be read: {unresponsive[running[0].uid].error}")
    # The one that led last, then the ready ones: the first that answers decides.
    responsive.sort(key=lambda pod: (pod.uid not in scope.leaders, not pod.ready))
    return await _read(members.config(ensemble, responsive), what)
