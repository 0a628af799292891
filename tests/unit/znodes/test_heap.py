"""Tests that a server whose heap holds the data with a margin survives every command."""

import pytest

from tests.unit.znodes.live import CommandRunner, running_server

SMALL_COUNT, LARGE_COUNT, LARGE_SIZE = 3000, 2000, 20_000


@pytest.mark.sample
def test_reading_deleting_and_restoring_do_not_exhaust_heap(distribution, tmp_path, capfd):
    options = ("-Xmx128m", "-XX:+ExitOnOutOfMemoryError")
    with running_server(distribution, distribution.version, tmp_path / "server", *options) as server:
        superuser, run = server.superuser, CommandRunner(server, tmp_path, capfd)
        for parent, count, data in (("/t/a", SMALL_COUNT, b"v"), ("/t/b", LARGE_COUNT, b"x" * LARGE_SIZE)):
            superuser.ensure_path(parent)
            for number in range(count):
                superuser.create(f"{parent}/{number}", data)
        for argv in (("export", "/t", "--file", str(tmp_path / "export")), ("rm", "-r", "/t", "-y"), ("undo", "-y")):
            result = run(*argv)
            assert result.code == 0, result
        assert superuser.exists("/t/b").numChildren == LARGE_COUNT
