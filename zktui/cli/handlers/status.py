"""`zktui status`: print the quorum, members and PDBs of every ensemble once."""

import asyncio
import sys
from collections.abc import Sequence
from contextlib import suppress

from zktui.cli.handlers.output import echo, echo_json, warn
from zktui.cli.handlers.select_ensemble import build_no_ensemble_error, describe_keepers
from zktui.cli.handlers.status_json import build_status_document
from zktui.cli.handlers.status_text import format_status
from zktui.cli.handlers.sync import sync_or_warn
from zktui.core.cache.view import ClusterView, EnsembleView, SourceState
from zktui.core.diagnosis.diagnose import Diagnosis
from zktui.core.interfaces import Success
from zktui.core.zookeeper.quorum import QuorumHealth
from zktui.core.zookeeper.types import Member, ServerMode
from zktui.monitoring.quick_diagnosis import NamespaceFacts, read_diagnosis, read_early
from zktui.readers.load.client_count import recount_clients
from zktui.readers.waits import (
    FIRST_POLL_TIMEOUT,
    STALL_THRESHOLD,
    find_responding_uids,
    has_responded,
    has_transport_error,
    is_synced,
    wait_for_fresh_view,
)
from zktui.session import Session
from zktui.util.errors import (
    EXIT_BLOCKED,
    EXIT_FORBIDDEN,
    EXIT_OK,
)
from zktui.util.structs import replace
from zktui.util.text import join_names, sanitize
lazy from zktui.cli.handlers.status_explain import DetectionReport, read_detection_report
lazy from zktui.safety.journal.event import JsonValue

type JsonObject = dict[str, JsonValue]


LEADER_TIMEOUT = 3.0
"""Extra seconds to wait while there are followers but no leader. See `_is_leader_settled`."""
TLS_ATTEMPTS = 3
"""The number of timeouts allowed for a member that may be slow over TLS, before it is reported as unresponsive."""


async def run_status(session: Session, output: str = "text", *, explain: bool = False) -> int:
    """Print the status and return the exit code. Raises ZktuiError if there is no ensemble.

    The code is 0 if every ensemble has a quorum, 3 if one has none or is unknown, and 4 if a permission is missing.
    """
    early_read = asyncio.create_task(read_early(session))
    try:
        responded = await _wait_for_members(session)
        explanation = await _read_explanation(session) if explain else None
        view = await _recount_clients(session, await wait_for_fresh_view(session.store, session.clock, responded))
        early = await early_read if view.ensembles else NamespaceFacts()
    finally:
        early_read.cancel()
    # A script may call `status` all the time, and must not cause an exec each time.
    diagnosis = await read_diagnosis(session, view, early, may_exec=sys.stdout.isatty())

    if not view.ensembles:
        if explanation is not None:
            _print_status(view, diagnosis, session, output, explanation)
        raise await build_no_ensemble_error(session)

    denied = await _list_permission_errors(session, view)
    _print_status(view, diagnosis, session, output, explanation)
    if explanation is None and (keepers := describe_keepers(session)):
        warn(keepers)
    return _report_failed_reads(view, denied)


async def _wait_for_members(session: Session) -> set[str]:
    """Wait for the lists and the first polls, and return the UIDs of the members that have responded."""
    responded: set[str] = set()

    def is_ready(view: ClusterView) -> bool:
        responded.update(find_responding_uids(view))
        return is_synced(view)

    await sync_or_warn(session, "missing data is shown as unknown", is_ready)
    await _retry_slow_members(session)
    with suppress(TimeoutError):
        await session.store.wait_for(_is_leader_settled, LEADER_TIMEOUT)
    return responded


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
    has_timed_out = not has_responded(member) and member.report.duration >= STALL_THRESHOLD
    if not has_timed_out or not member.pod.ready:
        return False
    reports = [other.report for other in ensemble.members]
    return any(other.tls_only for other in reports) or not any(other.source for other in reports)


async def _read_explanation(session: Session) -> DetectionReport:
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
    errors = [member.report.error for member in ensemble_view.members if has_transport_error(member)]
    if not errors:
        return ""
    namespace = ensemble_view.ensemble.namespace
    replies = [await session.cluster.check_access(verb, "pods", namespace, "portforward") for verb in ("get", "create")]
    return errors[0] if any(isinstance(reply, Success) and not reply.value for reply in replies) else ""


def _is_leader_settled(view: ClusterView) -> bool:
    """Return False while an ensemble without a known quorum has a follower, and its leader may still show.

    That is so during an election, and while a leader that the request did not reach is checked through a follower.
    """
    for ensemble in view.ensembles:
        if ensemble.quorum.health is QuorumHealth.QUORUM:
            continue
        roles = {member.role for member in ensemble.members}
        may_be_unreached = ServerMode.LEADER not in roles and any(map(has_transport_error, ensemble.members))
        is_being_checked = may_be_unreached and ensemble.quorum.health is QuorumHealth.UNKNOWN
        if ServerMode.FOLLOWER in roles and (ServerMode.LOOKING in roles or is_being_checked):
            return False
    return True
