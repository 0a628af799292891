"""Identifies the operator or GitOps controller that keeps a workload in a declared state, and may revert a patch.

Helm and kubectl change a workload only when someone runs them, so they are not managers.
"""

from __future__ import annotations

import re
from string import Template
from typing import NamedTuple

from zktui.core.kube.labels import Labels
from zktui.core.kube.manager_profiles import GITOPS_CONTROLLERS, OPERATORS, UNKNOWN, Profile
from zktui.core.kube.objects import OwnerReference
from zktui.core.kube.unstructured import Document, get_bool, get_mapping, get_nested, get_objects, get_text
from zktui.util.text import format_rfc3339

_MANAGED_BY_LABEL, _INSTANCE_LABEL = "app.kubernetes.io/managed-by", "app.kubernetes.io/instance"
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


def find_operator(workload: object, pod_labels: Labels, custom_set: OwnerReference | None = None) -> Manager | None:
    """Return the operator's resource behind a workload, or None. `custom_set` is a custom resource that owns pods."""
    managed_by, instance = pod_labels.get(_MANAGED_BY_LABEL, ""), pod_labels.get(_INSTANCE_LABEL, "")
    owner = next((o for o in get_objects(workload, "metadata", "ownerReferences") if get_bool(o, "controller")), None)
    group, kind, name = (get_text(owner, key) for key in ("apiVersion", "kind", "name"))
    if owner is None and (match := _GROUP_KIND_PATTERN.fullmatch(managed_by)) is not None and instance:
        group, kind, name = managed_by, match["kind"], instance
    elif owner is None and custom_set is not None:
        kind, name = custom_set.kind, custom_set.name
    for profile in OPERATORS:
        if profile.api_group and profile.api_group not in group.split("."):
            continue
        if labeled := pod_labels.get(profile.pod_label):
            return Manager(pod_labels.get(profile.kind_label, profile.kind), labeled, profile)
        if not profile.pod_label or kind == profile.pod_set_kind != "":
            return Manager(kind, name, profile)
    if kind or name:
        return Manager(kind, name)
    return Manager(managed_by, "") if managed_by.endswith("operator") else None


def find_manager(workload: Document) -> Manager | None:
    """Return the workload's operator, or else the GitOps controller that tracks it or sets its update strategy."""
    labels = get_mapping(workload, "spec", "template", "metadata", "labels")
    return find_operator(workload, {key: str(value) for key, value in labels.items()}) or _find_gitops(workload)


def _get_marks(workload: Document) -> Document:
    return {**get_mapping(workload, "metadata", "labels"), **get_mapping(workload, "metadata", "annotations")}


def _find_gitops(workload: Document) -> Manager | None:
    marks = _get_marks(workload)
    writers = [
        get_text(entry, "manager")
        for entry in get_objects(workload, "metadata", "managedFields")
        if get_nested(entry, "fieldsV1", "f:spec", "f:updateStrategy") is not None
    ]
    for profile in GITOPS_CONTROLLERS:
        name = next(filter(None, (get_text(marks, mark).partition(":")[0] for mark in profile.marks)), "")
        others = [writer for writer in writers if not writer.startswith(profile.field_manager)]
        is_exempt = any(get_text(marks, key).lower() == value for key, value in profile.opt_outs)
        if (name or others != writers) and not is_exempt:
            name, namespace = name or get_text(marks, profile.shared_mark), get_text(marks, profile.namespace_mark)
            kind = profile.kind if name else profile.controller or profile.kind
            return Manager(kind, f"{namespace}/{name}" if namespace and name else name, profile)
        writers = others
    return next((Manager(f"field manager {w}", "") for w in writers if _RECONCILER_PATTERN.search(w)), None)


def describe_helm_upgrade(workload: Document) -> str:
    """Return the sentence on what Helm does to a patch of this workload, or "" if Helm did not install it."""
    marks = _get_marks(workload)
    release = get_text(marks, "meta.helm.sh/release-name")
    if {get_text(marks, _MANAGED_BY_LABEL), get_text(marks, "heritage")} & {"Helm", "Tiller"}:
        release = release or get_text(marks, _INSTANCE_LABEL) or get_text(marks, "release")
    return f"The next upgrade of Helm release {release} can undo a patch, so change its values too" if release else ""
