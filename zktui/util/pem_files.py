"""Presents certificates and keys as files, because OpenSSL reads only files, and reads them without a limit."""

import os
import ssl
import tempfile
from collections.abc import Callable, Generator
from contextlib import contextmanager, nullcontext
from pathlib import Path

from zktui.util.bounded_read import MAX_CREDENTIAL_BYTES, read_file
from zktui.util.errors import UsageError


@contextmanager
def copy_pem_file(path: str) -> Generator[str]:
    """Yield the path of a copy of a certificate or key file. Raises `OSError`, which names the file."""
    try:
        content = read_file(path, MAX_CREDENTIAL_BYTES)
    except OSError as error:
        raise OSError(error.errno, f"cannot read {path}: {error.strerror}") from error
    with as_temp_file(content) as copy:
        yield copy


@contextmanager
def as_temp_file(content: bytes) -> Generator[str]:
    """Yield the path of a file with this content.

    The file is in memory where that is supported. Otherwise it is a temporary file that is deleted right after use.
    """
    if hasattr(os, "memfd_create") and Path("/proc/self/fd").is_dir():
        with open(os.memfd_create("zktui"), "wb", buffering=0) as file:  # noqa: PTH123
            try:
                file.write(content)
            except OSError as error:  # `ulimit -f` was exceeded
                reason = f"There is no room for a certificate: {error.strerror or error}."
                raise UsageError(reason, "Look at ulimit -f.") from error
            yield f"/proc/self/fd/{file.fileno()}"
        return

    try:
        temp_file = tempfile.NamedTemporaryFile(prefix="zktui-")  # noqa: SIM115  # readable only by the user
        temp_file.write(content)
        temp_file.flush()
    except OSError as error:
        reason = f"There is no temporary folder for a certificate: {error.strerror or error}."
        raise UsageError(reason, "Set TMPDIR to a folder that can be written.") from error
    with temp_file:
        yield temp_file.name


def load_certificate(context: ssl.SSLContext, cert: str, key: str, password: Callable[[], str] | None = None) -> None:
    """Load a certificate and its key. If `key` is empty, the certificate's file holds both. Raises `OSError`."""
    with copy_pem_file(cert) as cert_copy, copy_pem_file(key) if key else nullcontext() as key_copy:
        context.load_cert_chain(cert_copy, key_copy, password)
