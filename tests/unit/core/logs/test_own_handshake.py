"""The ERROR that a server logs when zktui reads its certificate is never taken for a fault."""

from zktui.core.logs.log_buffer import LogLine
from zktui.core.logs.polls import drop_polls

PREFIX = "2026-09-21 14:13:20,000 [myid:1] - "
LOGGER = "[nioEventLoopGroup-7-2:o.a.z.s.NettyServerCnxnFactory@494]"
UNFINISHED = f"{PREFIX}ERROR {LOGGER} - Unsuccessful handshake with session 0x0"
REASON = [
    f"{PREFIX}WARN  {LOGGER} - Exception caught",
    "io.netty.handler.codec.DecoderException: javax.net.ssl.SSLHandshakeException: Empty client certificate chain",
]


def test_only_the_reason_of_a_real_failure_remains():
    texts = [UNFINISHED, UNFINISHED, *REASON]
    lines = [LogLine("zk-0", "uid", "2026-09-21T14:13:20.000000000Z", text) for text in texts]
    assert [line.text for line in drop_polls(lines)] == REASON
