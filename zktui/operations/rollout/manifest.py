"""The manifests that zktui deploys: a ZooKeeper 3.9 ensemble, and the tutorial's own for ZooKeeper 3.4."""

import copy
import importlib.resources
import re
from collections.abc import Sequence
from pathlib import Path
from typing import Any, cast

import yaml
from msgspec import Struct

from zktui.core.advice import command_hints
from zktui.core.kube.quantity import canonicalize_quantity, parse_quantity
from zktui.core.kube.unstructured import Unstructured, get_objects, get_strings, get_text
from zktui.core.zookeeper.jvm_heap import find_max_heap
from zktui.core.zookeeper.types import DEFAULT_CLIENT_PORT
from zktui.util.text import format_size

DEFAULT_MANIFEST = "zookeeper.yaml"
TUTORIAL_MANIFEST = "tutorial-3.4.yaml"
DEFAULT_NAME = "zk"
"""The ensemble's name in the manifests, and the prefix of all their object names."""
SERVER_CONTAINER = "kubernetes-zookeeper"
"""The name of the server's container in both manifests."""

MAX_NAME_LENGTH = 52
"""A StatefulSet's name plus an 11-character revision suffix must fit in a label value of 63 characters."""
MIN_VOLUME_BYTES = 64 * 2**20
"""ZooKeeper preallocates 64 MiB for its transaction log (preAllocSize)."""

_NAME_PATTERN = re.compile(r"[a-z]([-a-z0-9]*[a-z0-9])?")
_STORAGE_CLASS_PATTERN = re.compile(r"[a-z0-9]([-a-z0-9.]*[a-z0-9])?")
_IMAGE_PATTERN = re.compile(r"[A-Za-z0-9][\w.:/@-]*")
_FLAG_PATTERNS = {"servers": r"--servers=(\d+)", "heap": r"--heap=(\S+)"}


class DeploySpec(Struct, frozen=True):
    """The settings of a deploy. An empty value or None keeps the live value, or else the manifest's own."""

    namespace: str
    name: str = DEFAULT_NAME
    members: int | None = None
    storage_class: str = ""
    volume_size: str = ""
    """The size of each member's volume."""
    image: str = ""
    cpu: str = ""
    memory: str = ""
    """`cpu` and `memory` are each member's resource requests."""
    heap: str = ""
    """The JVM's heap size, such as `512M` or `2G`."""
    tutorial: bool = False
    voters: int | None = None
    """The number of servers that each member lists. It defaults to `members`."""


def read_manifest(filename: str) -> str:
    """Return a manifest's text from the installed package, or else from the checkout."""
    packaged = importlib.resources.files("zktui") / "manifests" / filename
    if packaged.is_file():
        return packaged.read_text()
    return Path(__file__).parents[3].joinpath("manifests", filename).read_text()


def render_manifest(spec: DeploySpec) -> tuple[Unstructured, ...]:
    """Return the objects to apply in order, with everything that a pod needs before the StatefulSet.

    Quantities are in the server's canonical form. Otherwise applying them again would look like a change.
    """
    text = read_manifest(TUTORIAL_MANIFEST if spec.tutorial else DEFAULT_MANIFEST)
    documents = [document for document in yaml.safe_load_all(text) if document]
    documents.sort(key=lambda document: document["kind"] == "StatefulSet")
    names = {document["metadata"]["name"] for document in documents}
    renamed = [_rename_objects(document, names, spec.name) for document in documents]
    for document in renamed:
        document["metadata"]["namespace"] = spec.namespace
        if document["kind"] == "StatefulSet":
            _customize_statefulset(document["spec"], spec)
    return tuple(renamed)


def format_connection_string(spec: DeploySpec) -> str:
    """Return the address of the manifest's client Service. It resolves in any pod, whatever the cluster's domain."""
    return f"{spec.name}-cs.{spec.namespace}.svc:{DEFAULT_CLIENT_PORT}"


