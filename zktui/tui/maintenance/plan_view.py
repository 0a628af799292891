"""The review of a plan as rows: the order and what each node costs, who feels it, and all that stands in the way."""

from __future__ import annotations

from collections.abc import Sequence

from zktui.maintenance.model.run import (
    Action,
    DrainAction,
    Finding,
    FindingLevel,
    HoldKind,
    NodePlan,
    Options,
    Plan,
    PlannedMember,
    PlanStep,
    PlanStepKind,
    RemedyKind,
)
from zktui.maintenance.model.unknown_servers import get_confirmation
from zktui.maintenance.state.journal_header import format_option_flags, options_to_json
from zktui.tui.maintenance.panels.safety import Answer, Light
from zktui.tui.support.format import NEXT, OK, STOP, Cell, format_duration, key, role, table
from zktui.tui.support.text import Piece
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.page import Row, row
from zktui.util.text import format_count, join_names

BLANK = row()
OFFER = "f"
"""The key for what zktui offers to do about a finding."""
LEVELS = {
    FindingLevel.STOP: (f" {STOP} ", Tone.BLOCKED),
    FindingLevel.WARN: (" ! ", Tone.WAITING),
    FindingLevel.INFO: (" · ", Tone.DIM),
}


def answer(plan: Plan) -> Answer:
    """Whether this plan can go, in one second."""
    if not plan.can_start:
        stops = [(who, finding) for who, finding in told(plan) if finding.level is FindingLevel.STOP]
        first = sentence(*stops[0]).rstrip(".")
        more = f" And {format_count(len(stops) - 1, 'more reason')}." if len(stops) > 1 else ""
        return Answer(Light.BLOCKED, STOP, "STOP", f"{first}.{more}")
    if asked := plan.unacknowledged:
        first = sentence("", asked[0]).rstrip(".")
        more = f" And {format_count(len(asked) - 1, 'more')}." if len(asked) > 1 else ""
        return Answer(Light.WAITING, "!", "READ THIS", f"{first}.{more} Press k to continue anyway.")
    warnings = sum(finding.level is FindingLevel.WARN for _, finding in told(plan))
    cost = f"{format_count(plan.evictions, 'member eviction')} and {format_count(plan.elections, 'election')}.".capitalize()
    # A gate that only asks for a typed name is no obstacle here, because the wizard can ask.
    if (closed := plan.closed_gate) is not None and not closed.remedy_kind.is_user_choice:
        return Answer(Light.WAITING, "…", "NOT NOW", f"{sentence('', closed).rstrip('.')}.")
    if warnings:
        known = "thing" if warnings == 1 else "things"
        return Answer(Light.WAITING, "!", "READY", f"{cost} {warnings} {known} you should know first.")
    return Answer(Light.SAFE, "●", "READY", f"{cost} Nothing blocks it.")


def rows(plan: Plan, narrow: bool) -> list[Row]:
    """The whole review, in the order in which a person asks."""
    lines = [row([Piece(" Order", Tone.STRONG)]), *_order(plan, narrow), *_ahead(plan), BLANK]
    if plan.order_reasons or plan.savings:
        lines.append(row([Piece(" Why this order", Tone.STRONG)]))
        lines += [row(" · ", [Piece(reason)]) for reason in plan.order_reasons]
        lines += (
            [row([Piece(f" {OK} ", Tone.SAFE)], [Piece(f"{plan.savings[:1].upper()}{plan.savings[1:]}", Tone.SAFE)])]
            if plan.savings
            else []
        )
        lines.append(BLANK)
    found = findings(plan)
    if found:
        lines += [row([Piece(" What to know", Tone.STRONG)]), *found, BLANK]
    nowhere = [(n, m) for n in plan.nodes for m in n.members if m.placement.needs_uncordon]
    for node, member in nowhere:
        lines.append(_nowhere(node, member))
        lines += [row("     ", [Piece(f"{name}: {why}", Tone.DIM)]) for name, why in member.placement.rejections]
    if nowhere:
        lines.append(BLANK)
    if each := verdicts(plan.nodes):
        lines += [row([Piece(" Other pods", Tone.STRONG)]), *each, BLANK]
    if feel := who_feels_it(plan):
        lines += [row([Piece(" Client impact", Tone.STRONG)]), *feel, BLANK]
    if plan.steps:
        lines += [row([Piece(" Step by step, as simulated", Tone.STRONG)]), *simulated(plan.steps), BLANK]
    return [*lines, row([Piece(" Options", Tone.STRONG)]), *options(plan.options)]


