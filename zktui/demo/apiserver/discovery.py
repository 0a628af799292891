"""API discovery of groups, versions and resources, in the legacy and the aggregated format."""

from zktui.demo.storage.resources import Resource, group_resources
from zktui.demo.storage.unstructured import JsonObject

AGGREGATED_MEDIA_TYPE = "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList"
VERSION_INFO: JsonObject = {
    "major": "1",
    "minor": "37",
    "gitVersion": "v1.37.2",
    "gitCommit": "",
    "gitTreeState": "clean",
    "buildDate": "1970-01-01T00:00:00Z",
    "goVersion": "",
    "compiler": "",
    "platform": "linux/amd64",
}
"""The Kubernetes version that the demo cluster imitates."""


def accepts_aggregated(accept: str) -> bool:
    """Return whether the Accept header asks for aggregated discovery. kubectl does; the Python client does not."""
    clauses = [clause.replace(" ", "").split(";") for clause in accept.split(",")]
    return any({"g=apidiscovery.k8s.io", "v=v2", "as=APIGroupDiscoveryList"} <= set(parts) for parts in clauses)


def build_api_versions(address: str) -> JsonObject:
    """Build the response to `/api`."""
    clients = [{"clientCIDR": "0.0.0.0/0", "serverAddress": address}]
    return {"kind": "APIVersions", "versions": ["v1"], "serverAddressByClientCIDRs": clients}


def _build_group_entry(group: str, version: str) -> JsonObject:
    entry = {"groupVersion": f"{group}/{version}", "version": version}
    return {"name": group, "versions": [entry], "preferredVersion": entry}


def build_api_group_list() -> JsonObject:
    """Build the response to `/apis`."""
    entries = [_build_group_entry(group, version) for group, version in group_resources() if group]
    return {"kind": "APIGroupList", "apiVersion": "v1", "groups": entries}


def build_api_group(name: str) -> JsonObject | None:
    """Build the response to `/apis/GROUP`, or return None for an unknown group."""
    version = next((version for group, version in group_resources() if group == name), None)
    if not name or version is None:
        return None
    return {"kind": "APIGroup", "apiVersion": "v1", **_build_group_entry(name, version)}


def build_api_resource_list(group: str, version: str) -> JsonObject | None:
    """Build the response to `/api/v1` or `/apis/GROUP/VERSION`, or return None if that version is not served."""
    resources = group_resources().get((group, version))
    if resources is None:
        return None
    entries = [entry for resource in resources for entry in _build_legacy_entries(resource)]
    group_version = f"{group}/{version}" if group else version
    return {"kind": "APIResourceList", "apiVersion": "v1", "groupVersion": group_version, "resources": entries}


def _build_legacy_entries(resource: Resource) -> list[JsonObject]:
    main_entry: JsonObject = {
        "name": resource.plural,
        "singularName": resource.singular,
        "namespaced": resource.namespaced,
        "kind": resource.kind,
        "verbs": list(resource.verbs),
    }
    if resource.short_names:
        main_entry["shortNames"] = list(resource.short_names)
    if resource.categories:
        main_entry["categories"] = list(resource.categories)

    entries = [main_entry]
    for subresource in resource.subresources:
        entry: JsonObject = {
            "name": f"{resource.plural}/{subresource.name}",
            "singularName": "",
            "namespaced": resource.namespaced,
            "kind": subresource.kind or resource.kind,
            "verbs": list(subresource.verbs),
        }
        if subresource.version:
            entry.update(group=subresource.group, version=subresource.version)
        entries.append(entry)
    return entries


def build_aggregated_discovery(*, core: bool) -> JsonObject:
    """Build the APIGroupDiscoveryList for `/api` (if `core` is set) or `/apis`."""
    items: list[JsonObject] = []
    for (group, version), resources in group_resources().items():
        is_core_group = not group
        if is_core_group != core:
            continue
        entries = [_build_aggregated_entry(resource) for resource in resources]
        metadata: JsonObject = {"creationTimestamp": None}
        if group:
            metadata["name"] = group
        items.append(
            {
                "metadata": metadata,
                "versions": [{"version": version, "resources": entries, "freshness": "Current"}],
            }
        )
    return {
        "kind": "APIGroupDiscoveryList",
        "apiVersion": "apidiscovery.k8s.io/v2",
        "metadata": {},
        "items": items,
    }


def _build_aggregated_entry(resource: Resource) -> JsonObject:
    def build_gvk(group: str, version: str, kind: str) -> JsonObject:
        return {"group": group, "version": version, "kind": kind}

    resource_gvk = build_gvk(resource.group, resource.version, resource.kind)
    entry: JsonObject = {
        "resource": resource.plural,
        "responseKind": resource_gvk,
        "scope": "Namespaced" if resource.namespaced else "Cluster",
        "singularResource": resource.singular,
        "verbs": list(resource.verbs),
    }
    if resource.short_names:
        entry["shortNames"] = list(resource.short_names)
    if resource.categories:
        entry["categories"] = list(resource.categories)

    for subresource in resource.subresources:
        gvk = resource_gvk
        if subresource.kind:
            gvk = build_gvk(subresource.group, subresource.version or "v1", subresource.kind)
        subresource_entry = {"subresource": subresource.name, "responseKind": gvk, "verbs": list(subresource.verbs)}
        entry.setdefault("subresources", []).append(subresource_entry)
    return entry
