"""Tests that no credential plugin outlives zktui."""

import signal
import subprocess
import threading

import pytest

from tests.deadline import DEADLINE
from zktui.clients.kube.auth.plugin_processes import PluginProcesses


@pytest.mark.parametrize("has_own_session", [False, True])
def test_exit_kills_a_plugin_that_is_just_starting(has_own_session):
    processes = PluginProcesses()
    exiting = threading.Thread(target=processes.close)

    def spawn():
        exiting.start()
        return subprocess.Popen(["sleep", "600"], start_new_session=has_own_session)

    process = processes.start(spawn, has_own_session=has_own_session)
    try:
        assert process.wait(DEADLINE) == -signal.SIGKILL
    finally:
        processes.stop(process)
        exiting.join()


def test_no_plugin_starts_after_the_exit_has_begun():
    processes = PluginProcesses()
    processes.close()
    with pytest.raises(OSError, match="zktui is exiting"):
        processes.start(lambda: pytest.fail("The plugin was started."), has_own_session=False)
