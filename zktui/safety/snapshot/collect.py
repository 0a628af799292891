"""Read the snapshot for one decision, in parallel, from the API server and from the members.

A failed read becomes an unknown observation with a reason, never an exception.
"""

import asyncio
import math
from collections.abc import Iterable
from itertools import islice

from msgspec import Struct

from zktui.core.discovery.workloads import detect_ensembles
from zktui.core.interfaces import Clock, KubeClient, MemberClient
from zktui.core.kube.objects import DisruptionBudget, Lease, Pod, StatefulSet
from zktui.core.zookeeper.leader_inference import has_hidden_leader, infer_leader
from zktui.core.zookeeper.types import Ensemble, MemberReport, Reports, ServerMode
from zktui.safety.model.object_names import LEASE_NAME
from zktui.safety.snapshot.capacity import (
    NODE_BATCH_SIZE,
    CapacitySearch,
    read_all_pods,
    read_capacity,
    read_pods_on_node,
    read_remaining_nodes,
    read_rivals,
)
from zktui.safety.snapshot.check_objects import read_check_objects
from zktui.safety.snapshot.cluster_snapshot import (
    ClusterSnapshot,
    Observation,
    OwnerKey,
    PodQuery,
    Pods,
    gather_by_key,
    observe,
    to_observation,
)
from zktui.safety.snapshot.comparisons import Comparisons, advance_comparisons, begin_due_comparisons
from zktui.safety.snapshot.dependencies import refresh_dependencies
from zktui.safety.snapshot.member_queries import (
    has_responded,
    poll_during,
    poll_member,
    poll_members,
    read_config,
    read_configs,
    read_data_dirs,
    read_sessions,
    sync_members,
)
from zktui.safety.snapshot.next_revision import assume_release, assume_template
from zktui.safety.snapshot.owner_labels import add_unselected_pods
from zktui.safety.snapshot.paths import list_due_in_scope, try_paths
from zktui.safety.snapshot.permissions import read_permissions
from zktui.safety.snapshot.restart_facts import STORAGE_MAX_AGE, RestartFacts, refresh_addresses, refresh_storage
from zktui.safety.snapshot.revisions import read_revisions
from zktui.safety.snapshot.scheduling.placement import may_preempt
from zktui.safety.snapshot.scope import CheckScope, SnapshotScope
from zktui.util.structs import replace

MAX_DELAY = 0.8
"""The seconds by which an unresponsive member may delay a snapshot before everything else is read again."""
LIST_ALL_SHARE = 0.1
"""The share of the cluster's nodes from which a review lists all pods, instead of those of each node."""
NODE_LEASE_NAMESPACE = "kube-node-lease"


class _Prefetch(Struct, frozen=True):
    """Requests that are predicted from the previous snapshot, and sent without waiting for the new pod list.

    With a distant API server, sequential round trips take longer than the evidence stays fresh.
    """

    polls: dict[str, asyncio.Task[MemberReport]]
    """The polls in progress, by pod UID."""
    pods_by_node: dict[str, asyncio.Task[Observation[Pods]]]
    unresponsive: Reports
    """The reports of the members that are not polled again."""


async def read_snapshot(
    cluster: KubeClient,
    members: MemberClient,
    clock: Clock,
    scope: SnapshotScope,
    previous: ClusterSnapshot | None = None,
) -> ClusterSnapshot:
    """Read everything in `scope`.

    Waiting for an unresponsive member would let all other evidence expire. If one causes a delay, its report is kept
    and everything else is read again without it. Everything is also read again after election paths were tried.
    `previous` selects what to prefetch. Only its restart facts, comparisons and revisions are in the result.
    """
    if not scope.compares_data:
        return await _read_with_facts(cluster, members, clock, scope, previous, polls=[])

    polls: list[Reports] = []
    comparisons: Comparisons = previous.comparisons if previous is not None else {}
    if previous is not None and any(comparison.is_open for comparison in comparisons.values()):
        advance = advance_comparisons(members, clock, scope, previous)
        comparisons = await poll_during(advance, members, clock, scope, previous, polls.append)
    snapshot = await _read_with_facts(cluster, members, clock, scope, previous, polls)
    return replace(snapshot, comparisons=begin_due_comparisons(scope, snapshot, comparisons))


