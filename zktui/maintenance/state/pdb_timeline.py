"""A bounded history of PDB status during a run. A plateau of any length takes two samples."""

from collections import deque
from collections.abc import Sequence

from zktui.core.kube.pdb import find_pod_budgets
from zktui.core.zookeeper.types import Ensemble
from zktui.maintenance.model.run import BudgetSample
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot
from zktui.util.structs import replace

MAX_SAMPLES = 4000
"""The limit for each PDB. The oldest samples are dropped first."""


class BudgetTimeline:
    def __init__(self) -> None:
        self._samples: dict[str, deque[BudgetSample]] = {}

    def sample(self, snapshot: ClusterSnapshot, ensembles: Sequence[Ensemble]) -> None:
        """Record the snapshot's status of every PDB that covers a member."""
        for ensemble in ensembles:
            for namespace in sorted({part.namespace for part in ensemble.parts}):
                self._sample_namespace(snapshot, ensemble, namespace)

    def _sample_namespace(self, snapshot: ClusterSnapshot, ensemble: Ensemble, namespace: str) -> None:
        budgets = snapshot.get_budgets(namespace)
        for budget in budgets.value or ():
            if any(find_pod_budgets(pod, (budget,)) for pod in snapshot.get_member_pods(ensemble)):
                sample = BudgetSample(
                    at=budgets.at,
                    allowed=budget.disruptions_allowed,
                    current=budget.current_healthy,
                    desired=budget.desired_healthy,
                    expected=budget.expected_pods,
                    budget=f"{budget.namespace}/{budget.name}",
                )
                self._add(sample)

    def _add(self, sample: BudgetSample) -> None:
        history = self._samples.setdefault(sample.budget, deque(maxlen=MAX_SAMPLES))
        is_plateau = len(history) > 1 and _has_same_counts(history[-1], history[-2])
        if is_plateau and _has_same_counts(sample, history[-1]):
            history[-1] = sample
        elif not history or history[-1].at < sample.at:
            history.append(sample)

    @property
    def samples(self) -> tuple[BudgetSample, ...]:
        """The samples of all PDBs, oldest first."""
        merged = [sample for history in self._samples.values() for sample in history]
        return tuple(sorted(merged, key=lambda sample: sample.at))


def _has_same_counts(first: BudgetSample, second: BudgetSample) -> bool:
    return replace(first, at=0) == replace(second, at=0)
