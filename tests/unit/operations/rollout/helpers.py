"""Plans and runs updates of the simulated StatefulSet."""

from typing import Any, cast

from msgspec.structs import replace

from tests.unit.operations.rollout.simulator import NEW_REVISION, OLD_REVISION, RolloutSimulator
from zktui.core.interfaces import Rejection, Reply, Success
from zktui.core.kube.api_resources import ApiResource
from zktui.core.kube.held_partition import HELD_ANNOTATION
from zktui.core.kube.unstructured import Unstructured, get_text
from zktui.operations.rollout.deploy import DeployPlan
from zktui.operations.rollout.manifest import DeploySpec
from zktui.operations.rollout.result import RolloutResult
from zktui.operations.rollout.review import build_replacement, list_replaced_pods
from zktui.operations.rollout.rolling_update import RollingUpdate
from zktui.operations.rollout.service import RolloutService
from zktui.operations.rollout.snapshot import summarize_snapshot
from zktui.operations.rollout.update_plan import UpdateAction, UpdatePlan, UpdateRequest
from zktui.operations.summary import ProgressEvent
from zktui.safety.model.finding import Finding
from zktui.safety.model.options import DEFAULT_OPTIONS, StopOptions
from zktui.safety.model.review import Review
from zktui.safety.model.ways import Way
from zktui.safety.review.request import StopRequest
from zktui.safety.review.reviewer import StopReviewer

TEMPLATE_PATCH: dict[str, Any] = {"spec": {"template": {"metadata": {"annotations": {"a": "b"}}}}}
DEPLOY_SPEC = DeploySpec("default", "zk", 3)
UNDO_PATCH: dict[str, Any] = {"spec": {"template": {"revision": OLD_REVISION}}}
DATA_LOSS_CODE = "data-loss:default/zk-0"


def acknowledge(*codes: str, **fields: Any) -> StopOptions:
    """Return the options that accept these codes. `outage` stands for --accept-outage."""
    return StopOptions(**fields).acknowledge(codes)


async def run_rollout(
    sim: RolloutSimulator,
    patch: dict[str, Any] | None = TEMPLATE_PATCH,
    *,
    options: StopOptions = DEFAULT_OPTIONS,
    dwell: float | None = None,
    rollback: bool = False,
    **callbacks: Any,
) -> tuple[RolloutResult, list[ProgressEvent]]:
    """Run a rolling update that was not reviewed, so that only its gates protect the members."""
    events: list[ProgressEvent] = []
    update = RollingUpdate(
        sim.make_ensemble(),
        sim.make_clients(),
        events.append,
        timeout=60.0,
        review=Review(replace(options, dwell=dwell)),
        way=Way.ROLLBACK if rollback else Way.REVISION,
        **callbacks,
    )
    return await update.run(patch), events


def make_service(sim: RolloutSimulator, *, read_only: bool = False) -> RolloutService:
    return RolloutService(sim.make_clients(), read_only=read_only)


def get_problem_codes(plan: UpdatePlan | DeployPlan) -> list[str]:
    """Return the codes of all that keeps the plan from starting, the blockers first."""
    return [problem.code for problem in plan.review.problems]


class FakeApplyClient:
    """A client in which all resources exist except `missing`. Applying the StatefulSet changes its template."""

    def __init__(self, sim: RolloutSimulator, *missing: str, rejected_resource: str = "") -> None:
        self._sim = sim
        self._objects: Any = sim.make_clients().objects
        self.create = self._objects.create
        self.list = self._objects.list
        self._missing = missing
        self._rejected_resource = rejected_resource
        self.applied: list[str] = []

    async def read(self, resource: ApiResource, namespace: str, name: str) -> Reply[Unstructured]:
        if resource.plural in self._missing:
            return Rejection(404, "NotFound", "not found", 0.0)
        return await self._objects.read(resource, namespace, name)

    async def patch(
        self, resource: ApiResource, namespace: str, name: str, patch: Unstructured, **options
    ) -> Reply[Unstructured]:
        return await self._objects.patch(resource, namespace, name, patch, **options)

    async def apply(
        self, resource: ApiResource, document: Unstructured, *, force: bool = False, dry_run: bool = False
    ) -> Reply[Unstructured]:
        if not dry_run and resource.plural == self._rejected_resource:
            return Rejection(403, "Forbidden", "no", 0.0)
        if not dry_run:
            self.applied.append(get_text(document, "kind"))
            if resource.plural == "statefulsets":
                self._sim.apply_patch({"spec": {"template": document["spec"]["template"]}})
        return Success(document, 0.0)


def make_service_with_client(sim: RolloutSimulator, client: FakeApplyClient) -> RolloutService:
    return RolloutService(replace(sim.make_clients(), objects=cast(Any, client)), read_only=False)


async def plan_update(
    sim: RolloutSimulator, action: UpdateAction = UpdateAction.RESTART, options: StopOptions = DEFAULT_OPTIONS
) -> UpdatePlan:
    return await make_service(sim).plan_update(sim.make_ensemble(), UpdateRequest(action), options=options)


async def review_replacement(
    sim: RolloutSimulator, template: Unstructured | None, partition: int = 0, **fields: Any
) -> tuple[Finding, ...]:
    """Return the findings about a rollout of this template. `fields` are further fields of the `Replacement`."""
    clients = sim.make_clients()
    reviewer = StopReviewer(clients, sim.make_ensemble(), read_only=False)
    await reviewer.read()
    pods = list_replaced_pods(summarize_snapshot(reviewer.monitor), Way.REVISION, partition)
    request = StopRequest(Way.REVISION, replacement=replace(build_replacement(clients, template), **fields))
    return list_findings(await reviewer.review(request, pods))


def list_findings(review: Review) -> tuple[Finding, ...]:
    """Return the findings without the warning about sessions, which every simulated ensemble gets."""
    return tuple(finding for finding in review.findings if finding.code != "session-timeout")


async def run_restart(sim: RolloutSimulator, *acknowledged: str) -> RolloutResult:
    """Run `rollout restart --yes`, with these codes acknowledged."""
    plan = await plan_update(sim, options=acknowledge(*acknowledged))
    return await make_service(sim).execute_update(plan, lambda _: None, timeout=60.0)


def make_stuck_rollout(**fields: Any) -> RolloutSimulator:
    """Return a held rollout in which zk-2 runs the new template, and zk-1 does not start with it."""
    sim = RolloutSimulator(
        partition=1,
        annotations={HELD_ANNOTATION: "0"},
        update_revision=NEW_REVISION,
        fails_on=("zk-1", NEW_REVISION),
        **fields,
    )
    sim.servers["zk-2"].revision = sim.servers["zk-1"].revision = NEW_REVISION
    sim.servers["zk-1"].broken = True
    return sim
