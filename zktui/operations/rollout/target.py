"""The StatefulSet of a rolling update: zktui's patches to it, and the changes that other clients make."""

from contextlib import suppress

from zktui.core.interfaces import DynamicClient, Rejection, Success, failure_reason
from zktui.core.kube.api_resources import STATEFULSETS
from zktui.core.kube.unstructured import Unstructured, get_int, get_replicas, get_text
from zktui.core.zookeeper.types import Ensemble
from zktui.operations.rollout.apply import ApplyResult
from zktui.operations.rollout.member_order import (
    is_spec_observed,
    list_outdated,
)
from zktui.operations.rollout.partition import (
    build_forget_patch,
    build_hold_patch,
    build_partition_patch,
    build_release_patch,
    is_held,
    is_patch_applied,
    is_paused,
    merge_patches,
)
from zktui.operations.rollout.result import (
    AbortCause,
    RolloutAbortedError,
)
from zktui.operations.rollout.snapshot import RolloutSnapshot
from zktui.operations.rollout.takeover import (
    ChangeOutcome,
    TemplateChange,
    partition_lost_reason,
)
from zktui.util.structs import replace


def describe_unchanged(applied: ApplyResult | None) -> str:
    """Say what a rollout that ends before its first patch has left alone. A deploy has applied its objects by then."""
    return "Nothing was changed" if applied is None else "No member was restarted"


class RolloutTarget:
    """Reads and patches the StatefulSet, and remembers what zktui expects it to contain."""

    def __init__(self, ensemble: Ensemble, objects: DynamicClient) -> None:
        self._ensemble = ensemble
        self._objects = objects
        self.partition: int | None = None
        """The partition that zktui has set. None under OnDelete, and before `begin`."""
        self.document: Unstructured = {}
        """The StatefulSet as the server last returned it, including in replies to patches."""
        self.change: TemplateChange | None = None
        """None until the StatefulSet has been changed."""
        self._applied: ApplyResult | None = None

    async def begin(self, change: Unstructured, applied: ApplyResult | None) -> Unstructured:
        """Apply the change with all members held, and return the StatefulSet as it was before."""
        self._applied = applied
        original = await self._read_original()
        self.document = original

        on_delete = get_text(original, "spec", "updateStrategy", "type") == "OnDelete"
        if on_delete:
            if change:
                await self.patch(change)
        else:
            if applied is None or not is_held(applied.before or {}):
                await self.patch(merge_patches(change, build_hold_patch(original)))
            self.partition = get_replicas(original)
        self.change = self._build_change(original, applied)
        return original

    @property
    def _generation(self) -> int:
        return get_int(self.document, "metadata", "generation") or 0

    def is_current(self, snapshot: RolloutSnapshot) -> bool:
        """Return whether the read shows the spec that zktui knows, and the controller has observed that spec.

        Only such a read shows which pods are outdated, and so whether the partition may be released.
        """
        sts = snapshot.statefulset
        return not snapshot.failed and sts.generation == self._generation and is_spec_observed(sts)

    async def _read_original(self) -> Unstructured:
        """Read the StatefulSet before the first change, or abort the rollout."""
        ensemble = self._ensemble
        reply = await self._objects.read(STATEFULSETS, ensemble.namespace, ensemble.name)
        if not isinstance(reply, Success):
            message = f"Cannot read StatefulSet {ensemble.name}: {failure_reason(reply)}"
            raise RolloutAbortedError(AbortCause.READ_FAILED, f"{message}. {describe_unchanged(self._applied)}")
        return reply.value

    async def refresh_document(self) -> bool:
        """Read the StatefulSet again, and return whether that succeeded."""
        reply = await self._objects.read(STATEFULSETS, self._ensemble.namespace, self._ensemble.name)
        if isinstance(reply, Success) and get_text(reply.value, "metadata", "uid") == self._ensemble.statefulset.uid:
            self.document = reply.value
            return True
        return False

    async def patch(self, patch: Unstructured) -> None:
        """Patch the StatefulSet, with its UID as a precondition.

        If the reply is lost, read the StatefulSet to see whether the patch was applied.
        """
        ensemble = self._ensemble
        client = self._objects
        body = merge_patches(patch, {"metadata": {"uid": ensemble.statefulset.uid}})
        reply = await client.patch(STATEFULSETS, ensemble.namespace, ensemble.name, body)
        if isinstance(reply, Rejection):
            unchanged_note = f". {describe_unchanged(self._applied)}" if self.change is None else ""
            message = f"The API server rejected the patch: {reply.message.rstrip('.')}{unchanged_note}"
            raise RolloutAbortedError(AbortCause.PATCH_REJECTED, message, forbidden=reply.is_forbidden)

        if not isinstance(reply, Success):
            read_reply = await client.read(STATEFULSETS, ensemble.namespace, ensemble.name)
            if not isinstance(read_reply, Success) or not is_patch_applied(patch, self.document, read_reply.value):
                message = f"The patch may or may not have been applied: {reply.error}"
                raise RolloutAbortedError(AbortCause.OUTCOME_UNKNOWN, message)
            reply = read_reply
        self.document = reply.value

    async def set_partition(self, partition: int) -> None:
        self.partition = partition
        await self.patch(build_partition_patch(partition))

    def _build_change(self, original: Unstructured, applied: ApplyResult | None) -> TemplateChange:
        """Return the change to roll out. For a deploy, it excludes what others have changed since it was applied."""
        before = None
        after = None
        if applied is not None:
            before = applied.before
            after = applied.after
        is_superseded = (get_int(after, "metadata", "generation") or self._generation) < self._generation
        return TemplateChange(before or original, after if after and is_superseded else self.document)

    async def takeover_reason(self, snapshot: RolloutSnapshot) -> str:
        """Return what another client has changed under the rollout, or ""."""
        sts = snapshot.statefulset
        change = self.change
        if change is None or snapshot.failed or sts.generation < self._generation:
            return ""
        if reason := partition_lost_reason(sts, self.partition):
            return reason

        if sts.generation > self._generation:
            await self.refresh_document()
        if change.is_intact(self.document):
            return ""

        # While no member is released, an addition to the template restarts nothing, and can be rolled out too.
        is_all_held = self.partition is None or self.partition >= sts.replicas
        if is_all_held and not self.is_current(snapshot):
            return ""
        if is_all_held and change.evaluate(self.document, sts.update_revision) is ChangeOutcome.KEPT:
            self.change = replace(change, after=self.document)
            return ""
        return "Another client changed the pod template"

    async def clean_up(self, snapshot: RolloutSnapshot, min_ordinal: int) -> None:
        """Remove what is left of zktui's hold after a takeover, unless it still keeps an outdated member back."""
        is_own = self.is_current(snapshot) and not partition_lost_reason(snapshot.statefulset, self.partition)
        with suppress(RolloutAbortedError):  # A resume removes it too.
            if is_held(self.document) and not is_paused(self.document):
                await self.patch(build_forget_patch(self.document))
            elif is_held(self.document) and is_own and not list_outdated(snapshot, min_ordinal):
                await self.patch(build_release_patch(self.document))
