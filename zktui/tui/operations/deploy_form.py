"""The form for the settings of a new ensemble."""

from __future__ import annotations

from functools import partial

from zktui.core.kube.quantity import parse_quantity
from zktui.operations.rollout.manifest import DEFAULT_NAME, DeploySpec, find_spec_error
from zktui.tui.widgets.form import FormField, FormScreen, FormValues

FIELDS = (
    FormField("name", "name", DEFAULT_NAME),
    FormField("members", "members", "3"),
    FormField("size", "size of each volume", "10Gi"),
    FormField("class", "storage class", "the cluster's default"),
    FormField("image", "image", "ZooKeeper 3.9's official one"),
)


class DeployFormScreen(FormScreen[DeploySpec]):
    """A form with one field per option. An empty field takes the default that is shown in gray."""

    def __init__(self, namespace: str) -> None:
        title = f"An ensemble in namespace {namespace}"
        super().__init__(title, FIELDS, "look at what would be made", partial(parse_deploy_form, namespace))


def parse_deploy_form(namespace: str, values: FormValues) -> DeploySpec | str:
    """Return the spec for the form's values, or an error message if they are invalid."""
    members = values["members"] or "3"
    if not members.isdecimal() or int(members) % 2 == 0:
        return "the number of members is odd: an even one adds a member and no tolerance"
    if values["size"] and parse_quantity(values["size"]) is None:
        return f"{values['size']} is not an amount such as 10Gi"
    spec = DeploySpec(
        namespace, values["name"] or DEFAULT_NAME, int(members), values["class"], values["size"], values["image"]
    )
    return find_spec_error(spec) or spec
