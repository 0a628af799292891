"""Cases for ``pods/eviction``: every kind of reply, and the state after an accepted or rejected eviction."""

from typing import Any

from tests.vectors.recorder import MERGE_PATCH, WRONG_UID, Case, Object, Recorder


def make_eviction(name: str, version: str = "policy/v1", **options: Any) -> Object:
    body: Object = {"apiVersion": version, "kind": "Eviction", "metadata": {"name": name}}
    return {**body, "deleteOptions": options} if options else body


async def evict(recorder: Recorder, label: str, pod: str = "zk-0", query: str = "", **options: Any) -> Object:
    return await recorder.record(
        label, "POST", recorder.core_path("pods", pod, f"eviction{query}"), make_eviction(pod, **options)
    )


async def evict_allowed(recorder: Recorder) -> None:
    pod = await recorder.create_pod("zk-0")
    await recorder.create_budget()
    await evict(recorder, "with its uid", preconditions={"uid": pod["metadata"]["uid"]}, gracePeriodSeconds=7)
    await recorder.record("the pod after it", "GET", recorder.core_path("pods", "zk-0"))
    await recorder.record("the budget after it", "GET", recorder.budget_path())
    await evict(recorder, "again, while it terminates", gracePeriodSeconds=60)
    await recorder.record("the pod after the second", "GET", recorder.core_path("pods", "zk-0"))
    await evict(recorder, "again, with another uid", preconditions={"uid": WRONG_UID})


async def evict_blocked_by_budget(recorder: Recorder) -> None:
    await recorder.create_pod("zk-0")
    await recorder.create_budget(disruptionsAllowed=0, currentHealthy=2)
    await evict(recorder, "too few healthy")
    await evict(recorder, "with another uid", preconditions={"uid": WRONG_UID})
    await evict(recorder, "dry run", dryRun=["All"])
    await recorder.record("the budget after it", "GET", recorder.budget_path())


async def evict_blocked_with_condition(recorder: Recorder) -> None:
    """The `DisruptionAllowed` condition determines the message of the rejection."""
    await recorder.create_pod("zk-0")
    await recorder.create_budget(disruptionsAllowed=0)
    await evict(recorder, "no condition")
    for reason, message in (("SyncFailed", "found no controllers for pod"), ("InsufficientPods", "so few"), ("X", "")):
        condition = {"type": "DisruptionAllowed", "status": "False", "reason": reason, "message": message}
        condition["lastTransitionTime"] = "2026-01-01T00:00:00Z"
        await recorder.send(
            "PATCH", f"{recorder.budget_path()}/status", {"status": {"conditions": [condition]}}, MERGE_PATCH
        )
        await evict(recorder, f"{reason} {message}".strip())


async def evict_with_stale_budget(recorder: Recorder) -> None:
    """The controller has not observed the PDB's newest generation. Only this rejection says when to retry."""
    await recorder.create_pod("zk-0")
    await recorder.create_budget()
    await recorder.send("PATCH", recorder.budget_path(), {"spec": {"maxUnavailable": 2}}, MERGE_PATCH)
    await evict(recorder, "status is behind")
    await evict(recorder, "status is behind, dry run", dryRun=["All"])


async def evict_without_pod_or_budget(recorder: Recorder) -> None:
    await evict(recorder, "no such pod", "zk-9")
    await recorder.create_pod("zk-0")
    await evict(recorder, "no budget")
    await recorder.record("the pod after it", "GET", recorder.core_path("pods", "zk-0"))


async def evict_with_wrong_uid(recorder: Recorder) -> None:
    """A rejected eviction still consumes one of the PDB's allowed disruptions."""
    pod = await recorder.create_pod("zk-0")
    await recorder.create_budget()
    await evict(recorder, "another uid", preconditions={"uid": WRONG_UID})
    await recorder.record("the budget after it", "GET", recorder.budget_path())
    await recorder.record("the pod after it", "GET", recorder.core_path("pods", "zk-0"))
    await evict(recorder, "another uid, again", preconditions={"uid": WRONG_UID})
    await evict(recorder, "its own uid", preconditions={"uid": pod["metadata"]["uid"]})


async def evict_with_wrong_resource_version(recorder: Recorder) -> None:
    await recorder.create_pod("zk-0")
    await recorder.create_budget()
    await evict(recorder, "another resourceVersion", preconditions={"resourceVersion": "1"})
    await recorder.record("the budget after it", "GET", recorder.budget_path())


async def evict_with_two_budgets(recorder: Recorder) -> None:
    await recorder.create_pod("zk-0")
    await recorder.create_budget()
    await recorder.create_budget("second")
    await evict(recorder, "two budgets")


async def evict_with_empty_selector(recorder: Recorder) -> None:
    await recorder.create_pod("zk-0")
    await recorder.create_budget(spec={"selector": {}}, disruptionsAllowed=0)
    await evict(recorder, "a closed budget that selects everything")
    await recorder.create_pod("zk-1")
    await recorder.send("PATCH", recorder.budget_path(), {"spec": {"selector": None}}, MERGE_PATCH)
    await evict(recorder, "a closed budget without a selector", "zk-1")


