"""The findings about members with different data, which stop a restart, and about clients that suffer, which warn."""

from collections.abc import Iterator, Sequence

from zktui.core.diagnosis.problem import Problem
from zktui.core.diagnosis.rules.clients import SLOW_DISK, find_client_problems, needs_any
from zktui.core.diagnosis.rules.data import RESTART_CAUTION, find_data_problems, format_diff_command
from zktui.core.health.model import Health
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.data_comparison import DATA_DIFFERS, DataComparison
from zktui.core.zookeeper.types import Ensemble
from zktui.safety.model.finding import Finding, FindingLevel
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot
from zktui.util.structs import replace
from zktui.util.text import capitalize_first, join_names


def find_difference(snapshot: ClusterSnapshot, ensemble: Ensemble) -> DataComparison | None:
    """Return the comparison if it has proven that the members have different data."""
    comparison = snapshot.comparisons.get(ensemble.key)
    return comparison if comparison is not None and comparison.differing else None


def describe_difference(ensemble: Ensemble, comparison: DataComparison) -> str:
    return f"The members of {ensemble.namespace}/{ensemble.name} have different data: {comparison.describe_counts()}"


def describe_ending(ensemble: Ensemble, comparison: DataComparison) -> str:
    """Return why a run or a rollout ends for a difference, and the ways on."""
    return (
        f"{describe_difference(ensemble, comparison)}. No further member was stopped. "
        f"Compare them with: {format_diff_command(ensemble, comparison)} "
        f"(to accept the difference, resume with --acknowledge {DATA_DIFFERS})"
    )


def find_data_stop(snapshot: ClusterSnapshot, ensemble: Ensemble) -> Finding | None:
    comparison = find_difference(snapshot, ensemble)
    if comparison is None:
        return None
    text = f"{describe_difference(ensemble, comparison)}. {RESTART_CAUTION.removesuffix('.')}"
    command = format_diff_command(ensemble, comparison)
    return Finding(FindingLevel.STOP, text, f"Compare them first: {command}", DATA_DIFFERS, command=command)


def list_health_warnings(
    snapshot: ClusterSnapshot, ensemble: Ensemble, health: Health, stopped: Sequence[Pod]
) -> Iterator[Finding]:
    """Yield the measured problems, for a review that stops these members one at a time."""
    facts = replace(snapshot.build_facts(ensemble), health=health)
    problems = [*find_data_problems(facts), *find_client_problems(facts)]
    slow_disks = [problem.subject for problem in problems if problem.code == SLOW_DISK]
    exposing = _list_exposing(snapshot, ensemble, stopped, slow_disks)

    for problem in problems:
        consequence = None
        if problem.code == SLOW_DISK and exposing:
            names = join_names(exposing, conjunction="or")
            consequence = (
                f"While {names} is down, the quorum will depend on that disk, and every write will wait for it"
            )
        if problem.code != DATA_DIFFERS and (consequence is not None or not problem.is_repetition):
            yield _to_warning(ensemble, problem, consequence)


def _list_exposing(
    snapshot: ClusterSnapshot, ensemble: Ensemble, stopped: Sequence[Pod], slow_disks: Sequence[str]
) -> list[str]:
    """Return the members without which the quorum needs a slow disk."""
    members = snapshot.list_members(ensemble)
    exposing: list[str] = []
    for pod in stopped:
        staying = [member for member in members if member.pod.uid != pod.uid]
        if needs_any(staying, snapshot.get_config(ensemble), slow_disks):
            exposing.append(pod.name)
    return exposing


def _to_warning(ensemble: Ensemble, problem: Problem, consequence: str | None) -> Finding:
    text = f"{ensemble.namespace}/{ensemble.name}: {problem.message}"
    if consequence is not None:
        text += f". {consequence}"
    remedy = capitalize_first(problem.next_step).removesuffix(".")
    if problem.command is None:
        return Finding(FindingLevel.WARN, text, remedy, problem.code)
    return Finding(FindingLevel.WARN, text, f"{remedy}: {problem.command}", problem.code, command=problem.command)
