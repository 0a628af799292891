"""The Lease as a lock for operations outside a maintenance run: restarts, rollouts, drills and repairs.

The Lease is acquired when it is free or observed to expire (see `holder`), renewed while members are moved, and
released at the end. The Lease of a killed process expires.
"""

from collections.abc import Callable
from typing import NoReturn

from zktui.core.advice import command_hints
from zktui.core.interfaces import Clock, KubeClient, NoResponse, Rejection, Reply, Success, failure_reason
from zktui.core.kube.objects import Lease
from zktui.core.zookeeper.types import Ensemble
from zktui.safety.lease.holder import (
    LEASE_SECONDS,
    MAX_RENEWAL_AGE,
    LeaseObservations,
    describe_holder,
    is_lease_expired,
    observe_lease,
    unfinished_run_reason,
)
from zktui.safety.model.errors import LeaseDeniedError, LeaseHeldError, RunStartError
from zktui.safety.model.object_names import LEASE_NAME
from zktui.util.structs import replace
from zktui.util.text import format_duration

POLL_INTERVAL = 2.0
MAX_WRITE_ATTEMPTS = 3
"""The number of attempts to write the Lease when the outcome is unknown or another writer came first."""


async def wait_until_free(
    cluster: KubeClient,
    clock: Clock,
    namespace: str,
    own_holder: str = "",
    on_progress: Callable[[str], object] = lambda _: None,
    observations: LeaseObservations | None = None,
) -> Lease | None:
    """Return the current Lease once no other holder is active, or None if the Lease does not exist.

    Another holder's Lease is watched, and one renewal proves that the holder is alive. `on_progress` receives the
    reason for the wait. A caller that passes the same `observations` again does not wait twice for the same Lease.
    Raise `LeaseHeldError`, `LeaseDeniedError`, or `RunStartError` if the Lease cannot be read.
    """
    observations = {} if observations is None else observations
    watched_version = ""
    while True:
        reply = await cluster.get_lease(namespace, LEASE_NAME)
        if isinstance(reply, Rejection) and reply.is_not_found:
            return None
        if not isinstance(reply, Success):
            raise _build_read_error(reply, namespace)

        lease = reply.value
        now = clock.now()
        if own_holder and lease.holder == own_holder:
            return lease
        if unfinished := unfinished_run_reason(lease, run_id=""):
            raise LeaseHeldError(f"{unfinished}.", command_hints.format_zktui("where"))
        held_by = describe_holder(lease, own_holder)
        if not held_by:
            return lease

        if watched_version and lease.resource_version != watched_version:
            raise LeaseHeldError(f"{held_by}.", "Try again when that operation has finished.")
        observations[namespace] = observe_lease(observations.get(namespace), lease, now)
        _, since = observations[namespace]
        if is_lease_expired(lease, since, now):
            return lease

        if not watched_version:
            remaining = (lease.duration or LEASE_SECONDS) - (now - since)
            on_progress(f"{held_by}. Waiting up to {format_duration(remaining)} for the Lease to expire")
        watched_version = lease.resource_version
        await clock.sleep(POLL_INTERVAL)


