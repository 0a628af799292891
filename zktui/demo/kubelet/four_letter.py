"""A minimal client for ZooKeeper's four-letter words, with which probes in a container query their server."""

import asyncio

SERVING_MODES = ("leader", "follower", "observer", "standalone")


async def send_command(host: str, port: int, command: str) -> str:
    """Send a four-letter word and return the whole reply. Raise `OSError` if the connection fails or breaks.

    This waits for as long as the server keeps the connection open, so the caller must set a timeout.
    """
    reader, writer = await asyncio.open_connection(host, port)
    try:
        writer.write(command.encode())
        await writer.drain()
        return (await reader.read()).decode("utf-8", "replace")
    finally:
        writer.close()


def parse_mode(srvr: str) -> str:
    """Return the Mode in a `srvr` reply, or "" for a server that is up but not serving."""
    return next((line.partition(": ")[2].strip() for line in srvr.splitlines() if line.startswith("Mode: ")), "")
