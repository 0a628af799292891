"""Test servers: real ZooKeeper on loopback, scripted socket servers, and a Dialer for both."""

import contextlib
import errno
import os
import signal
import socket
import subprocess
import threading
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path

from tests.deadline import DEADLINE
from zktui.core.discovery.client_ports import DEFAULT_ADMIN_PORT
from zktui.core.interfaces import DialError
from zktui.core.kube.objects import OwnerReference, Pod, PodKey, StatefulSet
from zktui.core.zookeeper.types import Ensemble
from zktui.demo.kubelet import zk_distribution
from zktui.demo.kubelet.process import _die_with_parent

Address = tuple[str, int]
REPLIES_DIR = Path(__file__).parent / "replies"
Replies = dict[bytes, str]


class LoopbackDialer:
    """A Dialer for local addresses. Like a port-forward, it fails with a DialError that carries the errno."""

    def __init__(self, addresses: dict[str, Address]) -> None:
        self.addresses = addresses
        self.errors: dict[str, DialError] = {}
        """The error that a dial raises, by pod name."""
        self.dialed: list[str] = []
        self.admin_addresses: dict[str, Address] = {}
        """AdminServer addresses by pod name. Other pods refuse connections to that port."""

    def dial(self, pod: PodKey, port: int, timeout: float) -> socket.socket:
        self.dialed.append(pod.name)
        if pod.name in self.errors:
            raise self.errors[pod.name]
        if port == DEFAULT_ADMIN_PORT and pod.name not in self.admin_addresses:
            raise DialError(errno.ECONNREFUSED, "connection refused")
        try:
            return socket.create_connection(
                (self.admin_addresses if port == DEFAULT_ADMIN_PORT else self.addresses)[pod.name], timeout
            )
        except TimeoutError as error:
            raise DialError(errno.ETIMEDOUT, f"no answer in {timeout:g} s") from error
        except ConnectionRefusedError as error:
            raise DialError(errno.ECONNREFUSED, "connection refused") from error


class ScriptedServer:
    """A server on a free port that passes the first four bytes of each connection to `handler`.

    The handler returns the reply, or None to close the connection without one.
    """

    def __init__(self, handler: Callable[[bytes, socket.socket], bytes | None]) -> None:
        self._handler = handler
        self._listener = socket.create_server(("127.0.0.1", 0))
        self.address: Address = self._listener.getsockname()[:2]
        self.received: list[bytes] = []
        self._stopped = threading.Event()
        self._thread = threading.Thread(target=self._serve, daemon=True)
        self._thread.start()

    def _serve(self) -> None:
        while not self._stopped.is_set():
            try:
                sock, _ = self._listener.accept()
            except OSError:
                return
            threading.Thread(target=self._handle_connection, args=(sock,), daemon=True).start()

    def _handle_connection(self, sock: socket.socket) -> None:
        with sock, contextlib.suppress(OSError):
            word = sock.recv(4)
            self.received.append(word)
            if (reply := self._handler(word, sock)) is not None:
                sock.sendall(reply)

    def close(self) -> None:
        self._stopped.set()
        with contextlib.suppress(OSError):
            self._listener.shutdown(socket.SHUT_RDWR)
        self._listener.close()
        self._thread.join(DEADLINE)


ServerFactory = Callable[[Callable[[bytes, socket.socket], bytes | None]], ScriptedServer]


