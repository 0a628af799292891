"""What has happened to an ensemble in the last ten minutes."""

from __future__ import annotations

from msgspec import Struct


class RecentHistory(Struct, frozen=True, kw_only=True):
    pass
