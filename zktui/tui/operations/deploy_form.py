"""What the ensemble is to be that is deployed."""

from __future__ import annotations

from functools import partial

from zktui.core.kube.quantity import parse_quantity
from zktui.operations.rollout.manifest import DEFAULT_NAME, DeploySpec, find_spec_error
from zktui.tui.widgets.form import Entry, Form, Given

ENTRIES = (
    Entry("name", "name", DEFAULT_NAME),
    Entry("members", "members", "3"),
    Entry("size", "size of each volume", "10Gi"),
    Entry("class", "storage class", "the cluster's default"),
    Entry("image", "image", "ZooKeeper 3.9's official one"),
)


class DeployForm(Form[DeploySpec]):
    """A line for each option; what is left empty is as shown in grey."""

    def __init__(self, namespace: str) -> None:
        title = f"An ensemble in namespace {namespace}"
        super().__init__(title, ENTRIES, "look at what would be made", partial(wanted_of, namespace))


def wanted_of(namespace: str, given: Given) -> DeploySpec | str:
    """What the lines ask for, or what can't be deployed of it, in words."""
    members = given["members"] or "3"
    if not members.isdecimal() or int(members) % 2 == 0:
        return "the number of members is odd: an even one adds a member and no tolerance"
    if given["size"] and parse_quantity(given["size"]) is None:
        return f"{given['size']} is not an amount such as 10Gi"
    wanted = DeploySpec(
        namespace, given["name"] or DEFAULT_NAME, int(members), given["class"], given["size"], given["image"]
    )
    return find_spec_error(wanted) or wanted