def _order(plan: Plan, narrow: bool) -> list[Row]:
    nodes = plan.nodes
    heading = ["   #", "NODE", "MEMBER", "ROLE", "LANDS ON", "BUDGET", "" if narrow else "OTHER PODS"]
    cells: list[list[Cell]] = [[Piece(name, Tone.DIM) for name in heading]]
    for number, node in enumerate(nodes, 1):
        first: list[Cell] = [Piece(f"{number:>4}", Tone.DIM), Piece(node.name, Tone.STRONG)]
        others = "" if narrow else _others(node)
        if not node.members:
            none = Piece("no member", Tone.DIM) if node.has_known_pods else Piece("? not known", Tone.WAITING)
            cells.append([*first, none, "", "", "", Piece(others, Tone.DIM)])
        for at, member in enumerate(node.members):
            start: list[Cell] = first if at == 0 else ["", ""]
            cells.append([*start, *_member(member, plan), Piece(others if at == 0 else "", Tone.DIM)])
    lines = [row(line) for line in table(cells, ("right",))]
    if narrow:
        lines += [row("     ", [Piece(f"{node.name}: {pods}", Tone.DIM)]) for node in nodes if (pods := _others(node))]
    return lines


def _member(member: PlannedMember, plan: Plan) -> list[Cell]:
    if not member.placement.is_known:
        lands = Piece("? not known", Tone.WAITING)
    elif member.placement.needs_uncordon:
        lands = Piece("waits for uncordon", Tone.WAITING)
    else:
        first, *more = member.placement.nodes
        lands = Piece(f"{first} +{len(more)}" if more else first)
    return [member.pod.name, role(member.mode), lands, _budget(member, plan)]


def _budget(member: PlannedMember, plan: Plan) -> Piece:
    allowed = member.allowed_before
    if allowed is None:
        return Piece("none" if plan.has_known_budgets else "? not known", Tone.WAITING)
    return Piece(f"{allowed} → {max(0, allowed - 1)}", Tone.SAFE if allowed else Tone.BLOCKED)


VERDICTS = (
    (DrainAction.REFUSE, "refused", Tone.BLOCKED),
    (DrainAction.EVICT, "evicted", Tone.PLAIN),
    (DrainAction.SKIP, "stay", Tone.DIM),
)


def verdicts(nodes: Sequence[NodePlan]) -> list[Row]:
    """What becomes of each pod that is no member, by name; why stands among the findings."""
    cells: list[list[Cell]] = []
    for node in nodes:
        first = node.name
        for verdict, word, tone in VERDICTS:
            names = [other.pod.name for other in node.others if other.action is verdict]
            if names:
                cells.append([Piece(f"   {first}"), Piece(word, tone), Piece(", ".join(names), tone)])
                first = ""
    # The names wrap beside what stands before them.
    return [row(line[:-1], line[-1:]) for line in table(cells)]


def _others(node: NodePlan) -> str:
    words: list[str] = []
    for verdict, word in ((DrainAction.EVICT, "evicted"), (DrainAction.SKIP, "stay"), (DrainAction.REFUSE, "refused")):
        number = sum(other.action is verdict for other in node.others)
        if number:
            words.append(f"{number} {word}")
    return ", ".join(words)


def _ahead(plan: Plan) -> list[Row]:
    """Which nodes are cordoned before their own turn; or that none is, where it was switched off."""
    lines = [
        row(
            [Piece(f"   {NEXT} ", Tone.DIM)],
            [Piece(f"{join_names(node.cordon_ahead)} cordoned ahead, right before {node.name}.")],
        )
        for node in plan.nodes
        if node.cordon_ahead
    ]
    toggle = key("c", "to leave that out" if plan.options.cordon_ahead else "to cordon ahead where there is room")
    if lines or not plan.options.cordon_ahead:
        lines.append(row("     ", [Piece("press", Tone.DIM), *toggle]))
    return lines


