"""Reading what one decision needs, in parallel, fresh from the API server and from the members themselves.

A read that fails becomes an unknown reading with its reason, never an exception.
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterable
from itertools import islice

from msgspec import Struct
from msgspec.structs import replace

from zktui.core.discovery.workloads import detect_ensembles
from zktui.core.interfaces import Clock, KubeClient, MemberClient
from zktui.core.kube.objects import DisruptionBudget, Lease, Pod, StatefulSet
from zktui.core.zookeeper.leader_inference import has_hidden_leader, infer_leader
from zktui.core.zookeeper.types import Ensemble, MemberReport, Reports
from zktui.maintenance.model.run import LEASE_NAME
from zktui.maintenance.snapshot.capacity import AT_ONCE, Rooms, look_for_room
from zktui.maintenance.snapshot.cluster_snapshot import (
    Facts,
    OwnerKey,
    Pods,
    Reading,
    await_reading,
    gather_by_key,
    reading_of,
)
from zktui.maintenance.snapshot.member_queries import (
    has_responded,
    poll_member,
    poll_members,
    read_config,
    read_configs,
    read_data_dirs,
    read_sessions,
    sync_members,
)
from zktui.maintenance.snapshot.scope import Scope

MAX_DELAY = 0.8
"""Seconds by which an unresponsive member may delay a survey before everything else is read again."""
NODE_LEASE_NAMESPACE = "kube-node-lease"


class _Begun(Struct, frozen=True):
    """Questions that the last reading let foresee, and that were put at once, beside the one whether it still holds.

    Far from the API server, one round trip after another takes longer than evidence lasts.
    """

    polls: dict[str, asyncio.Task[MemberReport]]
    """By pod UID."""
    on_node: dict[str, asyncio.Task[Reading[Pods]]]
    unresponsive: Reports
    """Reports of the members that are not asked again."""


async def survey(
    cluster: KubeClient, members: MemberClient, clock: Clock, scope: Scope, last: Facts | None = None
) -> Facts:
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
    if now - facts.at <= MAX_DELAY or not any(map(has_responded, facts.reports.values())):
        return {}
    running = {pod.uid for pods in facts.pods.values() for pod in pods.value or () if pod.phase == "Running"}
    return {uid: report for uid, report in facts.reports.items() if uid in running and not has_responded(report)}


async def _read_all(
    cluster: KubeClient, members: MemberClient, clock: Clock, scope: Scope, last: Facts | None, unresponsive: Reports
) -> Facts:
    """Read everything once, without asking the `unresponsive` members.

    A first pass that an unresponsive member has delayed returns early, with only the pods and the reports.
    """
    begun, wall = clock.now(), clock.timestamp()
    early = _Begun({}, {}, unresponsive)
    async with asyncio.TaskGroup() as group:
        _foresee(group, cluster, members, scope, last, early)
        plain = group.create_task(_plain(cluster, scope, Facts(begun, wall)))
        pods = await gather_by_key({e.key: pods_of(cluster, e, waiting=scope.waits) for e in scope.ensembles})
        facts = Facts(begun, wall, pods=pods)
        objects = group.create_task(_objects(cluster, scope, facts, plain, early))
        synced = group.create_task(sync_members(members, scope, facts, unresponsive))
        configs = group.create_task(read_configs(members, scope, facts, unresponsive))
        facts = replace(facts, reports=await poll_members(members, scope, facts, early.polls, unresponsive))
        for poll in early.polls.values():  # Polls of pods that no longer exist are still pending.
            poll.cancel()
        if not unresponsive and _find_delaying_members(facts, clock.now()):
            for task in (plain, objects, synced, configs, *early.on_node.values()):
                task.cancel()
            return facts
        # These come after the polls, whose pre-dialled connections they would otherwise take.
        sessions = group.create_task(read_sessions(members, scope, facts))
        data_dirs = group.create_task(read_data_dirs(members, scope, facts))
    reports, told = facts.reports, configs.result()
    for ensemble in scope.ensembles:
        pods = facts.members_pods(ensemble)
        if ensemble.key not in told and has_hidden_leader(pods, reports):  # who leads is told by who else there is
            told[ensemble.key] = await read_config(members, scope, facts, ensemble, unresponsive)
        reports = infer_leader(pods, reports, told[ensemble.key].value if ensemble.key in told else None)
    return replace(
        objects.result(),
        reports=reports,
        synced=synced.result(),
        configs=told,
        sessions=sessions.result(),
        data_dirs=data_dirs.result(),
    )


def _foresee(
    group: asyncio.TaskGroup,
    cluster: KubeClient,
    members: MemberClient,
    scope: Scope,
    last: Facts | None,
    early: _Begun,
) -> None:
    """Members that need not be compared with their leader, and nodes that had room."""
    if last is None:
        return
    for ensemble in scope.ensembles:
        for pod in last.members_pods(ensemble) if ensemble.key in last.pods else ():
            if pod.phase == "Running" and pod.uid in (scope.leaders | scope.proven) - early.unresponsive.keys():
                early.polls[pod.uid] = group.create_task(poll_member(members, scope, ensemble, pod))
    again = (name for name in last.on_node if name not in scope.nodes) if scope.decide else ()
    for name in islice(again, AT_ONCE):
        early.on_node[name] = group.create_task(await_reading(cluster.list_pods_on_node(name), f"pods on {name}"))


async def pods_of(cluster: KubeClient, ensemble: Ensemble, *, waiting: bool = False) -> Reading[Pods]:
    """The pods of all its crews, and whatever else their selectors find. Unknown as soon as those of one crew are."""

    async def read(namespace: str, selector: str) -> Reading[Pods]:
        return reading_of(await cluster.list_pods(namespace, selector, allow_cached=waiting), "pods")

    selectors = dict.fromkeys((crew.namespace, str(crew.statefulset.selector or "")) for crew in ensemble.parts)
    found = await asyncio.gather(*(read(*selector) for selector in selectors))
    if len(found) == 1 or any(reading.value is None for reading in found):
        return next((reading for reading in found if reading.value is None), found[0])
    pods = {pod.uid: pod for reading in found for pod in reading.value or ()}
    return Reading(min(reading.at for reading in found), tuple(pods.values()), "")


def ensembles_in(facts: Facts) -> tuple[Ensemble, ...]:
    """Every ensemble among the StatefulSets that were read."""
    return detect_ensembles(s for listed in facts.statefulsets.values() for s in listed.value or ())


async def _plain(cluster: KubeClient, scope: Scope, facts: Facts) -> Facts:
    """What the API server can be asked without knowing the ensembles' pods."""
    async with asyncio.TaskGroup() as group:
        node = group.create_task(
            gather_by_key({n: await_reading(cluster.get_node(n), f"node {n}") for n in scope.nodes})
        )
        on_node = group.create_task(
            gather_by_key({n: await_reading(cluster.list_pods_on_node(n), f"pods on {n}") for n in scope.nodes})
        )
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


