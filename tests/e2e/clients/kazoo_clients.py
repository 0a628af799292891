"""``python -m tests.e2e.clients.kazoo_clients default|tuned HOSTS MYID...``: one kazoo session on each server MYID.

`fleet.py` describes the output. The process exits when stdin is closed.
"""

import logging
import os
import sys
import threading
import time
from collections.abc import Callable
from typing import Any

from kazoo.client import KazooClient, KazooState
from kazoo.exceptions import KazooException

from tests.deadline import DEADLINE
from tests.e2e.clients import tuned_kazoo

READ_INTERVAL = 0.1
FACTORIES = {"default": KazooClient, "tuned": tuned_kazoo.create_client}


def report(event: str, number: int) -> None:
    os.write(sys.stdout.fileno(), f"{event} {number} {time.monotonic():.3f}\n".encode())


def connect_to(myid: int, create_client: Callable[[str], Any], hosts: str) -> Any:
    """Open sessions until one lands on the server `myid`, which leaves the client's settings untouched."""
    while True:
        client = create_client(hosts)
        client.start(timeout=DEADLINE)
        if client.client_id[0] >> 56 == myid:  # a session id starts with the id of the server that opened it
            return client
        client.stop()
        client.close()


def read_forever(number: int, client: Any) -> None:
    def on_state(state: str) -> None:
        if state == KazooState.LOST:  # kazoo then opens a new session by itself
            report("expired", number)

    client.create("/fleet/client-", ephemeral=True, sequence=True, makepath=True)  # only in its first session
    client.add_listener(on_state)
    while True:
        try:
            client.exists("/")
        except KazooException:
            pass
        else:
            report("reply", number)
        time.sleep(READ_INTERVAL)


def main(settings: str, hosts: str, *server_ids: str) -> None:
    logging.basicConfig(level=logging.INFO, format="%(asctime)s %(threadName)s %(message)s")

    def run_session(number: int, myid: str) -> None:
        read_forever(number, connect_to(int(myid), FACTORIES[settings], hosts))

    for number, myid in enumerate(server_ids):
        threading.Thread(target=run_session, args=(number, myid), daemon=True).start()
    sys.stdin.read()
    os._exit(0)  # a normal exit would wait for kazoo's threads


if __name__ == "__main__":
    main(*sys.argv[1:])
