"""Joins what the separate readers have found about each ensemble."""

from collections.abc import Mapping

from zktui.core.cache.view import ClusterView
from zktui.core.health.model import UNMEASURED, Health
from zktui.core.zookeeper.types import EnsembleKey
from zktui.monitoring.client_access import Accesses
from zktui.monitoring.investigator import Investigations
from zktui.monitoring.recent_history import Histories
from zktui.readers.failures.evictions import Evictions
from zktui.util.structs import replace


def combine_healths(
    view: ClusterView,
    healths: Mapping[EnsembleKey, Health],
    accesses: Accesses,
    histories: Histories,
    evictions: Evictions,
    investigations: Investigations,
) -> Mapping[EnsembleKey, Health]:
    combined: dict[EnsembleKey, Health] = {}
    for ensemble in view.ensembles:
        key = ensemble.key
        combined[key] = replace(
            healths.get(key, UNMEASURED),
            access=accesses.get(key, UNMEASURED.access),
            history=histories.get(key, UNMEASURED.history),
            evictions=evictions.get(key, UNMEASURED.evictions),
            investigation=investigations.get(key, UNMEASURED.investigation),
        )
    return combined
