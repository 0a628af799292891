"""`zktui status`: every ensemble, its quorum, members and budgets, once."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING

from zktui.cli.handlers.diagnosis import add_causes
from zktui.cli.handlers.output import TextColumn, say, say_json, table, warn
from zktui.core.cache.view import ClusterView, EnsembleView, SourceState
from zktui.core.deltas import SourceKind
from zktui.core.discovery import remote_voters
from zktui.core.interfaces import Success
from zktui.core.kube.objects import DisruptionBudget, Node
from zktui.core.zookeeper.quorum import QuorumHealth, is_conclusive, resolve_voter_view
from zktui.core.zookeeper.separate_data import describe_separate_data, describe_separate_servers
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
from zktui.util.text import format_age, join_names, sanitize

if TYPE_CHECKING:
    from zktui.cli.handlers.status_explain import Evidence
    from zktui.maintenance.model.run import JsonValue

    Document = dict[str, JsonValue]

SETTLE = 10.0
"""Seconds to wait for the first answers of every member."""
LISTED = 30.0
"""Seconds to wait for the API server's: where it has too much to do, it asks for patience."""

LEADERLESS = 3.0
"""Seconds more while some follow and nobody says that it leads: an election, or a leader that serves no clients."""
RENEWED = 5.0
"""Seconds more for new answers where some have expired: on a slow line that happens while the membership is read."""
STALLED = 1.5
"""Seconds from which on a question that did not reach its member has timed out."""
TLS_ATTEMPTS = 3
"""How many timeouts a member gets that may be slow over TLS, before it is reported as not answering."""


async def status(session: Session, output: str = "text", *, explain: bool = False) -> int:
    """Print the status and return the exit code: 0 quorum everywhere, 3 not or not known, 4 not permitted.

    Raises ZktuiError when there is no ensemble to speak of.
    """
    answered: set[str] = set()

    def asked(view: ClusterView) -> bool:
        answered.update(_answering(view))
        return settled(view)

    await settle(session, "what is missing is shown as unknown", asked)
    await _retry_slow_members(session)
    with suppress(TimeoutError):
        await session.store.wait_for(_led, LEADERLESS)
    evidence = await _evidence(session) if explain else None
    view = await add_causes(session, await current(session, answered))
    if not view.ensembles:
        if evidence is not None:
            _say(view, session, output, evidence)
        raise nothing_found(session)
    denied = [f.error for f in view.sources.values() if f.state is SourceState.DENIED]
    denied += [why for ensemble in view.ensembles if (why := await _no_way(session, ensemble))]
    _say(view, session, output, evidence)
    for why in dict.fromkeys(denied):
        warn(f"Not permitted: {sanitize(why)}")
    if denied:
        return EXIT_FORBIDDEN
    lost = view.list_stale_sources()
    for why in dict.fromkeys(view.sources[kind].error for kind in lost):
        kinds = join_names([kind.value for kind in lost if view.sources[kind].error == why])
        warn(f"Information about {kinds} is old or missing: {sanitize(why)}. Try again.")
    healthy = all(e.quorum.health is QuorumHealth.QUORUM for e in view.ensembles)
    return EXIT_OK if healthy and not lost else EXIT_BLOCKED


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
        await session.store.wait_for(is_finished, SETTLE)


def _may_be_slow_tls(member: Member, ensemble: EnsembleView) -> bool:
    """Return whether the member timed out, and no answer from its ensemble has ruled out TLS."""
    report = member.report
    if (
        report.mode not in (ServerMode.UNREACHABLE, ServerMode.UNKNOWN)
        or report.duration < STALLED
        or not member.pod.ready
    ):
        return False
    reports = [other.report for other in ensemble.members]
    return any(other.tls_only for other in reports) or not any(other.source for other in reports)


async def _evidence(session: Session) -> Evidence:
    from zktui.cli.handlers.status_explain import gather  # noqa: PLC0415  # a plain status does not pay for it

    return await gather(session)


