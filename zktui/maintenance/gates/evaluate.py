"""The conditions before one member may go: pure functions from fresh facts to a gate with its evidence.

Complete on `srvr` alone. Evidence older than 2 s is unknown, and unknown is no: such a gate waits. The rules and where
they come from are in docs/maintenance.md; each function names its own.
"""

from __future__ import annotations

from collections.abc import Mapping

from msgspec import Struct
from msgspec.structs import replace

from zktui.core.kube.objects import Lease, Pod, PodKey
from zktui.core.kube.pdb import EvictionAllowance, predict_eviction
from zktui.core.zookeeper.quorum import (
    QuorumHealth,
    check_removal,
    compute_max_margin_without,
    find_voters_without_pod,
    is_indispensable,
)
from zktui.core.zookeeper.quorum_verifier import compute_margin, majority_size
from zktui.core.zookeeper.separate_data import describe_separate_servers
from zktui.core.zookeeper.types import Ensemble, EnsembleConfig, Member, ServerMode, VoterView
from zktui.maintenance.gates.foreign_disruptions import strangers
from zktui.maintenance.gates.recovery import landing_gate, return_gate
from zktui.maintenance.gates.rejoin import lacks
from zktui.maintenance.gates.remediations import discard_offer
from zktui.maintenance.model.run import (
    Action,
    ActionKind,
    Gate,
    GateName,
    Needs,
    Options,
    PlannedMember,
    PodStep,
    Standing,
)
from zktui.maintenance.snapshot.cluster_snapshot import Facts, Reading
from zktui.maintenance.snapshot.placement import openings
from zktui.util.text import format_count

RECENT = 60.0
"""Seconds after which a Ready member is no newcomer: readiness came up to 40 s before serving (docs/maintenance.md)."""


class Moved(Struct, frozen=True):
    """A member that this run has moved, as far as it has come."""

    name: str
    ensemble: str
    """UID of the StatefulSet."""
    step: PodStep
    successor: str = ""
    """UID."""


class Asked(Struct, frozen=True):
    """Who would go, and what the run knows beside the facts."""

    ensemble: Ensemble
    pod: PodKey
    node: str
    options: Options
    holder: str
    """This run's name on the lease."""
    leases: Mapping[str, Lease]
    """By namespace, as the server last gave them to this run."""
    planned: PlannedMember | None = None
    moved: tuple[Moved, ...] = ()
    good_since: Mapping[str, float] = {}
    """Pod UID to since when, without a break, it was seen serving and caught up."""
    evicted: frozenset[str] = frozenset()
    """UIDs whose eviction this run has sent."""
    refused: tuple[str, str] = ("", "")
    """The server's words on this pod's last refused eviction, and the budget's resourceVersion then."""
    stays_cordoned: bool = False
    """This node will be left cordoned."""
    accepted_disruptions: frozenset[str] = frozenset()
    """Descriptions of disruptions by others that the user has overridden."""
    has_options: bool = True
    """Whether the command takes --spare and --accept-outage, so that a closed gate may recommend them."""


def judge(facts: Facts, asked: Asked, now: float) -> tuple[Gate, ...]:
    """All six gates, in the order in which people read them."""
    pod = _pod(facts, asked)
    if pod is None:
        names = tuple(GateName)
        return tuple(Gate(name, Standing.WAITING, f"{asked.pod.name} can't be seen", facts.at) for name in names)
    quorum, settled, alone = judge_move(facts, asked, pod, now)
    gates = (
        budget_gate(facts, asked, pod, now),
        quorum,
        return_gate(facts, asked.ensemble, pod, now, recovering=_is_recovering(asked)),
        landing_gate(
            facts,
            asked.ensemble,
            pod,
            asked.node,
            asked.planned,
            now,
            stays_cordoned=asked.stays_cordoned,
            options=asked.options,
        ),
        settled,
        alone,
    )
    return _require_fresh_pods(gates, facts, asked, now)


def _is_recovering(asked: Asked) -> bool:
    """Return whether a member of this ensemble that the run has moved is not back yet."""
    return any(moved.ensemble == asked.ensemble.key.uid and moved.step is not PodStep.REJOINED for moved in asked.moved)


def judge_move(facts: Facts, asked: Asked, pod: Pod, now: float) -> tuple[Gate, ...]:
    """Evaluate the quorum, settled and alone gates, which everything that stops a member must pass."""
    gates = (quorum_gate(facts, asked, pod, now), settled_gate(facts, asked, pod, now), alone_gate(facts, asked, now))
    return _require_fresh_pods(gates, facts, asked, now)