class LeaseLock:
    """A lock on one namespace's Lease. `lease` is the server's latest copy, or None while the lock is not held."""

    def __init__(
        self,
        cluster: KubeClient,
        clock: Clock,
        namespace: str,
        holder: str,
        on_progress: Callable[[str], object] = lambda _: None,
        observations: LeaseObservations | None = None,
    ) -> None:
        """Create the lock for a `holder` from `format_holder`. The last two arguments go to `wait_until_free`."""
        self._cluster = cluster
        self._clock = clock
        self._namespace = namespace
        self._on_progress = on_progress
        self._observations = observations
        self._renewed_at = float("-inf")
        self.holder = holder
        self.lease: Lease | None = None

    async def acquire(self) -> None:
        """Acquire the Lease unless this lock already holds it.

        Raise `LeaseHeldError`, `LeaseDeniedError` or `RunStartError` on failure.
        """
        if self.lease is not None:
            return

        reason = ""
        for _ in range(MAX_WRITE_ATTEMPTS):
            current = await wait_until_free(
                self._cluster, self._clock, self._namespace, self.holder, self._on_progress, self._observations
            )
            sent_at = self._clock.now()
            reply = await self._write(self._build_lease(current))
            if isinstance(reply, Success):
                return
            if isinstance(reply, Rejection) and reply.is_forbidden:
                raise _build_denied_error("update" if current is not None else "create", self._namespace, reply)
            reason = failure_reason(reply)

            # The write may have succeeded even though its reply was lost.
            current_reply = await self._cluster.get_lease(self._namespace, LEASE_NAME)
            if isinstance(current_reply, Success) and current_reply.value.holder == self.holder:
                self.lease = current_reply.value
                self._renewed_at = sent_at
                return
        raise RunStartError(f"Cannot acquire Lease {self._namespace}/{LEASE_NAME}: {reason}.", "Nothing was changed.")

    async def renew(self) -> bool:
        """Renew the Lease if a renewal is due. Return False while that fails, in which case no change may be made.

        Raise `LeaseHeldError` if the Lease was lost, or `RunStartError` if it expired before a renewal succeeded.
        """
        if self.lease is None:
            raise LeaseHeldError(f"Lease {self._namespace}/{LEASE_NAME} is not held.")
        if self._clock.now() - self._renewed_at < MAX_RENEWAL_AGE:
            return True

        reason = ""
        for _ in range(2):
            reply = await self._write(replace(self.lease, renewed_at=self._clock.timestamp()))
            if isinstance(reply, Success):
                return True
            reason = failure_reason(reply)

            current_reply = await self._cluster.get_lease(self._namespace, LEASE_NAME)
            if isinstance(current_reply, Success) and current_reply.value.holder == self.holder:
                self.lease = current_reply.value
            elif isinstance(current_reply, Success):
                self._raise_lost(held_by=describe_holder(current_reply.value))
            elif isinstance(current_reply, Rejection) and current_reply.is_not_found:
                self._raise_lost()
            else:
                break

        if self._clock.now() - self._renewed_at >= LEASE_SECONDS:
            self.lease = None
            raise RunStartError(f"Lease {self._namespace}/{LEASE_NAME} expired because its renewal failed: {reason}.")
        return False

    def _raise_lost(self, held_by: str = "") -> NoReturn:
        self.lease = None
        cause = held_by or "it was released or deleted"
        raise LeaseHeldError(f"Lost Lease {self._namespace}/{LEASE_NAME}: {cause}.")

    async def release(self) -> None:
        """Release the Lease. A failure is ignored, because the Lease then expires."""
        if self.lease is not None:
            released = replace(self.lease, holder="", renewed_at=self._clock.timestamp())
            self.lease = None
            await self._cluster.update_lease(released)

    def _build_lease(self, current: Lease | None) -> Lease:
        now = self._clock.timestamp()
        lease = Lease(
            self._namespace,
            LEASE_NAME,
            holder=self.holder,
            duration=LEASE_SECONDS,
            acquired_at=now,
            renewed_at=now,
        )
        if current is None:
            return lease
        return replace(
            lease,
            uid=current.uid,
            resource_version=current.resource_version,
            transitions=current.transitions + 1,
            annotations=current.annotations,
        )

    async def _write(self, lease: Lease) -> Reply[Lease]:
        sent_at = self._clock.now()
        reply = await (self._cluster.update_lease(lease) if lease.uid else self._cluster.create_lease(lease))
        if isinstance(reply, Success):
            self.lease = reply.value
            self._renewed_at = sent_at
        return reply


def _build_read_error(reply: Rejection | NoResponse, namespace: str) -> RunStartError:
    if isinstance(reply, Rejection) and reply.is_forbidden:
        return _build_denied_error("get", namespace, reply)
    return RunStartError(
        f"Cannot read Lease {namespace}/{LEASE_NAME}: {failure_reason(reply)}.", "Nothing was changed."
    )


def _build_denied_error(verb: str, namespace: str, reply: Rejection) -> LeaseDeniedError:
    text = f"No permission to {verb} leases.coordination.k8s.io in {namespace}"
    return LeaseDeniedError(
        f"{text}: {reply.message}.",
        "The Lease prevents two operations from stopping members at once. Ask for the zktui-maintain role.",
    )


def list_namespaces(ensemble: Ensemble) -> list[str]:
    return sorted({part.namespace for part in ensemble.parts})
