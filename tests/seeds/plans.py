"""Reads what the JSON of an operation's `--plan` offers and promises. Does no I/O."""

import re
import shlex
from collections.abc import Callable, Collection, Iterator, Sequence
from dataclasses import dataclass, replace
from typing import Any

from tests.scenarios.cluster import CommandResult
from tests.seeds.commands import PrintedCommand, find_commands
from tests.seeds.spec import get_member_name
from zktui.util.errors import EXIT_USAGE

Plan = Any

WAIT_CODES = ("gate-closed", "control-plane-not-ready")
"""The warnings that make a plan "Blocked for now"."""
GATE_CODES = ("gate-closed", "later-gate-closed")
ADDED_FLAGS_PATTERN = re.compile(r"^To accept (?:this risk|these risks), add: (.+)$", re.MULTILINE)
OFFER_PATTERN = re.compile(r"(?:^|\b(?:[Uu]se|[Aa]dd|or|with) )(--[a-z][a-z-]*)(?:[ =]([a-z0-9][\w:/.-]*\w|\d))?")
"""An option that a remedy recommends, and the next word. That excludes "omit --exec", and the options of a command."""
VALUE_OPTIONS = ("--acknowledge", "--spare", "--no-wait-for", "--hold", "--hold-timeout", "--until", "--dwell")


@dataclass(frozen=True)
class PlanReply:
    plan: Plan | None
    """None after a usage error."""
    added_flags: tuple[str, ...] = ()
    """The flags that standard error says to add."""


@dataclass(frozen=True)
class Review:
    """The last plan, after everything that the plans offered was accepted."""

    plan: Plan
    accepted: tuple[str, ...] = ()
    """Arguments such as `--accept-outage` and `--acknowledge=no-budget`."""
    offered_a_way: bool = False
    """Whether one of the plans offered something for each of its blockers."""
    earlier_plans: tuple[Plan, ...] = ()
    rejected: tuple[str, ...] = ()
    """The offered arguments that caused a usage error, or that left a risk unaccepted."""

    @property
    def plans(self) -> tuple[Plan, ...]:
        return (*self.earlier_plans, self.plan)

    @property
    def has_broken_offer(self) -> bool:
        return bool(self.rejected) or (self.offered_a_way and not self.is_ok)

    @property
    def is_ok(self) -> bool:
        return self.plan["go"]

    @property
    def codes(self) -> list[str]:
        """The acknowledged codes."""
        options = (argument.partition("=") for argument in self.accepted)
        return [value for option, _, value in options if option == "--acknowledge"]

    def summarize(self) -> str:
        codes = sorted({str(finding["code"]) for finding in list_blockers(self.plan)})
        gates = sorted({name for name, _pod in list_closed_gates(self.plan)})
        parts = ["OK" if self.is_ok else f"blocked by {' '.join([*codes, *gates])}"]
        if self.accepted:
            parts.append(f"with {' '.join(self.accepted)}")
        if self.rejected:
            parts.append(f"did not take {' '.join(self.rejected)}")
        return ", ".join(parts)


def parse_reply(reply: CommandResult) -> PlanReply:
    if reply.code == EXIT_USAGE:
        return PlanReply(None)
    plan = reply.json()
    assert "go" in plan, reply
    assert plan["go"] == (reply.code == 0), reply

    words = shlex.split(" ".join(ADDED_FLAGS_PATTERN.findall(reply.err)))
    flags: list[str] = []
    for word in words:
        flags.append(word if word.startswith("--") else f"{flags.pop()}={word}")
    return PlanReply(plan, tuple(flags))


def accept_offers(make_plan: Callable[[Sequence[str]], PlanReply]) -> Review:
    """Plan with everything that was offered so far, until a plan offers nothing new."""
    reply = make_plan(())
    assert reply.plan is not None, "zktui does not take the harness's own arguments"
    review = Review(reply.plan)
    while True:
        offers = [list_offers(finding) for finding in list_blockers(review.plan)]
        # The line of flags must be enough for the risks, so it is tried before anything else.
        added_flags = set(reply.added_flags).difference(review.accepted)
        new_offers = tuple(sorted(added_flags or set[str]().union(*offers).difference(review.accepted)))
        if not new_offers:
            return review

        accepted = (*review.accepted, *new_offers)
        reply = make_plan(accepted)
        if reply.plan is None or (added_flags and reply.plan["unacknowledged"]):
            return replace(review, rejected=new_offers)
        # A gate that has no finding is no part of an offer.
        is_complete = all(offers) and not _waits_without_finding(reply.plan)
        offered_a_way = review.offered_a_way or is_complete
        review = Review(reply.plan, accepted, offered_a_way=offered_a_way, earlier_plans=review.plans)


def is_drain(plan: Plan) -> bool:
    return "nodes" in plan


def iter_subjects(plan: Plan) -> Iterator[Any]:
    """Yield the parts of a plan that have findings."""
    yield plan
    for node in plan.get("nodes", ()):
        yield from (node, *(node["members"] or ()), *node["others"])


def list_blockers(plan: Plan) -> list[Any]:
    """Return the findings that keep the plan from being OK."""
    findings = [finding for subject in iter_subjects(plan) for finding in subject["findings"]]
    codes = (*WAIT_CODES, *plan["unacknowledged"])
    if is_drain(plan):
        return [finding for finding in findings if finding["level"] == "stop" or finding["code"] in codes]
    return [*plan["blockers"], *(finding for finding in findings if finding["code"] in plan["unacknowledged"])]


def list_closed_gates(plan: Plan) -> list[tuple[str, str | None]]:
    """Return the name of each gate at which the plan would wait, with its pod if the plan names one."""
    if not _waits_without_finding(plan) and not any(finding["code"] in GATE_CODES for finding in list_blockers(plan)):
        return []
    # A drain's plan always shows the gate `alone` as waiting, for the Lease that only the run acquires.
    is_disrupted = any(finding["code"] == "foreign-disruption" for finding in plan["findings"])
    return [
        (gate["name"], subject.get("pod"))
        for subject in iter_subjects(plan)
        for gate in subject.get("gates", ())
        if gate["standing"] != "ok" and (gate["name"] != "alone" or is_disrupted)
    ]


def _waits_without_finding(plan: Plan) -> bool:
    return not plan["go"] and not list_blockers(plan)


def would_start(plan: Plan) -> bool:
    """Return whether the operation would start, even if only to wait."""
    return all(finding["code"] in WAIT_CODES for finding in list_blockers(plan))


def list_commands(plan: Plan) -> list[PrintedCommand]:
    """Return the commands in the remedies of a plan's blockers."""
    texts = [finding.get(key) or "" for finding in list_blockers(plan) for key in ("unblock", "command")]
    return find_commands("\n".join(texts))


def list_offers(finding: Any) -> set[str]:
    offers: set[str] = set()
    if finding.get("acknowledge"):
        offers.add("--accept-outage" if finding["code"] == "outage" else f"--acknowledge={finding['code']}")
    for option, next_word in OFFER_PATTERN.findall(finding["unblock"] or ""):
        if option not in VALUE_OPTIONS:
            offers.add(option)
        elif next_word:
            offers.add(f"{option}={next_word}")
    return offers


def count_promised_members(plan: Plan, healthy: Collection[str]) -> int:
    """Return how many of the members that serve before the run still do after it. Only a drain promises fewer."""
    serving = set(healthy)
    for step in plan.get("steps", ()):
        member = get_member_name(step["pod"] or "")
        if step["member"] and step["action"] == "evict":
            serving.discard(member)
        elif step["action"] == "return" and member in healthy:
            serving.add(member)
    return len(serving)
