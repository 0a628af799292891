"""Tests for writing, redacting and printing crash reports."""

import asyncio
import threading
from pathlib import Path

import pytest

from zktui.util.concurrency import report_handled_error, spawn_task
from zktui.util.crash_report import CrashReporter
from zktui.util.redact import REDACTED, redact_secrets, register_secrets

TOKEN = "eyJhbGciOiJSUzI1NiJ9.eyJzdWIiOiJvcHMifQ.c2lnbmF0dXJl"


@pytest.mark.parametrize(
    ("text", "redacted"),
    [
        (f"Invalid header value b'Bearer {TOKEN}\\n'", f"Invalid header value b'Bearer {REDACTED}\\n'"),
        (f"no such user: {TOKEN}", f"no such user: {REDACTED}"),
        ("https://ops:hunter2@proxy:3128/ is down", f"https://{REDACTED}@proxy:3128/ is down"),
        ("{'password': 'hunter2', 'port': 1}", f"{{'password': {REDACTED}, 'port': 1}}"),
        (
            "-----BEGIN RSA PRIVATE KEY-----\nMIIEow\n-----END RSA PRIVATE KEY-----, and on",
            f"-----BEGIN RSA PRIVATE KEY-----{REDACTED}, and on",
        ),
        ("-----BEGIN PRIVATE KEY-----\nMIIEow that was cut", f"-----BEGIN PRIVATE KEY-----{REDACTED}"),
        ("    token = self._token()  # basic reading", "    token = self._token()  # basic reading"),
        ("https://127.0.0.1:6443/api answered", "https://127.0.0.1:6443/api answered"),
    ],
)
def test_credentials_are_redacted(text: str, redacted: str) -> None:
    assert redact_secrets(text) == redacted


def test_registered_secrets_are_redacted_in_any_format() -> None:
    register_secrets("qwerty", "tiny", "a.b(c) d")
    assert redact_secrets("qwerty? a.b(c) d, qwertys, tiny") == f"{REDACTED}? {REDACTED}, qwertys, tiny"


def list_reports(folder: Path) -> list[Path]:
    return list(folder.glob("fault-*.txt"))


def make_raised_error(message: str) -> LookupError:
    try:
        raise LookupError(message)
    except LookupError as error:
        return error


def test_repeated_crash_is_written_and_printed_once(tmp_path: Path, capfd: pytest.CaptureFixture[str]) -> None:
    reporter = CrashReporter(tmp_path)
    assert not reporter.has_crashes
    hints = {reporter.add(make_raised_error(f"line {number}, Bearer {TOKEN}")) for number in range(100)}
    (file,) = list_reports(tmp_path)
    assert [hint.split()[-1] for hint in hints] == [str(file)]
    assert file.stat().st_mode & 0o777 == 0o600
    assert f"LookupError: line 0, Bearer {REDACTED}" in file.read_text()
    assert capfd.readouterr().err == "", "nothing may be printed while the UI owns the terminal"
    reporter.print_pending()
    reporter.print_pending()
    assert capfd.readouterr().err.count("LookupError: line 0") == 1
    assert reporter.has_crashes


async def test_only_unhandled_task_error_ends_program(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(threading, "excepthook", threading.excepthook)  # restored after the test
    reporter, exits = CrashReporter(tmp_path), list[bool]()
    reporter.install_hooks(lambda: exits.append(True))
    assert report_handled_error(make_raised_error("a"), "the watch").endswith("(LookupError)")
    thread = threading.Thread(target=lambda: report_handled_error(KeyError("b"), "the log"))
    thread.start()
    thread.join()

    def crash() -> None:
        raise ZeroDivisionError

    thread = threading.Thread(target=crash)
    thread.start()
    thread.join()
    assert exits == []
    assert len(list_reports(tmp_path)) == 3

    async def work() -> None:
        raise TimeoutError

    await asyncio.wait({spawn_task(work(), "work")})
    await asyncio.sleep(0)
    assert exits == [True]


async def test_spawn_task_passes_error_to_callback() -> None:
    errors: list[Exception] = []

    async def work() -> None:
        raise TimeoutError

    await asyncio.wait({spawn_task(work(), "work", errors.append)})
    await asyncio.sleep(0)
    assert [type(error) for error in errors] == [TimeoutError]


def test_different_errors_of_a_task_group_are_each_named(tmp_path, capfd):
    reporter = CrashReporter(tmp_path)
    reporter.add(ExceptionGroup("outer", [ExceptionGroup("inner", [make_raised_error("no such member")])]))
    reporter.add(ExceptionGroup("outer", [ValueError("bad zxid")]))

    reporter.print_pending()

    first, second = capfd.readouterr().err.splitlines()
    assert first.startswith("zktui: internal error: LookupError: no such member.")
    assert second.startswith("zktui: internal error: ValueError: bad zxid.")
