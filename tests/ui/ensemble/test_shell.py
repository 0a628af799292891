"""The shell in a member's container, with a script in place of kubectl. The scenarios test it in a real terminal."""

import json
import sys
from dataclasses import replace

import pytest
from textual.drivers.headless_driver import HeadlessDriver

from tests.tables import for_each, row
from tests.ui.ensemble.running_member import SERVER, start_container
from tests.ui.helpers import list_notifications, read_screen, wait_for_paint, wait_until
from zktui.core.interfaces.deltas import SourceKind
from zktui.tui.app import ZktuiApp
from zktui.tui.ensemble.shell_command import SHELL_SCRIPT, build_shell_command
from zktui.tui.widgets.confirm import ConfirmScreen

pytestmark = pytest.mark.slow

SIZE = (120, 36)


class FakeKubectl:
    def __init__(self, folder):
        self.path = folder / "kubectl"
        self._log = folder / "calls"
        self.install()

    def install(self, body=""):
        record = f"with open({str(self._log)!r}, 'a') as log: print(json.dumps(sys.argv[1:]), file=log)"
        self.path.write_text(f"#!{sys.executable}\nimport json, os, sys, time\n{record}\n{body}\n")
        self.path.chmod(0o755)

    @property
    def calls(self):
        return [json.loads(line) for line in self._log.read_text().splitlines()] if self._log.exists() else []


@pytest.fixture(autouse=True)
def kubectl(world, tmp_path, monkeypatch):
    start_container(world)
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setattr(HeadlessDriver, "can_suspend", True)
    monkeypatch.setattr(HeadlessDriver, "resume_application_mode", lambda _: None)
    return FakeKubectl(tmp_path)


async def press_and_finish(pilot, *keys):
    await pilot.press(*keys)
    await wait_until(pilot, lambda: all(worker.group != "shell" for worker in pilot.app.workers))
    await pilot.pause()


@pytest.mark.parametrize("keys", [(), ("enter",)], ids=["row", "details"])
async def test_shell_names_the_cluster_and_returns_to_the_same_screen(session, kubectl, keys):
    session = replace(session, context=replace(session.context, name="-prod", kubeconfig="/home/ann/config"))
    async with ZktuiApp(session).run_test(size=SIZE) as pilot:
        await wait_for_paint(pilot)
        await pilot.press(*keys)
        screen = pilot.app.screen
        await press_and_finish(pilot, "t")
        assert pilot.app.screen is screen
        assert list_notifications(pilot) == []

    cluster = ["--kubeconfig", "/home/ann/config", "--context", "-prod", "-n", "default"]
    shell = ["exec", "-it", "pod/zk-0", f"--container={SERVER}", "--", "sh", "-c", SHELL_SCRIPT]
    assert kubectl.calls == [[*cluster, *shell]]


@for_each(
    {
        "merged files": ("/a:/b", ["env", "KUBECONFIG=/a:/b", "kubectl", "--context", "prod-eu1", "-n"]),
        "a service account has no context": ("", ["kubectl", "-n"]),
    }
)
async def test_kubeconfig_of_the_command(world, session, case, expected):
    command = build_shell_command(replace(session.context, kubeconfig=case), world.make_pod(0, "node-1"), SERVER)
    assert command[: len(expected)] == expected


@for_each(
    {
        "forbidden": row("Error from server (Forbidden): pods [/red] is forbidden", expected="zktui-check"),
        "no sh": row('error: OCI runtime exec failed: exec: "sh": executable file not found', expected="no shell"),
        "no sh, by the exit code": row("command terminated with exit code 126", code=126, expected="no shell"),
        "the container stopped": row("command terminated with exit code 137", code=137, expected="was killed"),
        "a secret and an escape": row("error: \x1b[2J password=hunter2", expected="␛[2J password=[hidden]"),
        "no message": row("", code=5, expected="exit code 5"),
    },
    code=1,
)
async def test_failure_of_kubectl_is_reported(session, kubectl, case, code, expected):
    kubectl.install(f"print({case!r}, file=sys.stderr); sys.exit({code})")
    async with ZktuiApp(session).run_test(size=SIZE) as pilot:
        await wait_for_paint(pilot)
        await press_and_finish(pilot, "t")
        (message,) = list_notifications(pilot)
    assert expected in message


@pytest.mark.parametrize("cause", ["not on the PATH", "Cannot run kubectl", "not running", "demo cluster", "deleted"])
async def test_missing_shell_is_explained(world, session, kubectl, cause):
    session = replace(session, context=replace(session.context, demo=cause == "demo cluster"))
    async with ZktuiApp(session).run_test(size=SIZE) as pilot:
        await wait_for_paint(pilot)
        await pilot.press("enter")
        match cause:
            case "not on the PATH":
                kubectl.path.unlink()
            case "Cannot run kubectl":
                kubectl.path.write_bytes(b"for another platform")
            case "not running":
                world.upsert(SourceKind.PODS, world.make_pod(0, "node-1", reason="CrashLoopBackOff"))
            case "deleted":
                world.remove(SourceKind.PODS, "uid-zk-0")
        await wait_for_paint(pilot)
        await press_and_finish(pilot, "t")
        (message,) = list_notifications(pilot)
    assert cause in message
    assert kubectl.calls == []


@pytest.mark.parametrize("setting", ["read_only", "served"])
async def test_shell_is_off(session, kubectl, setting):
    session = replace(session, settings=replace(session.settings, **{setting: True}))
    async with ZktuiApp(session).run_test(size=SIZE) as pilot:
        await wait_for_paint(pilot)
        await press_and_finish(pilot, "t", "enter", "t")
        assert "w replies" in read_screen(pilot)
        assert "t shell" not in read_screen(pilot)
    assert kubectl.calls == []


@pytest.mark.smoke
async def test_guarded_context_needs_its_name(session, kubectl):
    app = ZktuiApp(session)
    app.guard_confirmation = "prod"
    async with app.run_test(size=SIZE) as pilot:
        await wait_for_paint(pilot)
        await pilot.press("t")
        await pilot.press("y", "enter")
        assert isinstance(app.screen, ConfirmScreen)
        await press_and_finish(pilot, "escape")
        assert kubectl.calls == []

        await pilot.press("t")
        await press_and_finish(pilot, *"prod", "enter")
    assert len(kubectl.calls) == 1


async def test_app_keeps_notifications_rings_and_ignores_keys_meanwhile(session, kubectl, tmp_path, monkeypatch):
    rings = []
    monkeypatch.setattr("zktui.tui.widgets.suspension.write_stderr", rings.append)
    done = tmp_path / "done"
    kubectl.install(f"while not os.path.exists({str(done)!r}): time.sleep(0.01)")
    app = ZktuiApp(session)
    async with app.run_test(size=SIZE) as pilot:
        await wait_for_paint(pilot)
        await pilot.press("t")
        await wait_until(pilot, lambda: bool(kubectl.calls))
        app.notify("The rollout has ended.")
        app.bell()
        await pilot.press("enter")
        await wait_until(pilot, lambda: rings == ["\a"])
        assert list_notifications(pilot) == []

        done.touch()
        await press_and_finish(pilot)
        assert list_notifications(pilot) == ["The rollout has ended."]
        assert len(app.screen_stack) == 1
