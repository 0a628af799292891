"""Startup, readiness and liveness probes, following the rules of the kubelet's prober."""

import asyncio
from collections.abc import Callable
from typing import Any

from zktui.demo.kubelet import exec_commands
from zktui.demo.kubelet.container import RunningContainer
from zktui.demo.kubelet.runtime import ExecStartError
from zktui.demo.storage.unstructured import JsonObject, get_list, get_map

ProbeCallback = Callable[[bool, bool, str], None]
"""Called after each attempt with its success, whether the threshold is reached, and the failure message."""


async def run_probe_loop(spec: JsonObject, container: RunningContainer, on_result: ProbeCallback) -> None:
    """Probe forever, every `periodSeconds` after `initialDelaySeconds`. A slow attempt delays the next one."""
    await asyncio.sleep(float(spec.get("initialDelaySeconds") or 0))
    thresholds = {True: int(spec.get("successThreshold") or 1), False: int(spec.get("failureThreshold") or 3)}
    period = float(spec.get("periodSeconds") or 10)
    clock = asyncio.get_running_loop().time

    last_result = None
    streak = 0
    while True:
        started_at = clock()
        try:
            ok, output = await run_probe(spec, container)
        except ExecStartError as exc:
            # A probe that could not be run reveals nothing about the container, and does not count.
            on_result(False, False, f"rpc error: code = Unknown desc = {exc}")
        else:
            streak = streak + 1 if ok == last_result else 1
            last_result = ok
            on_result(ok, streak >= thresholds[ok], output)
        await asyncio.sleep(max(0.0, started_at + period - clock()))


async def run_probe(spec: JsonObject, container: RunningContainer) -> tuple[bool, str]:
    """Probe once within `timeoutSeconds`. Return whether it succeeded, and the kubelet's message for a failure."""
    timeout = float(spec.get("timeoutSeconds") or 1)
    try:
        async with asyncio.timeout(timeout):
            return await _run_handler(spec, container)
    except TimeoutError:
        if spec.get("exec"):
            return False, f"command timed out: {get_list(spec, 'exec', 'command')} timed out after {timeout:g}s"
        return False, "context deadline exceeded"
    except OSError as exc:
        return False, str(exc)


async def _run_handler(spec: JsonObject, container: RunningContainer) -> tuple[bool, str]:
    if spec.get("exec"):
        return await _probe_exec(get_list(spec, "exec", "command"), container)
    if spec.get("tcpSocket"):
        port = _resolve_port(get_map(spec, "tcpSocket").get("port"), container)
        _, writer = await asyncio.open_connection(container.ip, port)
        writer.close()
        return True, ""
    if spec.get("httpGet"):
        return await _probe_http(get_map(spec, "httpGet"), container)
    return False, "the demo cluster supports only exec, tcpSocket and httpGet probes"


async def _probe_exec(command: list[str], container: RunningContainer) -> tuple[bool, str]:
    process = await exec_commands.start_command(container, command)
    output = b"".join([chunk async for chunk in process.stdout] + [chunk async for chunk in process.stderr])
    code = await process.wait()
    return code == 0, output.decode("utf-8", "replace").strip() or f"command exited with {code}"


def _resolve_port(port: Any, container: RunningContainer) -> int:
    """Resolve a probe's port, which is a number or a container port's name. Return 0 for an unknown name."""
    if isinstance(port, int) or str(port).isdigit():
        return int(port)
    matches = [entry for entry in get_list(container.spec, "ports") if entry.get("name") == port]
    return int(matches[0]["containerPort"]) if matches else 0


async def _probe_http(action: JsonObject, container: RunningContainer) -> tuple[bool, str]:
    port = _resolve_port(action.get("port"), container)
    path = action.get("path") or "/"
    reader, writer = await asyncio.open_connection(container.ip, port)
    try:
        request = f"GET {path} HTTP/1.1\r\nHost: {container.ip}:{port}\r\nConnection: close\r\n\r\n"
        writer.write(request.encode())
        status_line = (await reader.readline()).split()
    finally:
        writer.close()
    code = int(status_line[1]) if len(status_line) > 1 and status_line[1].isdigit() else 0
    return 200 <= code < 400, f"HTTP probe failed with statuscode: {code}"
