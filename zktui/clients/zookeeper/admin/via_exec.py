"""A server's `srvr` asked within its own container: clients need certificates, and it has one of its own.

OpenSSL does that there, as most images have it. Neither key nor password leaves the container: they go from program to
program. What comes back is what the server says at that moment, as to any client.
"""

from __future__ import annotations

import time

from zktui.clients.zookeeper.admin.parsers import is_zookeeper
from zktui.clients.zookeeper.admin.zoo_cfg import WrittenMembership
from zktui.clients.zookeeper.connection.endpoints import QUICK_RETRIES, Approach
from zktui.core.interfaces import Clock, NoResponse, PodExecutor, Success
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.types import Ensemble

_AGAIN = 15.0
"""Seconds until it is tried again after that has failed."""

SCRIPT = r"""
set -- "$1" "$2" "$(cat "$3"; tr '\0' '\n' < "/proc/$4/cmdline" | sed 's/^-Dzookeeper\.//')"
of() { printf '%s\n' "$3" | sed -n "s/^[[:space:]]*ssl\.keyStore\.$4[[:space:]]*=[[:space:]]*//p" | head -n 1; }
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
"""


class Inside:
    """Takes `pods/exec`."""

    def __init__(self, clock: Clock, executor: PodExecutor, written: WrittenMembership) -> None:
        self._clock = clock
        self._executor = executor
        self._written = written

    async def ask(
        self, ensemble: Ensemble, pod: Pod, approach: Approach, timeout: float, host: str = "127.0.0.1"
    ) -> tuple[str, float] | None:
        """What it answers, and when that was asked. None: it can't be asked so, or gave no answer in time."""
        now = time.monotonic()
        if not approach.inside and now < approach.inside_due:
            return None
        approach.inside_due = now + _AGAIN
        if approach.process is None:
            found = await self._written.server(ensemble, pod)
            if isinstance(found, str):
                return None
            approach.process = found
        server = approach.process
        address = f"[{host}]:{approach.port}" if ":" in host else f"{host}:{approach.port}"
        command = (
            "sh",
            "-c",
            SCRIPT,
            "zktui",
            "srvr",
            address,
            server.resolve_path(server.config_file),
            str(server.pid),
        )
        asked = self._clock.now()
        ran = await self._executor.run(pod.key, ensemble.container, command, timeout=timeout)
        if isinstance(ran, NoResponse) and approach.inside_timeouts < QUICK_RETRIES:
            approach.inside_timeouts += 1
            approach.inside_due = now
        if not isinstance(ran, Success) or not is_zookeeper(ran.value.stdout):
            return None
        approach.inside = True
        return ran.value.stdout, asked
