"""Keeps random input from starting a program, opening a connection or touching a file outside one directory."""

import errno
import os
import sys
from contextlib import contextmanager
from functools import cache
from pathlib import Path

import zktui

FORBIDDEN_EVENTS = (
    "subprocess.Popen",
    "os.system",
    "os.exec",
    "os.posix_spawn",
    "socket.connect",
    "socket.getaddrinfo",
)
FILE_EVENTS = ("os.mkdir", "os.remove", "os.rename", "os.rmdir", "os.chmod", "os.utime", "os.link", "os.symlink")
CODE_DIRECTORIES = tuple(Path(path).resolve() for path in (sys.prefix, sys.base_prefix, Path(zktui.__file__).parent))
WRITE_FLAGS = os.O_WRONLY | os.O_RDWR | os.O_CREAT

_allowed_directories = []


@contextmanager
def confine_to(directory):
    """Make whatever would leave the directory raise PermissionError. Code can still be imported."""
    _install_hook()
    _allowed_directories.append(directory.resolve())
    try:
        yield
    finally:
        _allowed_directories.pop()


@cache
def _install_hook():
    sys.addaudithook(_check_event)  # A hook cannot be removed.


def _check_event(event, arguments):
    if _allowed_directories and not _is_allowed(event, arguments):
        raise PermissionError(errno.EACCES, "Forbidden in this test")


def _is_allowed(event, arguments):
    if event in FORBIDDEN_EVENTS:
        return False
    if event in FILE_EVENTS:
        paths = [argument for argument in arguments if isinstance(argument, str | bytes | os.PathLike)]
        return all(_is_inside(path, _allowed_directories) for path in paths)
    if event != "open":
        return True

    path, _, flags = arguments
    if isinstance(path, int) or _is_inside(path, _allowed_directories):
        return True
    is_code = os.fsdecode(path).endswith((".py", ".pyc")) or _is_inside(path, CODE_DIRECTORIES)
    return is_code and not flags & WRITE_FLAGS


def _is_inside(path, directories):
    resolved = Path(os.fsdecode(path)).resolve()
    return any(resolved.is_relative_to(directory) for directory in directories)
