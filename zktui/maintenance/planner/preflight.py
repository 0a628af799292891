"""What a review says about an ensemble and its members, apart from where the members land."""

from __future__ import annotations

from collections.abc import Iterator

from zktui.core.discovery.remote_voters import allow_for_unseen_voters
from zktui.core.kube.objects import Pod
from zktui.core.kube.pdb import find_pod_budgets
from zktui.core.zookeeper.quorum import QuorumHealth, describe_voter_conflicts, is_indispensable
from zktui.core.zookeeper.separate_data import describe_separate_servers
from zktui.core.zookeeper.types import Ensemble, Member
from zktui.maintenance.gates import data_loss
from zktui.maintenance.gates.foreign_disruptions import candidates, strangers
from zktui.maintenance.gates.recovery import missing_before, next_revision
from zktui.maintenance.gates.remediations import discard_offer, limit_in_words
from zktui.maintenance.gates.rollout_in_progress import update_finding
from zktui.maintenance.model.run import Action, ActionKind, Finding, Level, Needs, Options
from zktui.maintenance.snapshot.cluster_snapshot import Facts
from zktui.maintenance.snapshot.member_queries import POLL_TIMEOUT
from zktui.maintenance.snapshot.recreation import remaking_findings

SNAPSHOT_RATE = 20_000_000
"""Bytes a second at which a member is taken to receive a snapshot from the leader: a cautious network and disk."""


def ensemble_findings(facts: Facts, ensemble: Ensemble, options: Options, *, moves: bool = True) -> Iterator[Finding]:
    """What speaks against touching this ensemble at all, and what the person should know. `moves`: a member has to."""
    name = f"{ensemble.namespace}/{ensemble.name}"
    yield from _quorum_findings(facts, ensemble, options, name)
    yield from (found for crew in ensemble.parts if (found := update_finding(facts, ensemble, crew)) is not None)
    yield from remaking_findings(ensemble)
    for namespace in sorted({part.namespace for part in ensemble.parts}):
        yield from _budget_findings(facts, ensemble, namespace, moves=moves)
    pods = facts.members_pods(ensemble)
    for term in (pods[0].spec if pods else ensemble.statefulset.template).anti_affinity:
        if pods and not any(term.selector is not None and term.selector.matches(p.labels) for p in pods):
            text = f"{name}: its anti-affinity ({term.selector}) does not match its own pods, so it separates nothing"
            yield Finding(Level.WARN, text, "make the selector match the pods' labels", "anti-affinity")
    for pod in pods:
        action = discard_offer(pod, facts)
        if action is not None:
            text = f"{pod.name} waits for a volume that is tied to a node that does not exist any more"
            yield Finding(Level.WARN, text, action.text, "lost-volume", action=action)
    for reason in strangers(facts, ensemble, frozenset()):
        yield Finding(Level.WARN, f"{name}: {reason.text}", "wait until it is over", "stranger")
    for reason in candidates(facts, (pod.node for pod in pods)):
        if reason.code == "candidate":
            remedy = "--keep-node while it is held"
            yield Finding(Level.INFO, f"{name}: {reason.text}", remedy, reason.code, needs=Needs.OPTION)
        else:
            yield Finding(Level.INFO, f"{name}: {reason.text}", code=reason.code)
    lease = facts.leases.get(ensemble.namespace)
    if lease is not None and lease.value is not None and lease.value.holder:
        text = f"{lease.value.holder} holds the lease {ensemble.namespace}/{lease.value.name}"
        yield Finding(Level.WARN, f"{text}: a run waits until it ends", code="lease")
    elif lease is not None and lease.denied:
        yield Finding(
            Level.STOP, lease.why, "permission to get leases.coordination.k8s.io", "permission", needs=Needs.RIGHT
        )


def _moment(facts: Facts) -> float:
    """The survey's own, as of which evidence is judged: a review is no decision to evict, every gate reads again."""
    return max((report.at for report in facts.reports.values()), default=facts.at)


def worth_another_look(facts: Facts, ensemble: Ensemble) -> bool:
    """A member that took too long to answer, let the others' answers grow old, or had not told yet what it counts, may
    answer in time now. AdminServer's first answer takes seconds, and so does a file in a container far away."""
    told = facts.configs.get(ensemble.key)
    if told is not None and (told.value.has_pending_views if told.value is not None else told.pending):
        return True
    now = _moment(facts)
    mine = [facts.reports[pod.uid] for pod in facts.members_pods(ensemble) if pod.uid in facts.reports]
    late = any(
        report.duration >= POLL_TIMEOUT or (report.mode.is_serving and not report.is_fresh(now)) for report in mine
    )
    return late and facts.quorum(ensemble, now).health is not QuorumHealth.QUORUM