async def _read_with_facts(
    cluster: KubeClient,
    members: MemberClient,
    clock: Clock,
    scope: SnapshotScope,
    previous: ClusterSnapshot | None,
    polls: list[Reports],
) -> ClusterSnapshot:
    """Read all but the comparisons. `polls` has the interim reports so far."""
    refresh = _refresh_facts(cluster, members, clock, scope, previous)  # first, because an exec can be slow
    if previous is not None and scope.storage_max_age is not None:
        refresh = poll_during(refresh, members, clock, scope, previous, polls.append)
    facts = await refresh
    snapshot = facts.add_to(await _read_responsive(cluster, members, clock, scope, previous))

    due = {ensemble.key: list_due_in_scope(scope, snapshot, ensemble, clock.now()) for ensemble in scope.ensembles}
    if not any(due.values()):
        return replace(snapshot, interim_reports=tuple(polls))

    paths = dict(snapshot.paths)
    polls.append(snapshot.reports)
    trials = (
        try_paths(members, clock, snapshot, ensemble, due[ensemble.key], moving_nodes=scope.moving_nodes)
        for ensemble in scope.ensembles
    )
    for results in await poll_during(asyncio.gather(*trials), members, clock, scope, snapshot, polls.append):
        paths |= results

    latest = await _read_responsive(cluster, members, clock, scope, snapshot)
    return replace(facts, paths=paths).add_to(replace(latest, interim_reports=tuple(polls)))


async def _read_responsive(
    cluster: KubeClient, members: MemberClient, clock: Clock, scope: SnapshotScope, previous: ClusterSnapshot | None
) -> ClusterSnapshot:
    """Read everything, and if members have delayed that, read it again without them."""
    snapshot = await _read_all(cluster, members, clock, scope, previous, unresponsive={})
    if unresponsive := _find_delaying_members(snapshot, clock.now()):
        hints = replace(snapshot, pods_by_node=previous.pods_by_node) if previous is not None else snapshot
        snapshot = await _read_all(cluster, members, clock, scope, hints, unresponsive)
    return snapshot


async def _refresh_facts(
    cluster: KubeClient, members: MemberClient, clock: Clock, scope: SnapshotScope, previous: ClusterSnapshot | None
) -> RestartFacts:
    known = previous or ClusterSnapshot(clock.now(), clock.timestamp())
    if scope.storage_max_age is None:
        return RestartFacts.from_snapshot(known)

    unlisted = {
        ensemble.key: read_ensemble_pods(cluster, ensemble)
        for ensemble in scope.ensembles
        if not known.get_member_pods(ensemble)
    }
    known = replace(known, pods={**known.pods, **await gather_by_key(unlisted)})
    if scope.decides_eviction:
        storage_max_age = math.inf
        dependency_max_age = 0.0
    else:
        storage_max_age = scope.storage_max_age
        dependency_max_age = min(storage_max_age, STORAGE_MAX_AGE)
    storage, dependencies, addresses = await asyncio.gather(
        refresh_storage(members, clock, known, scope.ensembles, storage_max_age),
        refresh_dependencies(cluster, clock, known, scope.ensembles, dependency_max_age),
        refresh_addresses(
            cluster, members, clock, known, scope.ensembles, dependency_max_age, script_retry_age=storage_max_age
        ),
    )
    return replace(addresses, storage=storage, paths=known.paths, dependencies=dependencies)


def _find_delaying_members(snapshot: ClusterSnapshot, now: float) -> dict[str, MemberReport]:
    """Return the reports of the members that did not respond, if they are what made the snapshot slow.

    A server that is still starting counts too while another one serves, because its first replies take seconds.
    """
    reports = snapshot.reports.values()
    is_any_responsive = any(map(has_responded, reports))
    is_any_frozen = any(report.has_timed_out for report in reports)
    if now - snapshot.at <= MAX_DELAY or not (is_any_responsive or is_any_frozen):
        return {}

    running: dict[str, Pod] = {}
    for pods in snapshot.pods.values():
        running.update((pod.uid, pod) for pod in pods.value or () if pod.phase == "Running")
    any_serves = any(report.mode.is_serving for report in reports)

    def may_delay(pod: Pod, report: MemberReport) -> bool:
        return not has_responded(report) or (any_serves and report.mode is ServerMode.LOOKING and not pod.ready)

    return {
        uid: report for uid, report in snapshot.reports.items() if uid in running and may_delay(running[uid], report)
    }


