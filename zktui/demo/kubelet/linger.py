"""Containers that stay alive after SIGTERM, so that their pod's address keeps refusing connections.

The start script of `manifests/zookeeper.yaml` does this if ZK_LINGER_SECONDS is set. Other manifests use a second
container that only waits.
"""

import re

from zktui.demo.kubelet.volumes import PodFileSystem
from zktui.demo.storage.unstructured import JsonObject, get_list

LINGER_VARIABLE = "ZK_LINGER_SECONDS"

_PARENT_SCRIPT = """stopping=
trap 'stopping=1' TERM
{command} &
child=$!
stop() {{ trap '' TERM; stopping=1; kill "$child" 2> /dev/null; }}
trap stop TERM
[ -z "$stopping" ] || stop
wait "$child" 2> /dev/null
code=$?
[ -n "$stopping" ] || exit "$code"
wait "$child" 2> /dev/null
code=$?
sleep {seconds}
exit "$code"
"""


def build_parent_script(command: str, seconds: int) -> str:
    """Return a shell script that runs `command`, forwards SIGTERM, lingers only then, and exits with its code."""
    return _PARENT_SCRIPT.format(command=command, seconds=seconds)


def _get_seconds(container: JsonObject) -> int:
    env = {variable.get("name"): variable.get("value") for variable in get_list(container, "env")}
    value = str(env.get(LINGER_VARIABLE) or "")
    return int(value) if re.fullmatch(r"[1-9][0-9]{0,3}", value) else 0


def get_script_linger(container: JsonObject, files: PodFileSystem, script: str) -> int:
    """Return the seconds for which the start script at this path lingers. An older script ignores the variable."""
    path = files.to_host_path(container, script)
    return _get_seconds(container) if path.is_file() and LINGER_VARIABLE in path.read_text(errors="replace") else 0


def get_idle_linger(container: JsonObject) -> int:
    """Return the seconds for which a container lingers whose shell only waits for SIGTERM, or 0 for any other."""
    argv = [*get_list(container, "command"), *get_list(container, "args")]
    is_idle = len(argv) == 3 and argv[1] == "-c" and re.fullmatch(r"trap '.*' TERM; sleep \w+ & wait", argv[2])
    return _get_seconds(container) if is_idle else 0
