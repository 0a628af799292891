"""Cases for reads: single objects, paginated lists, lists at a resource version, expired versions, and tables."""

import asyncio
from collections.abc import Awaitable, Callable
from typing import Any

from tests.deadline import DEADLINE
from tests.vectors.recorder import ACCEPT_TABLE, MERGE_PATCH, Case, Object, Recorder, make_pod_body

ACCEPT_METADATA = "application/json;as=PartialObjectMetadata;v=v1;g=meta.k8s.io,application/json"
ACCEPT_METADATA_LIST = "application/json;as=PartialObjectMetadataList;v=v1;g=meta.k8s.io,application/json"


async def read_objects(recorder: Recorder) -> None:
    await recorder.create_pod("zk-0")
    await recorder.record("a pod", "GET", recorder.core_path("pods", "zk-0"))
    await recorder.record("its status", "GET", recorder.core_path("pods", "zk-0", "status"))
    await recorder.record("no such pod", "GET", recorder.core_path("pods", "zk-9"))
    await recorder.record("no such budget", "GET", recorder.budget_path())
    await recorder.record("no such node", "GET", "/api/v1/nodes/nowhere")
    await recorder.record("no such resource", "GET", recorder.core_path("zookeepers"))
    await recorder.record("no such group", "GET", recorder.group_path("nowhere.example", "things"))
    await recorder.record("no such version", "GET", "/apis/apps/v9/statefulsets")
    await recorder.record("no such subresource", "GET", recorder.core_path("pods", "zk-0", "nothing"))
    await recorder.record("no such namespace", "GET", "/api/v1/namespaces/nowhere/pods")
    await recorder.record(
        "only the metadata", "GET", recorder.core_path("pods", "zk-0"), headers={"Accept": ACCEPT_METADATA}
    )
    await recorder.record(
        "only the metadata of all", "GET", recorder.core_path("pods"), headers={"Accept": ACCEPT_METADATA_LIST}
    )
    await recorder.record("not as XML", "GET", recorder.core_path("pods"), headers={"Accept": "text/xml"})


async def read_pages(recorder: Recorder) -> None:
    for number in range(3):
        await recorder.create_pod(f"zk-{number}")
    pods = recorder.core_path("pods")
    first = await recorder.record("the first two", "GET", f"{pods}?limit=2")
    token = first["metadata"]["continue"]
    await recorder.record("the rest", "GET", f"{pods}?limit=2&continue={token}")
    await recorder.record("the first two of a selection", "GET", f"{pods}?limit=2&labelSelector=app%3Dzk")
    await recorder.record("one of them as a table", "GET", f"{pods}?limit=1", headers={"Accept": ACCEPT_TABLE})
    await recorder.record("no token", "GET", f"{pods}?continue=nonsense")
    await recorder.record("a token and a version", "GET", f"{pods}?continue={token}&resourceVersion=5")


async def read_with_selectors(recorder: Recorder) -> None:
    await recorder.create_pod("zk-0", node="node-7")
    pods = recorder.core_path("pods")
    await recorder.record("of one node", "GET", f"{pods}?fieldSelector=spec.nodeName%3Dnode-7")
    await recorder.record("of no node", "GET", f"{pods}?fieldSelector=spec.nodeName%3Dnode-8")
    await recorder.record("a field that is none", "GET", f"{pods}?fieldSelector=spec.nonsense%3D1")
    await recorder.record("a field selector that is none", "GET", f"{pods}?fieldSelector=nonsense")
    await recorder.record("a label selector that is none", "GET", f"{pods}?labelSelector=%3D%3D%3D")


async def read_at_resource_versions(recorder: Recorder) -> None:
    first = await recorder.send("POST", recorder.core_path("configmaps"), {"metadata": {"name": "one"}})
    await recorder.send("POST", recorder.core_path("configmaps"), {"metadata": {"name": "two"}})
    path, version = recorder.core_path("configmaps"), first["metadata"]["resourceVersion"]
    exact = f"{path}?resourceVersionMatch=Exact&resourceVersion={version}"
    await recorder.record("of that moment", "GET", exact)
    await recorder.record(
        "not older than that", "GET", f"{path}?resourceVersionMatch=NotOlderThan&resourceVersion={version}"
    )
    await recorder.record("a match without a version", "GET", f"{path}?resourceVersionMatch=Exact")
    await recorder.record("no such match", "GET", f"{path}?resourceVersionMatch=Roughly&resourceVersion={version}")
    await recorder.record("exactly any", "GET", f"{path}?resourceVersionMatch=Exact&resourceVersion=0")
    await recorder.record("no version", "GET", f"{path}?resourceVersion=nonsense")
    await recorder.record("a version to come", "GET", f"{path}?resourceVersion=999999999")
    await recorder.record("exactly one to come", "GET", f"{path}?resourceVersionMatch=Exact&resourceVersion=999999999")


