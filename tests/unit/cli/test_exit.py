"""The program exits with the command's exit code, whatever its threads are doing."""

import subprocess
import sys

import pytest

BUSY_THREADS_SCRIPT = """
import atexit, ssl, sys, threading, time
from zktui import __main__
from zktui.cli import main as cli

def handshake_forever(context):
    while True:
        try:
            context.wrap_bio(ssl.MemoryBIO(), ssl.MemoryBIO(), server_hostname="a").do_handshake()
        except ssl.SSLWantReadError:
            ssl.create_default_context()

def command():
    for _ in range(8):
        threading.Thread(target=handshake_forever, args=(ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT),), daemon=True).start()
    time.sleep(0.05)
    atexit.register(print, "tidied")
    return 3

cli.main = command
sys.exit(__main__.main())
"""


@pytest.mark.slow
def test_threads_inside_openssl_do_not_crash_exit():
    for _ in range(5):
        result = subprocess.run(
            [sys.executable, "-c", BUSY_THREADS_SCRIPT], capture_output=True, text=True, check=False
        )
        assert (result.returncode, result.stdout, result.stderr) == (3, "tidied\n", "")