def find_spec_error(spec: DeploySpec) -> str:
    """Return a message if the spec is invalid or could not run, whatever is deployed, else ""."""
    if not _NAME_PATTERN.fullmatch(spec.name):
        return f"Invalid name {spec.name!r}. Use lowercase letters, digits and hyphens, and start with a letter"
    if len(spec.name) > MAX_NAME_LENGTH:
        return f"Name {spec.name!r} is too long for the pods' labels. Use at most {MAX_NAME_LENGTH} characters"
    if spec.image and not _IMAGE_PATTERN.fullmatch(spec.image):
        return f"Invalid image {spec.image!r}. Use REGISTRY/NAME:TAG, without spaces"
    if spec.storage_class and not _STORAGE_CLASS_PATTERN.fullmatch(spec.storage_class):
        hint = command_hints.format_kubectl("get", "storageclass")
        return f"Invalid storage class {spec.storage_class!r}. List the classes with {hint}"
    size = parse_quantity(spec.volume_size or "1Gi")
    if size is None or size < MIN_VOLUME_BYTES:
        return f"Volume size {spec.volume_size!r} is too small. One transaction log needs 64 MiB"
    return find_heap_error(spec) if spec.heap and spec.memory else ""


def find_heap_error(spec: DeploySpec) -> str:
    """Return a message if the heap does not fit the memory request, else "". The spec must have the live values."""
    statefulset = render_manifest(spec)[-1]
    for container in get_objects(statefulset, "spec", "template", "spec", "containers"):
        heap = find_max_heap(get_strings(container, "command"), {})
        requested = get_text(container, "resources", "requests", "memory")
        memory = parse_quantity(requested)
        if heap is not None and memory is not None and heap >= memory:
            return f"The JVM heap ({format_size(heap)}) does not fit the memory request ({requested})"
    return ""


def _rename_objects(value: Any, names: set[str], name: str) -> Any:
    """Replace the default name with `name` in every object name and in the label that all objects share."""
    if isinstance(value, dict):
        return {key: _rename_objects(part, names, name) for key, part in cast("dict[str, Any]", value).items()}
    if isinstance(value, list):
        return [_rename_objects(part, names, name) for part in cast("list[Any]", value)]
    if isinstance(value, str) and (value in names or value == DEFAULT_NAME):
        return name + value[len(DEFAULT_NAME) :]
    return value


def _customize_statefulset(sts_spec: dict[str, Any], deploy_spec: DeploySpec) -> None:
    if deploy_spec.members is not None:
        sts_spec["replicas"] = deploy_spec.members

    for container in sts_spec["template"]["spec"]["containers"]:
        if deploy_spec.image:
            container["image"] = deploy_spec.image
        requests = container["resources"]["requests"]
        overrides = {"cpu": deploy_spec.cpu, "memory": deploy_spec.memory}
        requests.update({key: value for key, value in overrides.items() if value})
        container["resources"]["requests"] = {key: canonicalize_quantity(str(value)) for key, value in requests.items()}
        flags = {"servers": str(deploy_spec.voters or deploy_spec.members or ""), "heap": deploy_spec.heap}
        container["command"] = [_with_flags(arg, flags) for arg in container["command"]]

    for claim in sts_spec["volumeClaimTemplates"]:
        if deploy_spec.storage_class:
            claim["spec"]["storageClassName"] = deploy_spec.storage_class
        if deploy_spec.volume_size:
            claim["spec"]["resources"]["requests"]["storage"] = canonicalize_quantity(deploy_spec.volume_size)


def find_flag(command: Sequence[str], name: str) -> str:
    """Return the value that a container's command gives the start script's `servers` or `heap`, or ""."""
    values = re.findall(_FLAG_PATTERNS[name], " ".join(command))
    return values[-1] if values else ""


def _with_flags(command: str, flags: dict[str, str]) -> str:
    for name, value in flags.items():
        if value and (match := re.search(_FLAG_PATTERNS[name], command)):
            command = command.replace(match[0], f"--{name}={value}")
    return command


def to_yaml(document: Unstructured) -> str:
    """Return the document as `kubectl get -o yaml` would print it, without the server-set fields."""
    stripped = {key: value for key, value in copy.deepcopy(dict(document)).items() if key != "status"}
    metadata = stripped.get("metadata")
    if isinstance(metadata, dict):
        fields = cast("dict[str, Any]", metadata)
        stripped["metadata"] = {key: value for key, value in fields.items() if key not in SERVER_SET_FIELDS}
    return yaml.dump(stripped, Dumper=_BlockDumper, sort_keys=False, default_flow_style=False, width=10_000)


SERVER_SET_FIELDS = frozenset(
    {"managedFields", "resourceVersion", "generation", "uid", "creationTimestamp", "selfLink"}
)


class _BlockDumper(yaml.SafeDumper):
    """A YAML dumper that writes multi-line strings as literal blocks."""


def _represent_string(dumper: Any, text: str) -> Any:
    return dumper.represent_scalar("tag:yaml.org,2002:str", text, style="|" if "\n" in text else None)


_BlockDumper.add_representer(str, _represent_string)
