"""Which ensemble a command is about."""

from __future__ import annotations

from zktui.cli.handlers.status import nothing_found, settle
from zktui.core import command_hints
from zktui.core.cache.view import EnsembleView
from zktui.session import Session
from zktui.util.errors import UsageError
from zktui.util.text import sanitize


async def chosen(session: Session, *, member: str = "", name: str = "") -> EnsembleView:
    """The ensemble of this member, or of this name; the only one there is where neither is given. Raises ZktuiError."""
    await settle(session, ready=lambda view: view.is_loaded)
    view = session.store.rebuild_view()
    if not view.ensembles:
        raise nothing_found(session)
    found = [e for e in view.ensembles if _is_meant(e, member, name)]
    if len(found) == 1:
        return found[0]
    shown = ", ".join(f"{e.ensemble.namespace}/{e.ensemble.name}" for e in found or view.ensembles)
    if not found:
        raise UsageError(
            f"There is no {sanitize(member or name)} in {sanitize(shown)}.",
            f"See {command_hints.format_zktui('status')}",
        )
    raise UsageError(f"Several are meant: {sanitize(shown)}.", "Choose one with --ensemble NAMESPACE/NAME.")


def _is_meant(view: EnsembleView, member: str, name: str) -> bool:
    if member:
        return any(m.pod.name == member for m in view.members)
    return not name or name in (view.ensemble.name, f"{view.ensemble.namespace}/{view.ensemble.name}")
