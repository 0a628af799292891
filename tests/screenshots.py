"""`make screenshots`: drive the real app by keys on a demo cluster, and write screenshots/*.png and cast.gif."""

import asyncio
import dataclasses
import io
import os
import re
import socket
import sys
import tempfile
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any
from unittest import mock

import resvg_py
from PIL import Image
from textual.pilot import Pilot

from tests.deadline import CLUSTER_DEADLINE
from tests.scenarios.cluster import ScenarioCluster
from tests.scenarios.terminal import KEY_GUARD_PERIOD
from tests.ui.helpers import read_screen
from zktui.cli.bootstrap import open_session
from zktui.clients.kube.connect import ClusterConnection, connect
from zktui.config.settings import Settings
from zktui.core.interfaces import Success
from zktui.demo import fault_client
from zktui.tui.app import ZktuiApp

OUTPUT_DIR = Path(__file__).resolve().parent.parent / "screenshots"
SIZE = (120, 36)
SMALL_SIZE = (80, 23)
WARM_UP_SECONDS = 15
"""Rates and latencies need several readings."""
FONT = "DejaVu Sans Mono"
PICKER_TITLE, CONFIRMATION_TITLE = "Select the nodes to drain", "Start maintenance?"


class ScreenshotDriver:
    """Drives one running app and saves its screenshots."""

    def __init__(self, pilot: Pilot[None]) -> None:
        self.pilot = pilot

    async def wait_for_text(self, *texts: str) -> None:
        """Wait until the screen shows all of the texts. Raise AssertionError with the current screen on a timeout."""
        try:
            async with asyncio.timeout(CLUSTER_DEADLINE):
                while not all(text in read_screen(self.pilot) for text in texts):
                    await self.pilot.pause(0.1)
            await self.pilot.pause()  # the text can be ahead of the layout
        except TimeoutError:
            raise AssertionError(f"timed out waiting for {texts}:\n{read_screen(self.pilot)}") from None

    async def press(self, *keys: str) -> None:
        await self.pilot.press(*keys)
        await self.pilot.pause()

    async def answer(self, key: str) -> None:
        """Press a key that changes the cluster, which a screen accepts only after it has been visible for a moment."""
        await asyncio.sleep(KEY_GUARD_PERIOD)
        await self.press(key)

    def export_svg(self) -> str:
        svg = self.pilot.app.export_screenshot(title="zktui")
        # Use an installed font, because the SVG's own needs the network.
        return re.sub(r"@font-face\s*\{.*?\}", "", svg, flags=re.DOTALL).replace("Fira Code", FONT)

    def save_screenshot(self, name: str) -> None:
        OUTPUT_DIR.mkdir(exist_ok=True)
        (OUTPUT_DIR / f"{name}.png").write_bytes(render_png(self.export_svg()))
        print(f"screenshots/{name}.png", flush=True)  # noqa: T201  # progress output for the user


def render_png(svg: str) -> bytes:
    return bytes(resvg_py.svg_to_bytes(svg_string=svg, font_family=FONT, monospace_family=FONT, zoom=1))


async def record_maintenance(driver: ScreenshotDriver, node: str, frames: list[tuple[str, int]]) -> None:
    """Record one maintenance as frames, each with its duration in milliseconds. The wait is sped up."""

    async def add_frame(key: str, *texts: str, duration_ms: int = 2000) -> None:
        if key:
            await driver.answer(key)
        await driver.wait_for_text(*texts)
        frames.append((driver.export_svg(), duration_ms))

    await add_frame("", "brokers", "allows 1")
    await add_frame("m", PICKER_TITLE, duration_ms=800)
    await move_cursor_to(driver, node)
    await add_frame("space", duration_ms=1000)
    await add_frame("enter", "READY", duration_ms=4000)
    await add_frame("enter", CONFIRMATION_TITLE)
    await driver.answer("y")
    async with asyncio.timeout(CLUSTER_DEADLINE):
        while "DRAINED" not in read_screen(driver.pilot):
            frames.append((driver.export_svg(), 500))
            await asyncio.sleep(1.0)
    await add_frame("", duration_ms=3000)
    await add_frame("u", "DONE", duration_ms=5000)