async def _node_lease(cluster: KubeClient, node: str) -> Reading[Lease]:
    if not node:
        return Reading()
    return await await_reading(cluster.get_lease(NODE_LEASE_NAMESPACE, node), f"Lease {NODE_LEASE_NAMESPACE}/{node}")


async def _objects(cluster: KubeClient, scope: Scope, facts: Facts, plain: asyncio.Task[Facts], early: _Begun) -> Facts:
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
    cluster: KubeClient, namespaces: Iterable[str], *, waiting: bool = False
) -> dict[str, Reading[tuple[DisruptionBudget, ...]]]:
    reads = {
        n: await_reading(cluster.list_budgets(n, allow_cached=waiting), f"budgets of {n}") for n in sorted(namespaces)
    }
    return await gather_by_key(reads)


async def _statefulsets(
    cluster: KubeClient, namespaces: Iterable[str], *, waiting: bool = False
) -> dict[str, Reading[tuple[StatefulSet, ...]]]:
    reads = {
        n: await_reading(cluster.list_statefulsets(n, allow_cached=waiting), f"StatefulSets of {n}")
        for n in sorted(namespaces)
    }
    return await gather_by_key(reads)


async def _decisive(cluster: KubeClient, namespaces: set[str], facts: Facts, *, waiting: bool) -> Facts:
    async with asyncio.TaskGroup() as group:
        sets = group.create_task(_statefulsets(cluster, namespaces, waiting=waiting))
        nodes = group.create_task(await_reading(cluster.list_nodes(), "nodes"))
        volumes = group.create_task(await_reading(cluster.list_volumes(), "volumes"))
        claims = group.create_task(
            gather_by_key({n: await_reading(cluster.list_claims(n), f"claims of {n}") for n in namespaces})
        )
        leases = group.create_task(
            gather_by_key(
                {n: await_reading(cluster.get_lease(n, LEASE_NAME), f"lease {n}/{LEASE_NAME}") for n in namespaces}
            )
        )
    return replace(
        facts,
        statefulsets=sets.result(),
        nodes=nodes.result(),
        volumes=volumes.result(),
        claims=claims.result(),
        leases=leases.result(),
    )


async def _room(cluster: KubeClient, scope: Scope, facts: Facts, begun: _Begun) -> Facts:
    """What it takes to tell where the members of the nodes at work can land."""
    listed = {(e.namespace, e.statefulset.selector): facts.pods[e.key] for e in scope.ensembles if not e.owner_groups}
    known = {(space, selector): read for (space, selector), read in listed.items() if selector is not None}
    leaving = {n: [p for e in scope.ensembles for p in facts.members_pods(e) if p.node == n] for n in scope.nodes}
    rooms = Rooms(cluster, leaving, begun.on_node, scope.hopeful, everywhere=scope.everywhere)
    return await look_for_room(rooms, replace(facts, labelled=known))


async def _room_for_others(cluster: KubeClient, scope: Scope, facts: Facts) -> Facts:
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
    claims = await gather_by_key(
        {n: await_reading(cluster.list_claims(n), f"claims of {n}") for n in sorted(namespaces)}
    )
    facts = replace(facts, claims={**facts.claims, **claims})
    return await look_for_room(Rooms(cluster, leaving, {}, everywhere=True), facts)


async def _sorting(cluster: KubeClient, scope: Scope, facts: Facts) -> Facts:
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
            gather_by_key(
                {
                    key: await_reading(
                        cluster.owner_exists(key.namespace, key.kind, owner.api_version, key.name), key.name
                    )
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


async def _permissions(cluster: KubeClient, scope: Scope, facts: Facts) -> dict[str, Reading[bool]]:
    """What a run will need, asked for by SelfSubjectAccessReview."""
    asked = {"patch nodes": cluster.check_access("patch", "nodes")}
    pods = {p.namespace for name in scope.nodes for p in facts.on_node[name].value or () if p.owner is not None}
    own = {part.namespace for e in scope.ensembles for part in e.parts}
    for namespace in sorted(pods | own):
        asked[f"create pods/eviction in {namespace}"] = cluster.check_access("create", "pods", namespace, "eviction")
    for namespace in sorted(own):
        for verb in ("create", "update"):
            words = f"{verb} leases.coordination.k8s.io in {namespace}"
            asked[words] = cluster.check_access(verb, "leases.coordination.k8s.io", namespace)
    return await gather_by_key({words: await_reading(reply, words) for words, reply in asked.items()})