def _require_fresh_pods(gates: tuple[Gate, ...], facts: Facts, asked: Asked, now: float) -> tuple[Gate, ...]:
    listed = facts.pods[asked.ensemble.key]
    return gates if listed.fresh(now) else tuple(_old(gate, listed, now) for gate in gates)


def _pod(facts: Facts, asked: Asked) -> Pod | None:
    return next((p for p in facts.members_pods(asked.ensemble) if p.uid == asked.pod.uid), None)


def _old(gate: Gate, listed: Reading[tuple[Pod, ...]], now: float) -> Gate:
    """Pods that were read too long ago leave nothing to judge by."""
    if gate.standing is not Standing.OK:
        return gate
    return replace(gate, standing=Standing.WAITING, evidence=f"the pods were read {now - listed.at:.1f} s ago")


def _unknown(name: GateName, reading: Reading[object], what: str, now: float) -> Gate:
    if reading.denied:
        return Gate(
            name, Standing.BLOCKED, reading.why, reading.at, unblock="the permission to read it", needs=Needs.RIGHT
        )
    why = reading.why or f"{what} read {now - reading.at:.1f} s ago: too old to decide on"
    return Gate(name, Standing.WAITING, why, reading.at)


def uncordon_for(facts: Facts, ensemble: Ensemble, besides: str) -> Action | None:
    """The one uncordon that would let a member schedule that has nowhere to go; `besides` is the node at work."""
    for pod in facts.members_pods(ensemble):
        if pod.phase == "Pending" and not pod.node and not pod.is_terminating:
            for node in openings(pod, facts):
                if node != besides:
                    return Action(ActionKind.UNCORDON, node, f"uncordon {node} so that {pod.name} can schedule")
    return None


def override_for(pod: Pod, what: str) -> Action:
    return Action(ActionKind.OVERRIDE, pod.name, f"type {pod.name} to {what}")


def budget_gate(facts: Facts, asked: Asked, pod: Pod, now: float) -> Gate:
    """As the server would judge this very pod: its status current, one budget only, one disruption allowed."""
    name = GateName.BUDGET
    listed = facts.budgets_in(pod.namespace)
    if not listed.fresh(now):
        return _unknown(name, listed, "budgets", now)
    verdict = predict_eviction(pod, listed.value or ())
    at, why = listed.at, verdict.reason
    words, version = asked.refused
    if words and verdict.budget is not None and verdict.budget.resource_version == version:
        why = f"{why}; the server said: {words}"
    if verdict.allowance is EvictionAllowance.YES:
        return Gate(name, Standing.OK, why, at)
    if verdict.allowance is EvictionAllowance.MULTIPLE_BUDGETS:
        return Gate(name, Standing.BLOCKED, why, at, unblock="let one budget cover this pod")
    if verdict.allowance is EvictionAllowance.STALE:
        return Gate(name, Standing.WAITING, why, at, unblock="the disruption controller sees the change")
    budget = verdict.budget
    if budget is not None and budget.error:
        return Gate(name, Standing.BLOCKED, why, at, unblock=f"{budget.name} gets minAvailable as a number")
    if budget is not None and pod.name in budget.disrupted_pods and pod.uid not in asked.evicted:
        held = budget.disrupted_pods[pod.name] + 120 - facts.wall
        if held > 0:
            why = f"{why}; held by our refused eviction for up to {held:.0f} s more"
            return Gate(name, Standing.WAITING, why, at)
    if budget is not None and budget.expected_pods and budget.desired_healthy >= budget.expected_pods:
        return Gate(name, Standing.BLOCKED, why, at, unblock=f"{budget.name} never allows a disruption: change it")
    action = uncordon_for(facts, asked.ensemble, asked.node)
    if action is not None:
        return Gate(name, Standing.BLOCKED, why, at, unblock=action.text, action=action)
    return Gate(name, Standing.WAITING, why, at, unblock="more of its pods become Ready")


