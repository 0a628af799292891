"""Fixtures for all unit tests."""

import socket

import pytest


@pytest.fixture
def socket_timeouts(monkeypatch: pytest.MonkeyPatch) -> list[float]:
    """Record every timeout set on a blocking socket, to check a time limit without measuring elapsed time."""
    timeouts: list[float] = []
    settimeout = socket.socket.settimeout

    def record(sock: socket.socket, seconds: float | None) -> None:
        if seconds:
            timeouts.append(seconds)
        settimeout(sock, seconds)

    monkeypatch.setattr(socket.socket, "settimeout", record)
    return timeouts
