"""Moments of a run during the drain, and helpers that take a node's next step."""

from msgspec.structs import replace

from tests.unit.core.builders import make_budget
from tests.unit.maintenance.cases import NOW, THREE, make_other_pod
from zktui.core.kube.labels import Selector
from zktui.maintenance.engine import node_steps
from zktui.maintenance.model.options import ExecCommand
from zktui.maintenance.model.run import NodeStep
from zktui.maintenance.state.effects import AppendEvent
from zktui.safety.model.gate import Gate, GateName, GateStatus

EMPTY = THREE.own_cordon(NodeStep.DRAIN).add(make_other_pod("web-1"), make_other_pod("job-1"))
MEMBER = EMPTY.track("zk-0")
WEB = EMPTY.track("web-1")
WEB_BUDGET = make_budget(name="web", selector=Selector.from_labels({"app": "web"}), resource_version="1")
WEB_BLOCKED = WEB.change(budgets=(*THREE.budgets, replace(WEB_BUDGET, disruptions_allowed=0)))
OPEN, CLOSED = (Gate(GateName.QUORUM, status, "", NOW) for status in (GateStatus.OK, GateStatus.BLOCKED))
COMMAND = ExecCommand("reboot")
BARE = make_other_pod("bare", owner=None)


def advance(case, has_lease=True):
    return case.apply(node_steps.advance_node, has_leases=has_lease)


def get_event(ctx, kind):
    return next(e.event for e in ctx.effects if isinstance(e, AppendEvent) and e.event.kind == kind)
