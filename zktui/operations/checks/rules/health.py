"""The checks of the members' data and of what their clients suffer, which belong to three chapters.

The shared diagnosis decides what is a problem. A signal that is unavailable or undecided is skipped, never unknown.
"""

from collections.abc import Callable, Iterable, Sequence

from msgspec import Struct

from zktui.core.diagnosis.facts import Facts
from zktui.core.diagnosis.problem import Problem, Severity, SubjectKind
from zktui.core.diagnosis.rules import clients, data
from zktui.core.health.model import MemberHealth, Signal, SignalLevel
from zktui.core.health.unmeasured import CounterGap
from zktui.core.zookeeper.data_comparison import DataVerdict
from zktui.operations.checks.inventory.model import Inventory
from zktui.operations.checks.model import WHOLE_ENSEMBLE, Chapter, Check, CheckEvidence, CheckResult
from zktui.operations.checks.rules.resource_usage import check_resource_usage
from zktui.util.structs import replace

HEALTH_CHAPTERS = frozenset({Chapter.SANITY, Chapter.STORAGE, Chapter.PROCESS})
_NEEDS_COUNTERS = "ZooKeeper 3.6 or later with mntr or the AdminServer"


class _SignalCheck(Struct, frozen=True, kw_only=True):
    code: str
    chapter: Chapter
    title: str
    problem_code: str
    get_signal: Callable[[MemberHealth], Signal | None]
    requirement: str
    """What measuring the signal needs."""
    needs_counters: bool = True


SIGNAL_CHECKS = (
    _SignalCheck(
        code="sanity.latency",
        chapter=Chapter.SANITY,
        title="Request latency",
        problem_code=clients.SLOW_REQUESTS,
        get_signal=lambda health: health.latency,
        requirement=f"a busy ensemble, and {_NEEDS_COUNTERS}",
    ),
    _SignalCheck(
        code="sanity.refused",
        chapter=Chapter.SANITY,
        title="Refused connections",
        problem_code=clients.CLIENTS_REFUSED,
        get_signal=lambda health: health.refusals,
        requirement=f"a busy ensemble, and {_NEEDS_COUNTERS}",
    ),
    _SignalCheck(
        code="sanity.expired",
        chapter=Chapter.SANITY,
        title="Expired sessions",
        problem_code=clients.SESSIONS_EXPIRING,
        get_signal=lambda health: health.expiries,
        requirement=f"a busy ensemble, and {_NEEDS_COUNTERS}",
    ),
    _SignalCheck(
        code="storage.fsync",
        chapter=Chapter.STORAGE,
        title="Fsync time",
        problem_code=clients.SLOW_DISK,
        get_signal=lambda health: health.fsync_time,
        requirement=f"clients that write, and {_NEEDS_COUNTERS}",
    ),
    _SignalCheck(
        code="process.pauses",
        chapter=Chapter.PROCESS,
        title="Pauses",
        problem_code=clients.MEMBER_PAUSES,
        get_signal=lambda health: health.pauses,
        requirement="a busy ensemble of several members",
        needs_counters=False,
    ),
    _SignalCheck(
        code="process.files",
        chapter=Chapter.PROCESS,
        title="File descriptors",
        problem_code=clients.FILE_DESCRIPTORS,
        get_signal=lambda health: health.open_files,
        requirement="mntr or the AdminServer",
        needs_counters=False,
    ),
)


def check_health(inventory: Inventory) -> Iterable[Check]:
    facts = Facts.from_members(
        inventory.ensemble, inventory.members, inventory.config.value, now=_get_poll_time(inventory), timestamp=0.0
    )
    facts = replace(facts, health=inventory.health)
    yield _check_data(inventory, list(data.find_data_problems(facts)))

    problems = list(clients.find_client_problems(facts))
    for spec in SIGNAL_CHECKS:
        yield _check_signal(inventory, spec, [problem for problem in problems if problem.code == spec.problem_code])
    yield check_resource_usage(inventory)


def _get_poll_time(inventory: Inventory) -> float:
    """Return a time at which all reports were fresh. Nothing is stopped on them."""
    return min((member.report.at for member in inventory.members if member.report.source), default=0.0)


def _check_data(inventory: Inventory, problems: Sequence[Problem]) -> Check:
    check = Check("sanity.data", Chapter.SANITY, "Same data on each member", evidence=())
    comparison = inventory.health.data
    if problems:
        return _add_problems(check, problems)
    if comparison is None:
        return replace(check, unmeasured_reason="fewer than two members report their znode count")
    if comparison.verdict is DataVerdict.UNDECIDED:
        return replace(check, unmeasured_reason="the znode counts could not be compared at matching zxids")
    evidence = CheckEvidence(WHOLE_ENSEMBLE, CheckResult.PASS, f"the counts agree: {comparison.describe_counts()}")
    return replace(check, evidence=(evidence,))


def _check_signal(inventory: Inventory, spec: _SignalCheck, problems: Sequence[Problem]) -> Check:
    check = Check(spec.code, spec.chapter, spec.title, evidence=())
    if problems:
        return _add_problems(check, problems)

    signals = {name: spec.get_signal(health) for name, health in inventory.health.members.items()}
    measured = {name: signal for name, signal in signals.items() if signal is not None}
    if not measured:
        return replace(check, unmeasured_reason=f"it needs {_get_requirement(spec, inventory.health.gap)}")
    for name, signal in measured.items():
        if signal.level is not SignalLevel.NORMAL:
            return replace(check, unmeasured_reason=f"too brief to judge on {name} ({signal.figure}). Check again")
    evidence = (CheckEvidence(name, CheckResult.PASS, signal.figure) for name, signal in measured.items())
    return replace(check, evidence=tuple(evidence))


def _get_requirement(spec: _SignalCheck, gap: CounterGap | None) -> str:
    """Return the one thing that the servers are known to lack, or else all that the signal needs."""
    if spec.needs_counters and gap is not None and gap.members is None:
        return gap.requirement.full
    return spec.requirement


def _add_problems(check: Check, problems: Sequence[Problem]) -> Check:
    worst, *_ = problems
    advice = f"Next: {' '.join(dict.fromkeys(problem.next_step for problem in problems))}"
    if worst.caution is not None:
        advice += f" {worst.caution}"
    return replace(check, evidence=tuple(map(_to_evidence, problems)), advice=advice, next_command=worst.command)


def _to_evidence(problem: Problem) -> CheckEvidence:
    result = CheckResult.FAIL if problem.severity is Severity.CRITICAL else CheckResult.WARN
    if problem.kind is SubjectKind.MEMBER and problem.message.startswith(f"{problem.subject} "):
        return CheckEvidence(problem.subject, result, problem.message.removeprefix(f"{problem.subject} "))
    return CheckEvidence(WHOLE_ENSEMBLE, result, problem.message)
