"""`zktui status`: print the quorum, members and PDBs of every ensemble once."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING

from zktui.cli.handlers.output import TextColumn, echo, echo_json, format_table, warn
from zktui.core.advice import command_hints
from zktui.core.advice.crowding import SPREAD_ACTION
from zktui.core.cache.view import ClusterView, EnsembleView, SourceState
from zktui.core.diagnosis import voter_list
from zktui.core.diagnosis.quorum_loss import advise_on_quorum_loss
from zktui.core.discovery import remote_voters
from zktui.core.discovery.detect import runs_keeper
from zktui.core.discovery.workloads import detect_ensemble
from zktui.core.inspection.client_count import recount_clients
from zktui.core.interfaces import Success
from zktui.core.interfaces.deltas import SourceKind
from zktui.core.kube.objects import DisruptionBudget, Node
from zktui.core.zookeeper.log_quote import iter_quote_blocks
from zktui.core.zookeeper.quorum import QuorumHealth, find_voters_without_pod, is_conclusive, resolve_voter_view
from zktui.core.zookeeper.standalone import describe_separate_data, describe_separate_servers
from zktui.core.zookeeper.types import EnsembleConfig, Member, ServerMode
from zktui.maintenance.model.read_errors import find_list_failure
from zktui.session import Session
from zktui.util.errors import (
    EXIT_BLOCKED,
    EXIT_FORBIDDEN,
    EXIT_OK,
    ConnectionFailedError,
    NoEnsembleError,
    NotPermittedError,
    ZktuiError,
)
from zktui.util.structs import replace
from zktui.util.text import format_age, join_names, sanitize, summarize_names

if TYPE_CHECKING:
    from zktui.cli.handlers.status_explain import DetectionReport
    from zktui.maintenance.model.run import JsonValue

    JsonObject = dict[str, JsonValue]

FIRST_POLL_TIMEOUT = 10.0
"""Seconds to wait for the first response of every member."""
LIST_TIMEOUT = 30.0
"""Seconds to wait for the API server's lists. An overloaded server asks its clients to retry later."""

LEADER_TIMEOUT = 3.0
"""Extra seconds to wait while there are followers but no leader (an election, or a leader that serves no clients)."""
REFRESH_TIMEOUT = 5.0
"""Extra seconds to wait for fresh reports. On a slow connection, reports expire while the membership is read."""
STALL_THRESHOLD = 1.5
"""Seconds after which a request that did not reach its member counts as timed out."""
TLS_ATTEMPTS = 3
"""The number of timeouts allowed for a member that may be slow over TLS, before it is reported as unresponsive."""


async def run_status(session: Session, output: str = "text", *, explain: bool = False) -> int:
    """Print the status and return the exit code. Raises ZktuiError if there is no ensemble.

    The code is 0 if every ensemble has a quorum, 3 if one has none or is unknown, and 4 if a permission is missing.
    """
    responded: set[str] = set()

    def is_ready(view: ClusterView) -> bool:
        responded.update(_find_responding_uids(view))
        return is_synced(view)

    await wait_for_sync(session, "missing data is shown as unknown", is_ready)
    await _retry_slow_members(session)
    with suppress(TimeoutError):
        await session.store.wait_for(_is_leader_settled, LEADER_TIMEOUT)

    explanation = await _read_explanation(session) if explain else None
    view = await _add_causes(session, await wait_for_fresh_view(session, responded))
    view = await _recount_clients(session, view)
    if not view.ensembles:
        if explanation is not None:
            _print_status(view, session, output, explanation)
        raise build_no_ensemble_error(session)

    denied = await _list_permission_errors(session, view)
    _print_status(view, session, output, explanation)
    if explanation is None and (keepers := _describe_keepers(session)):
        warn(keepers)
    return _report_problems(view, denied)


async def _list_permission_errors(session: Session, view: ClusterView) -> list[str]:
    errors = [source.error for source in view.sources.values() if source.state is SourceState.DENIED]
    for ensemble in view.ensembles:
        if error := await _find_permission_error(session, ensemble):
            errors.append(error)
    return errors


