"""Adds to a cluster view the reasons why members are down and pods are missing."""

from __future__ import annotations

import asyncio

from msgspec.structs import replace

from zktui.core.cache.view import ClusterView, EnsembleView
from zktui.core.deltas import SourceKind
from zktui.maintenance.model.read_errors import find_list_failure
from zktui.session import Session


def _is_healthy(view: EnsembleView) -> bool:
    expected = max(view.ensemble.statefulset.replicas, view.quorum.voters)
    return sum(member.role.is_serving for member in view.members) == len(view.members) == expected


async def add_causes(session: Session, view: ClusterView) -> ClusterView:
    """Return the view with the causes in members' notes and in `creation_failures`. Healthy members cost no request."""
    if find_list_failure(view, SourceKind.PODS) is not None or all(map(_is_healthy, view.ensembles)):
        return view
    from zktui.core.diagnosis.absences import CauseFinder, add_notes, find_absences  # noqa: PLC0415 - keeps `status` fast

    finder = CauseFinder(session.logs, session.objects, session.cluster)

    async def explain(ensemble: EnsembleView) -> EnsembleView:
        causes = await finder.explain_all(find_absences(ensemble.ensemble, ensemble.members, ensemble.config))
        failures = tuple((entry.absence.name, entry.cause) for entry in causes if entry.absence.pod is None)
        return replace(ensemble, members=add_notes(ensemble.members, causes), creation_failures=failures)

    return replace(view, ensembles=tuple(await asyncio.gather(*map(explain, view.ensembles))))
