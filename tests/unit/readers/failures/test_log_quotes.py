"""Tests for when a member that is down gets a quote, and from which log."""

import pytest
from msgspec.structs import replace

from tests.ui.fakes import FakeLogs
from zktui.core.interfaces import LogBatch
from zktui.core.kube.events import ObservedEvent
from zktui.core.kube.objects import ContainerExit, InitContainer, Pod
from zktui.core.logs.log_buffer import LogLine
from zktui.logs.timestamps import format_log_stamp
from zktui.readers.failures.log_digest import TAIL_LINES
from zktui.readers.failures.log_quotes import QuoteReader

NOW = 1_800_000_000.0
EXITED = Pod("default", "zk-0", "uid", phase="Running")
NO_PEER = "WARN No peer\njava.net.ConnectException: refused"
LOOKING = "INFO LOOKING"


class ContainerLogs:
    """Serves the logs of one container. Each maps the age of an event in seconds to its text."""

    def __init__(self, current, previous=None, *, container="zk", complete=True):
        self._logs = {(container, False): current, (container, True): previous or {}}
        self._complete = complete

    async def read(self, pod, container, log_range):
        for age, event in self._logs[container, log_range.previous].items():
            texts = f"2027-01-15 08:00:00,000 {event}".split("\n")
            yield LogBatch(tuple(LogLine(pod.name, pod.uid, format_log_stamp(NOW - age), t) for t in texts), None)
        yield LogBatch((), None, "end", complete=self._complete)


def running_for(seconds, **fields):
    return replace(EXITED, start_times=(("zk", NOW - seconds),), **fields)


async def read_quote(pod, logs, *, is_electing=False):
    return await QuoteReader(logs, pod, "zk", NOW).read_quote(is_electing=is_electing)


@pytest.mark.parametrize(
    ("pod", "log", "is_electing", "is_quoted"),
    [
        pytest.param(running_for(8), {5: "ERROR Failed to resolve a peer"}, True, False, id="normal start"),
        pytest.param(running_for(8), {5: "ERROR No space left on device"}, False, True, id="known error"),
        pytest.param(running_for(90), {80: "INFO Reading snapshot /d/s.1"}, False, False, id="large snapshot"),
        pytest.param(running_for(50), {2: "INFO tickTime set"}, False, False, id="slow start"),
        pytest.param(running_for(90), {80: "INFO Waiting for DNS"}, False, True, id="hung start"),
        pytest.param(running_for(900), {4: LOOKING, 3: NO_PEER}, True, False, id="short election"),
        pytest.param(running_for(900), {40: LOOKING, 3: NO_PEER}, True, True, id="long election"),
        pytest.param(running_for(900), dict.fromkeys((9, 7, 5, 3), LOOKING), True, True, id="election loop"),
        pytest.param(running_for(900, ready=True), {3: NO_PEER}, True, False, id="short election at WARN"),
        pytest.param(running_for(900, ready=True), {50: NO_PEER, 3: NO_PEER}, True, True, id="long one at WARN"),
        pytest.param(running_for(9000, ready=True), {8000: "ERROR Old"}, False, False, id="one lost reply"),
    ],
)
async def test_running_member_is_quoted_only_if_it_is_stuck(pod, log, is_electing, is_quoted):
    assert (await read_quote(pod, ContainerLogs(log), is_electing=is_electing) is not None) is is_quoted


@pytest.mark.parametrize(
    ("current", "previous", "code", "is_quoted"),
    [
        ("INFO Hello", "ERROR Broken", 1, True),
        ("INFO Hello", "INFO Last words", 1, True),
        ("INFO Hello", "INFO Last words", 137, False),
        (LOOKING, "ERROR Broken", 1, False),
    ],
)
async def test_previous_failure_is_quoted_until_the_server_has_started(current, previous, code, is_quoted):
    pod = running_for(2, restarts=1, exits=(ContainerExit("zk", code, finished_at=NOW - 10),))
    quote = await read_quote(pod, ContainerLogs({1: current}, {11: previous}))
    assert (quote is not None) is is_quoted
    assert quote is None or quote.is_previous


@pytest.mark.parametrize(("age", "is_old"), [(5, False), (5000, True)])
async def test_error_from_long_before_the_exit_is_dated(age, is_old):
    assert (await read_quote(EXITED, ContainerLogs({age: "ERROR Broken"}))).is_old is is_old


@pytest.mark.parametrize(("age", "is_old"), [(40, False), (95, True)])
async def test_error_of_a_silent_member_whose_pod_is_still_ready_is_dated(age, is_old):
    quote = await read_quote(running_for(900, ready=True), ContainerLogs({age: "ERROR Broken"}))
    assert quote.is_old is is_old