def _report_problems(view: ClusterView, denied: Sequence[str]) -> int:
    """Warn of denied requests or else of stale data, and return the exit code."""
    for reason in dict.fromkeys(denied):
        warn(f"Not permitted: {sanitize(reason)}")
    if denied:
        return EXIT_FORBIDDEN

    stale = view.list_stale_sources()
    for reason in dict.fromkeys(view.sources[kind].error for kind in stale):
        kinds = join_names([kind.label for kind in stale if view.sources[kind].error == reason])
        warn(f"Data on {kinds} is stale or missing: {sanitize(reason)}. Try again.")
    healthy = all(ensemble.quorum.health is QuorumHealth.QUORUM for ensemble in view.ensembles)
    return EXIT_OK if healthy and not stale else EXIT_BLOCKED


async def _recount_clients(session: Session, view: ClusterView) -> ClusterView:
    async def recount(ensemble_view: EnsembleView) -> EnsembleView:
        counts = (
            recount_clients(session.members, session.clock, ensemble_view.ensemble, m) for m in ensemble_view.members
        )
        reports = await asyncio.gather(*counts)
        members = (
            replace(member, report=report) for member, report in zip(ensemble_view.members, reports, strict=True)
        )
        return replace(ensemble_view, members=tuple(members))

    return replace(view, ensembles=tuple(await asyncio.gather(*map(recount, view.ensembles))))


async def _retry_slow_members(session: Session) -> None:
    """Wait for further attempts at members that timed out: a JVM's first TLS handshakes can take seconds."""
    timeouts: dict[str, set[float]] = {}

    def is_finished(view: ClusterView) -> bool:
        waiting = False
        for ensemble in view.ensembles:
            for member in ensemble.members:
                if _may_be_slow_tls(member, ensemble):
                    attempts = timeouts.setdefault(member.pod.uid, set())
                    attempts.add(member.report.at)
                    waiting |= len(attempts) < TLS_ATTEMPTS
                elif member.pod.uid in timeouts and member.role in (ServerMode.LEADER, ServerMode.FOLLOWER):
                    waiting |= ensemble.config is None  # Reading the membership timed out as well, and is repeated.
        return not waiting

    with suppress(TimeoutError):
        await session.store.wait_for(is_finished, FIRST_POLL_TIMEOUT)


def _may_be_slow_tls(member: Member, ensemble: EnsembleView) -> bool:
    """Return whether the member timed out, and no answer from its ensemble has ruled out TLS."""
    has_timed_out = not _has_responded(member) and member.report.duration >= STALL_THRESHOLD
    if not has_timed_out or not member.pod.ready:
        return False
    reports = [other.report for other in ensemble.members]
    return any(other.tls_only for other in reports) or not any(other.source for other in reports)


async def _read_explanation(session: Session) -> DetectionReport:
    from zktui.cli.handlers.status_explain import read_detection_report  # noqa: PLC0415  # only for --explain

    return await read_detection_report(session)


def _print_status(view: ClusterView, session: Session, output: str, explanation: DetectionReport | None) -> None:
    if output == "json":
        extra_fields: JsonObject = {"workloads": explanation.build_documents(view)} if explanation is not None else {}
        echo_json(build_status_document(view, session) | extra_fields, indent=2)
    else:
        text = _format_status(view, session)
        echo(text if explanation is None else f"{text}\n\n{explanation.format_text(view)}")


async def _find_permission_error(session: Session, ensemble_view: EnsembleView) -> str:
    """Return the server's error if members are unreachable because the user may not port-forward, otherwise ""."""
    errors = [member.report.error for member in ensemble_view.members if _has_transport_error(member)]
    if not errors:
        return ""
    namespace = ensemble_view.ensemble.namespace
    replies = [await session.cluster.check_access(verb, "pods", namespace, "portforward") for verb in ("get", "create")]
    return errors[0] if any(isinstance(reply, Success) and not reply.value for reply in replies) else ""


