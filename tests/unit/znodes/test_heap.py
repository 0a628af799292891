"""A server whose heap holds the data with room to spare survives every command."""

import pytest

from tests.unit.znodes.live import Terminal, running_server

SMALL, LARGE, SIZE = 3000, 2000, 20_000


@pytest.mark.sample
def test_reading_deleting_and_restoring_do_not_exhaust_the_heap(distribution, tmp_path, capfd):
    options = ("-Xmx128m", "-XX:+ExitOnOutOfMemoryError")
    with running_server(distribution, distribution.version, tmp_path / "server", *options) as server:
        witness, run = server.witness, Terminal(server, tmp_path, capfd)
        for parent, count, data in (("/t/a", SMALL, b"v"), ("/t/b", LARGE, b"x" * SIZE)):
            witness.ensure_path(parent)
            for number in range(count):
                witness.create(f"{parent}/{number}", data)
        for argv in (("export", "/t", "--file", str(tmp_path / "export")), ("rm", "-r", "/t", "-y"), ("undo", "-y")):
            result = run(*argv)
            assert result.code == 0, result
        assert witness.exists("/t/b").numChildren == LARGE
