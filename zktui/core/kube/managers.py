"""Identifies the operator or GitOps controller that keeps a workload in a declared state, and may revert a patch.

Helm and kubectl change a workload only when someone runs them, so they are not managers.
"""

import re
from string import Template
from typing import NamedTuple

from zktui.core.kube.labels import Labels
from zktui.core.kube.manager_profiles import GITOPS_CONTROLLERS, OPERATORS, UNKNOWN, Profile
from zktui.core.kube.objects import OwnerReference
from zktui.core.kube.unstructured import Unstructured, get_bool, get_mapping, get_nested, get_objects, get_text
from zktui.util.text import format_rfc3339

_MANAGED_BY_LABEL = "app.kubernetes.io/managed-by"
_INSTANCE_LABEL = "app.kubernetes.io/instance"
_GROUP_KIND_PATTERN = re.compile(r"[a-z0-9-]+(?:\.[a-z0-9-]+)+_(?P<kind>[a-z]+)")
"""Matches a managed-by label with an API group and a kind, such as zookeeper.stackable.tech_zookeepercluster."""
_RECONCILER_PATTERN = re.compile(r"^manager$|(?<!kube-)controller|operator|reconcil|gitops|configsync|fleetagent")
"""Matches the field managers of other controllers. `manager` is the default of programs built with Kubebuilder."""


class Manager(NamedTuple):
    """The resource from which a controller creates a workload."""

    kind: str
    name: str
    """The resource's name, or "" if only the controller is known. `kind` is then the controller's name."""
    profile: Profile = UNKNOWN

    def __str__(self) -> str:
        return f"{self.kind} {self.name}" if self.name else self.kind

    def build_restart_arguments(self, workload: str, timestamp: float) -> tuple[str, ...]:
        """Return the arguments of kubectl for the restart that the manager provides or documents, if it is known."""
        values = {"name": self.name, "workload": workload, "now": format_rfc3339(timestamp)}
        return tuple(Template(word).substitute(values) for word in self.profile.restart)


class _ParentResource(NamedTuple):
    """The resource that a workload was created from. A field is empty if it is unknown."""

    group: str = ""
    """The resource's apiVersion, or a managed-by label that starts with its API group."""
    kind: str = ""
    name: str = ""


def find_operator(workload: object, pod_labels: Labels, owner: OwnerReference | None = None) -> Manager | None:
    """Return the operator's resource behind a workload, or None.

    `owner` is a custom resource that owns the pods or their StatefulSet, for a caller without the workload's document.
    """
    parent = _find_parent_resource(workload, pod_labels, owner)
    for profile in OPERATORS:
        if profile.api_group and profile.api_group not in parent.group.split("."):
            continue
        if labeled_name := pod_labels.get(profile.pod_label):
            return Manager(pod_labels.get(profile.kind_label, profile.kind), labeled_name, profile)
        is_own_pod_set = bool(profile.pod_set_kind) and parent.kind == profile.pod_set_kind
        if not profile.pod_label or is_own_pod_set:
            return Manager(parent.kind, parent.name, profile)

    if parent.kind or parent.name:
        return Manager(parent.kind, parent.name)
    managed_by = pod_labels.get(_MANAGED_BY_LABEL, "")
    return Manager(managed_by, name="") if managed_by.endswith("operator") else None


def _find_parent_resource(workload: object, pod_labels: Labels, owner: OwnerReference | None) -> _ParentResource:
    for entry in get_objects(workload, "metadata", "ownerReferences"):
        if get_bool(entry, "controller"):
            return _ParentResource(get_text(entry, "apiVersion"), get_text(entry, "kind"), get_text(entry, "name"))

    managed_by = pod_labels.get(_MANAGED_BY_LABEL, "")
    instance = pod_labels.get(_INSTANCE_LABEL, "")
    match = _GROUP_KIND_PATTERN.fullmatch(managed_by)
    if match is not None and instance:
        return _ParentResource(group=managed_by, kind=match["kind"], name=instance)
    if owner is not None:
        return _ParentResource(group=owner.api_version, kind=owner.kind, name=owner.name)
    return _ParentResource()


def find_manager(workload: Unstructured) -> Manager | None:
    """Return the workload's operator, or else the GitOps controller that tracks it or sets its update strategy."""
    labels = get_mapping(workload, "spec", "template", "metadata", "labels")
    pod_labels = {key: str(value) for key, value in labels.items()}
    return find_operator(workload, pod_labels) or _find_gitops(workload)


def _get_marks(workload: Unstructured) -> Unstructured:
    return {**get_mapping(workload, "metadata", "labels"), **get_mapping(workload, "metadata", "annotations")}


def _find_gitops(workload: Unstructured) -> Manager | None:
    marks = _get_marks(workload)
    writers = [
        get_text(entry, "manager")
        for entry in get_objects(workload, "metadata", "managedFields")
        if get_nested(entry, "fieldsV1", "f:spec", "f:updateStrategy") is not None
    ]

    for profile in GITOPS_CONTROLLERS:
        name = _find_marked_name(profile, marks)
        other_writers = [writer for writer in writers if not writer.startswith(profile.field_manager)]
        sets_strategy = other_writers != writers
        is_exempt = any(get_text(marks, key).lower() == value for key, value in profile.opt_outs)
        if (name or sets_strategy) and not is_exempt:
            return _build_gitops_manager(profile, marks, name)
        writers = other_writers

    for writer in writers:
        if _RECONCILER_PATTERN.search(writer):
            return Manager(f"field manager {writer}", name="")
    return None


def _find_marked_name(profile: Profile, marks: Unstructured) -> str:
    """Return the name of the controller's resource in a workload's labels and annotations, or ""."""
    for mark in profile.marks:
        name, _, _ = get_text(marks, mark).partition(":")
        if name:
            return name
    return ""


def _build_gitops_manager(profile: Profile, marks: Unstructured, marked_name: str) -> Manager:
    name = marked_name or get_text(marks, profile.shared_mark)
    if not name:
        return Manager(profile.controller or profile.kind, name="", profile=profile)
    if namespace := get_text(marks, profile.namespace_mark):
        name = f"{namespace}/{name}"
    return Manager(profile.kind, name, profile)


def describe_helm_upgrade(workload: Unstructured) -> str:
    """Return the sentence on what Helm does to a patch of this workload, or "" if Helm did not install it."""
    marks = _get_marks(workload)
    release = get_text(marks, "meta.helm.sh/release-name")
    installers = {get_text(marks, _MANAGED_BY_LABEL), get_text(marks, "heritage")}
    if not release and installers & {"Helm", "Tiller"}:
        release = get_text(marks, _INSTANCE_LABEL) or get_text(marks, "release")
    if not release:
        return ""
    return f"The next upgrade of Helm release {release} can undo a patch, so change its values too"