def _has_transport_error(member: Member) -> bool:
    """Return whether the request failed before it reached the member, for a reason outside the member."""
    return member.report.mode is ServerMode.UNKNOWN and bool(member.report.error)


def _has_stalled(member: Member) -> bool:
    return _has_transport_error(member) and member.report.duration >= STALL_THRESHOLD


def _has_responded(member: Member) -> bool:
    return member.report.mode not in (ServerMode.UNREACHABLE, ServerMode.UNKNOWN)


def _iter_members(ensembles: Iterable[EnsembleView]) -> Iterator[Member]:
    for ensemble in ensembles:
        yield from ensemble.members


async def wait_for_sync(
    session: Session, consequence: str = "", is_ready: Callable[[ClusterView], bool] | None = None
) -> None:
    """Wait until the view satisfies `is_ready` (by default `is_synced`). On a timeout, warn with `consequence`."""
    try:
        await session.store.wait_for(lambda view: view.is_settled(session.clock.now()), LIST_TIMEOUT)
        await session.store.wait_for(is_ready or is_synced, FIRST_POLL_TIMEOUT)
    except TimeoutError:
        suffix = f"; {consequence}" if consequence else ""
        warn(f"Some requests timed out{suffix}.")


async def wait_for_fresh_view(session: Session, responded: Iterable[str] = ()) -> ClusterView:
    """Return a view with a fresh report from every member that has responded, or the current view on a timeout.

    `responded` holds the UIDs of pods that responded earlier and may be briefly unreachable.
    """
    expected = set(responded)

    def is_refreshed(view: ClusterView) -> bool:
        expected.update(_find_responding_uids(view))
        if not view.is_settled(session.clock.now()):
            return False
        if not expected:  # one stall may have hit all the first requests, whereas a rejection is immediate
            return not any(_has_stalled(member) for member in _iter_members(view.ensembles))
        if not is_synced(view):
            return False
        members = _iter_members(view.polled_ensembles)
        return all(is_conclusive(member.report, view.at) for member in members if member.pod.uid in expected)

    with suppress(TimeoutError):  # a list may have succeeded while its watch was told to retry later
        await session.store.wait_for(lambda view: view.is_settled(session.clock.now()), LIST_TIMEOUT)
    session.store.rebuild_view()  # the cached view computes ages as of its last change
    try:
        return await session.store.wait_for(is_refreshed, REFRESH_TIMEOUT)
    except TimeoutError:
        return session.store.rebuild_view()


def _find_responding_uids(view: ClusterView) -> set[str]:
    return {member.pod.uid for member in _iter_members(view.polled_ensembles) if _has_responded(member)}


def is_synced(view: ClusterView) -> bool:
    """Return whether every source has reported, and every running member has been polled once."""
    if not view.is_loaded or SourceKind.OTHER_PODS not in view.sources or view.unresolved_groups:
        return False
    return all(_is_polled(ensemble) for ensemble in view.polled_ensembles)


def _is_leader_settled(view: ClusterView) -> bool:
    """Return False while an ensemble without a quorum has both a follower and a member looking for a leader."""
    for ensemble in view.ensembles:
        if ensemble.quorum.health is QuorumHealth.QUORUM:
            continue
        roles = {member.role for member in ensemble.members}
        if ServerMode.FOLLOWER in roles and ServerMode.LOOKING in roles:
            return False
    return True


def _is_polled(ensemble: EnsembleView) -> bool:
    running = [member for member in ensemble.members if member.pod.phase == "Running" and not member.pod.is_terminating]
    if any(member.report.mode is ServerMode.UNKNOWN and not member.report.error for member in running):
        return False
    is_late = any(map(_has_stalled, running))  # such a member may still report that its owner group is part of another
    if not is_late and all(_has_transport_error(member) for member in running):
        return True  # the configuration cannot be read either

    if ensemble.config is None and not ensemble.config_error:
        return False
    config = ensemble.config
    serving = (member for member in running if member.role.is_serving)  # members that are down are not waited for
    if ensemble.config_pending:  # one owner group's servers have not reported yet, although others have
        return not is_late and not any(serving)
    return config is None or not any(resolve_voter_view(member, config).pending for member in serving)