def save_gif(frames: list[tuple[str, int]]) -> None:
    first, *rest = (Image.open(io.BytesIO(render_png(svg))).convert("RGB").quantize(128) for svg, _ in frames)
    first.save(OUTPUT_DIR / "cast.gif", save_all=True, append_images=rest, duration=[ms for _, ms in frames], loop=0)


async def move_cursor_to(driver: ScreenshotDriver, node: str) -> None:
    """Move the picker's cursor to the node."""
    await driver.press("home")
    async with asyncio.timeout(CLUSTER_DEADLINE):
        while not re.search(rf"^▸\W*{re.escape(node)} ", read_screen(driver.pilot), re.MULTILINE):
            await driver.press("down")


async def run_app(
    cluster: ScenarioCluster,
    folder: Path,
    capture: Callable[[ScreenshotDriver, Any], Any],
    size: tuple[int, int],
    *,
    initial_texts: tuple[str, ...] = ("quorum 3/3", "follower"),
    detach: bool = False,
) -> None:
    """Start the app, wait for `initial_texts` and call `capture`. With `detach`, leave its run unattended."""
    settings = Settings(kubeconfig=str(cluster.kubeconfig), state_dir=folder / ".local" / "state" / "zktui")
    connection = connect(str(cluster.kubeconfig))
    connection.prepare()
    async with open_session(settings, connection) as session:
        # Keep the temporary folder out of the review's command line.
        context = dataclasses.replace(session.context, kubeconfig="/home/ann/.kube/config")
        app = ZktuiApp(dataclasses.replace(session, context=context))
        async with app.run_test(size=size) as pilot:
            driver = ScreenshotDriver(pilot)
            await driver.wait_for_text(*initial_texts)
            await capture(driver, connection)
            if detach:
                await app.session.maintenance.detach()
            engine = app.session.maintenance.engine
            assert detach or engine is None or engine.run.status.has_ended, "a run was left unfinished"


async def capture_panes(driver: ScreenshotDriver, _: ClusterConnection) -> None:
    """Capture the main screen, the znode browser and the checks pane."""
    await driver.press("3")
    await driver.wait_for_text("brokers")
    await driver.press("g")
    await driver.pilot.press(*"/brokers/ids/0")
    await driver.press("enter")
    await driver.wait_for_text("PLAINTEXT")
    await driver.press("1")
    await driver.wait_for_text("zk-pdb allows 1")
    await asyncio.sleep(WARM_UP_SECONDS)
    driver.save_screenshot("ensemble")
    await driver.press("3", "z")
    await driver.wait_for_text("jmx_port", "quorum 3/3")
    driver.save_screenshot("znodes")
    await driver.press("4")
    await driver.wait_for_text("Checked ")
    await driver.press("r")
    await driver.wait_for_text("Checking all")
    await driver.wait_for_text("Checked ")
    if "showing only problems" in read_screen(driver.pilot):
        await driver.press("p")
    await driver.press("end")
    await driver.wait_for_text("maintenance.order", "quorum 3/3")
    driver.save_screenshot("checks")


async def capture_problem(driver: ScreenshotDriver, _: ClusterConnection, cluster: ScenarioCluster) -> None:
    """Capture the first screen while the leader keeps pausing, as in long garbage collections. Every pod is Ready."""
    leader = cluster.find_member("leader")["pod"]

    async def inject(fault: str) -> None:
        await asyncio.to_thread(fault_client.call_fault_api, cluster.kubeconfig, {"break": fault, "target": leader})

    async def keep_pausing() -> None:
        while True:
            await inject("freeze-member")
            await asyncio.sleep(0.9)
            await inject("thaw-member")
            await asyncio.sleep(0.45)

    pauses = asyncio.create_task(keep_pausing())
    try:
        await asyncio.sleep(WARM_UP_SECONDS)
        await driver.wait_for_text("quorum 3/3", "keeps pausing")
        driver.save_screenshot("problem")
    finally:
        pauses.cancel()
        await asyncio.sleep(1)  # a request that is under way must arrive before the last thaw
        await inject("thaw-member")


