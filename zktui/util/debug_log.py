"""The loggers behind `--debug-log`, and helpers for their records. They are off unless `util.debug_file` is attached.

A record holds only names, numbers, codes and types. It never holds the text of an error, a reply or a journal event,
because such text can quote a credential plugin, a gateway's copy of a request, or a znode. `describe_exception` gives
an error's place in the source instead, which identifies its message.
"""

import errno
import inspect
import logging
import time
import traceback
from collections.abc import Generator, Iterable, Iterator
from contextlib import contextmanager
from pathlib import PurePath
from types import FrameType

from zktui.util.errors import ZktuiError, unwrap_group

ROOT_NAME = "zktui"
"""The only logger that is written. The loggers of libraries stay out, because they record payloads."""
main_log = logging.getLogger(f"{ROOT_NAME}.main")
kube_log = logging.getLogger(f"{ROOT_NAME}.kube")
zookeeper_log = logging.getLogger(f"{ROOT_NAME}.zookeeper")
discovery_log = logging.getLogger(f"{ROOT_NAME}.discovery")
engine_log = logging.getLogger(f"{ROOT_NAME}.engine")

_MAX_CAUSES = 5
_MAX_CALLERS = 3


def is_enabled() -> bool:
    """Return whether records are written. Check this before any work that only a record needs."""
    return main_log.isEnabledFor(logging.DEBUG)


class TimedRecord:
    """The record of one request, which is timed from its creation."""

    def __init__(self, log: logging.Logger, subject: str) -> None:
        self._log = log
        self._subject = subject
        self._started_at = time.monotonic()
        self.outcome = "ok"

    def finish(self, error: BaseException | None = None) -> None:
        """Write the record with `outcome`, or with the error if there is one."""
        if is_enabled():
            outcome = self.outcome if error is None else f"failed: {describe_exception(error)}"
            self._log.debug("%s -> %s (%.1fms)", self._subject, outcome, 1000 * (time.monotonic() - self._started_at))


@contextmanager
def log_request(log: logging.Logger, subject: str) -> Generator[TimedRecord]:
    """Record the block's duration, with the `outcome` that it sets or the exception that it raises."""
    record = TimedRecord(log, subject)
    try:
        yield record
    except BaseException as error:
        record.finish(error)
        raise
    record.finish()


def log_crash(error: BaseException) -> None:
    """Record an unexpected error with its stack."""
    if is_enabled():
        cause = unwrap_group(error)
        stack = " > ".join(_format_frames(traceback.walk_tb(cause.__traceback__)))
        main_log.debug("internal error: %s; stack: %s", describe_exception(cause), stack)


def log_notification(severity: str) -> None:
    """Record that the screen shows a warning or an error, such as a guard's refusal, and which code showed it."""
    if is_enabled() and severity != "information":
        callers = _list_own_frames(traceback.walk_stack(inspect.currentframe()))
        main_log.debug("%s shown by %s", severity, " < ".join(callers[:_MAX_CALLERS]))


def describe_exception(error: BaseException) -> str:
    """Return the types and codes of an error and its causes, and the line that raised it. No message is included."""
    causes = [error]
    while len(causes) < _MAX_CAUSES:
        cause = causes[-1].__cause__ or causes[-1].__context__
        if cause is None:
            break
        causes.append(cause)

    types = " < ".join(map(_describe_type, causes))
    own_frames = _list_own_frames(traceback.walk_tb(error.__traceback__))
    return f"{types} at {own_frames[-1]}" if own_frames else types


def _describe_type(error: BaseException) -> str:
    name = type(error).__name__
    if isinstance(error, ZktuiError):
        return f"{name}[exit {error.exit_code}]"
    if not isinstance(error, OSError):
        return name
    if hasattr(error, "library"):  # an ssl.SSLError, whose errno is OpenSSL's
        return f"{name}[{getattr(error, 'reason', None)}]"
    code = errno.errorcode.get(error.errno or 0)
    return f"{name}[{code}]" if code else name


def _list_own_frames(frames: Iterable[tuple[FrameType, int]]) -> list[str]:
    locations = _format_frames((frame, line) for frame, line in frames if frame.f_globals is not globals())
    return [location for location in locations if location.startswith(f"{ROOT_NAME}/")]


def _format_frames(frames: Iterable[tuple[FrameType, int]]) -> Iterator[str]:
    """Yield each frame as `file:line`. The directories above a package may name the user."""
    for frame, line in frames:
        depth = str(frame.f_globals.get("__name__", "")).count(".") + 1
        path = PurePath(frame.f_code.co_filename)
        if path.name == "__init__.py":
            depth += 1
        file = "/".join(path.parts[-depth:])
        yield f"{file}:{line}"
