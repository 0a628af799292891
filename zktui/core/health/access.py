"""What was read about the way from clients to an ensemble's members."""

from __future__ import annotations

from msgspec import Struct


class ClientAccess(Struct, frozen=True, kw_only=True):
    pass
