"""Combines this process's run with the runs of other processes."""

from msgspec import Struct

from zktui.core.diagnosis.facts import NO_ACTIVITY, Activity
from zktui.core.zookeeper.types import EnsembleKey
from zktui.maintenance.model.run import PodRun, Run
from zktui.util.structs import replace


class RunActivity(Struct, frozen=True):
    """This process's run, and what other processes are doing or have left unfinished."""

    run: Run | None = None
    others: Activity = NO_ACTIVITY

    def is_changing(self, namespace: str) -> bool:
        """Return whether any process has a run in progress, or a rollout in this namespace."""
        has_own_run = self.run is not None and not self.run.status.has_ended
        return has_own_run or self.others.is_changing(namespace)

    def combine(self) -> Activity:
        run = self.run
        if run is None or run.status.has_ended:
            return self.others
        pods = [pod.key for key in run.plan.ensembles for pod in list_voters_taken_down(run, key)]
        return replace(self.others, taken_down=frozenset((pod.namespace, pod.name) for pod in pods))


def list_voters_taken_down(run: Run, key: EnsembleKey) -> tuple[PodRun, ...]:
    """Return the ensemble's voters that the run has taken down or is about to take down."""
    # Match by name, because a recreated pod has a different UID from the planned one.
    observers: set[str] = set()
    for node_plan in run.plan.nodes:
        observers.update(member.pod.name for member in node_plan.members if member.ensemble == key and not member.voter)

    taken_down: list[PodRun] = []
    for node in run.nodes:
        for pod in node.pods:
            is_voter = pod.member and pod.ensemble == key and pod.key.name not in observers
            if is_voter and pod.step.is_possibly_down:
                taken_down.append(pod)
    return tuple(taken_down)
