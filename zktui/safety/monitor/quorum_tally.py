"""Counts the elections, and the time that the quorum spends in each state, over the polls of a rollout or a restart."""

from zktui.core.zookeeper.quorum import QuorumHealth, QuorumStatus
from zktui.util.text import format_duration


class QuorumTally:
    def __init__(self) -> None:
        self._epoch: int | None = None
        self._polled_at: float | None = None
        self._has_lacked_quorum = False
        self.seconds = dict.fromkeys(QuorumHealth, 0.0)
        """The time that the quorum spent in each state."""
        self.elections = 0

    def record(self, quorum: QuorumStatus, now: float) -> None:
        if self._polled_at is not None:
            self.seconds[quorum.health] += now - self._polled_at
        self._polled_at = now

        self._has_lacked_quorum |= quorum.health is QuorumHealth.NO_QUORUM
        if quorum.epoch is not None:
            self.elections += self._count_elections(quorum.epoch)
            self._epoch = quorum.epoch

    def _count_elections(self, epoch: int) -> int:
        """Each election starts an epoch, even between two polls. A standalone server has the epoch 0."""
        if self._epoch is None:
            return 1 if self._has_lacked_quorum and epoch > 0 else 0
        if epoch <= self._epoch:
            return 0
        return 1 if self._epoch == 0 else epoch - self._epoch


def describe_quorum_loss(seconds_without_quorum: float, seconds_unknown: float, elections: int) -> str:
    if seconds_without_quorum and elections:
        text = f"about {format_duration(seconds_without_quorum)}, including elections"
    elif seconds_without_quorum:
        text = f"about {format_duration(seconds_without_quorum)}"
    else:
        text = "none seen"
    if seconds_unknown:
        text += f" (unknown for {format_duration(seconds_unknown)})"
    return text


ANNOUNCE_AFTER = 5.0
"""Seconds after which a lost or unknown quorum is more than an election or a slow poll."""
