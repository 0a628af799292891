"""Waits for a command's first view of the cluster, and warns if it is incomplete."""

from collections.abc import Callable

from zktui.cli.handlers.output import warn
from zktui.core.cache.view import ClusterView
from zktui.readers.waits import wait_for_sync
from zktui.session import Session


async def sync_or_warn(
    session: Session, consequence: str | None = None, is_ready: Callable[[ClusterView], bool] | None = None
) -> None:
    """Wait as `wait_for_sync` does. On a timeout, warn with `consequence`."""
    if not await wait_for_sync(session.store, session.clock, is_ready):
        suffix = f"; {consequence}" if consequence else ""
        warn(f"Some requests timed out{suffix}.")
