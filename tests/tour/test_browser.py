"""`zktui serve` in a real browser, by TLS: the page draws the ensemble, takes keys, and asks nobody else."""

from __future__ import annotations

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
from tests.embedded.test_frontends import served
from tests.scenarios.cluster import eventually

QUIET = (
    *("--headless", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking"),
    *("--disable-component-update", "--disable-sync", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"),
)


@pytest.fixture
def tls(tmp_path):
    pem = str(tmp_path / "server.pem")
    made = f"openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=127.0.0.1 -keyout {pem}.key -out {pem}"
    subprocess.run(made.split(), check=True, capture_output=True)
    return "--tls-cert", pem, "--tls-key", f"{pem}.key"


@contextmanager
def chromium(folder):
    """The address at which it is driven."""
    if (program := shutil.which("chromium")) is None:
        pytest.skip("chromium is not on the PATH")
    own = [f"--user-data-dir={folder}", "--remote-debugging-port=0", "--ignore-certificate-errors"]
    own += ["--window-size=1300,900", *(["--no-sandbox"] if os.geteuid() == 0 else [])]
    with subprocess.Popen([program, *QUIET, *own, "about:blank"], stderr=subprocess.DEVNULL) as browser:
        try:
            file = folder / "DevToolsActivePort"
            yield "http://127.0.0.1:" + eventually("its port", lambda: file.exists() and file.read_text()).split()[0]
        finally:
            browser.terminate()


async def test_the_screen_in_a_browser(stage, tls, tmp_path):
    with served(stage, *tls) as link, chromium(tmp_path / "profile") as driven:
        async with aiohttp.ClientSession() as http, asyncio.timeout(CLUSTER_DEADLINE):
            tab = await (await http.put(f"{driven}/json/new")).json()
            page = await http.ws_connect(tab["webSocketDebuggerUrl"])
            drawn, answered, numbers = bytearray(), [], itertools.count(1)

            async def call(method, **params):
                await page.send_json({"id": (number := next(numbers)), "method": method, "params": params})
                while (heard := await page.receive_json()).get("id") != number:
                    response = heard.get("params", {}).get("response", {})
                    if heard["method"] == "Network.webSocketFrameReceived" and response["opcode"] == 2:
                        drawn.extend(base64.b64decode(response["payloadData"]))
                    elif heard["method"] == "Network.responseReceived":
                        answered.append(response["url"])
                return heard["result"]

            async def shown(words):
                while words not in drawn:
                    await call("Runtime.evaluate", expression="document.querySelector('textarea')?.focus()")
                    await asyncio.sleep(0.2)

            await call("Network.enable")
            await call("Page.navigate", url=str(link))
            await shown(b"quorum 3/3")
            await call("Input.insertText", text="?")
            await shown(b"Keys and marks")
            (tmp_path / "page.png").write_bytes(base64.b64decode((await call("Page.captureScreenshot"))["data"]))
            await page.close()
    assert link.scheme == "https"
    assert answered
    assert all(url.startswith((str(link.origin()), "data:")) for url in answered)