async def _read_all(
    cluster: KubeClient,
    members: MemberClient,
    clock: Clock,
    scope: SnapshotScope,
    previous: ClusterSnapshot | None,
    unresponsive: Reports,
) -> ClusterSnapshot:
    """Read everything once, without querying the `unresponsive` members.

    A first pass that an unresponsive member has delayed returns early, with only the pods and the reports.
    """
    started_at = clock.now()
    timestamp = clock.timestamp()
    prefetch = _Prefetch(polls={}, pods_by_node={}, unresponsive=unresponsive)
    async with asyncio.TaskGroup() as group:
        _start_prefetch(group, cluster, members, scope, previous, prefetch)
        known = ClusterSnapshot(started_at, timestamp, revisions=previous.revisions if previous is not None else {})
        base_objects = group.create_task(_read_base_objects(cluster, scope, known))
        pods = await gather_by_key(
            {
                ensemble.key: read_ensemble_pods(cluster, ensemble, allow_cached=scope.allows_cached)
                for ensemble in scope.ensembles
            }
        )
        snapshot = replace(known, pods=pods)

        objects = group.create_task(_read_objects(cluster, scope, snapshot, base_objects, prefetch))
        synced = group.create_task(sync_members(members, scope, snapshot, unresponsive))
        configs = group.create_task(read_configs(members, scope, snapshot, unresponsive))
        snapshot = replace(snapshot, reports=await poll_members(members, scope, snapshot, prefetch.polls, unresponsive))
        for poll in prefetch.polls.values():  # Polls of pods that no longer exist are still pending.
            poll.cancel()

        if not unresponsive and _find_delaying_members(snapshot, clock.now()):
            for task in (base_objects, objects, synced, configs, *prefetch.pods_by_node.values()):
                task.cancel()
            return snapshot

        # These come after the polls, whose pre-dialed connections they would otherwise take.
        sessions = group.create_task(read_sessions(members, scope, snapshot))
        data_dirs = group.create_task(read_data_dirs(members, scope, snapshot))

    reports = snapshot.reports
    known_configs = configs.result()
    for ensemble in scope.ensembles:
        pods = snapshot.get_member_pods(ensemble)
        if ensemble.key not in known_configs and has_hidden_leader(pods, reports):  # The membership reveals who leads.
            known_configs[ensemble.key] = await read_config(members, scope, snapshot, ensemble, unresponsive)
        config = known_configs[ensemble.key].value if ensemble.key in known_configs else None
        reports = infer_leader(pods, reports, config)

    return replace(
        objects.result(),
        reports=reports,
        synced=synced.result(),
        configs=known_configs,
        sessions=sessions.result(),
        data_dirs=data_dirs.result(),
    )


def _start_prefetch(
    group: asyncio.TaskGroup,
    cluster: KubeClient,
    members: MemberClient,
    scope: SnapshotScope,
    previous: ClusterSnapshot | None,
    prefetch: _Prefetch,
) -> None:
    """Start polling the members that need no zxid comparison with the leader, and read earlier candidate nodes."""
    if previous is None:
        return

    polled_early = (scope.leaders | scope.caught_up) - prefetch.unresponsive.keys()
    for ensemble in scope.ensembles:
        for pod in previous.get_member_pods(ensemble):
            if pod.phase == "Running" and pod.uid in polled_early:
                prefetch.polls[pod.uid] = group.create_task(poll_member(members, scope, ensemble, pod))

    if not scope.for_gates:
        return
    candidate_nodes = (name for name in previous.pods_by_node if name not in scope.nodes)
    for name in islice(candidate_nodes, NODE_BATCH_SIZE):
        prefetch.pods_by_node[name] = group.create_task(read_pods_on_node(cluster, name))