async def evict_unready_pod(recorder: Recorder) -> None:
    """If a PDB allows no disruptions, the healthy count or the policy decides whether an unready pod is evicted."""
    variants = (
        ("others enough", None, 2, 2),
        ("others too few", None, 1, 2),
        ("none wanted", None, 0, 0),
        ("IfHealthyBudget, others enough", "IfHealthyBudget", 2, 2),
        ("IfHealthyBudget, others too few", "IfHealthyBudget", 1, 2),
        ("AlwaysAllow, others too few", "AlwaysAllow", 0, 2),
    )
    for ordinal, (label, policy, healthy, desired) in enumerate(variants):
        name = f"zk-{ordinal}"
        await recorder.create_pod(name, ready=False)
        await recorder.create_budget(
            spec={"unhealthyPodEvictionPolicy": policy} if policy else None,
            disruptionsAllowed=0,
            currentHealthy=healthy,
            desiredHealthy=desired,
        )
        await evict(recorder, label, name)
        await recorder.record(f"the budget after it: {label}", "GET", recorder.budget_path())
        await recorder.send("DELETE", recorder.budget_path())


async def evict_unready_pod_with_stale_budget(recorder: Recorder) -> None:
    await recorder.create_pod("zk-0", ready=False)
    await recorder.create_budget(disruptionsAllowed=0, currentHealthy=2, observedGeneration=0)
    await evict(recorder, "others enough, status is behind")
    await recorder.create_pod("zk-1", ready=False)
    await recorder.send(
        "PATCH", recorder.budget_path(), {"spec": {"unhealthyPodEvictionPolicy": "AlwaysAllow"}}, MERGE_PATCH
    )
    await evict(recorder, "AlwaysAllow, status is behind", "zk-1")


async def evict_pod_that_is_not_running(recorder: Recorder) -> None:
    """Pods that have not started or have finished are evicted even if the PDB allows no disruptions."""
    await recorder.create_budget(disruptionsAllowed=0, currentHealthy=0)
    for ordinal, phase in enumerate(("Pending", "Failed", "Succeeded", "Unknown")):
        await recorder.create_pod(f"zk-{ordinal}", phase=phase, ready=False)
        await evict(recorder, phase, f"zk-{ordinal}")


async def evict_dry_run(recorder: Recorder) -> None:
    await recorder.create_pod("zk-0")
    await recorder.create_budget()
    await evict(recorder, "by its options", dryRun=["All"])
    await evict(recorder, "by the query", query="?dryRun=All")
    await evict(recorder, "by the query, another uid", query="?dryRun=All", preconditions={"uid": WRONG_UID})
    await evict(recorder, "no such run", dryRun=["Some"])
    await recorder.record("the budget after it", "GET", recorder.budget_path())
    await recorder.record("the pod after it", "GET", recorder.core_path("pods", "zk-0"))


async def evict_malformed(recorder: Recorder) -> None:
    await recorder.create_pod("zk-0")
    path = recorder.core_path("pods", "zk-0", "eviction")
    await recorder.record("another name", "POST", path, make_eviction("zk-1"))
    await recorder.record("no name", "POST", path, {"apiVersion": "policy/v1", "kind": "Eviction"})
    await recorder.record(
        "another kind", "POST", path, {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "zk-0"}}
    )
    await recorder.record("no JSON", "POST", path, "{", headers={"Content-Type": "application/json"})
    await recorder.record("read", "GET", path)
    await evict(recorder, "grace below nothing", gracePeriodSeconds=-5, dryRun=["All"])
    await evict(recorder, "both propagation and orphans", propagationPolicy="Orphan", orphanDependents=True)
    await recorder.record("the older version", "POST", path, make_eviction("zk-0", "policy/v1beta1"))


async def evict_forbidden(recorder: Recorder) -> None:
    await recorder.create_pod("zk-0")
    path = recorder.core_path("pods", "zk-0", "eviction")
    await recorder.record("no rights", "POST", path, make_eviction("zk-0"), denied=("create", "pods/eviction"))


CASES: dict[str, Case] = {
    "eviction-allowed": evict_allowed,
    "eviction-closed": evict_blocked_by_budget,
    "eviction-closed-otherwise": evict_blocked_with_condition,
    "eviction-behind": evict_with_stale_budget,
    "eviction-absent": evict_without_pod_or_budget,
    "eviction-another-uid": evict_with_wrong_uid,
    "eviction-another-version": evict_with_wrong_resource_version,
    "eviction-two-budgets": evict_with_two_budgets,
    "eviction-empty-selector": evict_with_empty_selector,
    "eviction-unready": evict_unready_pod,
    "eviction-behind-and-unready": evict_unready_pod_with_stale_budget,
    "eviction-no-budget-needed": evict_pod_that_is_not_running,
    "eviction-dry-run": evict_dry_run,
    "eviction-malformed": evict_malformed,
    "eviction-not-permitted": evict_forbidden,
}
