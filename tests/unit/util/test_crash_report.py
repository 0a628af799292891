"""What is kept of a fault, and what is said of it."""

from __future__ import annotations

import asyncio
import threading
from pathlib import Path

import pytest

from zktui.util.concurrency import report_handled_error, spawn_task
from zktui.util.crash_report import CrashReporter
from zktui.util.redact import REDACTED, redact_secrets, register_secrets

TOKEN = "eyJhbGciOiJSUzI1NiJ9.eyJzdWIiOiJvcHMifQ.c2lnbmF0dXJl"


@pytest.mark.parametrize(
    ("text", "left"),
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
def test_credentials_are_left_out(text: str, left: str) -> None:
    assert redact_secrets(text) == left


def test_what_is_known_to_be_secret_is_left_out_whatever_it_looks_like() -> None:
    register_secrets("qwerty", "tiny", "a.b(c) d")
    assert redact_secrets("qwerty? a.b(c) d, qwertys, tiny") == f"{REDACTED}? {REDACTED}, qwertys, tiny"


def kept(folder: Path) -> list[Path]:
    return list(folder.glob("fault-*.txt"))


def fail(words: str) -> LookupError:
    try:
        raise LookupError(words)
    except LookupError as error:
        return error


def test_the_same_fault_is_kept_and_told_once(tmp_path: Path, capfd: pytest.CaptureFixture[str]) -> None:
    faults = CrashReporter(tmp_path)
    assert not faults.has_crashes
    where = {faults.add(fail(f"line {number}, Bearer {TOKEN}")) for number in range(100)}
    (file,) = kept(tmp_path)
    assert where == {f"Its details: {file}"}
    assert file.stat().st_mode & 0o777 == 0o600
    assert f"LookupError: line 0, Bearer {REDACTED}" in file.read_text()
    assert capfd.readouterr().err == "", "a screen may stand there"
    faults.print_pending()
    faults.print_pending()
    assert capfd.readouterr().err.count("zktui: a fault of zktui's own: LookupError: line 0") == 1
    assert faults.has_crashes


async def test_only_what_was_not_contained_ends_the_program(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(threading, "excepthook", threading.excepthook)  # set back at the end
    faults, ended = CrashReporter(tmp_path), list[bool]()
    faults.install_hooks(lambda: ended.append(True))
    assert report_handled_error(fail("a"), "the watch") == "zktui failed to read it (LookupError)"
    thread = threading.Thread(target=lambda: report_handled_error(KeyError("b"), "the log"))
    thread.start()
    thread.join()

    def die() -> None:
        raise ZeroDivisionError

    thread = threading.Thread(target=die)
    thread.start()
    thread.join()
    assert ended == []
    assert len(kept(tmp_path)) == 3

    async def work() -> None:
        raise TimeoutError

    await asyncio.wait({spawn_task(work(), "work")})
    await asyncio.sleep(0)
    assert ended == [True]


async def test_who_began_a_task_can_hear_of_its_end() -> None:
    heard: list[Exception] = []

    async def work() -> None:
        raise TimeoutError

    await asyncio.wait({spawn_task(work(), "work", heard.append)})
    await asyncio.sleep(0)
    assert [type(error) for error in heard] == [TimeoutError]
