"""Searches the script that a probe runs."""

from zktui.core.inspection.probes import build_search_command
from zktui.core.interfaces import PodExecutor, Rejection, Reply, Success
from zktui.core.kube.objects import PodKey

SEARCH_TIMEOUT = 5.0


async def search_script(executor: PodExecutor, pod: PodKey, container: str, path: str) -> Reply[str]:
    """Return the output of `build_search_command`, or a 404 if the container has no such file."""
    reply = await executor.run(pod, container, build_search_command(path), timeout=SEARCH_TIMEOUT)
    if not isinstance(reply, Success):
        return reply
    if reply.value.exit_code != 0:
        return Rejection(404, "NotFound", f"{path} is not a file", reply.at)
    return Success(reply.value.stdout, reply.at)