def who_feels_it(plan: Plan) -> list[Row]:
    """Clients of each member that moves, and whether a session could end while it does."""
    cells: list[list[Cell]] = []
    for member in (member for node in plan.nodes for member in node.members):
        figures = (
            (member.connections, "connection", "connections"),
            (member.watches, "watch", "watches"),
            (member.ephemerals, "ephemeral znode", "ephemeral znodes"),
        )
        known = [format_count(number, one, many) for number, one, many in figures if number is not None]
        cells.append([Piece(f"   {member.pod.name}"), Piece(", ".join(known) or "not reported", Tone.DIM)])
    lines = [row(line) for line in table(cells)]
    if plan.session_timeout is not None:
        if plan.expected_gap < plan.session_timeout:
            sign, tone, end = OK, Tone.SAFE, ""
        elif plan.expected_gap == plan.session_timeout:  # what a client was seen to take is no bound: no promise
            sign, tone, end = "·", Tone.DIM, ": one with that timeout may expire, and its ephemeral znodes go too"
        else:
            sign, tone, end = "!", Tone.WAITING, ": some may expire, and their ephemeral znodes go too"
        words = f"A client is without its member for about {format_duration(plan.expected_gap)}; a session may time out after "
        lines.append(row([Piece(f" {sign} ", tone)], [Piece(f"{words}{format_duration(plan.session_timeout)}{end}.")]))
    return lines


def simulated(steps: Sequence[PlanStep]) -> list[Row]:
    """The whole run on paper; other pods of a node are counted, and their budgets shown only where they would wait."""
    cells: list[list[Cell]] = [[Piece(name, Tone.DIM) for name in ("   ", "", "BUDGET", "SERVING")]]
    for number, node_steps in enumerate(_grouped(steps), 1):
        step = node_steps[-1]
        cells.append([Piece(f"{number:>4}", Tone.DIM), _act(node_steps), _allowed(step), _serving(step)])
    return [row(line) for line in table(cells, ("right",))]


def _grouped(steps: Sequence[PlanStep]) -> list[list[PlanStep]]:
    """Evictions of other pods that follow each other on one node as one, but for those that would wait."""
    groups: list[list[PlanStep]] = []
    for step in steps:
        last = groups[-1][-1] if groups else None
        quiet = [
            each.kind is PlanStepKind.EVICT and not each.member and not each.waits_for_pdb
            for each in (last, step)
            if each
        ]
        if last is not None and all(quiet) and last.node == step.node:
            groups[-1].append(step)
        else:
            groups.append([step])
    return groups


def _act(steps: Sequence[PlanStep]) -> Piece:
    step = steps[-1]
    match step.kind:
        case PlanStepKind.CORDON_AHEAD:
            return Piece(f"cordon {step.node} ahead")
        case PlanStepKind.CORDON:
            return Piece(f"cordon {step.node}")
        case PlanStepKind.EVICT if step.member:
            return Piece(f"evict {step.pod} from {step.node}", Tone.STRONG)
        case PlanStepKind.EVICT:
            what = f"{format_count(len(steps), 'other pod')}" if len(steps) > 1 else step.pod
            return Piece(f"evict {what} from {step.node}")
        case PlanStepKind.REJOIN:
            return Piece(f"{step.pod} is back on {step.node}")
        case PlanStepKind.HOLD:
            return Piece(f"hold {step.node}: it is yours")
        case PlanStepKind.UNCORDON:
            return Piece(f"uncordon {step.node}")


def _allowed(step: PlanStep) -> Piece:
    if step.allowed_before is None or (not step.member and not step.waits_for_pdb):
        return Piece("")
    words = f"{step.allowed_before} → {step.allowed_after}" if step.allowed_after is not None else "…"
    if step.waits_for_pdb:
        return Piece(f"{step.allowed_before}: waits", Tone.WAITING)
    return Piece(words, Tone.SAFE if step.kind is not PlanStepKind.EVICT or step.allowed_before else Tone.BLOCKED)


