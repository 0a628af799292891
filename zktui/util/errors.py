"""The exceptions that the user can see, and their exit codes.

An error's text states what happened, what was not changed, and what to do next.
"""

from typing import cast

EXIT_OK = 0
EXIT_FAILED = 1
EXIT_USAGE = 2
EXIT_BLOCKED = 3
"""The operation is blocked or unsafe, or its safety is unknown."""
EXIT_FORBIDDEN = 4
EXIT_INTERRUPTED = 130


class ZktuiError(Exception):
    """The base of all user-facing errors. `message` is one sentence on what happened, and `hint` is the next step."""

    exit_code = EXIT_FAILED

    def __init__(self, message: str, hint: str = "") -> None:
        super().__init__(message)
        self.message = message
        self.hint = hint

    def __str__(self) -> str:
        return f"{self.message} {self.hint}".strip()


class UsageError(ZktuiError):
    """The flags or the configuration are invalid, such as a missing kubeconfig, an unknown context or a conflict."""

    exit_code = EXIT_USAGE


class ConnectionFailedError(ZktuiError):
    """The API server is unreachable, or the endpoint is not an API server."""

    exit_code = EXIT_FAILED


class CredentialsRejectedError(ZktuiError):
    """The credentials are missing, wrong or expired (HTTP 401)."""

    exit_code = EXIT_FORBIDDEN


class NotPermittedError(ZktuiError):
    """The user lacks a permission (HTTP 403). The message names the verb and the resource."""

    exit_code = EXIT_FORBIDDEN


class NoEnsembleError(ZktuiError):
    """No ZooKeeper workload was found in the searched namespaces."""

    exit_code = EXIT_BLOCKED


class BlockedError(ZktuiError):
    """A gate is closed, or the situation is unsafe or unknown."""

    exit_code = EXIT_BLOCKED


def unwrap_group(error: BaseException) -> BaseException:
    """Return the first error that a task group has caught, or else `error`. A group's own message names no cause."""
    if not isinstance(error, BaseExceptionGroup):
        return error
    return unwrap_group(cast("BaseExceptionGroup[BaseException]", error).exceptions[0])
