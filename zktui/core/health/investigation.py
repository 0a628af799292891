"""The results of the tests that look for the cause of a problem."""

from __future__ import annotations

from msgspec import Struct


class Investigation(Struct, frozen=True, kw_only=True):
    pass
