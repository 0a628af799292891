"""Shortens a list of problems for people, so that it says each fact once. JSON keeps every problem."""

import re
from collections.abc import Hashable, Iterable, Sequence

from zktui.core.diagnosis.problem import Cause, Problem, SubjectKind
from zktui.core.zookeeper.log_quote import LogQuote
from zktui.util.structs import replace
from zktui.util.text import summarize_names

DOWN = "is down"

_PLURAL_VERBS = {"is": "are", "was": "were", "has": "have", "does": "do"}


def drop_repetitions(problems: Iterable[Problem]) -> list[Problem]:
    """Leave out what a worse problem says, and join the members that fail for the same reason."""
    groups: dict[Hashable, list[Problem]] = {}
    for index, problem in enumerate(problems):
        if not problem.is_repetition:
            groups.setdefault(_identify_failure(problem) or index, []).append(problem)
    return [drop_repeated_advice(_join(group)) for group in groups.values()]


def drop_repeated_advice(problem: Problem) -> Problem:
    """Remove the advice of the quote if the next step gives it."""
    quote = problem.quote
    if quote is None or quote.advice.lower() not in problem.next_step.lower():
        return problem
    return replace(problem, quote=replace(quote, advice=""))


def identify_reason(cause: Cause | None, quote: LogQuote | None) -> Hashable:
    """Return a value that is equal for members that fail for the same reason. An equal exit code is not enough."""
    if cause is not None and not cause.is_symptom:
        return cause.text, None
    return cause.text if cause is not None else None, quote.wording if quote is not None else None


def describe_members(names: Sequence[str], predicates: Iterable[str]) -> str:
    """Return a clause such as `zk-0 and zk-1 are Pending`. Members in different states are down."""
    predicate, *others = dict.fromkeys(predicates)
    if others:
        predicate = DOWN
    if len(names) > 1:
        verb, _, rest = predicate.partition(" ")
        predicate = f"{_PLURAL_VERBS.get(verb, verb.removesuffix('s'))} {rest}"
    return f"{summarize_names(sorted(names))} {predicate}"


def join_causes(causes: dict[str, Cause]) -> Cause:
    """Return the first member's cause with the evidence of all, given the equal causes of several by name."""
    first = next(iter(causes.values()))
    if len(causes) == 1:
        return first
    evidence = _join_evidence({name: cause.evidence for name, cause in causes.items()})
    return replace(first, text=re.sub(r"\bits (?=\w+ probe)", "their ", first.text), evidence=evidence)


def share_quote(quote: LogQuote | None, names: Sequence[str]) -> LogQuote | None:
    """Return the quote of the first named member, for a line about all of them."""
    if quote is None or len(names) == 1:
        return quote
    return replace(quote, member=names[0])


def _identify_failure(problem: Problem) -> Hashable | None:
    is_member_state = problem.kind is SubjectKind.MEMBER and problem.summary.startswith(f"{problem.subject} ")
    if not is_member_state or problem.figure is not None or problem.explanation is None:
        return None
    # The members of a crash loop are in different states at any moment.
    is_failing = problem.cause is not None and problem.place is None
    predicate = None if is_failing else _get_predicate(problem)
    return problem.code, problem.severity, predicate, identify_reason(problem.cause, problem.quote)


def _get_predicate(problem: Problem) -> str:
    return problem.summary.removeprefix(f"{problem.subject} ")


def _join(group: Sequence[Problem]) -> Problem:
    first = group[0]
    if len(group) == 1:
        return first

    causes = {problem.subject: problem.cause for problem in group if problem.cause is not None}
    cautions = dict.fromkeys(problem.caution for problem in group if problem.caution is not None)
    names = list(dict.fromkeys(problem.subject for problem in group))
    return replace(
        first,
        summary=describe_members(names, map(_get_predicate, group)),
        cause=join_causes(causes) if causes else None,
        evidence=_join_evidence({problem.subject: problem.evidence for problem in group}),
        quote=share_quote(first.quote, names),
        caution=" ".join(cautions) or None,
    )


def _join_evidence(evidence: dict[str, tuple[str, ...]]) -> tuple[str, ...]:
    """Return the lines that all members share, and then the others with the names of those that have them."""
    names_by_line: dict[str, list[str]] = {}
    for name, lines in evidence.items():
        for line in lines:
            names_by_line.setdefault(line, []).append(name)

    shared = [line for line, names in names_by_line.items() if len(names) == len(evidence)]
    own = [f"{summarize_names(names)}: {line}" for line, names in names_by_line.items() if line not in shared]
    return (*shared, *own)