def _staying(facts: Facts, ensemble: Ensemble, pod: Pod) -> tuple[Member, ...]:
    """Members other than this one that are not on their way out."""
    budgets = (budget for part in ensemble.parts for budget in facts.budgets_in(part.namespace).value or ())
    leaving = {(budget.namespace, name): at for budget in budgets for name, at in budget.disrupted_pods.items()}

    def goes(member: Member) -> bool:
        # An eviction that was granted and whose deletion is still to come; a later pod of that name is not meant.
        granted = leaving.get((member.pod.namespace, member.pod.name))
        return member.pod.is_terminating or (granted is not None and (member.pod.created_at or 0.0) <= granted)

    return tuple(m for m in facts.members(ensemble) if m.pod.uid != pod.uid and not goes(m))


def quorum_gate(facts: Facts, asked: Asked, pod: Pod, now: float) -> Gate:
    """Those who stay and serve must be a quorum by the count of each of them (`core.zookeeper.quorum.may_go`).

    With five or more voters one to spare beyond that, by default, where the whole ensemble could give it. The others
    are counted, so that a broken member costs nothing. A voter that could not be spared even if all served is an
    outage, and needs --accept-outage.
    """
    name = GateName.QUORUM
    ensemble = asked.ensemble
    reading = facts.configs.get(ensemble.key)
    alone = reading is not None and reading.value is None and len(facts.members_pods(ensemble)) == 1
    members = facts.members(ensemble)
    if separate := describe_separate_servers(members):
        return Gate(name, Standing.BLOCKED, separate, facts.at, unblock="server.N lines in zoo.cfg")
    if not alone and (reading is None or not reading.fresh(now)):
        return _unknown(name, reading or Reading(facts.at), "the running configuration", now)
    at = min((m.report.at for m in members if m.report.at > float("-inf")), default=facts.at)
    config = facts.config(ensemble)
    me = next((m for m in members if m.pod.uid == pod.uid), None)
    myid = me.myid if me is not None else None
    if alone or (config is not None and is_indispensable(config, myid)):
        return _outage(asked, pod, config, at)
    assert config is not None, "a single pod without one is judged above"
    ids = {server.myid for server in config.voters}
    stay = _staying(facts, ensemble, pod)
    serving = {
        m.myid for m in stay if m.myid in ids and m.report.is_serving(now) and m.report.mode is not ServerMode.OBSERVER
    }
    parting = check_removal(members, config, pod.uid, now, {m.pod.uid for m in members} - {m.pod.uid for m in stay})
    voters, remain = len(ids), len(serving)
    costs = me is not None and myid in ids and _may_serve(me)
    spare = min(_spare(asked.options, voters), compute_max_margin_without(config, myid)) if costs else 0
    margin = compute_margin(VoterView(config.servers), serving)
    figures = f"{remain} of {voters} serve without {pod.name}, {_measure(config, margin, spare)}"
    if parting.margin >= spare:
        veto = _unsynced(facts, ensemble, ids, now)
        if veto:
            return Gate(name, Standing.WAITING, f"{figures}, but {veto}", at)
        return Gate(name, Standing.OK, figures, at)
    quorum = facts.quorum(ensemble, now)
    why = f"{figures}, but {parting.reason}" if margin >= spare else figures
    if quorum.health is QuorumHealth.UNKNOWN:
        why = f"quorum is unknown: {quorum.reason}"
    action = uncordon_for(facts, ensemble, asked.node)
    if action is not None:
        return Gate(name, Standing.BLOCKED, why, at, unblock=action.text, action=action)
    if parting.unreported_pod:
        return Gate(name, Standing.BLOCKED, why, at, unblock=_telling(parting.unreported_pod, facts, ensemble))
    standing = Standing.WAITING if quorum.health is not QuorumHealth.QUORUM else Standing.BLOCKED
    if _coming(facts, ensemble, pod, now):
        standing = Standing.WAITING
    more = max(1, spare - (parting.margin if parting.margin >= 0 else margin))
    unblock = f"{more} more of the others serve" + (
        f"; or --spare {parting.margin}" if parting.ok and asked.has_options else ""
    )
    return Gate(name, standing, f"{why}{_missing(facts, ensemble, pod, now)}", at, unblock=unblock)


def _measure(config: EnsembleConfig, margin: int, spare: int) -> str:
    """What those who stay are measured by, in words."""
    if not config.is_hierarchical:
        return f"majority is {majority_size(len(config.voters))}" + (f" and {spare} to spare" if spare else "")
    if margin < 0:
        return "no quorum by groups and weights"
    return "a quorum by groups and weights" + (f", {margin} to spare, {spare} wanted" if spare else "")


