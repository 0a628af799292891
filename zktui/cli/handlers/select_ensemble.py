"""Selects the ensemble that a command applies to."""

from __future__ import annotations

from zktui.cli.handlers.status import build_no_ensemble_error, wait_for_sync
from zktui.core import command_hints
from zktui.core.cache.view import EnsembleView
from zktui.session import Session
from zktui.util.errors import UsageError
from zktui.util.text import sanitize


async def select_ensemble(session: Session, *, member: str = "", name: str = "") -> EnsembleView:
    """Return the ensemble with this member or name, or the only ensemble if neither is given. Raises ZktuiError."""
    await wait_for_sync(session, is_ready=lambda view: view.is_loaded)
    view = session.store.rebuild_view()
    if not view.ensembles:
        raise build_no_ensemble_error(session)
    matches = [e for e in view.ensembles if _is_match(e, member, name)]
    if len(matches) == 1:
        return matches[0]
    names = ", ".join(f"{e.ensemble.namespace}/{e.ensemble.name}" for e in matches or view.ensembles)
    if not matches:
        raise UsageError(
            f"{'Member' if member else 'Ensemble'} {sanitize(member or name)} not found. Ensembles: {sanitize(names)}.",
            f"List the members with: {command_hints.format_zktui('status')}",
        )
    raise UsageError(f"Multiple ensembles match: {sanitize(names)}.", "Choose one with --ensemble NAMESPACE/NAME.")


def _is_match(view: EnsembleView, member: str, name: str) -> bool:
    if member:
        return any(m.pod.name == member for m in view.members)
    return not name or name in (view.ensemble.name, f"{view.ensemble.namespace}/{view.ensemble.name}")
