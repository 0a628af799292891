"""Reads from the Leases which maintenances and rollouts are in progress or unfinished.

The maintenance code takes longer to import than a healthy `status` takes to run, so it is loaded only when needed.
"""

import asyncio
import json
from collections.abc import Iterable, Mapping
from contextlib import suppress

from zktui.core.cache.view import ClusterView
from zktui.core.diagnosis.facts import Activity, Maintenance, RolloutLease
from zktui.core.interfaces import Rejection, Success
from zktui.core.kube.objects import Lease
from zktui.safety.model.object_names import LEASE_NAME, RUN_ANNOTATION, STATE_ANNOTATION
from zktui.session import Session
lazy from zktui.maintenance.model.run import UnfinishedRun
lazy from zktui.maintenance.resume.document import get_owner, get_step_label, seems_active
lazy from zktui.safety.lease.holder import OperationKind, parse_holder, parse_operation_kind
lazy from zktui.safety.lease.run_header import RunStatus

READ_TIMEOUT = 5.0
"""The time limit in seconds for the Leases, and then again for the runs that they name."""

Leases = Mapping[str, Lease | None]
"""By namespace. None means that the read failed. A Lease that does not exist is an empty one."""


async def read_leases(session: Session, namespaces: Iterable[str]) -> Leases:
    leases: dict[str, Lease | None] = dict.fromkeys(namespaces)

    async def read(namespace: str) -> None:
        reply = await session.cluster.get_lease(namespace, LEASE_NAME)
        if isinstance(reply, Success):
            leases[namespace] = reply.value
        elif isinstance(reply, Rejection) and reply.is_not_found:
            leases[namespace] = Lease(namespace, LEASE_NAME)

    with suppress(TimeoutError):
        async with asyncio.timeout(READ_TIMEOUT):
            await asyncio.gather(*map(read, leases))
    return leases


async def read_activity(session: Session, view: ClusterView, leases: Leases) -> Activity:
    """Return the activity. Unless a Lease or a node shows a trace of a run, this makes no request."""
    has_cordon = any(node.unschedulable and RUN_ANNOTATION in node.annotations for node in view.nodes)
    runs: tuple[UnfinishedRun, ...] = ()
    if has_cordon or any(_may_have_open_run(lease) for lease in leases.values() if lease is not None):
        service = session.maintenance
        with suppress(TimeoutError):
            async with asyncio.timeout(READ_TIMEOUT):
                runs = await service.list_unfinished()

    now = session.clock.timestamp()
    return Activity(runs=tuple(summarize_run(run, now) for run in runs), rollouts=_describe_rollouts(view, leases, now))


async def read_rollouts(session: Session, view: ClusterView) -> Mapping[str, RolloutLease]:
    """Read the Lease of each namespace in which a rollout's partition holds a member back."""
    leases = await read_leases(session, list_held_namespaces(view))
    return _describe_rollouts(view, leases, session.clock.timestamp())


def list_held_namespaces(view: ClusterView) -> frozenset[str]:
    return frozenset(ensemble.key.namespace for ensemble in view.ensembles if ensemble.ensemble.statefulset.held_pods)


def _may_have_open_run(lease: Lease) -> bool:
    if RUN_ANNOTATION not in lease.annotations:
        return False
    if lease.holder:
        return True
    try:
        return json.loads(lease.annotations[STATE_ANNOTATION])["status"] not in ("done", "aborted", "failed")
    except ValueError, KeyError, TypeError, RecursionError:
        return False  # Without a holder or a record, only a cordon makes a run unfinished.


def _describe_rollouts(view: ClusterView, leases: Leases, now: float) -> Mapping[str, RolloutLease]:
    return {namespace: _describe_rollout(leases.get(namespace), now) for namespace in list_held_namespaces(view)}


def _describe_rollout(lease: Lease | None, now: float) -> RolloutLease:
    if lease is None or lease.is_expired(now):
        return RolloutLease(is_readable=lease is not None)
    is_rollout = parse_operation_kind(lease.holder) is OperationKind.ROLLOUT
    return RolloutLease(owner=parse_holder(lease.holder).identity if is_rollout else None)


def summarize_run(run: UnfinishedRun, now: float) -> Maintenance:
    is_paused = run.status is RunStatus.PAUSED
    current = next((node for node in run.nodes if not node.step.is_finished), None)
    state = None
    if current is not None:
        state = "paused" if is_paused else get_step_label(current.step)
        if len(run.nodes) > 1:
            state += f", node {run.nodes.index(current) + 1} of {len(run.nodes)}"

    members_down: set[tuple[str, str]] = set()
    for node in run.nodes:
        for entry in node.pods:
            if entry.member and entry.key.name in run.members_down:
                members_down.add((entry.key.namespace, entry.key.name))

    return Maintenance(
        run_id=run.run_id,
        namespace=run.namespace,
        owner=get_owner(run),
        is_active=seems_active(run, now),
        is_paused=is_paused,
        node=current.name if current is not None else None,
        state=state,
        cordoned=run.cordoned,
        ensembles=run.workloads,
        members_down=frozenset(members_down),
    )
