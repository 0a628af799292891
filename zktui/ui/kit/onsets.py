"""Since when something is wrong: noted at its first sight, so that what is said of it stands still."""

from __future__ import annotations

import time
from collections.abc import Hashable

from msgspec import Struct

from zktui.core.quorum import Health
from zktui.core.separate_servers import describe_separate_data
from zktui.core.text import clock
from zktui.core.view import SourceState, View
from zktui.ui.kit.missing import seats

LONG = 20 * 3600.0
"""Seconds after which a time of day alone would be taken for today's."""
COUNTS = ("counts",)
"""With an ensemble's key: its members count different voters."""
SEPARATE_DATA = "separate data"
"""With an ensemble's key, the subject for standalone members that hold separate data."""


class Onset(Struct, frozen=True):
    """When a subject was last well, or was first seen."""

    at: float
    """Monotonic seconds."""
    wall: float
    exact: bool
    """False when it was wrong already when it was first looked at."""

    def told(self, now: float) -> str:
        """`14:03:12`, with the date once that is a day ago. `now` is wall time."""
        old = now - self.wall > LONG
        when = time.strftime("%d %b %H:%M", time.localtime(self.wall)) if old else clock(self.wall)
        return when if self.exact else f"before {when}"


class Onsets:
    """The onset of whatever is not well in the newest view.

    Subjects are ensembles by their key, members by that and their pod's name, and sources by their kind.
    """

    def __init__(self) -> None:
        self._known: dict[Hashable, Onset | None] = {}

    def see(self, view: View) -> None:
        """Look at a view. What is in it no more is forgotten."""
        before, self._known = self._known, {}

        def note(subject: Hashable, well: bool, last_word: float | None = None) -> None:
            onset = before.get(subject)
            if not well and onset is None:
                at = view.at if last_word is None else last_word
                onset = Onset(at, view.wall - (view.at - at), subject in before or last_word is not None)
            self._known[subject] = None if well else onset

        for kind, fresh in view.sources.items():
            note(kind, fresh.state is SourceState.LIVE, fresh.heard_at if fresh.heard_at > float("-inf") else None)
        for ensemble in view.ensembles:
            note(ensemble.key, ensemble.quorum.health is Health.QUORUM)
            note((ensemble.key, COUNTS), not ensemble.differences)
            note((ensemble.key, SEPARATE_DATA), not describe_separate_data(ensemble.members))
            for name, member in seats(ensemble):
                note((ensemble.key, name), member is not None and member.report.mode.serving)

    def of(self, subject: Hashable) -> Onset | None:
        """Since when it is not well; None while it is."""
        return self._known.get(subject)