def _outage(asked: Asked, pod: Pod, config: EnsembleConfig | None, at: float) -> Gate:
    """No order and no patience spares this member: its move is an outage, and someone has to want it."""
    name, everyone = GateName.QUORUM, format_count(len(config.voters) if config is not None else 1, "voter")
    if config is not None and config.is_hierarchical:
        everyone += f", and no quorum without {pod.name} by groups and weights"
    if asked.options.accept_outage:
        return Gate(name, Standing.OK, f"{everyone}: the outage until it is back is accepted", at)
    which = "its" if config is not None and config.is_hierarchical else "any"
    why = f"{everyone}: {which} eviction is an outage until the member is back (5 to 40 s as a rule)"
    if not asked.has_options:
        return Gate(name, Standing.BLOCKED, why, at)
    action = override_for(pod, "accept it")
    return Gate(name, Standing.BLOCKED, why, at, unblock="--accept-outage", action=action, needs=Needs.OPTION)


def _telling(name: str, facts: Facts, ensemble: Ensemble) -> str:
    """What would make a member tell which voters it counts."""
    leader = facts.leader(ensemble)
    if leader is not None and leader.pod.name == name:
        return f"{name} is evicted first; or it answers conf (4lw.commands.whitelist)"
    return f"{name} answers conf (4lw.commands.whitelist)"


def _unsynced(facts: Facts, ensemble: Ensemble, voters: set[int], now: float) -> str:
    """What the leader's `mntr`, where it is open, has against it: fewer synced followers than say that they follow.

    Only a veto: with a follower frozen in mid-sync it went on saying 2 for 14 s (seen on ZooKeeper 3.9.4).
    """
    leader = facts.leader(ensemble)
    synced = leader.detail.synced_followers if leader is not None and leader.detail is not None else None
    if leader is None or synced is None or synced < 0:
        return ""
    mine = [m for m in facts.members(ensemble) if m.myid in voters and m.pod.uid != leader.pod.uid]
    follow = sum(1 for m in mine if m.report.mode is ServerMode.FOLLOWER and m.report.is_serving(now))
    return f"{leader.pod.name} counts {synced} of {follow} followers as synced" if synced < follow else ""


def _may_serve(member: Member) -> bool:
    """It says so; or we can't hear it, and its kubelet can: the others may well hear it, too."""
    mode = member.report.mode
    return member.report.has_serving_role or (mode in (ServerMode.UNREACHABLE, ServerMode.UNKNOWN) and member.pod.ready)


def _spare(options: Options, voters: int) -> int:
    return options.spare if options.spare is not None else (1 if voters >= 5 else 0)


def _missing(facts: Facts, ensemble: Ensemble, pod: Pod, now: float) -> str:
    """Who does not serve or will not for long, in words; and voters outside this cluster, which nobody asks."""
    stay = {m.pod.uid for m in _staying(facts, ensemble, pod)}
    out: list[str] = []
    for member in facts.members(ensemble):
        if member.pod.uid == pod.uid:
            continue
        if member.pod.uid not in stay:
            out.append(f"{member.pod.name} is leaving")
        elif not member.report.is_serving(now):
            out.append(f"{member.pod.name} {member.report.mode if member.report.is_fresh(now) else 'silent for 2 s'}")
    absent = find_voters_without_pod(facts.members(ensemble), facts.config(ensemble))
    out += [f"{server.host} has no pod here" for server in absent]
    return f": {', '.join(out)}" if out else ""


def _coming(facts: Facts, ensemble: Ensemble, pod: Pod, now: float) -> bool:
    """Whether a member is on its way: it starts on a node, makes room for its successor, or is yet to be made."""
    others = [m for m in facts.members(ensemble) if m.pod.uid != pod.uid]
    leaving = len(others) > len(_staying(facts, ensemble, pod))
    starting = any(not m.report.is_serving(now) and not m.report.separate and m.pod.node for m in others)
    return leaving or starting or len(others) < ensemble.statefulset.replicas - 1


