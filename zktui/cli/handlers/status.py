"""`zktui status`: print the quorum, members and PDBs of every ensemble once."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING

from zktui.cli.handlers.output import echo, echo_json, warn
from zktui.cli.handlers.status_json import build_status_document
from zktui.cli.handlers.status_text import format_status
from zktui.core.advice import command_hints
from zktui.core.cache.view import ClusterView, EnsembleView, SourceState
from zktui.core.diagnosis.diagnose import Diagnosis, diagnose_all
from zktui.core.discovery.detect import runs_keeper
from zktui.core.discovery.workloads import detect_ensemble
from zktui.core.interfaces import Success
from zktui.core.interfaces.deltas import SourceKind
from zktui.core.zookeeper.quorum import QuorumHealth, is_conclusive, resolve_voter_view
from zktui.core.zookeeper.types import Member, ServerMode
from zktui.monitoring.activity import Leases, read_activity, read_leases
from zktui.monitoring.member_lookups import MemberLookups
from zktui.monitoring.quick_health import read_quick_health
from zktui.readers.load.client_count import recount_clients
from zktui.readers.other_namespaces import MAX_LISTED, find_other_ensembles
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
from zktui.util.text import join_names, sanitize, summarize_names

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
    lease_read = asyncio.create_task(_read_leases_early(session))
    try:
        responded = await _wait_for_members(session)
        explanation = await _read_explanation(session) if explain else None
        view = await _recount_clients(session, await wait_for_fresh_view(session, responded))
        leases: Leases = await lease_read if view.ensembles else {}
    finally:
        lease_read.cancel()
    diagnosis = await _read_diagnosis(session, view, leases)

    if not view.ensembles:
        if explanation is not None:
            _print_status(view, diagnosis, session, output, explanation)
        raise await build_no_ensemble_error(session)

    denied = await _list_permission_errors(session, view)
    _print_status(view, diagnosis, session, output, explanation)
    if explanation is None and (keepers := _describe_keepers(session)):
        warn(keepers)
    return _report_failed_reads(view, denied)


async def _wait_for_members(session: Session) -> set[str]:
    """Wait for the lists and the first polls, and return the UIDs of the members that have responded."""
    responded: set[str] = set()

    def is_ready(view: ClusterView) -> bool:
        responded.update(_find_responding_uids(view))
        return is_synced(view)

    await wait_for_sync(session, "missing data is shown as unknown", is_ready)
    await _retry_slow_members(session)
    with suppress(TimeoutError):
        await session.store.wait_for(_is_leader_settled, LEADER_TIMEOUT)
    return responded


async def _read_leases_early(session: Session) -> Leases:
    """Read the Leases while the members are polled, so that they add no round trip."""
    with suppress(TimeoutError):
        await session.store.wait_for(lambda view: bool(view.ensembles), LIST_TIMEOUT)
    return await read_leases(session, _list_namespaces(session.store.get_view()))


async def _read_diagnosis(session: Session, view: ClusterView, early_leases: Leases) -> Diagnosis:
    late_leases = await read_leases(session, _list_namespaces(view) - early_leases.keys())
    lookups, healths = await asyncio.gather(MemberLookups(session).read(view), read_quick_health(session, view))
    activity = await read_activity(session, view, {**early_leases, **late_leases})
    return diagnose_all(view, lookups, activity, healths)


def _list_namespaces(view: ClusterView) -> set[str]:
    return {ensemble.key.namespace for ensemble in view.ensembles}


async def _list_permission_errors(session: Session, view: ClusterView) -> list[str]:
    errors = [source.error for source in view.sources.values() if source.state is SourceState.DENIED]
    for ensemble in view.ensembles:
        if error := await _find_permission_error(session, ensemble):
            errors.append(error)
    return errors


def _report_failed_reads(view: ClusterView, denied: Sequence[str]) -> int:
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


def _print_status(
    view: ClusterView, diagnosis: Diagnosis, session: Session, output: str, explanation: DetectionReport | None
) -> None:
    if output == "json":
        extra_fields: JsonObject = {"workloads": explanation.build_documents(view)} if explanation is not None else {}
        echo_json(build_status_document(view, diagnosis, session) | extra_fields, indent=2)
    else:
        text = format_status(view, diagnosis, session)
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
    return all(is_polled(ensemble) for ensemble in view.polled_ensembles)


def _is_leader_settled(view: ClusterView) -> bool:
    """Return False while an ensemble without a quorum has both a follower and a member looking for a leader."""
    for ensemble in view.ensembles:
        if ensemble.quorum.health is QuorumHealth.QUORUM:
            continue
        roles = {member.role for member in ensemble.members}
        if ServerMode.FOLLOWER in roles and ServerMode.LOOKING in roles:
            return False
    return True


def is_polled(ensemble: EnsembleView) -> bool:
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


async def build_no_ensemble_error(session: Session) -> ZktuiError:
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
    message = f"No ZooKeeper ensemble{named} was found in {scope} of context {context}."
    return NoEnsembleError(message, _describe_keepers(session) or await _describe_other_ensembles(session) or hint)


async def _describe_other_ensembles(session: Session) -> str | None:
    if session.settings.all_namespaces:
        return None
    keys = await find_other_ensembles(session.cluster, session.context.namespace)
    if not keys:
        return None
    names = summarize_names((f"{key.namespace}/{key.name}" for key in keys), MAX_LISTED)
    return sanitize(f"Other namespaces have {names}. Use --namespace, or --all-namespaces.")


def _describe_keepers(session: Session) -> str:
    others = (sts for sts in session.store.list_statefulsets() if detect_ensemble(sts) is None)
    names = sorted(f"{sts.namespace}/{sts.name}" for sts in others if runs_keeper(sts.template))
    return sanitize(f"ClickHouse Keeper is not supported: {summarize_names(names)}.") if names else ""
