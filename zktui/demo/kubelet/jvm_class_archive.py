"""ZooKeeper's classes as an archive that a JVM maps instead of loading them: each member starts in 60 % of the time.

Java 13 and later write such an archive when a program ends. It is made once, from a server of its own, and checked by
the JVM itself: where Java or the jars are others by now, it loads the classes as ever.
"""

from __future__ import annotations

import hashlib
import socket
import subprocess
import tempfile
import time
from contextlib import ExitStack, suppress
from pathlib import Path

MAIN = "org.apache.zookeeper.server.quorum.QuorumPeerMain"
SERVED = 20.0
"""Seconds for the server to serve, and as many for it to end: it writes the archive then."""
QUIET = ("-Xlog:cds=off", "-Xlog:cds+dynamic=off")
"""A member's log is for its server: an archive that does not fit is no matter of anybody's."""


def flags(java: Path, classpath: str, folder: Path) -> tuple[str, ...]:
    """For a JVM with that class path; none where there can be no archive. Takes some seconds the first time."""
    archive = folder / f"classes-{_kind(java, classpath)}.jsa"
    if not archive.exists():
        try:
            _make(java, classpath, archive)
        except (OSError, subprocess.SubprocessError):
            return ()
    return (f"-XX:SharedArchiveFile={archive}", *QUIET) if archive.stat().st_size else ()


def _kind(java: Path, classpath: str) -> str:
    """One for each Java and class path."""
    told = f"{java.resolve()} {classpath}"
    with suppress(OSError):
        told += (java.resolve().parents[1] / "release").read_text()
    return hashlib.sha256(told.encode()).hexdigest()[:12]


def _make(java: Path, classpath: str, archive: Path) -> None:
    """An empty file where this Java makes none, so that nobody tries again."""
    archive.parent.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(prefix=".classes-", dir=archive.parent) as name:
        folder = Path(name)
        made = folder / "archive"
        port = _configure(folder)
        command = [java, f"-XX:ArchiveClassesAtExit={made}", "-XX:+UseSerialGC", "-cp", classpath, MAIN]
        with subprocess.Popen(  # noqa: S603 - the user's own java
            [*command, str(folder / "zoo.cfg")],
            stdin=subprocess.DEVNULL,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
            cwd=folder,
        ) as server:
            try:
                _wait(server, port)
                server.terminate()
                server.wait(SERVED)
            finally:
                server.kill()
        made.touch()
        made.replace(archive)


def _configure(folder: Path) -> int:
    """An ensemble of one, so that what elects and leads is loaded too. Returns its clients' port."""
    with ExitStack() as held:
        probes = [held.enter_context(socket.create_server(("127.0.0.1", 0))) for _ in range(4)]
        clients, peers, election, admin = (probe.getsockname()[1] for probe in probes)
    lines = {
        "dataDir": folder,
        "tickTime": 2000,
        "initLimit": 10,
        "syncLimit": 5,
        "clientPort": clients,
        "clientPortAddress": "127.0.0.1",
        "standaloneEnabled": "false",
        "4lw.commands.whitelist": "*",
        "admin.serverAddress": "127.0.0.1",
        "admin.serverPort": admin,
        "server.1": f"127.0.0.1:{peers}:{election}",
    }
    (folder / "zoo.cfg").write_text("".join(f"{key}={value}\n" for key, value in lines.items()))
    (folder / "myid").write_text("1\n")
    return clients


def _wait(server: subprocess.Popen[bytes], port: int) -> None:
    """Until it serves or has ended."""
    end = time.monotonic() + SERVED
    while server.poll() is None and time.monotonic() < end:
        if b"Mode: " in _asked(port, b"srvr"):
            _asked(port, b"mntr")
            return
        time.sleep(0.05)


def _asked(port: int, word: bytes) -> bytes:
    try:
        with socket.create_connection(("127.0.0.1", port), 2.0) as client:
            client.sendall(word)
            return client.makefile("rb").read()
    except OSError:
        return b""
