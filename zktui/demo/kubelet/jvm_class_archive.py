"""A class data sharing (CDS) archive of ZooKeeper's classes, which cuts a member's startup time to 60 %.

Java 13 and later can write such an archive when a program exits. It is created once, by running a temporary server. The
JVM validates the archive, and loads classes normally if Java or the jars have changed.
"""

import hashlib
import socket
import subprocess
import tempfile
import time
from contextlib import ExitStack, suppress
from pathlib import Path

MAIN_CLASS = "org.apache.zookeeper.server.quorum.QuorumPeerMain"
SERVER_TIMEOUT = 20.0
"""The seconds that the server has to start serving, and again to exit, which is when it writes the archive."""
QUIET_CDS_FLAGS = ("-Xlog:cds=off", "-Xlog:cds+dynamic=off")
"""These flags keep harmless warnings about a stale archive out of a member's log."""


def get_cds_flags(java: Path, classpath: str, cache_dir: Path) -> tuple[str, ...]:
    """Return the JVM flags that use the archive for this class path, or no flags if there can be no archive.

    The first call creates the archive, which takes a few seconds.
    """
    archive = cache_dir / f"classes-{_compute_cache_key(java, classpath)}.jsa"
    if not archive.exists():
        try:
            _create_archive(java, classpath, archive)
        except OSError, subprocess.SubprocessError:
            return ()
    return (f"-XX:SharedArchiveFile={archive}", *QUIET_CDS_FLAGS) if archive.stat().st_size else ()


def _compute_cache_key(java: Path, classpath: str) -> str:
    """Return a key that is unique to the Java installation and the class path."""
    identity = f"{java.resolve()} {classpath}"
    with suppress(OSError):
        identity += (java.resolve().parents[1] / "release").read_text()
    return hashlib.sha256(identity.encode()).hexdigest()[:12]


def _create_archive(java: Path, classpath: str, archive: Path) -> None:
    """Create the archive. If this Java cannot write one, leave an empty file so that it is not attempted again."""
    archive.parent.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(prefix=".classes-", dir=archive.parent) as name:
        work_dir = Path(name)
        temp_archive = work_dir / "archive"
        port = _write_config(work_dir)
        command = [java, f"-XX:ArchiveClassesAtExit={temp_archive}", "-XX:+UseSerialGC", "-cp", classpath, MAIN_CLASS]
        with subprocess.Popen(  # noqa: S603 - the user's own java
            [*command, str(work_dir / "zoo.cfg")],
            stdin=subprocess.DEVNULL,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
            cwd=work_dir,
        ) as server:
            try:
                _wait_until_serving(server, port)
                server.terminate()
                server.wait(SERVER_TIMEOUT)
            finally:
                server.kill()
        temp_archive.touch()
        temp_archive.replace(archive)


def _write_config(work_dir: Path) -> int:
    """Configure a one-member ensemble, so that the election and leader classes are loaded. Return the client port."""
    with ExitStack() as stack:
        sockets = [stack.enter_context(socket.create_server(("127.0.0.1", 0))) for _ in range(4)]
        client_port, quorum_port, election_port, admin_port = (sock.getsockname()[1] for sock in sockets)
    settings = {
        "dataDir": work_dir,
        "tickTime": 2000,
        "initLimit": 10,
        "syncLimit": 5,
        "clientPort": client_port,
        "clientPortAddress": "127.0.0.1",
        "standaloneEnabled": "false",
        "4lw.commands.whitelist": "*",
        "admin.serverAddress": "127.0.0.1",
        "admin.serverPort": admin_port,
        "server.1": f"127.0.0.1:{quorum_port}:{election_port}",
    }
    (work_dir / "zoo.cfg").write_text("".join(f"{key}={value}\n" for key, value in settings.items()))
    (work_dir / "myid").write_text("1\n")
    return client_port


def _wait_until_serving(server: subprocess.Popen[bytes], port: int) -> None:
    """Wait until the server is serving or has exited, for at most `SERVER_TIMEOUT`."""
    deadline = time.monotonic() + SERVER_TIMEOUT
    while server.poll() is None and time.monotonic() < deadline:
        if b"Mode: " in _send_command(port, b"srvr"):
            _send_command(port, b"mntr")
            return
        time.sleep(0.05)


def _send_command(port: int, command: bytes) -> bytes:
    try:
        with socket.create_connection(("127.0.0.1", port), 2.0) as client:
            client.sendall(command)
            return client.makefile("rb").read()
    except OSError:
        return b""