def _say(view: ClusterView, session: Session, output: str, evidence: Evidence | None) -> None:
    if output == "json":
        more: Document = {"workloads": evidence.documents(view)} if evidence is not None else {}
        say_json(document(view, session) | more, indent=2)
    else:
        say(_text(view, session) + (f"\n\n{evidence.text(view)}" if evidence is not None else ""))


async def _no_way(session: Session, ensemble: EnsembleView) -> str:
    """The server's words, where members could not be asked since this user may not reach them; else empty."""
    refused = [member.report.error for member in ensemble.members if _refused(member)]
    if not refused:
        return ""
    namespace = ensemble.ensemble.namespace
    replies = [await session.cluster.check_access(verb, "pods", namespace, "portforward") for verb in ("get", "create")]
    return refused[0] if any(isinstance(reply, Success) and not reply.value for reply in replies) else ""


def _refused(member: Member) -> bool:
    """The question did not get as far as the member, for a reason that is not its own."""
    return member.report.mode is ServerMode.UNKNOWN and bool(member.report.error)


async def settle(session: Session, otherwise: str = "", ready: Callable[[ClusterView], bool] | None = None) -> None:
    """Wait until everybody has spoken; anyone who has not in time is told about, and what comes of that."""
    try:
        await session.store.wait_for(lambda view: view.is_settled(session.clock.now()), LISTED)
        await session.store.wait_for(ready or settled, SETTLE)
    except TimeoutError:
        warn(f"Not everything answered in time{'; ' if otherwise else ''}{otherwise}.")


async def current(session: Session, answered: Iterable[str] = ()) -> ClusterView:
    """A view with news of every member that has answered before; if none comes in time, the view as it is.

    `answered`: UIDs of pods that did so earlier, and may be out of reach for a moment.
    """
    wanted = set(answered)

    def renewed(view: ClusterView) -> bool:
        wanted.update(_answering(view))
        if not view.is_settled(session.clock.now()):
            return False
        if not wanted:  # the first questions may all have met one stall; a refusal comes at once
            return not any(_refused(m) and m.report.duration >= STALLED for e in view.ensembles for m in e.members)
        return settled(view) and all(
            is_conclusive(m.report, view.at) for e in view.ensembles for m in e.members if m.pod.uid in wanted
        )

    with suppress(TimeoutError):  # a list may have been answered, and its watch told to come back later
        await session.store.wait_for(lambda view: view.is_settled(session.clock.now()), LISTED)
    session.store.rebuild_view()  # the kept view judges ages as of the last change
    try:
        return await session.store.wait_for(renewed, RENEWED)
    except TimeoutError:
        return session.store.rebuild_view()


def _answering(view: ClusterView) -> set[str]:
    return {
        m.pod.uid
        for e in view.ensembles
        for m in e.members
        if m.report.mode not in (ServerMode.UNREACHABLE, ServerMode.UNKNOWN)
    }


def settled(view: ClusterView) -> bool:
    """Every source has spoken, and every running member has been asked once."""
    if not view.is_loaded or SourceKind.OTHER_PODS not in view.sources or view.unresolved_groups:
        return False
    return all(_asked(ensemble) for ensemble in view.ensembles)


def _led(view: ClusterView) -> bool:
    """No member follows without a leader."""
    roles = ({m.role for m in e.members} for e in view.ensembles if e.quorum.health is not QuorumHealth.QUORUM)
    return not any({ServerMode.FOLLOWER, ServerMode.LOOKING} <= each for each in roles)


def _asked(ensemble: EnsembleView) -> bool:
    running = [m for m in ensemble.members if m.pod.phase == "Running" and not m.pod.is_terminating]
    if any(m.report.mode is ServerMode.UNKNOWN and not m.report.error for m in running):
        return False
    if all(_refused(member) for member in running):
        return True  # nobody can tell the configuration either
    if ensemble.config is None and not ensemble.config_error:
        return False
    config = ensemble.config
    serving = (m for m in running if m.role.is_serving)  # anyone who is down is not waited for
    if ensemble.config_pending:  # of one of its owners' servers, where others have told
        return not any(serving)
    return config is None or not any(resolve_voter_view(member, config).pending for member in serving)