def _quorum_findings(facts: Facts, ensemble: Ensemble, options: Options, name: str) -> Iterator[Finding]:
    config = facts.configs.get(ensemble.key)
    quorum = facts.quorum(ensemble, _moment(facts))
    members = facts.members(ensemble)
    quorum = allow_for_unseen_voters(quorum, ensemble, members, facts.config(ensemble), _moment(facts))
    if quorum.health is QuorumHealth.UNKNOWN:
        why = config.why if config is not None and config.value is None else quorum.reason
        why = describe_separate_servers(members) or why
        yield Finding(Level.STOP, f"{name}: quorum is not known: {why}", code="quorum-unknown")
        return
    if quorum.health is QuorumHealth.NO_QUORUM:
        text = f"{name} has no quorum now: {quorum.reason}"
        yield Finding(Level.STOP, text, "restore it first, before evicting any member", "no-quorum")
    differing = describe_voter_conflicts(facts.members(ensemble), facts.config(ensemble))
    if differing:
        text = f"{name}: its members count different voters: {'; '.join(differing)}"
        yield Finding(
            Level.WARN, text, "each reads its configuration again when it is moved or restarted", "counts-differ"
        )
    if quorum.voters in (1, 2) and quorum.weighted is None:
        text = f"{name} has {quorum.voters} voter{'s'[: quorum.voters - 1]}: any eviction is an outage, 5 to 40 s each"
        level = Level.WARN if options.accept_outage else Level.STOP
        yield Finding(level, text, "" if options.accept_outage else "--accept-outage", "outage", needs=Needs.OPTION)
    elif quorum.health is QuorumHealth.QUORUM and quorum.serving < quorum.voters:
        text = f"{name}: {quorum.serving} of {quorum.voters} voters serve ({quorum.describe()})"
        yield Finding(Level.WARN, text, "the others serve", "degraded")


def _budget_findings(facts: Facts, ensemble: Ensemble, namespace: str, *, moves: bool) -> Iterator[Finding]:
    name = f"{namespace}/{next(part for part in (ensemble, *ensemble.parts) if part.namespace == namespace).name}"
    listed = facts.budgets_in(namespace)
    if listed.value is None:
        yield Finding(Level.STOP, listed.why, code="budgets-unknown")
        return
    pods = [pod for pod in facts.members_pods(ensemble) if pod.namespace == namespace]
    covering = {b.name: b for p in pods for b in find_pod_budgets(p, listed.value)}
    if pods and not covering:
        text = f"{name}: no budget covers it, so the server grants every eviction to everyone"
        what = f"a PodDisruptionBudget with {limit_in_words(ensemble)} for {name}"
        action = Action(ActionKind.CREATE_BUDGET, name, f"make {what}")
        yield Finding(Level.WARN, text, f"--acknowledge no-budget; or {what}", "no-budget", True, action, Needs.OPTION)
    for budget in covering.values():
        if budget.error:
            text = f"{budget.name} allows no disruption: {budget.error}"
            unblock = f"give {budget.name} minAvailable as a number: that counts pods, whatever their controller"
            yield Finding(Level.STOP if moves else Level.WARN, text, unblock, "budget-closed")
            continue
        if budget.unhealthy_policy == "AlwaysAllow":
            text = f"{budget.name} allows the eviction of every pod that is not Ready (AlwaysAllow)"
            yield Finding(Level.WARN, text, "unhealthyPodEvictionPolicy: IfHealthyBudget", "always-allow")
        if budget.is_current and budget.expected_pods and budget.desired_healthy >= budget.expected_pods:
            needs = f"needs {budget.desired_healthy} of {budget.expected_pods}"
            text = f"{name}: its budget {budget.name} never allows a disruption ({needs})"
            unblock = f"give {budget.name} {limit_in_words(ensemble)}"
            yield Finding(Level.STOP if moves else Level.WARN, text, unblock, "budget-closed")


