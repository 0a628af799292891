"""Tests that the pane and `zktui logs` show or hide an event whole, in every layout."""

import pytest

from zktui.core.interfaces import LogRange
from zktui.core.logs.log_buffer import LogLine
from zktui.core.logs.parser import LogLevel, parse_log_line
from zktui.logs.buffer import LogBuffer
from zktui.logs.filter import LogFilter, StreamFilter
from zktui.logs.history import LogHistoryReader
from zktui.logs.query import SearchQuery

TIME = "2026-03-02 08:15:00,250"
LAYOUTS = {
    "zookeeper": TIME + " [myid:1] - {level}  [main:Peer@7] - {message}",
    "level first": "[{level}] " + TIME + " [QuorumPeer[myid=1](secure=off)] org.sample.Peer run - {message}",
    "padded level": "[{level:<5}] " + TIME + " {message}",
    "bare level": "{level} [main] " + TIME + " org.sample.Peer - {message}",
    "level in brackets": TIME + " [{level}] {message}",
    "colored level": TIME + " [myid:1] - \x1b[31m{level}\x1b[0;39m [main:Peer@7] - {message}",
    "bitnami": "\x1b[38;5;6mzookeeper \x1b[38;5;5m08:15:00.25 \x1b[0m\x1b[38;5;2m{level} \x1b[0m ==> {message}",
    "bitnami without a name": "\x1b[38;5;6m \x1b[38;5;5m08:15:00.25 \x1b[0m{level}  ==> {message}",
    "jvm": "[0.018s][{jvm_level}][os,thread] {message}",
    "jvm with a date": "[2026-03-02T08:15:00.250+0000][18ms][{jvm_level:<7}][gc   ] {message}",
}
TRACE = ["java.io.IOException: Error in pipe", "\tat org.sample.Peer.run(Peer.java:7)", "Caused by: a.b.PipeException"]
NO_DATA = "EndOfStreamException: Unable to read additional data from client"
PROBES = {
    "3.4": ("caught end of stream exception", NO_DATA + " sessionid {}, likely client has closed socket"),
    "3.6": ("Unexpected exception", NO_DATA + ", it probably closed the socket: address = /10.1.2.3:9, session = {}"),
}


def format_line(layout, level, message):
    return LAYOUTS[layout].format(level=level, jvm_level=level.lower().replace("warn", "warning"), message=message)


def make_lines(texts):
    return [LogLine("zk-0", "uid-zk-0", "2026-03-02T08:15:00Z", text) for text in texts]


def select(texts, log_filter):
    """Return the texts that pass. The pane gets one line at a time, and must agree with the command."""
    buffer = LogBuffer(100)
    buffer.set_filter(log_filter)
    for line in make_lines(texts):
        buffer.extend([line])
    printed = StreamFilter(log_filter).feed(make_lines(texts))
    assert [buffer.get_line(row) for row in range(len(buffer))] == printed
    return [line.text for line in printed]


@pytest.mark.parametrize("layout", LAYOUTS)
def test_event_is_selected_whole_by_its_own_level_and_text(layout):
    warning = [format_line(layout, "WARN", "Peer is gone"), *TRACE]
    error = format_line(layout, "ERROR", "Giving up")
    texts = [format_line("zookeeper", "INFO", "Hello"), *warning, format_line(layout, "INFO", "Retrying"), error]
    assert select(texts, LogFilter(SearchQuery("gone"))) == warning
    assert select(texts, LogFilter(level=LogLevel.WARN)) == [*warning, error]
    assert select(texts, LogFilter(level=LogLevel.ERROR)) == [error]
    assert parse_log_line(error).message == "Giving up"


def test_uncaught_exception_is_no_part_of_the_message_before_it():
    crash = ['Exception in thread "main" java.lang.IllegalStateException', TRACE[1]]
    assert select([format_line("zookeeper", "INFO", "Hello"), *crash], LogFilter(level=LogLevel.ERROR)) == crash


@pytest.mark.parametrize("version", PROBES)
@pytest.mark.parametrize("level", [LogLevel.NONE, LogLevel.WARN])
def test_tcp_probe_is_hidden_whole_and_a_lost_client_is_not(version, level):
    message, exception = PROBES[version]
    probe = [format_line("zookeeper", "WARN", message), exception.format("0x0"), TRACE[1]]
    client = [format_line("zookeeper", "WARN", message), exception.format("0x10007"), TRACE[1]]
    assert select([*probe, *client, *probe], LogFilter(level=level)) == client
    assert select(probe, LogFilter(level=level, show_polls=True)) == probe


async def test_tcp_probes_are_hidden_wherever_the_batches_end(world):
    pod = world.store.get_view().ensembles[0].members[0].pod
    message, exception = PROBES["3.6"]
    probe = [format_line("zookeeper", "WARN", message), exception.format("0x0"), TRACE[1], TRACE[1]]
    world.logs.history[pod.uid] = make_lines(probe * 6)
    stream_filter = StreamFilter(LogFilter())
    batches = [lines async for lines in LogHistoryReader(world.logs).read([(pod, "zookeeper")], LogRange())]
    assert len(batches) > 1
    assert not any(map(stream_filter.feed, batches))