async def read_ensemble_pods(
    cluster: KubeClient, ensemble: Ensemble, *, allow_cached: bool = False
) -> Observation[Pods]:
    """Read the members, and any unrelated pods that match the selectors of the ensemble's owner groups.

    The result is unknown if the read fails for any group.
    """
    selected = await _read_selected_pods(cluster, ensemble, allow_cached=allow_cached)
    return await add_unselected_pods(cluster, ensemble, selected, allow_cached=allow_cached)


async def _read_selected_pods(cluster: KubeClient, ensemble: Ensemble, *, allow_cached: bool) -> Observation[Pods]:
    async def read(namespace: str, selector: str) -> Observation[Pods]:
        return to_observation(await cluster.list_pods(namespace, selector, allow_cached=allow_cached), "pods")

    selectors = dict.fromkeys((group.namespace, str(group.statefulset.selector or "")) for group in ensemble.parts)
    observations = await asyncio.gather(*(read(*selector) for selector in selectors))
    if len(observations) == 1:
        return observations[0]
    for observation in observations:
        if observation.value is None:
            return observation

    pods = {pod.uid: pod for observation in observations for pod in observation.value or ()}
    return Observation(min(observation.at for observation in observations), tuple(pods.values()), reason="")


def discover_ensembles(snapshot: ClusterSnapshot) -> tuple[Ensemble, ...]:
    """Return every ensemble among the snapshot's StatefulSets."""
    return detect_ensembles(
        statefulset for observation in snapshot.statefulsets.values() for statefulset in observation.value or ()
    )


async def _read_base_objects(cluster: KubeClient, scope: SnapshotScope, snapshot: ClusterSnapshot) -> ClusterSnapshot:
    """Read the objects that can be requested without knowing the ensembles' pods."""
    ensemble_namespaces = {part.namespace for ensemble in scope.ensembles for part in ensemble.parts}
    budget_namespaces = ensemble_namespaces | scope.namespaces
    statefulset_namespaces = ensemble_namespaces if scope.for_gates or scope.statefulsets else ()
    lists_nodes = scope.for_gates or scope.all_nodes

    async with asyncio.TaskGroup() as group:
        target_nodes = group.create_task(
            gather_by_key({name: observe(cluster.get_node(name), f"node {name}") for name in scope.nodes})
        )
        pods_by_node = group.create_task(_read_node_pods(cluster, scope))
        node_lease = group.create_task(_read_node_lease(cluster, scope.node_lease))
        budgets = group.create_task(_read_budgets(cluster, budget_namespaces, allow_cached=scope.allows_cached))
        statefulsets = group.create_task(
            _read_statefulsets(cluster, statefulset_namespaces, allow_cached=scope.allows_cached)
        )
        nodes = group.create_task(observe(cluster.list_nodes(), "nodes")) if lists_nodes else None
        gate_objects = None
        if scope.for_gates:
            gate_objects = group.create_task(_read_gate_objects(cluster, ensemble_namespaces, snapshot))

    return replace(
        gate_objects.result() if gate_objects is not None else snapshot,
        target_nodes=target_nodes.result(),
        pods_by_node=pods_by_node.result(),
        budgets=budgets.result(),
        node_lease=node_lease.result(),
        statefulsets=statefulsets.result(),
        nodes=nodes.result() if nodes is not None else snapshot.nodes,
    )


async def _read_node_pods(cluster: KubeClient, scope: SnapshotScope) -> dict[str, Observation[Pods]]:
    """Read the pods of the scope's nodes. For a large part of the cluster, one list of all pods costs less."""
    if len(scope.nodes) > NODE_BATCH_SIZE:
        nodes = (await observe(cluster.list_nodes(), "nodes")).value
        if nodes is not None and len(scope.nodes) >= LIST_ALL_SHARE * len(nodes):
            return await read_all_pods(cluster, scope.nodes)
    cached = not scope.uncached_node_pods
    return await gather_by_key(
        {name: observe(cluster.list_pods_on_node(name, allow_cached=cached), f"pods on {name}") for name in scope.nodes}
    )


async def _read_node_lease(cluster: KubeClient, node: str) -> Observation[Lease]:
    if not node:
        return Observation()
    return await observe(cluster.get_lease(NODE_LEASE_NAMESPACE, node), f"Lease {NODE_LEASE_NAMESPACE}/{node}")


