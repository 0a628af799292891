"""Tests `zktui serve` in a real browser over TLS.

The page must show the ensemble, accept keys and contact no other host.
"""

import asyncio
import base64
import itertools
import os
import shutil
import subprocess
from contextlib import contextmanager

import aiohttp
import pytest

from tests.deadline import CLUSTER_DEADLINE
from tests.embedded.web_server import run_web_server
from tests.scenarios.cluster import wait_for

CHROMIUM_FLAGS = (
    *("--headless", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking"),
    *("--disable-component-update", "--disable-sync", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"),
)


@pytest.fixture
def tls_flags(tmp_path):
    pem = str(tmp_path / "server.pem")
    command = f"openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=127.0.0.1 -keyout {pem}.key -out {pem}"
    subprocess.run(command.split(), check=True, capture_output=True)
    return "--tls-cert", pem, "--tls-key", f"{pem}.key"


@contextmanager
def run_chromium(folder):
    """Start a headless Chromium and yield the URL of its DevTools endpoint."""
    if (program := shutil.which("chromium")) is None:
        pytest.skip("chromium is not on the PATH")
    flags = [f"--user-data-dir={folder}", "--remote-debugging-port=0", "--ignore-certificate-errors"]
    flags += ["--window-size=1300,900", *(["--no-sandbox"] if os.geteuid() == 0 else [])]
    with subprocess.Popen([program, *CHROMIUM_FLAGS, *flags, "about:blank"], stderr=subprocess.DEVNULL) as browser:
        try:
            port_file = folder / "DevToolsActivePort"
            port = wait_for("the DevTools port", lambda: port_file.exists() and port_file.read_text()).split()[0]
            yield f"http://127.0.0.1:{port}"
        finally:
            browser.terminate()


async def test_served_screen_works_in_browser(cluster, tls_flags, tmp_path):
    with run_web_server(cluster, *tls_flags) as page_url, run_chromium(tmp_path / "profile") as devtools_url:
        async with aiohttp.ClientSession() as http, asyncio.timeout(CLUSTER_DEADLINE):
            tab = await (await http.put(f"{devtools_url}/json/new")).json()
            page = await http.ws_connect(tab["webSocketDebuggerUrl"])
            terminal_output, response_urls, request_ids = bytearray(), [], itertools.count(1)

            async def call(method, **params):
                await page.send_json({"id": (request_id := next(request_ids)), "method": method, "params": params})
                while (message := await page.receive_json()).get("id") != request_id:
                    response = message.get("params", {}).get("response", {})
                    if message["method"] == "Network.webSocketFrameReceived" and response["opcode"] == 2:
                        terminal_output.extend(base64.b64decode(response["payloadData"]))
                    elif message["method"] == "Network.responseReceived":
                        response_urls.append(response["url"])
                return message["result"]

            async def wait_for_text(text):
                while text not in terminal_output:
                    await call("Runtime.evaluate", expression="document.querySelector('textarea')?.focus()")
                    await asyncio.sleep(0.2)

            await call("Network.enable")
            await call("Page.navigate", url=str(page_url))
            await wait_for_text(b"quorum 3/3")
            await call("Input.insertText", text="?")
            await wait_for_text(b"Keys and symbols")
            (tmp_path / "page.png").write_bytes(base64.b64decode((await call("Page.captureScreenshot"))["data"]))
            await page.close()
    assert page_url.scheme == "https"
    assert response_urls
    assert all(url.startswith((str(page_url.origin()), "data:")) for url in response_urls)
