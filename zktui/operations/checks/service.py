"""The entry point for front ends, which collects an ensemble's inventory and runs the checks on it."""

import asyncio
from collections.abc import Callable, Collection, Sequence
from functools import partial
from typing import Protocol

from zktui.core.inspection.probes import list_scripts
from zktui.core.zookeeper.types import Ensemble
from zktui.operations.checks.inventory.collect import InventoryClients, collect_inventory
from zktui.operations.checks.inventory.drain_preview import MaintenanceReviewer, preview_drain
from zktui.operations.checks.inventory.model import Inventory, Lookup
from zktui.operations.checks.model import Chapter, CheckReport
from zktui.operations.checks.rules.health import HEALTH_CHAPTERS
from zktui.operations.checks.runner import run_checks
from zktui.safety.snapshot.cluster_snapshot import Observation, ScriptKey
from zktui.safety.snapshot.restart_facts import RestartFacts
from zktui.util.structs import replace

ProgressCallback = Callable[[Ensemble, str], None]
"""Receives an ensemble and the step that starts for it."""


class EnsembleInspector(Protocol):
    async def inspect(
        self, ensemble: Ensemble, chapters: Collection[Chapter] = (), *, may_write: bool = True
    ) -> CheckReport:
        """Run the checks of these chapters, or of all chapters if none is given.

        This never raises. Anything unknown is UNKNOWN with a reason, and checks that were not run are in
        `CheckReport.skipped`.

        Nothing is changed unless SANITY is given explicitly, with `may_write`. Its write check creates a znode through
        each member and deletes it again.
        """
        ...

    async def inspect_all(
        self, ensembles: Sequence[Ensemble], chapters: Collection[Chapter], on_progress: ProgressCallback
    ) -> list[CheckReport]:
        """Do the same for each ensemble. No container is inspected twice, although ensembles can share nodes."""
        ...


class CheckService:
    def __init__(self, clients: InventoryClients, reviewer: MaintenanceReviewer, *, read_only: bool = False) -> None:
        """Create the service. With `read_only`, the write check never runs, whichever chapters are requested."""
        self._clients = clients
        self._reviewer = reviewer
        self._read_only = read_only

    async def inspect(
        self, ensemble: Ensemble, chapters: Collection[Chapter] = (), *, may_write: bool = True
    ) -> CheckReport:
        (report,) = await self.inspect_all((ensemble,), chapters, lambda _ensemble, _step: None, may_write=may_write)
        return report

    async def inspect_all(
        self,
        ensembles: Sequence[Ensemble],
        chapters: Collection[Chapter],
        on_progress: ProgressCallback,
        *,
        may_write: bool = True,
    ) -> list[CheckReport]:
        writes = Chapter.SANITY in chapters and may_write and not self._read_only
        reviews = not chapters or Chapter.MAINTENANCE in chapters
        measures_health = reviews or not HEALTH_CHAPTERS.isdisjoint(chapters)
        collect = partial(
            collect_inventory,
            clients=self._clients,
            writes=writes,
            tries_paths=reviews,
            measures_health=measures_health,
        )
        inventories = [await collect(ensemble, on_progress=partial(on_progress, ensemble)) for ensemble in ensembles]
        facts = {inventory.ensemble.key: _get_restart_facts(inventory) for inventory in inventories if inventory.pods}

        if reviews:
            # This comes last, because its evidence expires and members that are busy with the other queries reply late.
            for index, inventory in enumerate(inventories):
                on_progress(inventory.ensemble, "reviewing a maintenance")
                preview = await preview_drain(self._reviewer, inventory.pods, facts)
                reason = "" if preview is not None else "no member is scheduled on a node"
                inventories[index] = replace(inventory, drain_preview=Lookup(preview, reason))

        # With thousands of nodes this takes tens of milliseconds, which would freeze the screen.
        return [await asyncio.to_thread(run_checks, inventory, chapters) for inventory in inventories]


def _collect_readiness_scripts(inventory: Inventory) -> dict[ScriptKey, Observation[str]]:
    scripts: dict[ScriptKey, Observation[str]] = {}
    for pod in inventory.pods:
        server = pod.spec.get_container(inventory.ensemble.get_owner_group(pod).container)
        for path in list_scripts(server.readiness_command):
            script = inventory.get_inspection(pod.name).get_output(f"probe {path}")
            if script.value is not None:
                scripts[pod.uid, path] = Observation(value=script.value, reason="")
    return scripts


def _get_restart_facts(inventory: Inventory) -> RestartFacts:
    return RestartFacts(
        inventory.storage,
        inventory.paths,
        probe_scripts=_collect_readiness_scripts(inventory),
        findings=inventory.container_findings,
        server_files=inventory.server_files,
        health={inventory.ensemble.key: inventory.health},
    )
