"""Carries the reason for a failed connection from where it arises to the code that acts on it."""

import errno

from zktui.core.interfaces.zookeeper import PodSideError, PortFailure


class QueryError(Exception):
    """A server gave no usable reply. The message is one line for the user."""

    def __init__(self, message: str, failure: PortFailure = PortFailure.OTHER) -> None:
        super().__init__(message)
        self.failure = failure


def get_port_failure(error: Exception) -> PortFailure:
    """Return what the error shows about the pod's port. Its text may be about another hop, such as the kubelet."""
    match error:
        case PodSideError() | QueryError():
            return error.failure
        case OSError(errno=errno.ECONNREFUSED):
            return PortFailure.REFUSED
        case OSError(errno=errno.ECONNRESET | errno.EPIPE):
            return PortFailure.RESET
        case _:
            return PortFailure.OTHER
