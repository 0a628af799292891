"""Reads what a plan of `zktui maintain --plan -o json` offers and promises. Does no I/O."""

import re
from collections.abc import Callable, Collection, Iterator, Sequence
from dataclasses import dataclass
from typing import Any

Plan = Any

WAIT_CODES = ("gate-closed", "control-plane-not-ready")
"""The warnings that make a plan "Blocked for now"."""
OFFER_PATTERN = re.compile(r"(?:^|\b(?:[Uu]se|[Aa]dd|or|with) )(--[a-z][a-z-]*)(?:[ =]([a-z0-9][\w:/.-]*\w|\d))?")
"""An option that a remedy recommends, and the next word. That excludes "omit --exec", and the options of a command."""
VALUE_OPTIONS = ("--acknowledge", "--spare", "--no-wait-for", "--hold", "--hold-timeout", "--until", "--dwell")


@dataclass(frozen=True)
class Review:
    """The last plan, after everything that the plans offered was accepted."""

    plan: Plan
    accepted: tuple[str, ...] = ()
    """Arguments such as `--accept-outage` and `--acknowledge=no-budget`."""
    offered_a_way: bool = False
    """Whether one of the plans offered something for each of its blockers."""

    @property
    def is_ok(self) -> bool:
        return self.plan["go"]

    @property
    def codes(self) -> list[str]:
        """The acknowledged codes."""
        options = (argument.partition("=") for argument in self.accepted)
        return [value for option, _, value in options if option == "--acknowledge"]


def accept_offers(make_plan: Callable[[Sequence[str]], Plan]) -> Review:
    """Plan with everything that was offered so far, until a plan offers nothing new."""
    accepted: list[str] = []
    offered_a_way = False
    while True:
        plan = make_plan(accepted)
        offers = [list_offers(finding) for finding in list_blockers(plan)]
        new_offers = sorted(set().union(*offers).difference(accepted))
        if not new_offers:
            return Review(plan, tuple(accepted), offered_a_way=offered_a_way)
        accepted += new_offers
        offered_a_way = offered_a_way or all(offers)


def iter_subjects(plan: Plan) -> Iterator[Any]:
    """Yield the parts of a plan that have findings."""
    yield plan
    for node in plan["nodes"]:
        yield from (node, *(node["members"] or ()), *node["others"])


def list_blockers(plan: Plan) -> list[Any]:
    def is_blocker(finding: Any) -> bool:
        return finding["level"] == "stop" or finding["code"] in (*WAIT_CODES, *plan["unacknowledged"])

    return [finding for subject in iter_subjects(plan) for finding in subject["findings"] if is_blocker(finding)]


def list_offers(finding: Any) -> set[str]:
    offers = {f"--acknowledge={finding['code']}"} if finding["acknowledge"] else set()
    for option, next_word in OFFER_PATTERN.findall(finding["unblock"] or ""):
        if option not in VALUE_OPTIONS:
            offers.add(option)
        elif next_word:
            offers.add(f"{option}={next_word}")
    return offers


def count_promised_members(plan: Plan, healthy: Collection[str]) -> int:
    """Return how many of the members that serve before the run still do after the plan's last step."""
    serving = set(healthy)
    for step in plan["steps"]:
        if step["member"] and step["action"] == "evict":
            serving.discard(step["pod"])
        elif step["action"] == "return" and step["pod"] in healthy:
            serving.add(step["pod"])
    return len(serving)
