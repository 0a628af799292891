"""Runs one parity case on one cluster with both programs, and checks their results."""

from contextlib import nullcontext

from tests.e2e.gobuild import KUBERNETES_VERSION
from tests.e2e.parity import DrainOutcome, OwnerKind, ParityCase, PodOutcome
from tests.e2e.parity_rig import DrainResult, ParityRig
from tests.scenarios.cluster import wait_for

PROGRAMS = ("kubectl", "zktui")


def assert_parity(rig: ParityRig, case: ParityCase) -> None:
    """Assert that both programs behave as the case specifies."""
    has_orphan = any(pod.owner is OwnerKind.ABSENT_DAEMONSET for pod in case.pods)
    with rig.pause_garbage_collector() if has_orphan else nullcontext():
        results = run_case(rig, case, select_programs(rig, case))

    for program, result in results.items():
        assert (result.outcome, result.pod_outcomes) == case.get_expected(program), result.output
    if not case.difference_reason and "kubectl" in results:
        assert results["kubectl"].pod_outcomes == results["zktui"].pod_outcomes
    for program, result in results.items():
        for text in case.kubectl_messages if program == "kubectl" else case.zktui_terms:
            assert text in result.output, result.output
    assert set(case.zktui_codes) <= results["zktui"].codes, results["zktui"].output
    if case.grace_period is not None:
        for program, result in results.items():
            evicted = [key for key, outcome in result.pod_outcomes.items() if outcome is PodOutcome.EVICTED]
            assert {result.grace_periods[key] for key in evicted} == {case.grace_period}, program


def select_programs(rig: ParityRig, case: ParityCase) -> tuple[str, ...]:
    """Return the programs to test.

    An older kubectl identifies a DaemonSet by kind alone, so a DaemonSet of another API group is tested only with the
    pinned version.
    """
    has_foreign_daemonset = any(pod.owner is OwnerKind.FOREIGN_DAEMONSET for pod in case.pods)
    if has_foreign_daemonset and KUBERNETES_VERSION not in rig.kubectl_checked("version", "--client"):
        return ("zktui",)
    return PROGRAMS


def run_case(rig: ParityRig, case: ParityCase, programs: tuple[str, ...]) -> dict[str, DrainResult]:
    """Run each program on the case's pods. The pods are recreated unless the previous program left them unchanged."""
    results: dict[str, DrainResult] = {}
    for program in programs:
        node = find_follower_node(rig) if case.with_member else rig.find_spare_node()
        try:
            if rig.current_case != case:
                rig.create_pods(case, node)
            results[program] = rig.drain(program, case, node)
            cordoned = rig.is_cordoned(node)
        finally:
            rig.clean_up(node, last=program == PROGRAMS[-1])
        expected = should_leave_cordoned(case, program, results[program].outcome)
        assert cordoned == expected, f"{program} left {node} {'cordoned' if cordoned else 'schedulable'}"
        if case.with_member:
            wait_for("the ensemble to be healthy again", lambda: is_healthy(rig), interval=1.0)
    return results


def should_leave_cordoned(case: ParityCase, program: str, outcome: DrainOutcome) -> bool:
    """Return whether the node stays cordoned. kubectl cordons first; zktui changes nothing if the review is blocked."""
    if case.dry_run:
        return False
    return case.cordoned_before or program == "kubectl" or outcome is not DrainOutcome.REFUSED


def find_follower_node(rig: ParityRig) -> str:
    return str(rig.cluster.find_member("follower")["node"])


def is_healthy(rig: ParityRig) -> bool:
    ensemble = rig.cluster.read_ensemble()
    return ensemble["quorum"]["serving"] == 3 and all(member["ready"] for member in ensemble["members"])