async def read_expired_versions(recorder: Recorder) -> None:
    """Record the three forms of 410 Gone: for an exact list, for a continue token, and inside a watch."""
    configmaps = recorder.core_path("configmaps")
    names = ("one", "two", "three")
    created = [await recorder.send("POST", configmaps, {"metadata": {"name": name}}) for name in names]
    version = created[1]["metadata"]["resourceVersion"]
    first = await recorder.send("GET", f"{configmaps}?limit=1")
    await recorder.send("PATCH", f"{configmaps}/two", {"data": {"a": "1"}}, MERGE_PATCH)
    await recorder.server.compact()
    token = first["metadata"]["continue"]
    recorder.normalizer.collect_tokens(first)
    expired_page = f"{configmaps}?limit=1&continue={token}"
    exact = f"{configmaps}?resourceVersionMatch=Exact&resourceVersion={version}"
    await _wait_for_expiry(recorder, expired_page)
    await _wait_for_expiry(recorder, exact)
    rejection = await recorder.record("an old continue token", "GET", expired_page)
    await recorder.record(
        "with the fresh token", "GET", f"{configmaps}?limit=1&continue={rejection['metadata']['continue']}"
    )
    await recorder.record("of a moment long ago", "GET", exact)
    await recorder.record_watch("a watch from long ago", f"{configmaps}?watch=true&resourceVersion=1", bool)
    await recorder.record_watch(
        "a watch from long ago, with bookmarks",
        f"{configmaps}?watch=true&resourceVersion=1&allowWatchBookmarks=true",
        bool,
    )


async def _wait_for_expiry(recorder: Recorder, path: str) -> None:
    """Wait until the path returns 410. The server learns of a compaction late, especially on a busy machine."""
    async with asyncio.timeout(4 * DEADLINE):
        while True:
            async with recorder.server.session.get(path) as reply:
                if reply.status == 410:
                    return
            await asyncio.sleep(0.1)


async def read_tables(recorder: Recorder) -> None:
    await recorder.create_pod("zk-0", node="node-7")
    await recorder.create_pod("zk-1", ready=False)
    await recorder.send("POST", recorder.core_path("pods"), make_pod_body("zk-2", None))
    as_table = {"Accept": ACCEPT_TABLE}
    pods = recorder.core_path("pods")
    await recorder.record("pods", "GET", pods, headers=as_table)
    await recorder.record("one pod", "GET", f"{pods}/zk-0", headers=as_table)
    await recorder.record("pods without objects", "GET", f"{pods}?includeObject=None", headers=as_table)
    await recorder.record("a pod, whole", "GET", f"{pods}/zk-2?includeObject=Object", headers=as_table)
    await recorder.record("pods, included otherwise", "GET", f"{pods}?includeObject=Half", headers=as_table)
    await recorder.record("no such pod", "GET", f"{pods}/zk-9", headers=as_table)
    await recorder.record("no pods", "GET", f"{pods}?labelSelector=app%3Dnothing", headers=as_table)
    await recorder.create_budget()
    percentage_spec = {"minAvailable": "60%", "maxUnavailable": None}
    await recorder.create_budget("share", spec=percentage_spec, disruptionsAllowed=0)
    await recorder.record("budgets", "GET", recorder.group_path("policy", "poddisruptionbudgets"), headers=as_table)
    statefulsets = recorder.group_path("apps", "statefulsets")
    await recorder.send("POST", statefulsets, make_statefulset_body())
    await recorder.record("stateful sets", "GET", statefulsets, headers=as_table)
    await recorder.record("one stateful set", "GET", f"{statefulsets}/zk", headers=as_table)
    await _read_node_tables(recorder)


def make_statefulset_body(**spec: Any) -> Object:
    labels = {"app": "zk"}
    template = {"metadata": {"labels": labels}, "spec": {"containers": [{"name": "c", "image": "i:1"}]}}
    full_spec = {
        "serviceName": "zk-hs",
        "replicas": 3,
        "selector": {"matchLabels": labels},
        "template": template,
        **spec,
    }
    return {"metadata": {"name": "zk"}, "spec": full_spec}


async def _read_node_tables(recorder: Recorder) -> None:
    await run_with_node(recorder, "table-node", lambda: _record_node_tables(recorder))


async def _record_node_tables(recorder: Recorder) -> None:
    node_query = "/api/v1/nodes?fieldSelector=metadata.name%3Dtable-node"
    node_info = dict.fromkeys(NODE_INFO_FIELDS, "")
    node_info |= {
        "kubeletVersion": "v1.37.2",
        "osImage": "Debian",
        "kernelVersion": "6.1",
        "containerRuntimeVersion": "c://2",
    }
    status: Object = {
        "conditions": [{"type": "Ready", "status": "True"}],
        "addresses": [{"type": "InternalIP", "address": "10.0.0.1"}],
        "nodeInfo": node_info,
    }
    await recorder.record("a node that never spoke", "GET", node_query, headers={"Accept": ACCEPT_TABLE})
    await recorder.send("PATCH", "/api/v1/nodes/table-node/status", {"status": status}, MERGE_PATCH)
    await recorder.send("PATCH", "/api/v1/nodes/table-node", {"spec": {"unschedulable": True}}, MERGE_PATCH)
    await recorder.record("a cordoned node", "GET", node_query, headers={"Accept": ACCEPT_TABLE})


NODE_INFO_FIELDS = (
    *("architecture", "bootID", "containerRuntimeVersion", "kernelVersion", "kubeProxyVersion", "kubeletVersion"),
    *("machineID", "operatingSystem", "osImage", "systemUUID"),
)


async def run_with_node(recorder: Recorder, name: str, action: Callable[[], Awaitable[None]]) -> None:
    """Create an untainted node, run `action`, and delete the node. Nodes have no namespace that isolates the cases."""
    path = f"/api/v1/nodes/{name}"
    await recorder.send("POST", "/api/v1/nodes", {"metadata": {"name": name}})
    await recorder.send("PATCH", path, {"spec": {"taints": None}}, MERGE_PATCH)
    await action()
    await recorder.send("DELETE", path)


CASES: dict[str, Case] = {
    "reading-objects": read_objects,
    "reading-pages": read_pages,
    "reading-selectors": read_with_selectors,
    "reading-versions": read_at_resource_versions,
    "reading-gone": read_expired_versions,
    "reading-tables": read_tables,
}