class LocalEnsemble:
    """An ensemble of real servers, one JVM each, on 127.x.y.N addresses that are unique to this process."""

    def __init__(
        self,
        distribution: zk_distribution.ZooKeeperDistribution,
        folder: Path,
        count: int,
        whitelist: str = "srvr",
        *,
        admin: bool = False,
        jvm_options: tuple[str, ...] = (),
        config: str = "",
    ) -> None:
        """Start the servers. `jvm_options` override the default JVM flags, and `config` has more lines of zoo.cfg."""
        self._config = config
        self._jvm_options = jvm_options
        self._admin_enabled = admin
        self._distribution = distribution
        self._folder = folder
        self._whitelist = whitelist
        subnet = os.getpid() % 16000 + 1000
        self.hosts = {f"zk-{n}": f"127.{64 + subnet // 250}.{subnet % 250 + 1}.{n + 1}" for n in range(count)}
        self.processes: dict[str, subprocess.Popen[bytes]] = {}
        self.start_times: dict[str, float] = {}
        """The wall-clock time of each server's last start, in seconds."""
        for name in self.hosts:
            self.start(name)

    def start(self, name: str, distribution: zk_distribution.ZooKeeperDistribution | None = None) -> None:
        distribution = distribution or self._distribution
        ordinal = int(name.removeprefix("zk-"))
        server_dir = self._folder / name
        (server_dir / "data").mkdir(parents=True, exist_ok=True)
        (server_dir / "data" / "myid").write_text(f"{ordinal + 1}\n")
        server_lines = (f"server.{n + 1}={host}:2888:3888" for n, host in enumerate(self.hosts.values()))
        (server_dir / "zoo.cfg").write_text(
            f"{self._config}tickTime=500\ninitLimit=20\nsyncLimit=10\nclientPort=2181\n"
            f"admin.enableServer={str(self._admin_enabled).lower()}\nadmin.serverAddress={self.hosts[name]}\n"
            f"clientPortAddress={self.hosts[name]}\ndataDir={server_dir / 'data'}\nsnapCount=1000000\n"
            f"4lw.commands.whitelist={self._whitelist}\njute.maxbuffer=67108864\n" + "\n".join(server_lines) + "\n"
        )
        java = [str(distribution.java), "-Xmx384m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1"]
        java += ["-Djute.maxbuffer=67108864", *self._jvm_options, "-cp", distribution.classpath]
        self.start_times[name] = time.time()
        with (server_dir / "out").open("ab") as out:
            self.processes[name] = subprocess.Popen(
                [*java, "org.apache.zookeeper.server.quorum.QuorumPeerMain", str(server_dir / "zoo.cfg")],
                stdout=out,
                stderr=subprocess.STDOUT,
                preexec_fn=partial(_die_with_parent, os.getpid()),  # noqa: PLW1509  it takes no lock
            )

    @property
    def addresses(self) -> dict[str, Address]:
        return {name: (host, 2181) for name, host in self.hosts.items()}

    @property
    def log_files(self) -> list[Path]:
        """The output file of each server."""
        return [self._folder / name / "out" for name in self.hosts]

    def freeze(self, name: str) -> None:
        """Send SIGSTOP and wait for every thread to stop, because on a busy machine a thread may still reply."""
        self.processes[name].send_signal(signal.SIGSTOP)
        tasks = Path(f"/proc/{self.processes[name].pid}/task")
        deadline = time.monotonic() + DEADLINE
        while any(_read_thread_state(task) != "T" for task in tasks.iterdir()):
            assert time.monotonic() < deadline, f"{name} did not stop"
            time.sleep(0.01)

    def thaw(self, name: str) -> None:
        self.processes[name].send_signal(signal.SIGCONT)

    def kill(self, name: str) -> None:
        self.processes[name].kill()
        self.processes[name].wait()

    def stop(self) -> None:
        for process in self.processes.values():
            process.kill()
        for process in self.processes.values():
            process.wait()


def make_pod(
    name: str, *, uid: str = "", node: str = "node-1", phase: str = "Running", started: float | None = None
) -> Pod:
    return Pod(
        "default",
        name,
        uid or f"uid-{name}",
        node=node,
        phase=phase,
        owner=OwnerReference("StatefulSet", "zk", "uid-zk"),
        start_times=(("zookeeper", started),) if started is not None else (),
    )


def make_ensemble() -> Ensemble:
    return Ensemble(StatefulSet("default", "zk", "uid-zk"), "zookeeper")


def load_reply(name: str) -> str:
    return (REPLIES_DIR / f"{name}.txt").read_text()


def find_leaked_threads(before: set[threading.Thread]) -> list[str]:
    """Return the names of the threads that are not in `before` and are still running at the deadline."""
    deadline = time.monotonic() + DEADLINE
    while True:
        leaked = [thread for thread in threading.enumerate() if thread not in before]
        if not leaked or time.monotonic() > deadline:
            return [thread.name for thread in leaked]
        leaked[0].join(0.05)


def _read_thread_state(task: Path) -> str:
    """Return the thread's state letter from /proc, or "T" if it has exited."""
    with contextlib.suppress(OSError):
        return (task / "stat").read_text().rpartition(")")[2].split()[0]
    return "T"


def reply_with(replies: Replies) -> Callable[[bytes, socket.socket], bytes | None]:
    """Return a handler that sends `replies`, and closes a session request as a server without a quorum does."""

    def reply(word: bytes, _sock: socket.socket) -> bytes | None:
        text = replies.get(word)
        return text.encode() if text is not None else None

    return reply


def make_disabled_reply(word: str) -> str:
    return f"{word} is not executed because it is not in the whitelist.\n"
