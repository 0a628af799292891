"""Detects that another client has taken over a rollout, and watches what Kubernetes then does to the members.

zktui does not set the partition again. A controller that has reset it once would do so again, and each round could
restart more members.
"""

import enum
from collections.abc import Awaitable, Callable

from msgspec import Struct

from zktui.core.interfaces import Clock
from zktui.core.kube.objects import StatefulSet
from zktui.core.kube.unstructured import Unstructured, get_mapping, get_text
from zktui.operations.rollout.diff import diff_documents
from zktui.operations.rollout.member_order import is_spec_observed, list_outdated
from zktui.operations.rollout.progress import RolloutProgress
from zktui.operations.rollout.snapshot import POLL_INTERVAL, RolloutSnapshot

QUIET_PERIOD = 5.0
"""Seconds without a restart or a change of the spec that end the watch. A controller may revert in several steps."""
UNCHECKED_WARNING = "The members are being restarted without zktui's checks. Stopping zktui does not stop that"


class ChangeOutcome(enum.StrEnum):
    """What became of a rollout's pod template."""

    KEPT = "kept"
    REVERTED = "reverted"
    OVERWRITTEN = "overwritten"
    """The template is neither the rollout's nor the earlier one."""
    UNKNOWN = "unknown"


class Takeover(Struct, frozen=True):
    """What happened in a rollout that another client took over, from its start to the end of the watch."""

    change: ChangeOutcome
    finished: bool
    """Whether the restarts had ended when the watch did."""
    restarted: tuple[str, ...]
    """One name for each restart, in order."""
    unchecked: tuple[str, ...]
    """The restarts that zktui had not released."""
    seconds_without_quorum: float
    seconds_unknown: float
    """The time for which the state of the quorum was unknown."""
    quorum: str
    """The state of the quorum at the last poll."""


class TemplateChange(Struct, frozen=True):
    """The StatefulSet before and after a rollout's change. They have the same template if the rollout was resumed."""

    before: Unstructured
    after: Unstructured

    def is_intact(self, live: Unstructured) -> bool:
        return _get_template(live) == _get_template(self.after)

    def evaluate(self, live: Unstructured, update_revision: str) -> ChangeOutcome:
        """Return what the live StatefulSet has made of the change. Fields that others only added do not affect it."""
        if self.is_intact(live):
            return ChangeOutcome.KEPT

        template = _get_template(live)
        old_revision = get_text(self.before, "status", "currentRevision")
        was_updating = old_revision != get_text(self.before, "status", "updateRevision")
        is_old_revision = was_updating and update_revision == old_revision
        if is_old_revision or template == _get_template(self.before):
            return ChangeOutcome.REVERTED

        differences = diff_documents(_get_template(self.after), template)
        only_added = all(difference.before is None for difference in differences)
        return ChangeOutcome.KEPT if only_added else ChangeOutcome.OVERWRITTEN


def _get_template(statefulset: Unstructured) -> Unstructured:
    return get_mapping(statefulset, "spec", "template")


def partition_lost_reason(statefulset: StatefulSet, partition: int | None) -> str:
    """Return how the strategy differs from the rollout's, or "". `partition` is None for a rollout under OnDelete."""
    expected_strategy = "OnDelete" if partition is None else "RollingUpdate"
    if statefulset.update_strategy != expected_strategy:
        return f"Another client changed the update strategy to {statefulset.update_strategy}"
    if partition not in (None, statefulset.partition):
        return f"Another client changed the partition from {partition} to {statefulset.partition}"
    return ""


async def watch_restarts(
    poll: Callable[[], Awaitable[RolloutSnapshot]],
    progress: RolloutProgress,
    clock: Clock,
    on_warning: Callable[[str], object],
    should_stop: Callable[[], bool],
    timeout: float,
) -> bool:
    """Poll until no restart is pending and the restarted members are up. Return False after a stop or a timeout.

    `timeout` starts again with each further member. A member that is restarted repeatedly does not extend it.
    """
    snapshot = progress.latest or await poll()
    quiet_since = clock.now()
    progressed_at = quiet_since
    generation = snapshot.statefulset.generation
    earlier_restarts = len(progress.restarted)
    restarted_members: set[str] = set()
    warned = False

    while True:
        now = clock.now()
        sts = snapshot.statefulset
        is_known = not snapshot.failed and is_spec_observed(sts)
        is_rolling = is_known and sts.update_strategy == "RollingUpdate"
        is_pending = is_rolling and bool(list_outdated(snapshot, sts.first_ordinal + sts.partition))
        if not warned and (is_pending or progress.list_unchecked()):
            on_warning(UNCHECKED_WARNING)
            warned = True

        restarted = (snapshot.find_member(pod.name) for pod in progress.restarted)
        are_up = all(member is not None and snapshot.is_healthy(member) for member in restarted)
        if not is_known or is_pending or not are_up or sts.generation != generation:
            quiet_since = now
            generation = sts.generation
        if now - quiet_since >= QUIET_PERIOD:
            return True

        names = {pod.name for pod in progress.restarted[earlier_restarts:]}
        if names != restarted_members:
            progressed_at = now
            restarted_members = names
        if should_stop() or now - progressed_at > timeout + sts.min_ready_seconds + QUIET_PERIOD:
            return False
        await clock.sleep(POLL_INTERVAL)
        snapshot = await poll()