def build_no_ensemble_error(session: Session) -> ZktuiError:
    """Return the error that explains why no ensemble was found: no permission, no response, or no ZooKeeper."""
    context = session.context.name
    for freshness in session.store.get_view().sources.values():
        if freshness.state is SourceState.DENIED:
            return NotPermittedError(
                f"{sanitize(freshness.error)}.", "Ask for a role with this permission, or try another --namespace."
            )
        if freshness.state is SourceState.STALE and freshness.last_seen_at == float("-inf"):
            hint = f"Nothing was changed. Check context {context}, or choose another with --context."
            return ConnectionFailedError(f"Cannot list objects from the API server: {sanitize(freshness.error)}.", hint)

    settings = session.settings
    is_everywhere = settings.all_namespaces and not settings.namespace
    scope = "any namespace" if is_everywhere else f"namespace {session.context.namespace}"
    name = settings.ensemble or settings.statefulset
    named = f' named "{name}"' if name else ""
    command = command_hints.format_zktui("status", "--explain")
    hint = f"Try --namespace or --all-namespaces. To see why a workload was not detected, run {command}"
    return NoEnsembleError(
        f"No ZooKeeper ensemble{named} was found in {scope} of context {context}.", _describe_keepers(session) or hint
    )


def _describe_keepers(session: Session) -> str:
    others = (sts for sts in session.store.list_statefulsets() if detect_ensemble(sts) is None)
    names = sorted(f"{sts.namespace}/{sts.name}" for sts in others if runs_keeper(sts.template))
    return sanitize(f"ClickHouse Keeper is not supported: {summarize_names(names)}.") if names else ""


def build_status_document(view: ClusterView, session: Session) -> JsonObject:
    """Return the JSON document of `zktui status -o json`. Its keys are stable."""
    nodes_known = find_list_failure(view, SourceKind.NODES) is None
    return {
        "apiVersion": "zktui/v1",
        "kind": "Status",
        "context": session.context.name,
        "ensembles": [_build_ensemble_document(ensemble, view) for ensemble in view.ensembles],
        "nodes": [_build_node_document(node) for node in view.nodes] if nodes_known else None,
        "stale": [kind.value for kind in view.list_stale_sources()],
    }


def _build_ensemble_document(view: EnsembleView, cluster_view: ClusterView) -> JsonObject:
    quorum = view.quorum
    pods_known = find_list_failure(cluster_view, SourceKind.PODS) is None
    budgets_known = find_list_failure(cluster_view, SourceKind.BUDGETS) is None
    warnings = [describe_separate_data(view.members), *(f"{node.describe()}." for node in view.crowded_nodes)]
    if pods_known:
        warnings += _describe_voter_list(view)
    return {
        "namespace": view.ensemble.namespace,
        "name": view.ensemble.name,
        "uid": view.key.uid,
        "quorum": {
            "health": quorum.health.value,
            "voters": quorum.voters,
            "serving": quorum.serving,
            "majority": quorum.majority,
            "canLose": quorum.failure_tolerance,
            "mayGo": [*quorum.weighted.removable_ids] if quorum.weighted is not None else None,
            "epoch": quorum.epoch,
            "message": describe_separate_servers(view.members) or quorum.describe(),
        },
        "warnings": [*filter(None, warnings)],
        "leader": quorum.leader or None,
        "members": [_build_member_document(member, view.config) for member in view.members] if pods_known else None,
        "creationFailures": [{"name": name, "message": cause} for name, cause in view.creation_failures],
        "budgets": [_build_budget_document(budget) for budget in view.budgets]
        if pods_known and budgets_known
        else None,
    }