def settled_gate(facts: Facts, asked: Asked, pod: Pod, now: float) -> Gate:
    """The member moved last has come back: new UID, serving and caught up for a dwell of syncLimit x tickTime, Ready.

    A budget opens up to 40 s before that with a readiness that only says alive. Members that started recently by
    themselves are waited for in the same way, unless the member to be moved is already down.
    """
    name = GateName.SETTLED
    dwell = asked.options.dwell if asked.options.dwell is not None else asked.ensemble.stabilization_period
    for moved in asked.moved:
        if moved.ensemble == asked.ensemble.key.uid and moved.step is not PodStep.REJOINED:
            return _unsettled(facts, asked, moved, dwell, now)
    waiting: list[tuple[float, str]] = []
    is_down = any(member.pod.uid == pod.uid and not _may_serve(member) for member in facts.members(asked.ensemble))
    for member in () if is_down else _staying(facts, asked.ensemble, pod):
        since = asked.good_since.get(member.pod.uid)
        ready = member.pod.ready_since
        lately = ready is None or facts.wall - ready < RECENT
        if since is not None and lately and now - since < dwell:
            waiting.append((now - since, member.pod.name))
    if waiting:
        done, who = min(waiting)
        why = f"{who} started recently and has served for {done:.0f} s of {dwell:.0f} s"
        return Gate(name, Standing.WAITING, why, facts.at, progress=(done, dwell))
    count = sum(1 for m in asked.moved if m.ensemble == asked.ensemble.key.uid)
    return Gate(name, Standing.OK, f"all {count} moved so far are back" if count else "none moved yet", facts.at)


def _unsettled(facts: Facts, asked: Asked, moved: Moved, dwell: float, now: float) -> Gate:
    name = GateName.SETTLED
    successor = next((p for p in facts.members_pods(asked.ensemble) if p.uid == moved.successor), None)
    if successor is None:
        return Gate(name, Standing.WAITING, f"{moved.name} is not back yet", facts.at)
    if not successor.node:
        action = uncordon_for(facts, asked.ensemble, asked.node) or discard_offer(successor, facts)
        why = f"{moved.name} is Pending{': ' + successor.message if successor.message else ''}"
        needs = Needs.WORD if action is not None and action.typed else Needs.CHANGE
        unblock = action.text if action is not None else "room"
        return Gate(name, Standing.BLOCKED, why, facts.at, unblock=unblock, action=action, needs=needs)
    since = asked.good_since.get(successor.uid)
    if since is None or (now - since >= dwell and not successor.ready):
        why = f"{moved.name} on {successor.node}: {lacks(facts, asked.ensemble, successor, now)}"
        return Gate(name, Standing.WAITING, why, facts.at)
    done = min(now - since, dwell)
    why = f"{moved.name} rejoined {done:.0f} s ago, waiting {dwell:.0f} s"
    return Gate(name, Standing.WAITING, why, facts.at, progress=(done, dwell))


def alone_gate(facts: Facts, asked: Asked, now: float) -> Gate:
    """Our lease, read fresh and still as the server gave it to us; and nobody else is disrupting members."""
    name = GateName.ALONE
    at = facts.at
    for namespace in sorted(facts.leases):
        reading = facts.leases[namespace]
        if not reading.fresh(now):
            return replace(_unknown(name, reading, "the lease", now), final=True)
        lease, mine = reading.value, asked.leases.get(namespace)
        if lease is not None and lease.holder and lease.holder != asked.holder:
            return _held(lease, facts.wall, reading.at)
        if lease is None or mine is None or lease.holder != asked.holder:
            return Gate(name, Standing.WAITING, f"the lease in {namespace} is to be taken", reading.at, final=True)
        at = min(at, reading.at)
    found = [r for r in strangers(facts, asked.ensemble, asked.evicted) if r.text not in asked.accepted_disruptions]
    if found:
        return Gate(
            name,
            Standing.BLOCKED,
            "; ".join(reason.text for reason in found),
            at,
            unblock="the other disruption is over",
        )
    return Gate(name, Standing.OK, f"{'lease held, ' if facts.leases else ''}no other disruption", at)


def _held(lease: Lease, wall: float, at: float) -> Gate:
    ago = f"{wall - lease.renewed_at:.0f} s ago" if lease.renewed_at is not None else "at an unknown time"
    where = f"{lease.namespace}/{lease.name}"
    if lease.is_expired(wall):
        why = f"{lease.holder} held {where} and renewed it last {ago}: it has expired and is being taken"
        return Gate(GateName.ALONE, Standing.WAITING, why, at, final=True)
    why = f"{lease.holder} holds {where}, renewed {ago}"
    return Gate(GateName.ALONE, Standing.BLOCKED, why, at, unblock=f"{lease.holder} ends", final=True)