async def capture_small_screen(driver: ScreenshotDriver, _: ClusterConnection) -> None:
    await driver.wait_for_text("zk-pdb")
    await asyncio.sleep(WARM_UP_SECONDS)
    driver.save_screenshot("small")


async def capture_maintenance(driver: ScreenshotDriver, connection: ClusterConnection, leader: Any) -> None:
    """Capture the plan for all nodes, a maintenance of the leader's node, and then its report and logs."""
    await driver.press("m")
    await driver.wait_for_text(PICKER_TITLE)
    await driver.press("home")
    for number in range(4):
        await driver.press("space")
        if number < 3:
            await driver.press("down")
    await driver.press("enter")
    await driver.wait_for_text("election", "MOVES TO")
    driver.save_screenshot("plan")
    await driver.press("escape")
    await driver.wait_for_text(PICKER_TITLE)
    await driver.press("x")
    await move_cursor_to(driver, leader["node"])
    await driver.press("space", "enter")
    await driver.wait_for_text("READY", "election")
    await driver.answer("enter")
    await driver.wait_for_text(CONFIRMATION_TITLE)
    await driver.answer("y")
    await driver.wait_for_text("to rejoin", "2/3 up. One more", "Container started")
    driver.save_screenshot("running")
    await driver.wait_for_text("DRAINED")
    await driver.answer("u")
    await driver.wait_for_text("DONE")
    driver.save_screenshot("done")
    await driver.press("enter")
    await driver.wait_for_text("Ensemble zk")
    await driver.press("5")
    await driver.wait_for_text("Summary", "Members moved")
    driver.save_screenshot("runs")
    await driver.press("escape")
    await driver.wait_for_text("Ensemble zk")
    await driver.press("2", "z")
    await driver.wait_for_text("follow", "quorum 3/3")
    await driver.press("slash")
    await driver.pilot.press(*"state")
    await driver.press("enter")
    # Filter the log, because the later lines of a busy demo would have scrolled this one away.
    await driver.wait_for_text("/state", "Peer state changed: following - broadcast")
    driver.save_screenshot("logs")


async def capture_dashboard(driver: ScreenshotDriver, _: ClusterConnection, cluster: ScenarioCluster) -> None:
    """Capture a minute in which one client floods a member, after an election."""
    await driver.press("H")
    await asyncio.sleep(18)
    fault_client.call_fault_api(cluster.kubeconfig, {"break": "kill-member", "target": "leader"})
    await asyncio.sleep(20)
    fault_client.call_fault_api(cluster.kubeconfig, {"break": "flood", "target": "60"})
    await asyncio.sleep(18)
    await driver.wait_for_text("indexer")
    driver.save_screenshot("dashboard")
    fault_client.call_fault_api(cluster.kubeconfig, {"mend": True})


async def capture_hold(driver: ScreenshotDriver, connection: ClusterConnection, node: str) -> None:
    """Capture a run that holds a node, and add a note to it."""
    await driver.press("m")
    await driver.wait_for_text(PICKER_TITLE)
    await move_cursor_to(driver, node)
    await driver.press("space", "enter")
    await driver.wait_for_text("READY", "MOVES TO")
    driver.save_screenshot("small-review")
    await driver.answer("enter")
    await driver.wait_for_text(CONFIRMATION_TITLE)
    await driver.answer("y")
    await driver.wait_for_text("DRAINED")
    driver.save_screenshot("small-hold")
    await driver.press("n")
    await driver.wait_for_text("Shown in the journal")
    await driver.pilot.press(*"swapping", "space", *"the", "space", *"disk")
    await driver.press("enter")
    await driver.wait_for_text("swapping the disk")


async def capture_unfinished_run(driver: ScreenshotDriver, connection: ClusterConnection, node: str) -> None:
    """Capture the run that `capture_hold` left unattended, and then resume and finish it."""
    await driver.wait_for_text("INTERRUPTED", node)
    driver.save_screenshot("unfinished")
    await driver.answer("r")
    await driver.wait_for_text("Resume this run?")
    await driver.answer("y")
    await driver.wait_for_text("DRAINED")
    await driver.answer("u")
    await driver.wait_for_text("DONE")


