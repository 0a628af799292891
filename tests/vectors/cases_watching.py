"""Cases for watches: events of each type, bookmarks, initial events, and tables."""

import asyncio
from collections.abc import Callable

from tests.vectors.recorder import ACCEPT_TABLE, MERGE_PATCH, Case, Object, Recorder, make_pod_body

Events = list[Object]


def until_count(number: int) -> Callable[[Events], bool]:
    return lambda events: len(events) >= number


def until_bookmark(events: Events) -> bool:
    return bool(events) and events[-1]["type"] == "BOOKMARK"


def until_closed(_events: Events) -> bool:
    return False


async def build_watch_path(recorder: Recorder, resource: str = "pods") -> str:
    """Return the path of a watch that starts at the list's current resource version."""
    listed = await recorder.send("GET", recorder.core_path(resource))
    return f"{recorder.core_path(resource)}?watch=true&resourceVersion={listed['metadata']['resourceVersion']}"


async def patch_labels(recorder: Recorder, pod: str, **labels: str | None) -> None:
    await recorder.send("PATCH", recorder.core_path("pods", pod), {"metadata": {"labels": labels}}, MERGE_PATCH)


async def watch_changes(recorder: Recorder) -> None:
    path = await build_watch_path(recorder)

    async def create_label_and_delete() -> None:
        await recorder.send("POST", recorder.core_path("pods"), make_pod_body("zk-0", None))
        await patch_labels(recorder, "zk-0", a="1")
        await recorder.send("DELETE", recorder.core_path("pods", "zk-0"))

    await recorder.record_watch("a pod's life", path, until_count(4), while_open=create_label_and_delete)
    await recorder.record_watch("the same afterwards", path, until_count(4))


async def watch_graceful_deletion(recorder: Recorder) -> None:
    """A pod that is bound to a node is deleted in several steps."""
    await recorder.create_pod("zk-0")
    path = await build_watch_path(recorder)
    await recorder.send("DELETE", recorder.core_path("pods", "zk-0"))
    await recorder.send("DELETE", recorder.core_path("pods", "zk-0") + "?gracePeriodSeconds=0")
    await recorder.record_watch("a deletion with grace", path, until_count(3))


async def watch_with_selectors(recorder: Recorder) -> None:
    await recorder.create_pod("zk-0")
    await recorder.create_pod("zk-1")
    path = await build_watch_path(recorder)
    await patch_labels(recorder, "zk-0", a="1")
    await patch_labels(recorder, "zk-0", b="1")
    await patch_labels(recorder, "zk-0", a=None)
    await recorder.record_watch("of a label", f"{path}&labelSelector=a%3D1", until_count(3))
    await patch_labels(recorder, "zk-1", c="1")
    await recorder.record_watch("of a name", f"{path}&fieldSelector=metadata.name%3Dzk-1", until_count(1))
    await recorder.record("of a path, which is no watch", "GET", path.replace("/pods?", "/pods/zk-1?"))
    await recorder.record_watch(
        "of nothing, for a second", f"{path}&labelSelector=no%3D1&timeoutSeconds=1", until_closed
    )


async def watch_without_version(recorder: Recorder) -> None:
    """A watch without a resource version starts with the existing objects."""
    await recorder.create_pod("zk-0")
    await recorder.create_pod("zk-1")
    pods = recorder.core_path("pods")
    await recorder.record_watch("without a version", f"{pods}?watch=true", until_count(2))
    await recorder.record_watch("from version 0", f"{pods}?watch=true&resourceVersion=0", until_count(2))


async def watch_bookmarks(recorder: Recorder) -> None:
    """A bookmark is sent two seconds before the timeout, if any object at all has changed."""
    await recorder.create_pod("zk-0")
    await recorder.create_budget()
    budgets = recorder.group_path("policy", "poddisruptionbudgets")

    async def change_other_resource() -> None:
        """Change an unrelated object, and send the reads that make the server's watch caches catch up."""
        await recorder.send("POST", recorder.core_path("configmaps"), {"metadata": {"generateName": "elsewhere-"}})
        for path in (recorder.core_path("pods"), budgets):
            await recorder.send("GET", path)

    allow_bookmarks = "&allowWatchBookmarks=true"
    pod_watch = await build_watch_path(recorder)
    version = (await recorder.send("GET", budgets))["metadata"]["resourceVersion"]
    budget_watch = f"{budgets}?watch=true&resourceVersion={version}{allow_bookmarks}&timeoutSeconds=4"
    bookmarked_pod_watch = f"{pod_watch}{allow_bookmarks}&timeoutSeconds=4"
    await asyncio.gather(
        recorder.record_watch("of budgets", budget_watch, until_bookmark, while_open=change_other_resource),
        recorder.record_watch("of pods", bookmarked_pod_watch, until_bookmark, while_open=change_other_resource),
        recorder.record_watch("of a table", bookmarked_pod_watch, until_bookmark, headers={"Accept": ACCEPT_TABLE}),
        recorder.record_watch("nobody asked", f"{pod_watch}&timeoutSeconds=4", until_closed),
    )
    await recorder.record_watch(
        "nothing has changed", f"{await build_watch_path(recorder)}{allow_bookmarks}&timeoutSeconds=4", until_closed
    )


