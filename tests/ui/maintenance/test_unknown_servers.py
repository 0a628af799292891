"""By keys: ZooKeeper servers of no known ensemble are let go by their typed names alone."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

from msgspec.structs import replace

from tests.ui.maintenance import run_states as states
from tests.ui.maintenance.test_wizard import FakeDesk, opened
from tests.ui.pilots import screen_text
from zktui.core.kube.objects import PodKey
from zktui.maintenance.model.run import DrainAction, Finding, FindingLevel, Options, Plan, PodDrainVerdict
from zktui.tui.maintenance.review import ReviewScreen
from zktui.tui.widgets.confirm import ConfirmScreen

SERVERS = tuple(PodKey("podset", f"my-zk-{number}", f"uid-my-zk-{number}") for number in range(2))


class AskingDesk(FakeDesk):
    """Two such servers on the first node, each judged by what was accepted."""

    def _judged(self, pod: PodKey, options: Options) -> PodDrainVerdict:
        code = f"unknown-zookeeper:{pod.namespace}/{pod.name}"
        text = "looks like a ZooKeeper server; once evicted it never comes back"
        if code in options.acknowledged:
            return PodDrainVerdict(
                pod, DrainAction.EVICT, (Finding(FindingLevel.WARN, text, code=code, needs_acknowledgment=True),)
            )
        stop = Finding(FindingLevel.STOP, text, f"--acknowledge {code}", code, needs_acknowledgment=True)
        return PodDrainVerdict(pod, DrainAction.REFUSE, (stop,))

    async def review(self, nodes: Sequence[str], options: Options) -> Plan:
        await super().review(nodes, options)
        first, *rest = states.review().nodes
        first = replace(first, others=tuple(self._judged(pod, options) for pod in SERVERS))
        self.plan = replace(states.review(), nodes=(first, *rest), options=options)
        return self.plan


async def test_each_takes_its_own_name(tmp_path: Path) -> None:
    async with opened(tmp_path, AskingDesk()) as wizard:
        await wizard.press("enter")
        await wizard.on(ReviewScreen)
        for pod in SERVERS:
            await wizard.until(lambda pod=pod: f"press k and type {pod.name} to evict it" in wizard.page("plan"))
            assert wizard.word == "STOP"
            assert "Start" not in wizard.keys
            await wizard.press("k")
            await wizard.on(ConfirmScreen)
            assert "never comes back" in screen_text(wizard.pilot)
            await wizard.press("y", "enter")
            assert isinstance(wizard.app.screen, ConfirmScreen), "no single key lets it go"
            await wizard.press("backspace", *("minus" if key == "-" else key for key in pod.name), "enter")
            await wizard.on(ReviewScreen)
        await wizard.until(lambda: wizard.word == "READY")
        assert "acknowledged by you" in wizard.page("plan")
        assert "Acknowledge" not in wizard.keys
        assert len(wizard.desk.reviews) == 3, "everything is read again after each"