async def capture_blocked_run(driver: ScreenshotDriver, connection: ClusterConnection, ensemble: Any) -> None:
    """Capture a run that is blocked because two nodes are cordoned and a member cannot be scheduled."""
    first, second = (m for m in ensemble["members"] if m["role"] == "follower")
    used = {m["node"] for m in ensemble["members"]}
    spare = next(n for n in ("node-1", "node-2", "node-3", "node-4") if n not in used)
    for name in (spare, first["node"]):
        await set_cordon(connection, name, cordoned=True)
    pods = await connection.cluster.list_pods("default")
    assert isinstance(pods, Success)
    victim = next(pod for pod in pods.value if pod.name == first["pod"])
    assert isinstance(await connection.cluster.evict(victim.key), Success)
    # While the evicted pod lingers, a run would pause for that disruption instead of being blocked.
    async with asyncio.timeout(CLUSTER_DEADLINE):
        while isinstance(pods, Success) and victim.uid in {pod.uid for pod in pods.value}:
            await asyncio.sleep(0.2)
            pods = await connection.cluster.list_pods("default")
    await driver.wait_for_text("quorum 2/3")
    await driver.press("m")
    await driver.wait_for_text(PICKER_TITLE)
    await move_cursor_to(driver, second["node"])
    await driver.press("space", "enter")
    await driver.wait_for_text("MOVES TO")
    driver.save_screenshot("review")
    await driver.answer("enter")
    await driver.wait_for_text(CONFIRMATION_TITLE)
    await driver.answer("y")
    await driver.wait_for_text("BLOCKED")
    driver.save_screenshot("blocked")
    await driver.press("a")
    await driver.wait_for_text("Abort this run?")
    await driver.answer("y")
    await driver.wait_for_text("ABORTED")
    for name in (spare, first["node"]):
        await set_cordon(connection, name, cordoned=False)


async def set_cordon(connection: ClusterConnection, name: str, *, cordoned: bool) -> None:
    node = await connection.cluster.get_node(name)
    assert isinstance(node, Success)
    assert isinstance(await connection.cluster.cordon(node.value, cordoned), Success)


def main() -> int:
    selected = set(sys.argv[1:])
    # Keep the real hostname out of the screenshots.
    fake_hostname = mock.patch.object(socket, "gethostname", return_value="desk")
    with tempfile.TemporaryDirectory(prefix="zktui-shots-") as folder, fake_hostname:
        path = Path(folder)
        cluster = ScenarioCluster(path, 4, 3, "--clients")
        try:
            cluster.wait_for_quorum()
            os.environ.update(LOGNAME="ann", HOME=folder, KUBECONFIG=str(cluster.kubeconfig))
            if not selected or "browse" in selected:
                asyncio.run(run_app(cluster, path, capture_panes, SIZE))
                asyncio.run(run_app(cluster, path, capture_small_screen, SMALL_SIZE))
            if not selected or "cast" in selected:
                frames, leader_node = [], cluster.find_member("leader")["node"]
                asyncio.run(
                    run_app(cluster, path, lambda driver, _: record_maintenance(driver, leader_node, frames), (120, 30))
                )
                save_gif(frames)
            if not selected or "problem" in selected:
                asyncio.run(run_app(cluster, path, partial(capture_problem, cluster=cluster), SIZE))
            if not selected or "maintain" in selected:
                leader = cluster.find_member("leader")
                asyncio.run(run_app(cluster, path, partial(capture_maintenance, leader=leader), SIZE))
            if not selected or "unfinished" in selected:
                node = cluster.find_member("follower")["node"]
                asyncio.run(run_app(cluster, path, partial(capture_hold, node=node), SMALL_SIZE, detach=True))
                resume = partial(capture_unfinished_run, node=node)
                asyncio.run(run_app(cluster, path, resume, SIZE, initial_texts=("INTERRUPTED",)))
            if not selected or "dashboard" in selected:
                asyncio.run(run_app(cluster, path, partial(capture_dashboard, cluster=cluster), SIZE))
            if not selected or "blocked" in selected:
                ensemble = cluster.read_ensemble()
                asyncio.run(run_app(cluster, path, partial(capture_blocked_run, ensemble=ensemble), SIZE))
        finally:
            cluster.stop()
    return 0


if __name__ == "__main__":
    sys.exit(main())
