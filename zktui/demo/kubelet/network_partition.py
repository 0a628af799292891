"""Network partition of a child process, simulated by repeatedly shutting down its connections.

On Linux, a process can duplicate a child's sockets with `pidfd_getfd` and shut them down, without root or a firewall.
Connections to this process remain, because it acts as the kubelet, which reaches a pod from inside its network.
"""

import contextlib
import ctypes
import errno
import os
import socket
import sys
from collections.abc import Iterator
from pathlib import Path

# The system call numbers are the same on every architecture.
SYS_PIDFD_OPEN = 434
SYS_PIDFD_GETFD = 438
CUT_INTERVAL = 0.02
"""The seconds between two sweeps, fewer than a member needs to join its leader at an address that it has cached.

Sweeps alone let single messages pass, so the pod must also be isolated in DNS.
"""

_libc = ctypes.CDLL(None, use_errno=True) if sys.platform.startswith("linux") else None


def is_supported() -> bool:
    """Return whether this system supports `pidfd_open`."""
    if _libc is None:
        return False
    try:
        os.close(_open_pidfd(os.getpid()))
    except OSError:
        return False
    return True


def cut_connections(pid: int) -> int:
    """Shut down the child's connections, except those to this process, and return their number.

    Raise `OSError` if the process has exited or is not accessible.
    """
    own_addresses = _list_own_addresses()
    count = 0
    pidfd = _open_pidfd(pid)
    try:
        for fd in _iter_socket_fds(pid):
            sock = _duplicate_socket(pidfd, fd)
            if sock is None:
                continue
            with sock:
                if _is_foreign_connection(sock, own_addresses):
                    with contextlib.suppress(OSError):
                        sock.shutdown(socket.SHUT_RDWR)
                        count += 1
    finally:
        os.close(pidfd)
    return count


def _open_pidfd(pid: int) -> int:
    """Call `pidfd_open`. Portable builds of Python, such as conda-forge's, lack `os.pidfd_open`."""
    assert _libc is not None
    pidfd = _libc.syscall(SYS_PIDFD_OPEN, pid, 0)
    if pidfd < 0:
        code = ctypes.get_errno()
        raise OSError(code, os.strerror(code))
    return pidfd


def _iter_socket_fds(pid: int) -> Iterator[int]:
    """Yield the file descriptors of a process that are sockets."""
    for entry in Path(f"/proc/{pid}/fd").iterdir():
        with contextlib.suppress(OSError):
            if str(entry.readlink()).startswith("socket:"):
                yield int(entry.name)


def _duplicate_socket(pidfd: int, fd: int) -> socket.socket | None:
    assert _libc is not None
    local_fd = _libc.syscall(SYS_PIDFD_GETFD, pidfd, fd, 0)
    if local_fd < 0:
        code = ctypes.get_errno()
        if code in (errno.EPERM, errno.ENOSYS):
            raise OSError(code, os.strerror(code))
        return None  # closed in the meantime
    return socket.socket(fileno=local_fd)


def _is_foreign_connection(sock: socket.socket, own_addresses: set[tuple[str, int]]) -> bool:
    """Return whether the socket is a TCP connection to a process other than this one."""
    if sock.family not in (socket.AF_INET, socket.AF_INET6) or sock.type != socket.SOCK_STREAM:
        return False
    try:
        host, port = sock.getpeername()[:2]
    except OSError:
        return False  # a listening socket, or one that is still connecting
    return (_unmap_ipv4(host), port) not in own_addresses


def _list_own_addresses() -> set[tuple[str, int]]:
    """Return the local addresses of this process's sockets."""
    addresses: set[tuple[str, int]] = set()
    for fd in _iter_socket_fds(os.getpid()):
        with contextlib.suppress(OSError), socket.socket(fileno=os.dup(fd)) as sock:
            if sock.family in (socket.AF_INET, socket.AF_INET6):
                host, port = sock.getsockname()[:2]
                addresses.add((_unmap_ipv4(host), port))
    return addresses


def _unmap_ipv4(host: str) -> str:
    """Strip the IPv4-mapped prefix, which appears because Java uses IPv6 sockets."""
    return host.removeprefix("::ffff:")
