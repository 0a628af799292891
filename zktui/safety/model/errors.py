"""Errors that prevent a run from starting. Each message is one sentence for the user, and nothing was changed."""

READ_ONLY_REASON = "zktui is in read-only mode."
"""The reason that a read-only service gives if its creator supplied none."""


class RunStartError(Exception):
    """The run did not start. `hint` tells the user what to do next."""

    def __init__(self, message: str, hint: str = "") -> None:
        super().__init__(message)
        self.message = message
        self.hint = hint


class ReadOnlyError(RunStartError):
    """Changes are disabled by --read-only or the configuration file, or the plan has a STOP finding."""


class PlanBlockedError(ReadOnlyError):
    """The plan has a STOP finding."""


class UnacknowledgedFindingError(RunStartError):
    """A finding must be acknowledged by its code before the run can start."""


class NoNodesError(RunStartError):
    """No node matches the given labels or ensemble, or the nodes could not be read."""


class RunInProgressError(RunStartError):
    """Another run is in progress, and only one can run at a time."""


class RunStillHeldError(RunStartError):
    """Another process may still be driving this run. `wait` is the seconds until it is free, or None if unknown."""

    def __init__(self, message: str, hint: str = "", wait: float | None = None) -> None:
        super().__init__(message, hint)
        self.wait = wait


class ConfirmationMissingError(RunStartError):
    """Taking over another holder's run requires its id as confirmation."""


class CommandMissingError(RunStartError):
    """The run needs its --exec command, which this machine does not have."""


class LeaseHeldError(RunStartError):
    """Another holder has this namespace's Lease, and only one operation can move members at a time."""


class LeaseDeniedError(RunStartError):
    """The user lacks permission to read or write the Lease."""
