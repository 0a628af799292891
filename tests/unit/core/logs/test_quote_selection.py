"""Tests for the choice of the lines that are quoted from a log."""

import json
import random

import pytest

from tests.unit.core.logs.whole_log import list_excerpts
from zktui.core.logs.log_buffer import LogLine
from zktui.core.logs.quote_selection import MAX_LINE_CHARS, select_quote

INFO, WARN, ERROR = (f"2026-03-02 08:15:00,250 [myid:1] - {level} [main:A@1] - " for level in ("INFO", "WARN", "ERROR"))
FRAME = "\tat org.sample.Store.open(Store.java:7)"
EXIT = [INFO + "ZooKeeper audit is disabled.", ERROR + "Exiting JVM with code 1"]
OUTER = "org.sample.StoreException: cannot open"
INNER = "Caused by: java.io.IOException: stale handle"
FULL = "java.io.IOException: No space left on device"
TRACE = [OUTER, FRAME, "Caused by: org.sample.MiddleException", FRAME, INNER, "\t... 2 more"]
CASES = {
    "innermost cause": ([ERROR + "Earlier", INFO + "x", ERROR + "Failed", *TRACE, *EXIT], ["Failed", OUTER, INNER]),
    "exit with a trace": ([ERROR + "Unexpected exception, exiting abnormally", *TRACE, *EXIT], [OUTER, INNER]),
    "echo on stderr": ([ERROR + "Bad config", *TRACE, "Bad config", *EXIT], ["Bad config", OUTER, INNER]),
    "json": (
        [json.dumps({"level": "ERROR", "message": "Failed", "stack_trace": "\n".join(TRACE)})],
        [f"Failed: {OUTER}", INNER],
    ),
    "message of two lines": (
        [ERROR + "No login", "java.io.IOException: Syntax:", "\tLine 4: expected [;]", FRAME],
        ["No login", "java.io.IOException: Syntax: Line 4: expected [;]"],
    ),
    "logger after a message of two lines": (
        ["2026-03-02 08:15:00,250 ERROR Bad servers:", "server.1=a (org.sample.Config) [Peer[myid=1](plain=x)]"],
        ["Bad servers:", "server.1=a"],
    ),
    "warning behind clients and polls": (
        [
            *(WARN + "No peer", *TRACE),
            *(WARN + "Close of session 0x0", "java.io.IOException: ZooKeeperServer not running", FRAME),
            INFO + "Processing ruok command from /127.0.0.1:5",
        ],
        ["No peer", OUTER, INNER],
    ),
    "script": (["+ LOG_LEVEL=ERROR", "a", "b", "c", "cp: no room", "", "+ exit 1"], ["b", "c", "cp: no room"]),
    "colored script": (["\x1b[35mzk 08:15:00.25 \x1b[0mINFO  ==> Setup", "\x1b[31mcp: no"], ["Setup", "cp: no"]),
    "script after an error": ([ERROR + "Optional", INFO + "Next", "cp: no room"], ["Optional", "cp: no room"]),
    "jvm option": (["No such option -Xq", "Error: Could not create the Java Virtual Machine."], ["No such option -Xq"]),
    "jvm log": (["[0.1s][error][logging] No file", "[0.1s][error][logging] No output"], ["No file", "No output"]),
    "heap": ([INFO + "Loading", "java.lang.OutOfMemoryError: heap", FRAME], ["java.lang.OutOfMemoryError: heap"]),
    "exception without a message": (["a.BException", FRAME, "\tat a.C.d(C)"], [f"a.BException {FRAME.strip()}"]),
    "known cause in a warning": (
        [WARN + "Cannot follow", FULL, FRAME, ERROR + "Cannot send", OUTER, FRAME],
        ["Cannot follow", FULL],
    ),
    "known cause before its consequence": (
        [ERROR + "Cannot write", FULL, FRAME, ERROR + "Cannot send", OUTER, FRAME],
        ["Cannot write", FULL],
    ),
    "known error that stops no server": (
        [WARN + "Bad client", "java.security.cert.CertificateExpiredException: x", ERROR + "Failed", OUTER, FRAME],
        ["Failed", OUTER],
    ),
    "recovered": ([ERROR + "Failed", INFO + "Starting quorum peer"], ["Starting quorum peer"]),
}


def quote(*texts):
    return select_quote(list_excerpts([LogLine("zk-0", "uid", "2026-03-02T08:15:00Z", text) for text in texts]))


@pytest.mark.parametrize("case", CASES)
def test_quote_has_the_last_error_or_the_last_lines(case):
    texts, expected = CASES[case]
    assert list(quote(*texts).lines) == expected


@pytest.mark.parametrize(
    ("exception", "advice"),
    [
        ("java.io.IOException: No snapshot found, but there are log entries.", "snapshot.trust.empty"),
        ("java.lang.RuntimeException: My id 7 not in the peer list", "myid"),
        ("java.net.BindException: Cannot assign requested address", "myid"),
        ("javax.security.sasl.SaslException: Authentication failed against server addr: zk-1", "JAAS"),
        ("java.net.BindException: Address already in use", ""),
        ("java.lang.OutOfMemoryError: unable to create native thread", ""),
    ],
)
def test_known_message_only_adds_advice(exception, advice):
    result = quote(ERROR + "Failed", exception, FRAME)
    assert result.lines == ("Failed", exception)
    assert advice in result.advice
    assert bool(result.advice) is bool(advice)


@pytest.mark.parametrize(
    "text",
    [
        "+ java -Dzookeeper.ssl.keyStore.password=hunter2 Main",
        "+ export ZOO_SERVER_PASSWORDS=a,hunter2",
        "+ keytool -deststorepass hunter2",
        "+ openssl pkcs12 -password pass:hunter2",
        "bad password: hunter2",
        'user_admin="x hunter2";',
        "DigestAuthenticationProvider.superDigest=super:hunter2",
        "-----BEGIN PRIVATE KEY-----\nhunter2\n-----END PRIVATE KEY-----",
    ],
)
def test_secrets_are_redacted(text):
    assert "hunter2" not in quote(*text.split("\n")).describe()


def test_error_about_a_password_file_stays_readable():
    text = "cat: /secrets/password: Permission denied"
    assert quote(text).lines == (text,)


@pytest.mark.parametrize("seed", range(30))
def test_quote_of_any_log_is_short_and_printable(seed):
    rng = random.Random(seed)
    pool = [text for texts, _ in CASES.values() for text in texts]
    endings = ["", "", "\x1b[2J\r\u202e", "a." * 50_000]
    result = quote(*(rng.choice(pool) + rng.choice(endings) for _ in range(rng.randrange(30))), INFO + "End")
    assert 1 <= len(result.lines) <= 3
    assert all(line.isprintable() and len(line) <= MAX_LINE_CHARS for line in result.lines)


def test_known_error_of_long_ago_gives_way_to_the_last_error():
    texts = {"08:12:59": [ERROR + "Cannot write", FULL], "08:15:00": [ERROR + "Failed", OUTER]}
    lines = [LogLine("zk-0", "uid", f"2026-03-02T{time}Z", text) for time in texts for text in texts[time]]
    assert select_quote(list_excerpts(lines)).lines == ("Failed", OUTER)
