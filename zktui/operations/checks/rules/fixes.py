"""Who makes the members' pods, and so where a setting of theirs is changed: each StatefulSet, each Deployment, or the
resource of an operator, which would undo a patch of what it makes.

The kubectl lines by which a fault of an object is repaired.
"""

from __future__ import annotations

import json
import re
from collections.abc import Callable, Iterable
from typing import NamedTuple

from zktui.core import command_hints
from zktui.core.kube.labels import Labels, Requirement, Selector
from zktui.core.kube.objects import Pod
from zktui.core.kube.owners import BARE_POD_KIND
from zktui.core.kube.unstructured import Document, get_bool, get_objects, get_text
from zktui.core.zookeeper.types import Ensemble
from zktui.operations.checks.inventory.model import Inventory
from zktui.operations.checks.model import Check, Result
from zktui.util.text import join_names


def patch(namespace: str, kind: str, name: str, change: Document) -> str:
    """The line that patches this object with this change."""
    return command_hints.format_kubectl(
        "patch", kind, name, "-p", json.dumps(change, separators=(",", ":")), namespace=namespace
    )


def patch_template(crew: Ensemble, spec: Document) -> str:
    """The line that gives the crew's pods this specification: it replaces them."""
    kind, _, name = crew.owner_names[0].partition("/")
    return patch(crew.namespace, kind, name, {"spec": {"template": {"spec": spec}}})


PATCHED = ("StatefulSet", "Deployment", "ReplicaSet", "DaemonSet")
"""Kinds whose template kubectl patches. A Rollout is a custom resource: its lists would be replaced as a whole."""
NAMES_CHANGE = ("Deployment", "ReplicaSet", "Rollout", "DaemonSet", "Job")
"""Kinds whose pods have another name each time."""
_MANAGED, _INSTANCE = "app.kubernetes.io/managed-by", "app.kubernetes.io/instance"
_GROUP_KIND = re.compile(r"[a-z0-9-]+(?:\.[a-z0-9-]+)+_(?P<kind>[a-z]+)")
"""As Stackable's operators label what they make: zookeeper.stackable.tech_zookeepercluster."""

FIELDS = {
    "kafka": {
        "budget": "spec.zookeeper.template.podDisruptionBudget",
        "config": "spec.zookeeper.config",
        "jvm": "spec.zookeeper.jvmOptions",
        "logging": "spec.zookeeper.logging",
        "placing": "spec.zookeeper.template.pod.affinity",
        "resources": "spec.zookeeper.resources",
        "storage": "spec.zookeeper.storage",
        "user": "spec.zookeeper.template.pod.securityContext",
    },
    "zookeepercluster": {
        "budget": "spec.servers.roleConfig.podDisruptionBudget",
        "config": "spec.servers.configOverrides",
        "jvm": "spec.servers.configOverrides, security.properties",
        "logging": "spec.servers.config.logging",
        "placing": "spec.servers.config.affinity",
        "probes": "spec.servers.podOverrides",
        "resources": "spec.servers.config.resources",
        "storage": "spec.servers.config.resources.storage",
        "user": "spec.servers.podOverrides",
    },
}
"""Where Strimzi's and Stackable's resources have each subject."""


class Operator(NamedTuple):
    """The resource from which an operator makes a crew's pods, or the object that makes them."""

    kind: str
    name: str
    """Empty where only its operator is known, by what `kind` calls it."""
    known: str = ""
    """In FIELDS."""

    def __str__(self) -> str:
        return f"{self.kind} {self.name}" if self.name else self.kind


def operator_of(inventory: Inventory, crew: Ensemble) -> Operator | None:
    """None where people set the crew's pods themselves, by its StatefulSet, its Deployment or the pods."""
    labels = _labels(inventory, crew)
    if cluster := labels.get("strimzi.io/cluster"):
        return Operator(labels.get("strimzi.io/kind", "Kafka"), cluster, "kafka")
    managed, instance = labels.get(_MANAGED, ""), labels.get(_INSTANCE, "")
    document = inventory.document_of(crew).value
    above = next((o for o in get_objects(document, "metadata", "ownerReferences") if get_bool(o, "controller")), None)
    if above is not None:
        return _operator(get_text(above, "kind"), get_text(above, "name"), get_text(above, "apiVersion"))
    if (named := _GROUP_KIND.fullmatch(managed)) is not None and instance:
        return _operator(named["kind"], instance, managed)
    if crew.controller is not None and crew.controller.kind not in (*PATCHED, BARE_POD_KIND):
        return _operator(crew.controller.kind, crew.controller.name)
    return Operator(managed, "") if managed.endswith("operator") else None