def _build_member_document(member: Member, config: EnsembleConfig | None) -> JsonObject:
    pod = member.pod
    report = member.report
    voters = resolve_voter_view(member, config).voters if config is not None else None
    return {
        "pod": pod.name,
        "uid": pod.uid,
        "node": pod.node or None,
        "role": report.mode.value,
        "myid": member.myid,
        "countsVoters": [*sorted(voters)] if voters else None,
        "ready": pod.ready,
        "status": pod.status,
        "restarts": pod.restarts,
        "zxid": None if report.zxid is None else f"0x{int(report.zxid):x}",
        "lag": member.lag,
        "connections": report.connections,
        "latencyMs": None if report.latency is None else report.latency[1],
        "version": report.version or None,
        "source": report.source or None,
        "message": report.error or None,
        "note": report.note or None,
    }


def _build_budget_document(budget: DisruptionBudget) -> JsonObject:
    return {
        "name": budget.name,
        "disruptionsAllowed": budget.disruptions_allowed,
        "currentHealthy": budget.current_healthy,
        "desiredHealthy": budget.desired_healthy,
        "expectedPods": budget.expected_pods,
        "minAvailable": budget.min_available or None,
        "maxUnavailable": budget.max_unavailable or None,
        "unhealthyPodEvictionPolicy": budget.unhealthy_policy,
        "current": budget.is_current,
    }


def _build_node_document(node: Node) -> JsonObject:
    return {"name": node.name, "uid": node.uid, "ready": node.ready, "unschedulable": node.unschedulable}


def _format_status(view: ClusterView, session: Session) -> str:
    blocks = [_format_ensemble(ensemble, view) for ensemble in view.ensembles]
    return "\n\n".join([f"context {sanitize(session.context.name)}", *blocks])


def _format_ensemble(view: EnsembleView, cluster_view: ClusterView) -> str:
    lines = [f"{sanitize(view.ensemble.namespace)}/{sanitize(view.ensemble.name)}   {format_quorum(view)}"]
    if advice := advise_on_quorum_loss(view, cluster_view):
        lines += [f"  {sanitize(line)}" for line in (*advice.sentences, f"$ {advice.command}")]

    pods_known = find_list_failure(cluster_view, SourceKind.PODS) is None
    lines.append(_format_members(view.members, cluster_view) if pods_known else "? Members unknown: cannot list pods")
    lines += _iter_member_warnings(view)
    if pods_known and advice is None:  # The advice names the voters without a pod.
        lines += [f"! {sanitize(warning)}" for warning in _describe_voter_list(view)]
    lines += _iter_membership_warnings(view)

    lines += [_format_budget(budget) for budget in view.budgets]
    if not pods_known or find_list_failure(cluster_view, SourceKind.BUDGETS) is not None:
        lines.append("? PDB unknown")
    elif not view.budgets:
        lines.append("! No PDB covers these members. A drain can break quorum.")

    if find_list_failure(cluster_view, SourceKind.NODES) is not None:
        lines.append("? Cordoned nodes unknown: cannot list nodes")
    return "\n".join(lines)


def _iter_member_warnings(view: EnsembleView) -> Iterator[str]:
    """Yield the lines about the state and the placement of the members."""
    transport_errors = [member.report.error for member in view.members if _has_transport_error(member)]
    if transport_errors:
        yield f"? Cannot query members: {sanitize(transport_errors[0])}"
    if warning := describe_separate_data(view.members):
        yield f"! {sanitize(warning)}"
    for crowded in view.crowded_nodes:
        command = crowded.format_command(command_hints.get_connection_flags())
        yield f"! {sanitize(crowded.describe())}. To {SPREAD_ACTION}:"
        yield f"  $ {sanitize(command)}"
    yield from format_notes(view.members)
    yield from _iter_quote_lines(view.members)


