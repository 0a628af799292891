"""Tests that ZooKeeper servers outside any known ensemble are evicted only after the user types their names."""

from collections.abc import Sequence
from pathlib import Path

from msgspec.structs import replace

from tests.ui.helpers import read_screen
from tests.ui.maintenance import run_states
from tests.ui.maintenance.fake_service import FakeMaintenanceService, start_wizard
from zktui.core.kube.objects import PodKey
from zktui.maintenance.model.options import Options
from zktui.maintenance.model.plan import DrainAction, Plan, PodDrainVerdict
from zktui.safety.model.finding import Finding, FindingLevel
from zktui.tui.maintenance.review import ReviewScreen
from zktui.tui.widgets.confirm import ConfirmScreen

UNKNOWN_SERVERS = tuple(PodKey("podset", f"my-zk-{number}", f"uid-my-zk-{number}") for number in range(2))


class FakeServiceWithUnknownServers(FakeMaintenanceService):
    """A service whose plans have two unknown servers on the first node. Each is refused until it is acknowledged."""

    def _make_verdict(self, pod: PodKey, options: Options) -> PodDrainVerdict:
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
        first, *rest = run_states.make_review_plan().nodes
        first = replace(first, others=tuple(self._make_verdict(pod, options) for pod in UNKNOWN_SERVERS))
        self.plan = replace(run_states.make_review_plan(), nodes=(first, *rest), options=options)
        return self.plan


async def test_each_unknown_server_requires_its_typed_name(tmp_path: Path) -> None:
    async with start_wizard(tmp_path, FakeServiceWithUnknownServers()) as wizard:
        await wizard.press("enter")
        await wizard.wait_for_screen(ReviewScreen)
        for pod in UNKNOWN_SERVERS:
            await wizard.wait_until(lambda pod=pod: f"Press k to evict {pod.name}" in wizard.read_page("plan"))
            assert wizard.banner_label == "BLOCKED"
            assert "Start" not in wizard.enabled_hints
            await wizard.press("k")
            await wizard.wait_for_screen(ConfirmScreen)
            assert "never comes back" in read_screen(wizard.pilot)
            await wizard.press("y", "enter")
            assert isinstance(wizard.app.screen, ConfirmScreen), "a single key does not confirm the eviction"
            await wizard.press("backspace", *("minus" if key == "-" else key for key in pod.name), "enter")
            await wizard.wait_for_screen(ReviewScreen)
        await wizard.wait_until(lambda: wizard.banner_label == "READY")
        assert wizard.read_page("plan").count("✓") == len(UNKNOWN_SERVERS)
        assert "Acknowledge" not in wizard.enabled_hints
        assert len(wizard.service.reviews) == 3, "each acknowledgment triggers a new review"