async def watch_list(recorder: Recorder) -> None:
    await recorder.create_pod("zk-0")
    await recorder.create_pod("zk-1")
    pods = recorder.core_path("pods")
    query = "?watch=true&sendInitialEvents=true&resourceVersionMatch=NotOlderThan&allowWatchBookmarks=true"
    await recorder.record_watch("whole", pods + query, until_bookmark)
    await recorder.record_watch("as a table", pods + query, until_bookmark, headers={"Accept": ACCEPT_TABLE})
    await recorder.record_watch("of a selection", pods + query + "&labelSelector=no%3D1", until_bookmark)
    path = await build_watch_path(recorder)
    version = path.rpartition("=")[2]
    await patch_labels(recorder, "zk-1", a="1")
    await recorder.record_watch("not older than that", f"{pods}{query}&resourceVersion={version}", until_bookmark)
    initial_events = pods + "?watch=true&sendInitialEvents=true"
    await recorder.record("without a match", "GET", initial_events)
    await recorder.record("an exact match", "GET", f"{initial_events}&resourceVersionMatch=Exact")
    await recorder.record("of a plain list", "GET", f"{pods}?sendInitialEvents=true&resourceVersionMatch=NotOlderThan")
    await recorder.record_watch(
        "without bookmarks",
        f"{pods}?watch=true&sendInitialEvents=true&resourceVersionMatch=NotOlderThan&timeoutSeconds=1",
        until_closed,
    )


async def watch_bookmarks_of_each_kind(recorder: Recorder) -> None:
    """The object of a bookmark is an empty object of the watched kind."""
    query = "?watch=true&sendInitialEvents=true&resourceVersionMatch=NotOlderThan&allowWatchBookmarks=true"
    core = ("pods", "services", "endpoints", "events", "configmaps", "secrets", "persistentvolumeclaims")
    apps = ("statefulsets", "deployments", "daemonsets", "replicasets", "controllerrevisions")
    for path in (
        *(recorder.core_path(plural) for plural in core),
        *(recorder.group_path("apps", plural) for plural in apps),
        recorder.group_path("policy", "poddisruptionbudgets"),
        recorder.group_path("coordination.k8s.io", "leases"),
        recorder.group_path("discovery.k8s.io", "endpointslices"),
    ):
        await recorder.record_watch(f"of {path.rpartition('/')[2]}", path + query, until_bookmark)
        await recorder.record_watch(
            f"of a table of {path.rpartition('/')[2]}", path + query, until_bookmark, headers={"Accept": ACCEPT_TABLE}
        )
    for path in (
        *("/api/v1/nodes", "/api/v1/persistentvolumes", "/api/v1/namespaces", recorder.core_path("serviceaccounts")),
        "/apis/storage.k8s.io/v1/storageclasses",
    ):
        empty_selection = f"{path}{query}&fieldSelector=metadata.name%3Dnone"
        await recorder.record_watch(f"of {path.rpartition('/')[2]}", empty_selection, until_bookmark)
        await recorder.record_watch(
            f"of a table of {path.rpartition('/')[2]}",
            empty_selection,
            until_bookmark,
            headers={"Accept": ACCEPT_TABLE},
        )


async def watch_as_table(recorder: Recorder) -> None:
    await recorder.create_pod("zk-0")
    path = await build_watch_path(recorder)
    await recorder.create_pod("zk-1")
    await recorder.send("DELETE", recorder.core_path("pods", "zk-1") + "?gracePeriodSeconds=0")
    await recorder.record_watch("events", path, until_count(4), headers={"Accept": ACCEPT_TABLE})


async def watch_rejected(recorder: Recorder) -> None:
    pods = recorder.core_path("pods")
    await recorder.record("not permitted", "GET", f"{pods}?watch=true", denied=("watch", "pods"))
    await recorder.record("a field that is none", "GET", f"{pods}?watch=true&fieldSelector=nonsense%3D1")
    await recorder.record("no version", "GET", f"{pods}?watch=true&resourceVersion=nonsense")
    await recorder.record("a match", "GET", f"{pods}?watch=true&resourceVersion=1&resourceVersionMatch=Exact")
    await recorder.record("no such resource", "GET", recorder.core_path("zookeepers") + "?watch=true")


CASES: dict[str, Case] = {
    "watch-changes": watch_changes,
    "watch-graceful": watch_graceful_deletion,
    "watch-selected": watch_with_selectors,
    "watch-present": watch_without_version,
    "watch-bookmarks": watch_bookmarks,
    "watch-list": watch_list,
    "watch-bookmarked-kinds": watch_bookmarks_of_each_kind,
    "watch-table": watch_as_table,
    "watch-refused": watch_rejected,
}
