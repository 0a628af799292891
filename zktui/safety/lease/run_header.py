"""The part of a run's record in the Lease that every operation must read: whose run it is, and whether it has ended.

These keys are the same in every version of the record. `maintenance.state.lease_record` reads the others.
"""

import enum
import json
from collections.abc import Callable
from typing import Any

from msgspec import Struct, ValidationError, convert

RECORD_VERSION = 5
"""Raise it with each change that a reader of the previous one would reject or misread."""


class LeaseRecordError(Exception):
    """The annotation is not a valid record, or comes from a newer zktui. The message is one sentence."""


class NewerRecordError(LeaseRecordError):
    """The record was written by a newer zktui, so only that version may continue the run."""


def _require_supported_version(document: Any) -> None:
    version = document["v"]
    if isinstance(version, int) and version > RECORD_VERSION:
        raise NewerRecordError(
            f"it was written by a newer zktui (state version {version}; supported up to {RECORD_VERSION})"
        )
    if version not in range(1, RECORD_VERSION + 1):
        raise LeaseRecordError(f"unsupported version {version!r}")


class RunStatus(enum.StrEnum):
    READY = "ready"
    """Planned, but not started."""
    RUNNING = "running"
    PAUSED = "paused"
    DONE = "done"
    ABORTED = "aborted"
    FAILED = "failed"

    @property
    def has_ended(self) -> bool:
        return self in (RunStatus.DONE, RunStatus.ABORTED, RunStatus.FAILED)


class RunHeader(Struct, frozen=True):
    run: str
    who: str
    """The holder that wrote the record."""
    status: RunStatus


def decode_header(text: str) -> RunHeader:
    """Decode the header of the state annotation. Any invalid content raises `LeaseRecordError`."""
    return decode_state(text, lambda document: convert(document, RunHeader))


def decode_state[T](text: str, decode: Callable[[Any], T]) -> T:
    """Pass the state annotation's JSON to `decode`, and turn each way in which that fails into `LeaseRecordError`."""
    try:
        document: Any = json.loads(text)
        _require_supported_version(document)
        return decode(document)
    except LeaseRecordError as error:
        raise type(error)(f"Cannot load the run's state: {error}.") from error
    except (ValueError, ValidationError, KeyError, TypeError, AttributeError, RecursionError) as error:
        reason = str(error) if isinstance(error, ValidationError) else f"{type(error).__name__}: {error}"
        raise LeaseRecordError(f"The run's state is corrupted ({reason[:160]}).") from error
