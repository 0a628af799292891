"""The implementation of `PortInspector` over port-forwards."""

from functools import partial

from zktui.clients.zookeeper.admin.four_letter import describe_error
from zktui.clients.zookeeper.admin.request_log import log_query
from zktui.clients.zookeeper.admin.tls_certificate import receive_certificate
from zktui.clients.zookeeper.connection.failures import get_port_failure
from zktui.clients.zookeeper.connection.limiter import ConnectionLimiter
from zktui.core.inspection.x509 import decode_certificate
from zktui.core.interfaces.ports import Handshake
from zktui.core.interfaces.zookeeper import PortFailure
from zktui.core.kube.objects import PodKey
from zktui.util.concurrency import DaemonThreadPool

_TIMEOUT = 5.0
"""Seconds for the connection, and then again for the handshake. A JVM's first handshake is its slowest."""
_REFUSAL_TIMEOUT = 1.5
"""A port-forward reports a refusal in place of the first data."""
_THREADS = 5


class PodPortInspector:
    """Has its own threads, which `close` stops, so that a slow handshake delays no poll."""

    def __init__(self, limiter: ConnectionLimiter) -> None:
        self._limiter = limiter
        self._threads = DaemonThreadPool("zk-port", _THREADS)

    def close(self) -> None:
        self._threads.close()

    async def read_certificate(self, pod: PodKey, port: int | None) -> Handshake:
        port = port or self._limiter.get_client_port(pod)
        try:
            return await self._threads.run(partial(self._shake_hands, pod, port))
        except (OSError, ValueError, RuntimeError) as error:  # RuntimeError: zktui is exiting.
            return Handshake(port, error=describe_error(error))

    async def is_refused(self, pod: PodKey, port: int) -> bool:
        try:
            await self._threads.run(partial(self._listen, pod, port))
        except (OSError, RuntimeError) as error:
            return get_port_failure(error) is PortFailure.REFUSED
        return False

    def _shake_hands(self, pod: PodKey, port: int) -> Handshake:
        with log_query("TLS handshake", pod, port) as record:
            with self._limiter.dial(pod, port, _TIMEOUT) as sock:
                der = receive_certificate(sock, _TIMEOUT)
            record.outcome = "ok"
        return Handshake(port, decode_certificate(der))

    def _listen(self, pod: PodKey, port: int) -> None:
        with log_query("connect", pod, port), self._limiter.dial(pod, port, _TIMEOUT) as sock:
            sock.settimeout(_REFUSAL_TIMEOUT)
            sock.recv(1)
