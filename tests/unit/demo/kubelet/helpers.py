"""Helpers for the tests of commands that run in a container."""

from zktui.demo.kubelet.container import RunningContainer
from zktui.demo.kubelet.exec_commands import start_command


async def run_command(container: RunningContainer, *argv: str) -> tuple[str, str, int]:
    """Run a command in the container, and return its stdout, stderr and exit code."""
    process = await start_command(container, list(argv))
    out = b"".join([chunk async for chunk in process.stdout])
    err = b"".join([chunk async for chunk in process.stderr])
    return out.decode(), err.decode(), await process.wait()