def _iter_membership_warnings(view: EnsembleView) -> Iterator[str]:
    """Yield the lines about missing pods, voters elsewhere, differing voter lists and invalid overrides."""
    for name, cause in view.creation_failures:
        yield f"! {sanitize(name)} cannot be created: {cause}"
    for message in remote_voters.describe_remote_voters(view.remote_voters):
        yield f"! {sanitize(message)}"
    if view.voter_conflicts:
        conflicts = "; ".join(map(sanitize, view.voter_conflicts))
        yield f"! Members have different voter lists: {conflicts}"
    override_errors = [error for member in view.members for error in member.pod.override.errors]
    for error in dict.fromkeys(override_errors):
        yield f"! {sanitize(error)}"


def _format_budget(budget: DisruptionBudget) -> str:
    counts = f"{budget.current_healthy} healthy, minimum {budget.desired_healthy}, {budget.expected_pods} expected"
    return f"PDB {sanitize(budget.name)} allows {budget.describe_allowed()} ({counts})"


def _describe_voter_list(view: EnsembleView) -> Iterator[str]:
    """Name the voters without a pod, and the servers in no voter list."""
    if names := _name_voters_without_pod(view):
        predicate = "are voters" if len(names) > 1 else "is a voter"
        warning = f"{join_names(names)} {predicate} without a pod in this ensemble."
        leftovers = voter_list.find_leftover_voters(view.ensemble, view.members, view.config)
        if leftovers and view.quorum.health is QuorumHealth.QUORUM:
            warning += f" Next: {voter_list.describe_removal(view.ensemble, leftovers)[0]}"
        yield warning

    for member in voter_list.find_unlisted_members(view.members, view.config):
        yield f"{member.pod.name} {voter_list.UNLISTED_STATE}."


def _name_voters_without_pod(view: EnsembleView) -> list[str]:
    """Return the pod or host names of the voters without a pod, except those that have a line of their own."""
    remote_ids = {voter.server.myid for voter in view.remote_voters}
    failed = {name for name, _ in view.creation_failures}
    names: list[str] = []
    for server in find_voters_without_pod(view.members, view.config):
        if server.myid in remote_ids:
            continue
        is_own = any(voter_list.is_group_host(group, server.host) for group in view.ensemble.parts)
        name = voter_list.get_pod_name(server.host) if is_own else server.host
        if name not in failed:
            names.append(name)
    return names


def format_quorum(view: EnsembleView) -> str:
    """Format the quorum state and the count of voters. A voter whose state is unknown is never counted as down."""
    quorum = view.quorum
    if describe_separate_servers(view.members):
        return "QUORUM UNKNOWN: separate standalone servers"

    count = _format_voter_count(view)
    leader = f", leader {quorum.leader}" if quorum.leader else ""
    if quorum.health is QuorumHealth.QUORUM:
        crowded = join_names((node.node for node in view.crowded_nodes), conjunction="or")
        exception = f", but not that of {crowded}" if view.crowded_nodes and quorum.failure_tolerance else ""
        return sanitize(f"Quorum: {count}{leader}; {quorum.describe()}{exception}")
    state = "NO QUORUM" if quorum.health is QuorumHealth.NO_QUORUM else "QUORUM UNKNOWN"
    return sanitize(f"{state}: {quorum.reason}; {count}{leader}")


def _format_voter_count(view: EnsembleView) -> str:
    quorum = view.quorum
    if not quorum.voters:
        return "voter count unknown"
    if quorum.health is QuorumHealth.UNKNOWN:
        return f"{quorum.voters} voters"

    unknown = _count_unknown_voters(view)
    if not unknown:
        return f"{quorum.serving}/{quorum.voters} up"
    if not quorum.serving:
        return f"{quorum.voters} voters ({unknown} unknown)"
    return f"{quorum.serving}/{quorum.voters} up ({unknown} unknown)"