async def _read_objects(
    cluster: KubeClient,
    scope: SnapshotScope,
    snapshot: ClusterSnapshot,
    base_objects: asyncio.Task[ClusterSnapshot],
    prefetch: _Prefetch,
) -> ClusterSnapshot:
    """Read everything that comes from the API server."""
    snapshot = replace(await base_objects, pods=snapshot.pods)
    if scope.for_gates:
        leaving = [pod for pod in snapshot.list_member_pods(scope.ensembles) if pod.node in scope.nodes]
        revisions = await read_revisions(cluster, _assume_next_revision(snapshot, scope), leaving)
        snapshot = replace(snapshot, revisions=revisions)

    capacity_task = None
    filter_task = None
    async with asyncio.TaskGroup() as group:
        if scope.for_gates:
            planned = _assume_next_revision(snapshot, scope)
            capacity_task = group.create_task(_read_member_capacity(cluster, scope, planned, prefetch))
        if scope.for_drain_filters:
            filter_task = group.create_task(_read_drain_filter_objects(cluster, scope, snapshot))

    if filter_task is not None:
        filter_objects = filter_task.result()
        snapshot = replace(
            snapshot,
            owners=filter_objects.owners,
            budgets=filter_objects.budgets,
            statefulsets=filter_objects.statefulsets,
        )
    if capacity_task is not None:
        capacity = capacity_task.result()
        snapshot = replace(
            snapshot,
            pods_by_node=capacity.pods_by_node,
            pods_by_query=capacity.pods_by_query,
            attach_limits=capacity.attach_limits,
        )

    if scope.exhaustive and scope.for_drain_filters:
        snapshot = await _read_other_capacity(cluster, scope, snapshot)
        snapshot = await read_remaining_nodes(cluster, snapshot)
    if scope.permissions_for is not None:
        permissions = await read_permissions(cluster, scope, snapshot, scope.permissions_for)
        snapshot = replace(snapshot, permissions=permissions)
    if scope.checks != CheckScope():
        snapshot = await read_check_objects(cluster, scope, snapshot)
    return snapshot


def _assume_next_revision(snapshot: ClusterSnapshot, scope: SnapshotScope) -> ClusterSnapshot:
    if scope.next_revision is None:
        return snapshot
    (ensemble,) = scope.ensembles
    return assume_release(assume_template(snapshot, ensemble, scope.next_revision.template), ensemble)


async def _read_budgets(
    cluster: KubeClient, namespaces: Iterable[str], *, allow_cached: bool = False
) -> dict[str, Observation[tuple[DisruptionBudget, ...]]]:
    reads = {
        namespace: observe(cluster.list_budgets(namespace, allow_cached=allow_cached), f"PDBs in {namespace}")
        for namespace in sorted(namespaces)
    }
    return await gather_by_key(reads)


async def _read_statefulsets(
    cluster: KubeClient, namespaces: Iterable[str], *, allow_cached: bool = False
) -> dict[str, Observation[tuple[StatefulSet, ...]]]:
    reads = {
        namespace: observe(
            cluster.list_statefulsets(namespace, allow_cached=allow_cached), f"StatefulSets in {namespace}"
        )
        for namespace in sorted(namespaces)
    }
    return await gather_by_key(reads)


async def _read_gate_objects(cluster: KubeClient, namespaces: set[str], snapshot: ClusterSnapshot) -> ClusterSnapshot:
    async with asyncio.TaskGroup() as group:
        volumes = group.create_task(observe(cluster.list_volumes(), "PersistentVolumes"))
        claim_reads = {
            namespace: observe(cluster.list_claims(namespace), f"PVCs in {namespace}") for namespace in namespaces
        }
        claims = group.create_task(gather_by_key(claim_reads))
        lease_reads = {
            namespace: observe(cluster.get_lease(namespace, LEASE_NAME), f"Lease {namespace}/{LEASE_NAME}")
            for namespace in namespaces
        }
        leases = group.create_task(gather_by_key(lease_reads))
    return replace(snapshot, volumes=volumes.result(), claims=claims.result(), leases=leases.result())