def nothing_found(session: Session) -> ZktuiError:
    """Why there is no ensemble to speak of: not permitted, no answer, or nothing that runs ZooKeeper."""
    context = session.context.context
    for freshness in session.store.get_view().sources.values():
        if freshness.state is SourceState.DENIED:
            return NotPermittedError(
                f"{sanitize(freshness.error)}.", "Ask for a role that allows it, or try another --namespace."
            )
        if freshness.state is SourceState.STALE and freshness.last_seen_at == float("-inf"):
            hint = f"Nothing was changed. Check context {context}, or choose another with --context."
            return ConnectionFailedError(
                f"The API server does not list the objects: {sanitize(freshness.error)}.", hint
            )
    where = "any namespace" if session.settings.all_namespaces else f"namespace {session.context.namespace}"
    named = f' named "{session.settings.ensemble}"' if session.settings.ensemble else ""
    return NoEnsembleError(
        f"No ZooKeeper ensemble{named} was found in {where} of context {context}.",
        "Look elsewhere with --namespace or --all-namespaces; zktui status --explain shows what was left out, and why.",
    )


def document(view: ClusterView, session: Session) -> Document:
    """The JSON document of `zktui status -o json`; its keys are stable."""
    return {
        "apiVersion": "zktui/v1",
        "kind": "Status",
        "context": session.context.context,
        "ensembles": [_ensemble(e, view) for e in view.ensembles],
        "nodes": [_node(node) for node in view.nodes] if find_list_failure(view, SourceKind.NODES) is None else None,
        "stale": [kind.value for kind in view.list_stale_sources()],
    }


def _ensemble(view: EnsembleView, whole: ClusterView) -> Document:
    quorum = view.quorum
    pods, budgets = (find_list_failure(whole, kind) is None for kind in (SourceKind.PODS, SourceKind.BUDGETS))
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
        "warnings": [warning] if (warning := describe_separate_data(view.members)) else [],
        "leader": quorum.leader or None,
        "members": [_member(m, view.config) for m in view.members] if pods else None,
        "creationFailures": [{"name": name, "message": cause} for name, cause in view.creation_failures],
        "budgets": [_budget(b) for b in view.budgets] if pods and budgets else None,
    }


