"""The flags of the `zktui rollout resume` that ends a guarded fix. None of them accepts data loss or an outage."""

from collections.abc import Iterable

from zktui.operations.checks.inventory.model import Inventory
from zktui.operations.checks.model import Check, CheckResult
from zktui.operations.checks.rules.storage import list_resync_flags
from zktui.safety.gates.rollout_in_progress import list_health_flags

JVM_DNS_TTL = 30
"""The seconds for which a JVM caches an address by default.

If a member wins an election sooner after its restart, a follower can try its old address until `initLimit` expires.
"""


def list_resume_flags(inventory: Inventory, checks: Iterable[Check]) -> tuple[str, ...]:
    health_flags = list_health_flags(inventory.ensemble, inventory.members, inventory.config.value)
    return (*_list_dwell_flags(inventory, checks), *health_flags, *list_resync_flags(inventory))


def _list_dwell_flags(inventory: Inventory, checks: Iterable[Check]) -> tuple[str, ...]:
    """Return the flags with which a rollout waits for the JVM's DNS cache after each restart, if it needs any."""
    has_long_cache = any(check.code == "discovery.dns-cache" and check.result is CheckResult.WARN for check in checks)
    period = inventory.ensemble.with_timing(inventory.config.value).stabilization_period
    if has_long_cache and period < JVM_DNS_TTL:
        return ("--dwell", f"{JVM_DNS_TTL}s")
    return ()
