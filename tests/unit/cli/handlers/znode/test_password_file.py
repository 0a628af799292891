"""A password file may come from any editor or from a pipe, and is never read without a limit."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from tests.deadline import DEADLINE
from zktui.cli.handlers.znode.auth import build_credentials
from zktui.util.errors import UsageError

PASSWORD = " pä55 wörd "


def read_password(path: Path | str) -> str:
    login = build_credentials("digest:ann", str(path), tls=False, ca="", cert="", key="", port=None).login
    assert login is not None
    return login.password


@pytest.mark.parametrize("ending", ["", "\n", "\r\n", "\r", "\r\nsecond line\r\n"])
@pytest.mark.parametrize(
    ("bom", "encoding"), [("", "utf-8"), ("\ufeff", "utf-8"), ("\ufeff", "utf-16-le"), ("\ufeff", "utf-16-be")]
)
def test_first_line_is_password(tmp_path: Path, bom: str, encoding: str, ending: str) -> None:
    (tmp_path / "password").write_bytes((bom + PASSWORD + ending).encode(encoding))
    assert read_password(tmp_path / "password") == PASSWORD


@pytest.mark.parametrize("encoding", ["utf-8", "utf-16"])
@pytest.mark.parametrize("padding", ["", "x"])
def test_read_limit_may_split_character_after_first_line(tmp_path: Path, encoding: str, padding: str) -> None:
    (tmp_path / "password").write_bytes(f"{PASSWORD}\n{padding}{'🔑' * 100_000}".encode(encoding))
    assert read_password(tmp_path / "password") == PASSWORD


def test_pipe_is_accepted() -> None:
    reader, writer = os.pipe()
    with os.fdopen(reader, "rb"):
        with os.fdopen(writer, "wb") as stream:
            stream.write(f"{PASSWORD}\r\n".encode("utf-16"))
        assert read_password(f"/dev/fd/{reader}") == PASSWORD


@pytest.mark.parametrize("encoding", ["latin-1", "utf-16-le", "utf-32"])
def test_unsupported_encoding_is_rejected_without_showing_password(tmp_path: Path, encoding: str) -> None:
    (tmp_path / "password").write_bytes(PASSWORD.encode(encoding))
    with pytest.raises(UsageError, match="Save it as UTF-8") as exc_info:
        read_password(tmp_path / "password")
    assert "wörd" not in str(exc_info.value)


def test_missing_file_error_names_file(tmp_path: Path) -> None:
    with pytest.raises(UsageError, match="missing: No such file"):
        read_password(tmp_path / "missing")


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux enforces RLIMIT_AS")
def test_endless_file_is_rejected() -> None:
    """The memory limit keeps an unbounded read from harming the machine."""
    code = (
        "import resource; resource.setrlimit(resource.RLIMIT_AS, (1 << 29, 1 << 29));"
        "from zktui.cli.handlers.znode.auth import build_credentials;"
        "build_credentials('digest:ann', '/dev/zero', False, '', '', '', None)"
    )
    result = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, timeout=DEADLINE, check=False)
    assert "UsageError" in result.stderr and "first line is longer than 64 KiB" in result.stderr
