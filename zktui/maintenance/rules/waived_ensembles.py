"""The ensembles of which a run expects nothing, because they are acknowledged as down."""

from zktui.core.zookeeper.types import Ensemble, EnsembleKey
from zktui.maintenance.state.run_state import MachineState
from zktui.safety.gates.down_ensembles import format_down_code


def is_waived(state: MachineState, ensemble: Ensemble) -> bool:
    """Return whether the run expects nothing of the ensemble: it is acknowledged as down, and has not recovered."""
    is_acknowledged = format_down_code(ensemble) in state.run.plan.options.acknowledged
    return is_acknowledged and not state.observed.up_at_start.get(ensemble.key)


def list_silent_ensembles(state: MachineState) -> frozenset[EnsembleKey]:
    """Return the waived ensembles without a leader. Asking for their voter lists would outdate all other evidence."""
    snapshot = state.snapshot
    if snapshot is None:
        return frozenset()
    waived = (ensemble for ensemble in state.ensembles if is_waived(state, ensemble))
    return frozenset(ensemble.key for ensemble in waived if snapshot.find_leader(ensemble) is None)
