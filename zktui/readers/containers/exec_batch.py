"""Runs several commands in a container with one exec.

Each exec costs an upgraded connection through the API server and the kubelet, and a process in the container runtime.
"""

import asyncio
import re
import secrets
import shlex
from collections.abc import Sequence
from dataclasses import dataclass

from zktui.core.interfaces import ExecResult, NoResponse, PodExecutor, Rejection, Reply, Success
from zktui.core.kube.objects import PodKey

GATHER_TURNS = 32
"""The turns of the event loop that a command waits for others to join it. A time would split batches under load."""
MAX_BATCH_BYTES = 2 << 20
"""The limit on each output stream of one exec."""
_NOT_FOUND_EXIT_CODE = 127
_RUNTIME_ERROR_CODE = 500


@dataclass(frozen=True)
class _Request:
    command: Sequence[str]
    timeout: float
    limit: int


@dataclass(frozen=True)
class _Batch:
    requests: list[_Request]
    task: asyncio.Task[list[Reply[ExecResult]]]


class BatchingExecutor:
    """A `PodExecutor` that joins the commands that are started together for one container, as by `asyncio.gather`.

    They run one after another, under the largest of their limits, and a timeout fails all of them. So a command that
    can hang needs an executor of its own. The container needs `sh` and `head`.
    """

    def __init__(self, executor: PodExecutor) -> None:
        self._executor = executor
        self._open: dict[tuple[PodKey, str], _Batch] = {}

    async def run(
        self, pod: PodKey, container: str, command: Sequence[str], *, timeout: float = 10.0, limit: int = 262_144
    ) -> Reply[ExecResult]:
        batch = self._open.get((pod, container))
        if batch is None:
            requests: list[_Request] = []
            batch = _Batch(requests, asyncio.create_task(self._send(pod, container, requests)))
            self._open[pod, container] = batch

        index = len(batch.requests)
        batch.requests.append(_Request(command, timeout, limit))
        replies = await asyncio.shield(batch.task)  # One caller's cancellation must not fail the others.
        return replies[index]

    async def _send(self, pod: PodKey, container: str, requests: list[_Request]) -> list[Reply[ExecResult]]:
        for _ in range(GATHER_TURNS):
            await asyncio.sleep(0)
        del self._open[pod, container]

        timeout = max(request.timeout for request in requests)
        if len(requests) == 1:
            (only,) = requests
            return [await self._executor.run(pod, container, only.command, timeout=timeout, limit=only.limit)]

        steps = [shlex.join(request.command) for request in requests]
        limit = max(r.limit for r in requests)
        replies = await run_steps(self._executor, pod, container, steps, timeout=timeout, limit=limit)
        return [_as_single_exec(request, reply) for request, reply in zip(requests, replies, strict=True)]


def _as_single_exec(request: _Request, reply: Reply[ExecResult]) -> Reply[ExecResult]:
    """Return the container runtime's error in place of the shell's, if the program does not exist."""
    program = request.command[0]
    if (
        isinstance(reply, Success)
        and reply.value.exit_code == _NOT_FOUND_EXIT_CODE
        and re.search(rf": {re.escape(program)}: (?:command )?not found", reply.value.stderr)
    ):
        message = f'exec: "{program}": executable file not found in $PATH'
        return Rejection(code=_RUNTIME_ERROR_CODE, reason="", message=message, at=reply.at)
    return reply


async def run_steps(
    executor: PodExecutor,
    pod: PodKey,
    container: str,
    steps: Sequence[str],
    *,
    timeout: float,
    limit: int = 262_144,
    setup: str = "",
) -> list[Reply[ExecResult]]:
    """Run `setup` and then each step with one exec, and return the steps' replies.

    A step is a simple command in the shell's syntax, with up to `limit` bytes of output. It can use the variables and
    functions that `setup` defines.
    """
    mark = secrets.token_hex(8)  # Output cannot imitate a mark that it does not know.
    size = limit + len(f"{mark} 255\n")
    # `r` runs one step, appends its exit code, and ends both of its streams with the mark.
    function = f'r() {{ {{ "$@"; echo "{mark} $?"; }} | head -c {size}; echo {mark}.; echo {mark}. >&2; }}'
    script = "\n".join((setup, function, *(f"r {step}" for step in steps)))

    reply = await executor.run(pod, container, ("sh", "-c", script), timeout=timeout, limit=MAX_BATCH_BYTES)
    if isinstance(reply, Rejection) and 'exec: "sh": ' in reply.message:
        reply = NoResponse("the container has no sh", reply.at)  # This says nothing about the steps' programs.
    if not isinstance(reply, Success):
        return [reply] * len(steps)

    *outputs, _ = reply.value.stdout.split(f"{mark}.\n")
    *errors, _ = reply.value.stderr.split(f"{mark}.\n")
    replies = [
        _parse_output(output, error, mark=mark, limit=limit, at=reply.at)
        for output, error in zip(outputs, errors, strict=False)
    ]
    reason = "the container's output is too long" if reply.value.truncated else "the container's shell exited early"
    missing = [NoResponse(reason, reply.at)] * (len(steps) - len(replies))
    return [*replies, *missing]


def _parse_output(output: str, error: str, mark: str, limit: int, at: float) -> Reply[ExecResult]:
    ending = re.search(rf"{mark} (\d+)\n\Z", output)
    stdout = output[: ending.start()] if ending is not None else output
    if len(stdout.encode()) > limit:
        return NoResponse(f"the output exceeds {limit} bytes", at)
    if ending is None:
        last_error_line = error.strip().rpartition("\n")[2]
        return NoResponse(last_error_line or "the command has no exit status", at)
    return Success(ExecResult(stdout, error[:limit], int(ending[1])), at)