def _member(member: Member, config: EnsembleConfig | None) -> Document:
    pod, report = member.pod, member.report
    counts = resolve_voter_view(member, config).voters if config is not None else None
    return {
        "pod": pod.name,
        "uid": pod.uid,
        "node": pod.node or None,
        "role": report.mode.value,
        "myid": member.myid,
        "countsVoters": [*sorted(counts)] if counts else None,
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


def _budget(budget: DisruptionBudget) -> Document:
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


def _node(node: Node) -> Document:
    return {"name": node.name, "uid": node.uid, "ready": node.ready, "unschedulable": node.unschedulable}


def _text(view: ClusterView, session: Session) -> str:
    blocks = [_ensemble_text(e, view) for e in view.ensembles]
    return "\n\n".join([f"context {sanitize(session.context.context)}", *blocks])


def _ensemble_text(view: EnsembleView, whole: ClusterView) -> str:
    lines = [f"{sanitize(view.ensemble.namespace)}/{sanitize(view.ensemble.name)}   {_format_headline(view)}"]
    pods, budgets = find_list_failure(whole, SourceKind.PODS), find_list_failure(whole, SourceKind.BUDGETS)
    lines.append(_format_members(view.members, whole) if pods is None else "? which members it has is not known")
    if refused := next((member.report.error for member in view.members if _refused(member)), ""):
        lines.append(f"? who serves is not known: {sanitize(refused)}")
    if warning := describe_separate_data(view.members):
        lines.append(f"! {sanitize(warning)}")
    lines += notes(view.members)
    lines += [f"! {sanitize(name)} cannot be created: {cause}" for name, cause in view.creation_failures]
    lines += [f"! {sanitize(words)}" for words in remote_voters.describe_remote_voters(view.remote_voters)]
    if view.voter_conflicts:
        lines.append(f"! members count different voters: {'; '.join(map(sanitize, view.voter_conflicts))}")
    said_wrong = dict.fromkeys(wrong for member in view.members for wrong in member.pod.override.errors)
    lines += [f"! {sanitize(wrong)}" for wrong in said_wrong]
    for budget in view.budgets:
        counts = f"({budget.current_healthy} healthy, {budget.desired_healthy} needed, {budget.expected_pods} expected)"
        lines.append(f"budget {sanitize(budget.name)} allows {budget.disruptions_allowed} {counts}")
    if pods is not None or budgets is not None:
        lines.append("? which budgets cover its members is not known")
    elif not view.budgets:
        lines.append("no budget covers its members: the server would grant every eviction")
    if find_list_failure(whole, SourceKind.NODES) is not None:
        lines.append("? which of the nodes are cordoned is not known")
    return "\n".join(lines)


def _format_headline(view: EnsembleView) -> str:
    """Format the health and the count of voters. A voter whose state is unknown is never counted as down."""
    quorum = view.quorum
    if describe_separate_servers(view.members):
        return f"{quorum.health.value}, separate standalone servers"
    voters = {server.myid for server in view.config.voters} if view.config is not None else set[int]()
    members = (*view.members, *(remote.member for remote in view.remote_voters if remote.member is not None))
    unknown = len({member.myid for member in members if member.role is ServerMode.UNKNOWN} & voters)
    if not quorum.voters:
        counted = "voters not known"
    elif quorum.health is QuorumHealth.UNKNOWN:
        counted = f"{quorum.voters} voters"
    elif unknown and not quorum.serving:
        counted = f"{quorum.voters} voters ({unknown} unknown)"
    else:
        counted = f"{quorum.serving}/{quorum.voters} voters serve" + (f" ({unknown} unknown)" if unknown else "")
    leader = f", leader {quorum.leader}" if quorum.leader else ""
    return sanitize(f"{quorum.health.value}, {counted}, {quorum.describe()}{leader}")


def notes(members: Sequence[Member]) -> list[str]:
    """What is unusual about how members serve clients, each once, with who tells of them."""
    found: dict[str, list[str]] = {}
    for member in members:
        if note := member.report.note:
            is_usual_source = member.report.source in ("", "srvr") and not member.report.tls_only
            text = note if is_usual_source else f"{note}, by {member.report.source}"
            found.setdefault(text, []).append(member.pod.name)
    everyone = len(members)
    return [
        f"! {'' if len(names) == everyone else f'{join_names(names)}: '}{sanitize(note)}"
        for note, names in found.items()
    ]


def _format_members(members: Sequence[Member], view: ClusterView) -> str:
    nodes = {node.name: node for node in view.nodes}

    def format_node(member: Member) -> str:
        node = nodes.get(member.pod.node)
        return (member.pod.node or "-") + (" (cordoned)" if node is not None and node.unschedulable else "")

    def format_pod_age(member: Member) -> str:
        return "-" if member.pod.created_at is None else format_age(view.timestamp - member.pod.created_at)

    return table(
        members,
        TextColumn("MEMBER", lambda member: member.pod.name),
        TextColumn("ROLE", lambda member: member.report.mode.value),
        TextColumn("ID", lambda member: _or_dash(member.myid), align_right=True),
        TextColumn("NODE", format_node),
        TextColumn("READY", lambda member: "yes" if member.pod.ready else member.pod.status),
        TextColumn("ZXID", lambda member: _or_dash(member.report.zxid)),
        TextColumn("LAG", lambda member: _or_dash(member.lag), align_right=True),
        TextColumn("CONNS", lambda member: _or_dash(member.report.connections), align_right=True),
        TextColumn("RST", lambda member: str(member.pod.restarts), align_right=True),
        TextColumn("AGE", format_pod_age),
    )


def _or_dash(value: object | None) -> str:
    return "-" if value is None else str(value)