def _serving(step: PlanStep) -> Piece:
    """Voters that serve after the step, and what that is worth."""
    if step.spare is None:
        return Piece("")
    tone = Tone.BLOCKED if step.spare < 0 else Tone.WAITING if step.spare == 0 else Tone.SAFE
    return Piece(step.quorum_summary, tone)


def _nowhere(node: NodePlan, member: PlannedMember) -> Row:
    tied = ": its volume is tied to that node" if member.placement.pinned else ""
    text = f"{member.pod.name} has nowhere to go while {node.name} is cordoned{tied}. It comes back after the uncordon."
    return row([Piece(" ! ", Tone.WAITING)], [Piece(text)])


def told(plan: Plan) -> list[tuple[str, Finding]]:
    """Every finding once, with whom it is about: what stops first."""
    found: list[tuple[str, Finding]] = [("", finding) for finding in plan.findings]
    for node in plan.nodes:
        found += [(node.name, finding) for finding in node.findings]
        found += [(member.pod.name, finding) for member in node.members for finding in member.findings]
        found += [(other.pod.name, finding) for other in node.others for finding in other.findings]
    rank = {FindingLevel.STOP: 0, FindingLevel.WARN: 1, FindingLevel.INFO: 2}
    unique = {(who, finding.text): (who, finding) for who, finding in found}
    return sorted(unique.values(), key=lambda pair: rank[pair[1].level])


def sentence(who: str, finding: Finding) -> str:
    return f"{who}: {finding.text}" if who and who not in finding.text else finding.text


def offered(plan: Plan) -> Action | None:
    """What zktui could do about a finding, on `f`; where it could do several things, the first."""
    return next((finding.action for _, finding in told(plan) if finding.action is not None), None)


def asked(plan: Plan) -> Finding | None:
    """What `k` is about: what stops the plan until it is accepted, else, in a plan that can go, what has to be read."""
    stops = [finding for finding in plan.unacknowledged if finding.level is FindingLevel.STOP]
    return next(iter(stops or (plan.unacknowledged if plan.can_start else ())), None)


def findings(plan: Plan) -> list[Row]:
    lines: list[Row] = []
    for who, finding in told(plan):
        sign, tone = LEVELS[finding.level]
        lines.append(row([Piece(sign, tone)], [Piece(sentence(who, finding))]))
        if finding.needs_acknowledgment:
            known = finding.code in plan.options.acknowledged
            accepted = [Piece(f"{OK} acknowledged by you", Tone.SAFE)]
            word = get_confirmation(finding.code)
            how = f"and type {word} to evict it" if word else "to continue anyway"
            lines.append(row("   → ", accepted if known else [Piece("press"), *key("k", how)]))
            if word:
                continue
        if finding.action is not None and finding.action is offered(plan):
            lines.append(row("   → ", [Piece("press"), *key(OFFER, f"to {finding.action.text}")]))
        elif finding.remedy:
            weight = Tone.STRONG if finding.level is FindingLevel.STOP else Tone.DIM
            option = [Piece(" · press"), *key("o", "for options")] if finding.remedy_kind is RemedyKind.OPTION else []
            lines.append(row("   → ", [Piece(finding.remedy, weight), *option]))
    return lines


ALWAYS = ("hold", "timeout", "grace_period", "acknowledged")
"""Options that are named in words, or beside their findings."""


def options(chosen: Options) -> list[Row]:
    """The options that a run would go by, by kubectl drain's names where it has them."""
    match chosen.hold.kind:
        case HoldKind.ASK:
            hold = "until you press u"
        case HoldKind.SECONDS:
            hold = f"for {format_duration(chosen.hold.seconds)}"
        case HoldKind.LEAVE:
            hold = "left cordoned"
    told = {name: value for name, value in options_to_json(chosen).items() if name not in ALWAYS}
    timeout = format_duration(chosen.timeout) if chosen.timeout else "none"
    grace = "each pod's own" if chosen.grace_period is None else format_duration(chosen.grace_period)
    words = f"hold {hold} · timeout {timeout} · grace period {grace}"
    return [
        row("   ", [Piece(words), Piece("".join(f" · {flag}" for flag in format_option_flags(told)), Tone.WAITING)])
    ]
