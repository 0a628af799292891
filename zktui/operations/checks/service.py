"""The entry point for front ends, which collects an ensemble's inventory and runs the checks on it."""

from __future__ import annotations

import asyncio
from collections.abc import Collection
from typing import Protocol

from msgspec.structs import replace

from zktui.core.zookeeper.types import Ensemble
from zktui.operations.checks.inventory.collect import InventoryClients, collect_inventory
from zktui.operations.checks.inventory.drain_preview import MaintenanceReviewer, preview_drain
from zktui.operations.checks.inventory.model import Lookup
from zktui.operations.checks.model import Chapter, CheckReport
from zktui.operations.checks.runner import run_checks


class EnsembleInspector(Protocol):
    async def inspect(self, ensemble: Ensemble, chapters: Collection[Chapter] = ()) -> CheckReport:
        """Run the checks of these chapters, or of all chapters if none is given.

        This never raises. Anything unknown is UNKNOWN with a reason, and checks that were not run are in
        `CheckReport.skipped`.

        Nothing is changed unless SANITY is given explicitly. Its write check creates a znode through each member and
        deletes it again.
        """
        ...


class CheckService:
    def __init__(self, clients: InventoryClients, reviewer: MaintenanceReviewer, *, read_only: bool = False) -> None:
        """Create the service. With `read_only`, the write check never runs, whichever chapters are requested."""
        self._clients = clients
        self._reviewer = reviewer
        self._read_only = read_only

    async def inspect(self, ensemble: Ensemble, chapters: Collection[Chapter] = ()) -> CheckReport:
        writes = Chapter.SANITY in chapters and not self._read_only
        inventory = await collect_inventory(ensemble, self._clients, writes=writes)
        if not chapters or Chapter.MAINTENANCE in chapters:
            # This comes last, because its evidence expires and members that are busy with the other queries reply late.
            preview = await preview_drain(self._reviewer, inventory.pods)
            reason = "" if preview is not None else "no member is scheduled on a node"
            inventory = replace(inventory, drain_preview=Lookup(preview, reason))
        # With thousands of nodes this takes tens of milliseconds, which would freeze the screen.
        return await asyncio.to_thread(run_checks, inventory, chapters)
