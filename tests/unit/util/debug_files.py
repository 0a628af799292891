"""Writes the debug log to a file, and reads its messages."""

from contextlib import closing, contextmanager

import pytest

from tests.deadline import DEADLINE
from zktui.util import debug_file
from zktui.util.debug_file import DebugFileHandler


@pytest.fixture(autouse=True)
def patient_close(monkeypatch):
    monkeypatch.setattr(debug_file, "CLOSE_TIMEOUT", DEADLINE)


@contextmanager
def logging_to(path):
    with closing(DebugFileHandler(path)) as handler:
        handler.attach()
        yield handler


def read_messages(path):
    return [line.split(" ", 3)[3] for line in path.read_text("utf-8").splitlines()]