def _operator(kind: str, name: str, group: str = "") -> Operator:
    return Operator(kind, name, "zookeepercluster" if "stackable" in group else "")


def _labels(inventory: Inventory, crew: Ensemble) -> Labels:
    return next((pod.labels for pod in inventory.pods if crew.owns(pod)), crew.statefulset.template_labels)


def operated(inventory: Inventory) -> bool:
    """An operator makes pods of it."""
    return any(operator_of(inventory, crew) is not None for crew in inventory.ensemble.parts)


def patches(inventory: Inventory, change: Callable[[Ensemble], Document]) -> tuple[str, ...]:
    """The lines that give the members' pods this specification, one for each object that makes some of them."""
    return tuple(patch_template(crew, change(crew)) for crew in patched(inventory))


def patched(inventory: Inventory) -> tuple[Ensemble, ...]:
    """The crews whose object kubectl can change, and nobody changes back."""
    return tuple(
        crew
        for crew in inventory.ensemble.parts
        if (crew.controller is None or crew.controller.kind in PATCHED) and operator_of(inventory, crew) is None
    )


def mending(inventory: Inventory, subject: str) -> str:
    """What to know of changing this subject here, to go behind an advice; empty for a single StatefulSet."""
    words: list[str] = []
    operators = {operator_of(inventory, crew) for crew in inventory.ensemble.parts} - {None}
    for operator in sorted((o for o in operators if o is not None), key=str):
        fields = FIELDS.get(operator.known, {})
        field = fields.get(subject, "")
        if fields and not field:
            words.append(f"The operator of {operator} owns this setting: nothing there changes it")
        elif operator.name:
            what = f"set it in {operator}" + (f" ({field})" if field else "")
            words.append(f"Its operator makes the pods and undoes a patch of them: {what}")
        else:
            words.append(f"{operator} makes the pods and owns this setting: it undoes a patch of them")
    if any(crew.controller is not None and crew.controller.kind == BARE_POD_KIND for crew in inventory.ensemble.parts):
        words.append("Bare pods can't be changed: recreate them with it")
    return "".join(f" {each}." for each in words)


def still_needed(inventory: Inventory, check: Check) -> tuple[str, ...]:
    """The check's lines without those for objects whose members all pass it. One without pods has passed nothing."""
    results = {seen.member: seen.result for seen in check.evidence if seen.member}
    well = [
        crew.owner_names[0].replace("/", " ")
        for crew in inventory.ensemble.parts
        if {results.get(pod.name) for pod in pods_of(inventory, crew)} == {Result.PASS}
    ]
    return tuple(line for line in check.patch if not any(f" {owner} " in line for owner in well))


def names_last(crew: Ensemble) -> bool:
    """A pod of it that is recreated has the same name."""
    return crew.controller is None or crew.controller.kind not in NAMES_CHANGE


def owners_of(crews: Iterable[Ensemble]) -> str:
    """In words, for the reader."""
    return join_names([owner for crew in crews for owner in crew.owner_names])


def crews_of(inventory: Inventory, *kinds: str) -> tuple[Ensemble, ...]:
    """Those whose pods an object of one of these kinds makes."""
    return tuple(c for c in inventory.ensemble.parts if (c.controller.kind if c.controller else "StatefulSet") in kinds)


def pods_of(inventory: Inventory, crew: Ensemble) -> tuple[Pod, ...]:
    return tuple(pod for pod in inventory.pods if crew.owns(pod))


def selector_of_all(inventory: Inventory) -> Selector | None:
    """What finds the members by their labels. None where no one selector does."""
    one = inventory.ensemble.statefulset.selector
    if inventory.ensemble.is_statefulset or (one is not None and one.requirements):
        return one
    keys = sorted(set[str].intersection(*(set(crew.statefulset.template_labels) for crew in inventory.ensemble.parts)))
    values = {key: sorted({crew.statefulset.template_labels[key] for crew in inventory.ensemble.parts}) for key in keys}
    # Each Deployment has a value of its own there.
    key = max(values, key=lambda key: len(values[key]), default="")
    return Selector((Requirement(key, "In", tuple(values[key])),)) if key else None