async def test_log_without_its_end_is_not_quoted():
    assert await read_quote(EXITED, ContainerLogs({5: "ERROR Not the last"}, complete=False)) is None


@pytest.mark.parametrize(("running_since", "is_quoted"), [(None, True), (NOW - 5, False), (NOW - 90, True)])
async def test_init_container_is_quoted_if_it_has_failed_or_hangs(running_since, is_quoted):
    pod = replace(EXITED, phase="Pending", init_container=InitContainer("setup", running_since=running_since))
    quote = await read_quote(pod, ContainerLogs({1: "no answer"}, container="setup"))
    assert (quote is not None) is is_quoted
    assert quote is None or quote.init_container == "setup"


async def test_exception_whose_message_is_before_the_tail_is_no_error():
    texts = [*NO_PEER.split("\n"), *["INFO Working"] * (TAIL_LINES - 1)]
    logs = FakeLogs()
    logs.history[EXITED.uid] = [LogLine(EXITED.name, EXITED.uid, "", text) for text in texts]
    assert (await read_quote(EXITED, logs)).lines == ("INFO Working",)


SERVING = "INFO Peer state changed: following - broadcast"
PROBE_KILL = ObservedEvent(
    reason="Killing", message="Container zk failed liveness probe", is_warning=False, last_seen=NOW - 15
)


@pytest.mark.parametrize("pod", [EXITED, running_for(2)], ids=["in back-off", "restarted"])
@pytest.mark.parametrize(
    ("code", "reason", "events"), [(137, "Error", ()), (143, "", ()), (1, "OOMKilled", ()), (0, "", (PROBE_KILL,))]
)
@pytest.mark.parametrize(
    ("log", "is_quoted"),
    [
        pytest.param({20: SERVING}, False, id="ordinary lines"),
        pytest.param({20: f"{SERVING}\nKilled"}, False, id="shell's notice"),
        pytest.param({20: f"{SERVING}\njava.lang.OutOfMemoryError: Java heap space"}, True, id="error"),
        pytest.param({50: NO_PEER}, True, id="current warning"),
        pytest.param({500: NO_PEER}, False, id="old warning"),
    ],
)
async def test_killed_server_is_quoted_only_for_a_failure(pod, code, reason, events, log, is_quoted):
    logs = ContainerLogs(log if pod is EXITED else {}, log)
    pod = replace(pod, restarts=1, exits=(ContainerExit("zk", code, finished_at=NOW - 10, reason=reason),))
    quote = await QuoteReader(logs, pod, "zk", NOW, events=events).read_quote(is_electing=False)
    assert (quote is not None) is is_quoted


@pytest.mark.parametrize("ended", [ContainerExit("zk", 1), ContainerExit("zk", 139), ContainerExit("sidecar", 137)])
async def test_last_lines_of_a_server_that_was_not_killed_are_quoted(ended):
    assert await read_quote(replace(EXITED, exits=(ended,)), ContainerLogs({20: SERVING})) is not None


@pytest.mark.parametrize(("line", "is_quoted"), [(SERVING, False), ("INFO Waiting for DNS", True)])
async def test_only_a_hung_start_is_quoted_between_two_kills(line, is_quoted):
    pod = running_for(50, restarts=1, exits=(ContainerExit("zk", 143, finished_at=NOW - 60),))
    assert (await read_quote(pod, ContainerLogs({45: line})) is not None) is is_quoted


@pytest.mark.parametrize(
    "pod",
    [
        pytest.param(replace(EXITED, exits=(ContainerExit("zk", 137, finished_at=NOW - 100),)), id="exit"),
        pytest.param(running_for(9000, unready_since=NOW - 100), id="loss of readiness"),
        pytest.param(running_for(9000, ready=True), id="election"),
    ],
)
@pytest.mark.parametrize(("age", "suffix"), [(110, ""), (400, " (5m before the failure)")])
@pytest.mark.parametrize("now", [NOW, NOW + 5000])
async def test_age_counts_up_to_the_start_of_the_problem(pod, age, suffix, now):
    logs = ContainerLogs({age: "ERROR Broken", 100: LOOKING})
    quote = await QuoteReader(logs, pod, "zk", now).read_quote(is_electing=pod.ready)
    assert quote.label == f"last error in its log{suffix}"


async def test_killed_notice_is_quoted_if_the_exit_code_hides_the_kill():
    pod = replace(EXITED, exits=(ContainerExit("zk", 1),))
    assert (await read_quote(pod, ContainerLogs({20: f"{SERVING}\nKilled"}))).lines == ("Killed",)
