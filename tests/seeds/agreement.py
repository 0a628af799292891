"""Compares what the operations refuse for one member with the table in `zktui.safety.model.ways`. Does no I/O."""

from collections.abc import Callable, Collection, Iterator
from dataclasses import dataclass

from tests.seeds.plans import Review, list_blockers, list_closed_gates
from tests.seeds.spec import LateChange, Operation, SeedSpec, get_member_name
from zktui.safety.model.ways import Case, Effect, Rule, Way, find_rule

ReviewSource = Callable[[Operation, str], Review]
"""Returns the review of an operation that stops the member of this name."""

WAYS = {
    Operation.DRAIN: Way.DRAIN,
    Operation.RESTART: Way.EVICTION,
    Operation.ROLLOUT: Way.REVISION,
    Operation.DRILL: Way.SIGNAL,
}
RULES_BY_GATE = {
    "budget": {Rule.BUDGET},
    "quorum": {Rule.HAS_QUORUM, Rule.OTHER_VOTERS, Rule.NO_OUTAGE, Rule.NO_SPLIT, Rule.CAN_ELECT},
    "return": {Rule.NODE_READY, Rule.NO_UPDATE, Rule.RECREATION, Rule.SAME_REVISION},
    "landing": {Rule.ROOM, Rule.ONLY_COPY, Rule.RESYNC},
    "alone": {Rule.ALONE},
}
"""The rules for which each gate can close. A plan that only waits for a gate gives no code."""

DATA_RULES = {Rule.ONLY_COPY, Rule.RESYNC}
"""A drill satisfies them, because the pod keeps its volumes."""
PLACEMENT_RULES = {Rule.ROOM, *DATA_RULES}
"""A drain alone can break them, because the member must leave its node, and other pods take the room before it."""
REPAIRABLE_RULES = {Rule.BUDGET, Rule.OTHER_VOTERS, Rule.RECREATION, Rule.RESYNC}
"""A member that is down breaks them for the others. A rollout that restarts it first decides on them later."""


@dataclass(frozen=True)
class Objection:
    """One reason for which a review did not let its operation start."""

    label: str
    rules: frozenset[Rule]
    """The rule of a code, or all rules that a closed gate can stand for."""
    member: str | None
    """None if the review does not say which member it concerns."""


def find_disagreements(spec: SeedSpec, get_review: ReviewSource) -> list[str]:
    """Describe each difference from the table among the operations that stop the seed's target."""
    comparison = _Comparison(spec, get_review)
    disagreements: list[str] = []
    for operation in spec.owner.operations:
        for objection in list_objections(get_review(operation, spec.target_member)):
            if objection.member in (None, spec.target_member):
                disagreements += comparison.iter_disagreements(operation, objection)
    return disagreements


def list_objections(review: Review) -> list[Objection]:
    """Return the objections of all plans of a review, without those that are outside the table."""
    objections: list[Objection] = []
    for plan in review.plans:
        for finding in list_blockers(plan):
            code = finding["code"] or ""
            if rule := _find_rule(code):
                objections.append(Objection(code, frozenset({rule}), _find_named_member(code)))
        for gate, pod in list_closed_gates(plan):
            if rules := RULES_BY_GATE.get(gate):
                member = get_member_name(pod) if pod else None
                objections.append(Objection(f"the gate {gate}", frozenset(rules), member))
    return list(dict.fromkeys(objections))


def _find_rule(code: str) -> Rule | None:
    """A drain has a code of its own for a disruption of the node that it drains."""
    return Rule.ALONE if code.startswith("terminating-node:") else find_rule(code)


def _find_named_member(code: str) -> str | None:
    name = get_member_name(code.rpartition("/")[2])
    return name if name.startswith("zk-") else None


@dataclass(frozen=True)
class _Comparison:
    spec: SeedSpec
    get_review: ReviewSource

    def iter_disagreements(self, refuser: Operation, objection: Objection) -> Iterator[str]:
        """An objection that names no member needs to hold for only one of those that the refuser stops."""
        members = [objection.member] if objection.member else self._list_stopped_members(refuser)
        refusal = f"{refuser} refuses {' or '.join(members)} with {objection.label}"
        if all(self._is_exempt(refuser, member, rule) for member in members for rule in objection.rules):
            yield f"{refusal}, although the table exempts it"
            return
        if refuser is Operation.DRAIN and objection.rules <= PLACEMENT_RULES:
            return

        for other in self.spec.owner.operations:
            if other is not refuser and not any(self._agrees(other, member, objection.rules) for member in members):
                yield f"{refusal}, but {other} accepts without an exemption"

    def _list_stopped_members(self, operation: Operation) -> list[str]:
        """The target comes first, because its reviews exist already."""
        nodes = self.spec.members
        target = self.spec.target_member
        others = [member for member in nodes if member != target]
        if operation is Operation.ROLLOUT:
            return [target, *others]
        if operation is Operation.DRAIN:
            return [target, *(member for member in others if nodes[member] == nodes[target])]
        return [target]

    def _agrees(self, operation: Operation, member: str, rules: Collection[Rule]) -> bool:
        """Return whether the operation objects under one of the rules, need not do so, or cannot start at all."""
        if any(self._may_accept(operation, member, rule) for rule in rules):
            return True
        review = self.get_review(operation, member)
        objections = (objection for objection in list_objections(review) if objection.member in (None, member))
        return not review.is_ok or any(objection.rules.intersection(rules) for objection in objections)

    def _may_accept(self, operation: Operation, member: str, rule: Rule) -> bool:
        if operation is Operation.DRILL and rule in DATA_RULES:
            return True
        if operation is Operation.DRAIN and rule is Rule.ROOM and self._is_cordoned(member):
            return True  # Case.KEPT_OFF_BY_CORDON. The drain may still object, if more than the cordon is in the way.
        if operation is Operation.ROLLOUT and rule in REPAIRABLE_RULES and self._is_down_member_first():
            return True
        return self._is_exempt(operation, member, rule)

    def _is_cordoned(self, member: str) -> bool:
        return self.spec.late_changes.get(self.spec.members[member]) is LateChange.CORDON

    def _is_down_member_first(self) -> bool:
        """Only under OnDelete can a rollout choose the order."""
        spec = self.spec
        if spec.down_member is None:
            return False
        return spec.updates_on_delete or spec.down_member == len(spec.members) - 1

    def _is_exempt(self, operation: Operation, member: str, rule: Rule) -> bool:
        """An exemption that asks for an acknowledgment does not count, because the operation must still object."""
        cases = {None, *self._iter_cases(member)}
        for exemption in rule.spec.exemptions:
            if WAYS[operation] in exemption.ways and exemption.case in cases:
                return exemption.effect is not Effect.ACKNOWLEDGE
        return False

    def _iter_cases(self, member: str) -> Iterator[Case]:
        """The cases come from the seed, and not from zktui. No seed lacks a quorum or has an unfinished update."""
        is_down = member not in self.spec.healthy_members
        if is_down:
            yield from (Case.NOT_SERVING, Case.DOWN)
        if is_down or not self.spec.updates_on_delete:
            yield Case.NOT_EVICTED
