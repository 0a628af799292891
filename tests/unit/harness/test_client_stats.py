"""Tests for the figures of the session clients, and that the documented settings are the measured ones."""

import re
from pathlib import Path

from tests.e2e.clients import fleet
from tests.e2e.clients.stats import measure_clients

CLIENTS_PAGE = Path(__file__).parents[3] / "docs" / "guides" / "clients.md"


def test_each_client_has_its_own_longest_gap_within_the_run() -> None:
    output = "reply 0 1.0\nreply 0 10.5\nreply 1 11.0\nreply 1 12.0\nreply 0 13.0\nreply 1 13.0\nreply 0 99.0\n"
    assert measure_clients(output, 2, 10.0, 14.0) == (0, [2.5, 1.0])


def test_client_that_never_reconnects_is_disconnected_until_the_end() -> None:
    assert measure_clients("reply 0 11.0\nexpired 0 25.0\nreply 0 2", 2, 10.0, 30.0) == (1, [19.0, 20.0])


def test_documented_settings_are_the_measured_ones() -> None:
    python, provider, usage = re.findall(r"```(?:python|java)\n(.*?)```", CLIENTS_PAGE.read_text(), re.DOTALL)
    assert (fleet.HERE / "tuned_kazoo.py").read_text().endswith(python)
    assert (fleet.HERE / "FastHostProvider.java").read_text() == provider
    pattern = r"Security\.setProperty.*"
    assert re.findall(pattern, usage) == re.findall(pattern, (fleet.HERE / "JavaClients.java").read_text())
