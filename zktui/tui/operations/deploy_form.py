"""The form for the settings of a new ensemble."""

from __future__ import annotations

from functools import partial

from zktui.core.kube.quantity import parse_quantity
from zktui.operations.rollout.manifest import DEFAULT_NAME, DeploySpec, find_spec_error
from zktui.tui.widgets.form import FormField, FormScreen, FormValues

FIELDS = (
    FormField("name", "name", DEFAULT_NAME),
    FormField("members", "members", "3"),
    FormField("size", "volume size", "10Gi"),
    FormField("class", "storage class", "cluster default"),
    FormField("image", "image", "official ZooKeeper 3.9 image"),
)


class DeployFormScreen(FormScreen[DeploySpec]):
    """A form with one field per option. An empty field takes the default that is shown in gray."""

    def __init__(self, namespace: str) -> None:
        title = f"Deploy an ensemble in namespace {namespace}"
        super().__init__(title, FIELDS, "preview", partial(parse_deploy_form, namespace))


def parse_deploy_form(namespace: str, values: FormValues) -> DeploySpec | str:
    """Return the spec for the form's values, or an error message if they are invalid."""
    members = values["members"] or "3"
    if not members.isdecimal() or int(members) % 2 == 0:
        return "Members must be an odd number. An even number adds no fault tolerance."
    if values["size"] and parse_quantity(values["size"]) is None:
        return f"Invalid volume size {values['size']!r}. Use a quantity such as 10Gi."
    spec = DeploySpec(
        namespace, values["name"] or DEFAULT_NAME, int(members), values["class"], values["size"], values["image"]
    )
    return find_spec_error(spec) or spec
