"""The TUI's deploy operation. It has the same gates as `zktui deploy`."""

from functools import partial

from zktui.core.kube.quantity import parse_quantity
from zktui.operations.rollout.deploy import DeployPlan
from zktui.operations.rollout.deploy_documents import build_deploy_preview, build_deploy_result
from zktui.operations.rollout.manifest import DEFAULT_NAME, DeploySpec, find_spec_error
from zktui.operations.rollout.service import RolloutService
from zktui.operations.summary import OperationPreview, OperationResult, ProgressEvent
from zktui.tui.operations.operation import ProgressCallback
from zktui.tui.widgets.form import FormField, FormScreen, FormValues
from zktui.util.structs import replace

FIELDS = (
    FormField("name", "name", DEFAULT_NAME),
    FormField("members", "members", "unchanged, or 3 if new"),
    FormField("size", "volume size", "unchanged, or 10Gi if new"),
    FormField("class", "storage class", "unchanged, or the cluster's default if new"),
    FormField("image", "image", "unchanged, or ZooKeeper 3.9 if new"),
)


class DeployOperation:
    """One deploy into the namespace of `spec`."""

    verb = "deploy"
    can_stop = True
    is_question_open = False

    def __init__(self, service: RolloutService, spec: DeploySpec) -> None:
        self._service = service
        self._spec = spec
        self._plan: DeployPlan | None = None
        self._stopped = False
        self.title = f"Deploy {spec.namespace}/{spec.name}"

    async def prepare(self) -> OperationPreview:
        """Plan the deploy with a dry run of every object."""
        self._stopped = False
        self._plan = await self._service.plan_deploy(self._spec)
        return build_deploy_preview(self._plan)

    async def execute(self, confirmation: str, on_progress: ProgressCallback) -> OperationResult:
        del confirmation  # The screen has had each stop confirmed by itself.
        assert self._plan is not None, "the operation must be prepared before it starts"
        plan = replace(self._plan, review=self._plan.review.acknowledge_all())
        clock = self._service.clients.clock
        result = await self._service.execute_deploy(
            plan,
            on_applied=lambda applied: on_progress(ProgressEvent(clock.timestamp(), applied.summary)),
            on_progress=on_progress,
            should_stop=lambda: self._stopped,
            should_wait=lambda: self.is_question_open,
        )
        return build_deploy_result(plan, result)

    def stop(self) -> None:
        """Request a stop. Objects that were already applied remain."""
        self._stopped = True


class DeployFormScreen(FormScreen[DeploySpec]):
    """A form with one field per option. An empty field keeps the live value, or takes the default shown in gray."""

    def __init__(self, namespace: str) -> None:
        title = f"Deploy an ensemble in namespace {namespace}"
        super().__init__(title, FIELDS, "preview", partial(parse_deploy_form, namespace))


def parse_deploy_form(namespace: str, values: FormValues) -> DeploySpec | str:
    """Return the spec for the form's values, or an error message if they are invalid."""
    members = values["members"]
    if members and (not members.isdecimal() or int(members) % 2 == 0):
        return "Members must be an odd number. An even number adds no fault tolerance."
    if values["size"] and parse_quantity(values["size"]) is None:
        return f"Invalid volume size {values['size']!r}. Use a quantity such as 10Gi."
    spec = DeploySpec(
        namespace=namespace,
        name=values["name"] or DEFAULT_NAME,
        members=int(members) if members else None,
        storage_class=values["class"],
        volume_size=values["size"],
        image=values["image"],
    )
    return find_spec_error(spec) or spec