def member_findings(facts: Facts, ensemble: Ensemble, member: Member, options: Options) -> Iterator[Finding]:
    """What its gates will ask for before this member goes."""
    pod, config = member.pod, facts.config(ensemble)
    if config is not None and config.is_hierarchical and is_indispensable(config, member.myid):
        text = f"by groups and weights there is no quorum without {pod.name}: its eviction is an outage, 5 to 40 s"
        level = Level.WARN if options.accept_outage else Level.STOP
        yield Finding(level, text, "" if options.accept_outage else "--accept-outage", "outage", needs=Needs.OPTION)
    crew = ensemble.get_owner_group(pod)
    owner = facts.statefulset(crew).value
    if owner is not None:
        missing = missing_before(owner, [p for p in facts.members_pods(ensemble) if crew.owns(p)], pod)
        if missing:
            yield Finding(Level.WARN, missing, "the lower ordinals become Ready", "ordered")
        revision = next_revision(owner, pod)
        if pod.revision and revision and pod.revision != revision:
            text = f"this drain will also upgrade it: revision {pod.revision}, it comes back as {revision}"
            yield Finding(Level.WARN, text, f"type {pod.name} when its gate asks", "upgrade")
    yield from _data_size(ensemble, member, pod)


def data_findings(
    facts: Facts, ensemble: Ensemble, pod: Pod, options: Options, *, leaves_node: bool
) -> Iterator[Finding]:
    """Report what the eviction does to the member's data."""
    volatile = data_loss.find_volatile_data(facts, ensemble, pod, leaves_node=leaves_node)
    loss = data_loss.check_data_loss(facts, ensemble, pod, options.acknowledged, leaves_node=leaves_node)
    if loss is not None and loss.level is Level.STOP and data_loss.is_loss_accepted(facts, ensemble, pod, options):
        yield Finding(Level.WARN, f"{loss.text} (accepted by --delete-emptydir-data)", code="emptydir-data")
    elif loss is not None:
        yield loss
    elif volatile:
        text = f"{data_loss.describe_dirs(volatile)}: its data is lost with the pod"
        asks = ensemble.get_owner_group(pod).controller is None and data_loss.is_on_scratch_volume(volatile)
        unblock = f"type {pod.name} when its gate asks" if asks else "it is evicted only while all others serve"
        yield Finding(Level.WARN, text, unblock, "emptydir-data")
    elif unknown := data_loss.check_data_dirs_known(facts, ensemble, pod):
        yield unknown


def _data_size(ensemble: Ensemble, member: Member, pod: Pod) -> Iterator[Finding]:
    """A member that must fetch a snapshot has initLimit ticks for it, or never joins."""
    size = member.report.detail.data_bytes if member.report.detail is not None else None
    limit = ensemble.init_limit * ensemble.tick_time / 1000
    if size is not None and size / SNAPSHOT_RATE > limit:
        text = f"{pod.name} holds {size / 1e6:.0f} MB: a full snapshot may take longer than initLimit's {limit:.0f} s"
        yield Finding(Level.WARN, text, "a larger initLimit", "init-limit")


def permission_findings(facts: Facts) -> Iterator[Finding]:
    for words, reading in facts.permissions.items():
        if reading.value is False:
            yield Finding(Level.STOP, f"not permitted: {words}", "ask for a role that allows it", "permission")
        elif reading.value is None:
            yield Finding(Level.WARN, f"whether you may {words} is not known: {reading.why}", code="permission-unknown")


# --- client sessions --------------------------------------------------------------------------------------------------


CLIENT_GAP = 4.0
"""Seconds until a client of a moved member is served again, as kazoo clients were seen (3.7 to 4.1 s): most of it a
dead pod's address and the client's own back-off."""


def shortest_timeout(facts: Facts, ensemble: Ensemble) -> tuple[float, bool]:
    """Seconds of the shortest session timeout, and whether a session was seen that has it (`cons`).

    Where `cons` is closed it is the least that can be negotiated: minSessionTimeout as `conf`, the command or the
    environment tells it, by default 2 x tickTime (ZooKeeper Administrator's Guide).
    """
    told = [facts.sessions[p.uid] for p in facts.members_pods(ensemble) if p.uid in facts.sessions]
    seen = [s.shortest_timeout for s in told if s.shortest_timeout is not None]
    if seen:
        return min(seen) / 1000, True
    least = [s.min_timeout for s in told if s.min_timeout is not None and s.min_timeout > 0]
    configured = ensemble.min_session_timeout or 2 * ensemble.tick_time
    return min(least, default=configured) / 1000, False


def session_findings(facts: Facts, ensemble: Ensemble) -> Iterator[Finding]:
    timeout, seen = shortest_timeout(facts, ensemble)
    if timeout < CLIENT_GAP:
        name = f"{ensemble.namespace}/{ensemble.name}"
        what = (
            f"sessions with a timeout of {timeout:g} s are open" if seen else f"sessions may time out in {timeout:g} s"
        )
        text = (
            f"{name}: {what}, and a client of a moved member is away for about {CLIENT_GAP:g} s: its ephemeral znodes"
        )
        yield Finding(Level.WARN, f"{text} would be deleted", "longer session timeouts", "session-timeout")
