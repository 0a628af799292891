"""Sends `srvr` from inside a server's container, using its own keystore where the port requires client certificates.

The script uses OpenSSL, which most images have. The key and its password pass only between programs in the container.
The result is the server's live reply, as any client would get it.
"""

import time

from zktui.clients.zookeeper.admin.parsers import is_zookeeper
from zktui.clients.zookeeper.admin.request_log import describe_word_reply, track_word
from zktui.clients.zookeeper.admin.zoo_cfg import ZooCfgReader
from zktui.clients.zookeeper.connection.endpoints import QUICK_RETRIES, Endpoint
from zktui.core.interfaces import Clock, NoResponse, PodExecutor, Success
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.config_file import SEPARATOR_PATTERN
from zktui.core.zookeeper.types import Ensemble

_RETRY_INTERVAL = 15.0
"""Seconds until a failed exec is tried again."""

OPENSSL_SCRIPT = r"""
set -- "$1" "$2" "$(tr '\0' '\n' < "/proc/$4/cmdline" | sed 's/^-Dzookeeper\.//'; cat "$3")"
of() { printf '%s\n' "$3" | sed -n "s/^[[:space:]]*ssl\.keyStore\.$4<SEPARATOR>//p" | tail -n 1; }
store=$(of "$@" location) word=$(of "$@" password) file=$(of "$@" passwordPath)
[ -z "$file" ] || word=$(cat "$file")
export word
ask() { printf %s "$1" | openssl s_client -quiet -connect "$2" -cert "$3" -key "$4"; }
if grep -q -e '-----BEGIN' "$store"; then
  ask "$1" "$2" "$store" "$store"
else
  openssl pkcs12 -in "$store" -passin env:word -clcerts -nokeys | {
    openssl pkcs12 -in "$store" -passin env:word -nocerts -nodes | ask "$1" "$2" /dev/fd/3 /dev/fd/4 4<&0
  } 3<&0
fi
""".replace("<SEPARATOR>", SEPARATOR_PATTERN)


class TlsExecClient:
    """Sends `srvr` over TLS by exec in the server's container. Requires the `pods/exec` permission."""

    def __init__(self, clock: Clock, executor: PodExecutor, zoo_cfg: ZooCfgReader) -> None:
        self._clock = clock
        self._executor = executor
        self._zoo_cfg = zoo_cfg

    async def send_srvr(
        self, ensemble: Ensemble, pod: Pod, endpoint: Endpoint, timeout: float, host: str = "127.0.0.1"
    ) -> tuple[str, float] | None:
        """Return the reply and the time of the request, or None if this route is unavailable or the reply is late."""
        now = time.monotonic()
        if not endpoint.tls_exec_responded and now < endpoint.tls_exec_due:
            return None
        endpoint.tls_exec_due = now + _RETRY_INTERVAL
        if endpoint.process is None:
            process = await self._zoo_cfg.find_process(ensemble, pod)
            if isinstance(process, str):
                return None
            endpoint.process = process

        server = endpoint.process
        address = f"[{host}]:{endpoint.port}" if ":" in host else f"{host}:{endpoint.port}"
        config_path = server.resolve_path(server.config_file)
        command = ("sh", "-c", OPENSSL_SCRIPT, "zktui", "srvr", address, config_path, str(server.pid))
        sent_at = self._clock.now()
        with track_word("srvr over TLS by exec", pod.key, endpoint.port) as record:
            reply = await self._executor.run(pod.key, ensemble.container, command, timeout=timeout)
            record.outcome = describe_word_reply(reply.value.stdout) if isinstance(reply, Success) else "failed"

        if isinstance(reply, NoResponse) and endpoint.tls_exec_timeouts < QUICK_RETRIES:
            endpoint.tls_exec_timeouts += 1
            endpoint.tls_exec_due = now
        if not isinstance(reply, Success) or not is_zookeeper(reply.value.stdout):
            return None
        endpoint.tls_exec_responded = True
        return reply.value.stdout, sent_at