def _count_unknown_voters(view: EnsembleView) -> int:
    if view.config is None:
        return 0
    remote_members = [remote.member for remote in view.remote_voters if remote.member is not None]
    unknown_ids = {member.myid for member in (*view.members, *remote_members) if member.is_unknown}
    voter_ids = {server.myid for server in view.config.voters}
    return len(unknown_ids & voter_ids)


def _iter_quote_lines(members: Sequence[Member]) -> Iterator[str]:
    quoted = [(member.pod.name, member.report.quote) for member in members if member.report.quote is not None]
    for heading, lines in iter_quote_blocks(quoted):
        yield f"! {sanitize(heading)}"
        yield from (f"  {line}" for line in lines)


def format_notes(members: Sequence[Member]) -> list[str]:
    """Format each distinct note on how members serve clients, with the members and the source that it comes from."""
    pods_by_note: dict[str, list[str]] = {}
    for member in members:
        note = member.report.note
        if note and member.report.quote is None:
            is_usual_source = member.report.source in ("", "srvr") and not member.report.tls_only
            text = note if is_usual_source else f"{note} (source: {member.report.source})"
            pods_by_note.setdefault(text, []).append(member.pod.name)

    lines: list[str] = []
    for note, names in pods_by_note.items():
        subject = "" if len(names) == len(members) else f"{join_names(names)}: "
        lines.append(f"! {subject}{sanitize(note)}")
    return lines


def _format_members(members: Sequence[Member], view: ClusterView) -> str:
    nodes = {node.name: node for node in view.nodes}

    def format_node(member: Member) -> str:
        node = nodes.get(member.pod.node)
        return (member.pod.node or "-") + (" (cordoned)" if node is not None and node.unschedulable else "")

    def format_pod_age(member: Member) -> str:
        return "-" if member.pod.created_at is None else format_age(view.timestamp - member.pod.created_at)

    return format_table(
        members,
        TextColumn("MEMBER", lambda member: member.pod.name),
        TextColumn("ROLE", lambda member: member.report.mode.label),
        TextColumn("ID", lambda member: _format_optional(member.myid), align_right=True),
        TextColumn("NODE", format_node),
        TextColumn("READY", _format_readiness),
        TextColumn("ZXID", lambda member: _format_optional(member.report.zxid)),
        TextColumn("LAG", lambda member: _format_optional(member.lag), align_right=True),
        TextColumn("CONNS", lambda member: _format_optional(member.report.connections), align_right=True),
        TextColumn("RST", lambda member: str(member.pod.restarts), align_right=True),
        TextColumn("AGE", format_pod_age),
    )


def _format_readiness(member: Member) -> str:
    if member.pod.ready:
        return "yes"
    return "no" if member.pod.status == "Running" else member.pod.status


def _format_optional(value: object | None) -> str:
    return "-" if value is None else str(value)


def _is_healthy(view: EnsembleView) -> bool:
    expected = max(view.ensemble.statefulset.replicas, view.quorum.voters)
    return sum(member.role.is_serving for member in view.members) == len(view.members) == expected


async def _add_causes(session: Session, view: ClusterView) -> ClusterView:
    """Return the view with the causes in members' notes and in `creation_failures`. Healthy members cost no request."""
    if find_list_failure(view, SourceKind.PODS) is not None or all(map(_is_healthy, view.ensembles)):
        return view
    from zktui.core.diagnosis.absences import (  # noqa: PLC0415 - keeps `status` fast
        CauseFinder,
        add_notes,
        find_absences,
    )

    finder = CauseFinder(session.logs, session.clock, session.objects, session.cluster)

    async def explain(ensemble_view: EnsembleView) -> EnsembleView:
        causes = await finder.explain_all(
            find_absences(ensemble_view.ensemble, ensemble_view.members, ensemble_view.config)
        )
        failures = tuple((entry.absence.name, entry.cause) for entry in causes if entry.absence.pod is None)
        return replace(ensemble_view, members=add_notes(ensemble_view.members, causes), creation_failures=failures)

    return replace(view, ensembles=tuple(await asyncio.gather(*map(explain, view.ensembles))))
