"""A notification whose toast cannot freeze the app."""

from textual.notifications import Notification

MIN_TOAST_SECONDS = 0.5


class SafeNotification(Notification):
    """A notification that always leaves its toast some time.

    Textual checks that a notification has not expired, and only then reads the time left for the toast's timer. Its
    timers spin forever on a negative delay, and never fire after one that is too short.
    """

    @property
    def time_left(self) -> float:
        return max(MIN_TOAST_SECONDS, super().time_left)

    @property
    def has_expired(self) -> bool:
        return super().time_left <= 0