async def _read_member_capacity(
    cluster: KubeClient, scope: SnapshotScope, snapshot: ClusterSnapshot, prefetch: _Prefetch
) -> ClusterSnapshot:
    """Read what is needed to find where the members on the target nodes can be scheduled."""
    # The members' affinity rules usually select the ensemble's own pods, which have just been read.
    pods_by_query: dict[PodQuery, Observation[Pods]] = {}
    for ensemble in scope.ensembles:
        selector = ensemble.statefulset.selector
        if not ensemble.owner_groups and selector is not None:
            pods_by_query[ensemble.namespace, selector] = snapshot.pods[ensemble.key]

    members = snapshot.list_member_pods(scope.ensembles)
    leaving = {node: [pod for pod in members if pod.node == node] for node in scope.nodes}
    search = CapacitySearch(cluster, leaving, prefetch.pods_by_node, scope.preferred_nodes, exhaustive=scope.exhaustive)
    snapshot = await read_capacity(search, replace(snapshot, pods_by_query=pods_by_query))
    return await read_rivals(search, snapshot)


async def _read_other_capacity(cluster: KubeClient, scope: SnapshotScope, snapshot: ClusterSnapshot) -> ClusterSnapshot:
    """Search for capacity for other pods that can preempt a member, or that share a node and a PDB and can deadlock."""
    leaving: dict[str, list[Pod]] = {}
    members = snapshot.list_member_pods(scope.ensembles)
    budgets = [budget for observation in snapshot.budgets.values() for budget in observation.value or ()]
    for node in scope.nodes:
        pods = snapshot.pods_by_node[node].value or ()
        if urgent := [pod for pod in pods if may_preempt(pod, members)]:
            leaving[node] = urgent
        for budget in budgets:
            covered = [pod for pod in pods if budget.covers(pod)]
            others = [pod for pod in covered if not any(ensemble.owns(pod) for ensemble in scope.ensembles)]
            if others and len(covered) > 1:
                leaving.setdefault(node, []).extend(others)
    if not leaving:
        return snapshot

    claim_namespaces = {pod.namespace for pods in leaving.values() for pod in pods if pod.spec.claims}
    unread = claim_namespaces - snapshot.claims.keys()
    claims = await gather_by_key(
        {namespace: observe(cluster.list_claims(namespace), f"PVCs in {namespace}") for namespace in sorted(unread)}
    )
    snapshot = replace(snapshot, claims={**snapshot.claims, **claims})
    return await read_capacity(CapacitySearch(cluster, leaving, prefetched={}, exhaustive=True), snapshot)


async def _read_drain_filter_objects(
    cluster: KubeClient, scope: SnapshotScope, snapshot: ClusterSnapshot
) -> ClusterSnapshot:
    pods = [pod for name in scope.nodes for pod in snapshot.pods_by_node[name].value or ()]
    statefulset_namespaces = {
        pod.namespace for pod in pods if pod.owner is not None and pod.owner.kind == "StatefulSet"
    }
    daemonsets = {
        OwnerKey(pod.namespace, pod.owner.kind, pod.owner.name): pod.owner
        for pod in pods
        if pod.owner is not None and pod.owner.kind == "DaemonSet"
    }

    async with asyncio.TaskGroup() as group:
        # Never use the cache. The review finds its ensembles here, and a lagging watch would hide a new one.
        statefulsets = group.create_task(
            _read_statefulsets(cluster, statefulset_namespaces - snapshot.statefulsets.keys())
        )
        unread = {pod.namespace for pod in pods} - snapshot.budgets.keys()
        budgets = group.create_task(_read_budgets(cluster, unread, allow_cached=scope.allows_cached))
        owner_reads = {
            key: observe(cluster.object_exists(key.namespace, key.kind, owner.api_version, key.name), key.name)
            for key, owner in daemonsets.items()
        }
        owners = group.create_task(gather_by_key(owner_reads))

    return replace(
        snapshot,
        statefulsets={**snapshot.statefulsets, **statefulsets.result()},
        budgets={**snapshot.budgets, **budgets.result()},
        owners=owners.result(),
    )
