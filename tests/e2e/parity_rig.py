"""Creates a parity case's pods on a node, drains it with kubectl or zktui, and reports what happened to the pods."""

import json
import os
import re
import signal
import time
from collections.abc import Generator, Iterable
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from datetime import datetime
from pathlib import Path
from typing import Any, NamedTuple

from tests.deadline import CLUSTER_DEADLINE
from tests.e2e import images
from tests.e2e.operators import run_drain_cleaner, run_storage_controller
from tests.e2e.parity import CasePod, DrainOutcome, Operator, OwnerKind, ParityCase, PodOutcome
from tests.e2e.scenario_cluster import RealCluster
from tests.scenarios.api import PATCH_TYPES, RawApiClient
from tests.scenarios.cluster import CommandResult, ScenarioCluster, wait_for

NAMESPACE = "parity"
"""This differs from the ensemble's namespace, because a drain evicts the pods of all namespaces."""
API_PATHS = {
    "Namespace": "/api/v1/namespaces",
    "ConfigMap": f"/api/v1/namespaces/{NAMESPACE}/configmaps",
    "ServiceAccount": f"/api/v1/namespaces/{NAMESPACE}/serviceaccounts",
    "Pod": f"/api/v1/namespaces/{NAMESPACE}/pods",
    "DaemonSet": f"/apis/apps/v1/namespaces/{NAMESPACE}/daemonsets",
    "PodDisruptionBudget": f"/apis/policy/v1/namespaces/{NAMESPACE}/poddisruptionbudgets",
    "ClusterRole": "/apis/rbac.authorization.k8s.io/v1/clusterroles",
    "ClusterRoleBinding": "/apis/rbac.authorization.k8s.io/v1/clusterrolebindings",
}
NODES_PATH = "/api/v1/nodes"
FINALIZER = "zktui.test/held"
HOSTNAME_LABEL = "kubernetes.io/hostname"
UNKNOWN_UID = "00000000-0000-4000-8000-000000000000"
STUCK_POD_AGE = 2.2
"""How many seconds a stuck pod must be past its deletionTimestamp. kubectl counts whole seconds."""


@dataclass(frozen=True)
class DrainResult:
    """The observed result of one program's drain."""

    outcome: DrainOutcome
    pod_outcomes: dict[str, PodOutcome]
    grace_periods: dict[str, int]
    """The deletionGracePeriodSeconds of each deleted pod, by key."""
    output: str
    codes: frozenset[str]
    """The codes that zktui reported, in the form of `ParityCase.zktui_codes`. kubectl has none."""


class DrainReport(NamedTuple):
    """What a program says that it did."""

    outcome: DrainOutcome
    pods: set[str]
    """The keys of the pods that block the drain if it was refused, and otherwise of those that it evicts."""
    output: str
    codes: frozenset[str] = frozenset()


class ParityRig:
    def __init__(self, cluster: ScenarioCluster) -> None:
        self.cluster = cluster
        self.api = RawApiClient(cluster.kubeconfig)
        self.is_real = isinstance(cluster, RealCluster)
        self._static_pod_path: Path | None = None
        self.current_case: ParityCase | None = None
        """The case whose pods are on the node, unchanged since their creation."""
        self._identities: dict[str, Any] = {}
        self.apply({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": NAMESPACE}})
        self.apply(_make_object("v1", "ConfigMap", "controller"))

    # -- Cluster access: direct API calls, because a kubectl process per query would cost more than the drains

    def kubectl(self, *args: str, timeout: float = CLUSTER_DEADLINE) -> CommandResult:
        return self.cluster.kubectl(*args, timeout=timeout)

    def kubectl_checked(self, *args: str) -> str:
        result = self.kubectl(*args)
        assert result.code == 0, result
        return result.out

    def apply(self, *objects: dict[str, Any]) -> None:
        for manifest in objects:
            self.api.apply(f"{API_PATHS[manifest['kind']]}/{manifest['metadata']['name']}", manifest, "parity")

    def list_pods(self) -> dict[str, Any]:
        """Return the case's pods by key."""
        return _index_by_key(self.api.get(API_PATHS["Pod"]))

    def is_cordoned(self, node: str) -> bool:
        return bool(self.api.get(f"{NODES_PATH}/{node}")["spec"].get("unschedulable"))

    def set_cordoned(self, node: str, cordoned: bool) -> None:
        self.api.patch(f"{NODES_PATH}/{node}", {"spec": {"unschedulable": cordoned or None}})

    def list_members(self) -> dict[str, Any]:
        """Return the metadata of the ensemble's pods by node name."""
        pods = self.api.get("/api/v1/namespaces/default/pods?labelSelector=app%3Dzk")["items"]
        return {pod["spec"]["nodeName"]: pod["metadata"] for pod in pods}

    def find_spare_node(self) -> str:
        """Return the node that runs no member."""
        used = self.list_members()
        names = [node["metadata"]["name"] for node in self.api.get(NODES_PATH)["items"]]
        return next(name for name in names if name not in used)

    # -- Case setup

    def create_pods(self, case: ParityCase, node: str) -> None:
        """Create the case's pods on the node and wait until each is in the state that the case specifies."""
        case_pods = {case_pod.key: case_pod for case_pod in case.pods}
        owner_uid = self.api.get(f"{API_PATHS['ConfigMap']}/controller")["metadata"]["uid"]
        objects: list[dict[str, Any]] = []
        for case_pod in case_pods.values():
            objects += [_make_budget(case_pod, number) for number in range(1, case_pod.budgets + 1)]
            if case_pod.owner is OwnerKind.DAEMONSET:
                self._create_daemonset(case_pod, node)
            elif case_pod.static and self.is_real:
                self._create_static_pod(case_pod, node)
            else:
                objects.append(self._make_owned_pod(case_pod, node, owner_uid))
        if objects:
            self.apply(*objects)
        if case_pods:
            wait_for(f"the pods of {sorted(case_pods)}", lambda: self._has_expected_pods(case_pods), interval=0.3)
        if to_delete := [c for c in case_pods.values() if c.deleted]:
            names = [c.key for c in to_delete]
            for name in names:
                self.api.delete(f"{API_PATHS['Pod']}/{name}", grace=1)
            wait_for(f"{names} to be stuck terminating", lambda: self._has_stuck_pods(names), interval=0.3)
        if any(case_pod.budgets for case_pod in case_pods.values()):
            wait_for("the PDB statuses to be current", self._has_synced_budgets, interval=0.2)
        self.current_case, self._identities = case, _get_identities(self.list_pods())

    def _make_owned_pod(self, case_pod: CasePod, node: str, owner_uid: str) -> dict[str, Any]:
        pod = _make_pod(case_pod, node)
        metadata = pod["metadata"]
        if case_pod.owner is OwnerKind.OTHER and not case_pod.static:
            metadata["ownerReferences"] = [_make_owner_reference("v1", "ConfigMap", "controller", owner_uid)]
        elif case_pod.owner is OwnerKind.ABSENT_DAEMONSET:
            metadata["ownerReferences"] = [_make_owner_reference("apps/v1", "DaemonSet", "absent", UNKNOWN_UID)]
        elif case_pod.owner is OwnerKind.FOREIGN_DAEMONSET:
            reference = _make_owner_reference("apps.example.test/v1", "DaemonSet", "elsewhere", UNKNOWN_UID)
            metadata["ownerReferences"] = [reference]
        if case_pod.static:  # the embedded cluster gets only the mirror pod
            uid = self.api.get(f"{NODES_PATH}/{node}")["metadata"]["uid"]
            metadata["annotations"] = {"kubernetes.io/config.mirror": "1"}
            metadata["ownerReferences"] = [_make_owner_reference("v1", "Node", node, uid)]
        return pod

    def _create_daemonset(self, case_pod: CasePod, node: str) -> None:
        """Create a DaemonSet. The embedded cluster has no DaemonSet controller, so the pod is also created there."""
        labels = {"parity": case_pod.key}
        template = _make_pod(case_pod, "")
        del template["apiVersion"], template["kind"], template["metadata"]["name"], template["metadata"]["namespace"]
        template["spec"]["nodeSelector"] = {HOSTNAME_LABEL: node}
        template["spec"]["restartPolicy"] = "Always"
        manifest = _make_object("apps/v1", "DaemonSet", case_pod.key)
        self.apply({**manifest, "spec": {"selector": {"matchLabels": labels}, "template": template}})
        if not self.is_real:
            daemonset = self.api.get(f"{API_PATHS['DaemonSet']}/{case_pod.key}")
            pod = _make_pod(case_pod, node)
            reference = _make_owner_reference("apps/v1", "DaemonSet", case_pod.key, daemonset["metadata"]["uid"])
            pod["metadata"]["ownerReferences"] = [reference]
            self.apply(pod)

    def _create_static_pod(self, case_pod: CasePod, node: str) -> None:
        assert isinstance(self.cluster, RealCluster)
        folder = self.cluster.backend.folder / node / "manifests"
        self._static_pod_path = folder / f"{case_pod.key}.json"
        pod = _make_pod(case_pod, "")
        # The pod's UID is a hash of the manifest, and the kubelet is slow to rerun a UID that has just terminated.
        pod["metadata"]["annotations"] = {"laid": str(time.time_ns())}
        self._static_pod_path.write_text(json.dumps(pod))

    def _has_expected_pods(self, case_pods: dict[str, CasePod]) -> bool:
        pods = self.list_pods()
        return pods.keys() == case_pods.keys() and all(
            pods[key]["status"].get("phase") == case_pod.phase for key, case_pod in case_pods.items()
        )

    def _has_stuck_pods(self, names: list[str]) -> bool:
        pods = self.list_pods()
        return all(
            time.time() - _parse_timestamp(pods[n]["metadata"]["deletionTimestamp"]) > STUCK_POD_AGE
            and _is_released_by_kubelet(pods[n])
            for n in names
        )

    def _has_synced_budgets(self) -> bool:
        """Return whether the PDB statuses are current. If several PDBs cover a pod, the controller tracks only one."""
        statuses = [budget.get("status", {}) for budget in self.api.get(API_PATHS["PodDisruptionBudget"])["items"]]
        healthy = any(status.get("currentHealthy") == 1 for status in statuses)
        return healthy and all(status.get("observedGeneration") == 1 for status in statuses)

    def clean_up(self, node: str, *, last: bool) -> None:
        """Undo a drain. Pods that it left unchanged are kept for the next drain, unless `last` is set."""
        self.set_cordoned(node, False)
        if last or self.current_case is None or _get_identities(self.list_pods()) != self._identities:
            self.current_case = None
            self._delete_pods()

    def _delete_pods(self) -> None:
        """Delete the case's pods, DaemonSets and PDBs, whatever state they are in."""
        if self._static_pod_path is not None:
            self._static_pod_path.unlink()
            self._static_pod_path = None
        for kind in ("DaemonSet", "PodDisruptionBudget"):
            self.api.delete(API_PATHS[kind])
        for name, pod in _index_by_name(self.api.get(API_PATHS["Pod"])).items():
            # The embedded cluster recreates the pods of any other owner, so the owner references are removed too.
            cleared_fields = {key: None for key in ("finalizers", "ownerReferences") if pod["metadata"].get(key)}
            if cleared_fields:
                self.api.send("PATCH", f"{API_PATHS['Pod']}/{name}", {"metadata": cleared_fields}, PATCH_TYPES["merge"])
        self.api.delete(API_PATHS["Pod"], grace=0)
        wait_for(f"no pod in {NAMESPACE}", lambda: not self.list_pods(), interval=0.3)

    # -- Draining

    def drain(self, program: str, case: ParityCase, node: str) -> DrainResult:
        """Drain the node with `program` and return the observed result."""
        if case.cordoned_before:
            self.set_cordoned(node, True)
        pod_list = self.api.get(API_PATHS["Pod"])
        before, member = _index_by_key(pod_list), self.list_members().get(node)
        run = self._kubectl_drain if program == "kubectl" else self._zktui_maintain
        with self._run_operators(case, node):
            outcome, reported, output, codes = run(case, node)
        after = self.list_pods()
        grace_periods = self._read_grace_periods(pod_list["metadata"]["resourceVersion"], before, after)
        pod_outcomes = {
            key: _classify_pod(pod, after.get(key), announced=key in reported if case.dry_run else None)
            for key, pod in before.items()
        }
        if outcome is DrainOutcome.REFUSED:
            pod_outcomes |= dict.fromkeys(reported, PodOutcome.REFUSED)
        elif not case.dry_run:
            evicted = {key for key, pod_outcome in pod_outcomes.items() if pod_outcome is PodOutcome.EVICTED}
            assert evicted <= reported, f"{program} did not report evicting {evicted - reported}: {output}"
        if member is not None:
            reply = self.api.send("GET", f"/api/v1/namespaces/default/pods/{member['name']}")
            assert reply.code == 404 or reply.body["metadata"]["uid"] != member["uid"], (
                f"{program} did not move {member['name']}: {output}"
            )
        return DrainResult(outcome, pod_outcomes, grace_periods, output, codes)

    @contextmanager
    def _run_operators(self, case: ParityCase, node: str) -> Generator[None]:
        with ExitStack() as operators:
            for pod in case.pods:
                if pod.operator is Operator.STORAGE:
                    budget_path = f"{API_PATHS['PodDisruptionBudget']}/{pod.key}-1"
                    operators.enter_context(run_storage_controller(self.api, node, budget_path))
                elif pod.operator is Operator.DRAIN_CLEANER:
                    operators.enter_context(run_drain_cleaner(self.api, NAMESPACE))
            yield

    def _kubectl_drain(self, case: ParityCase, node: str) -> DrainReport:
        target = f"--selector={HOSTNAME_LABEL}={node}" if case.by_label else node
        dry_run_flags = ["--dry-run=server"] if case.dry_run else []
        result = self.kubectl("drain", target, *case.options, *dry_run_flags)
        output = result.out + result.err
        evicting = self._to_keys(re.findall(rf"evicting pod {NAMESPACE}/(\S+)", output))
        if result.code == 0:
            return DrainReport(DrainOutcome.DONE, evicting, output)
        assert result.code == 1, result
        if evicting:
            return DrainReport(DrainOutcome.GAVE_UP, evicting, output)
        return DrainReport(DrainOutcome.REFUSED, self._to_keys(re.findall(rf"{NAMESPACE}/([\w-]+)", output)), output)

    def _zktui_maintain(self, case: ParityCase, node: str) -> DrainReport:
        target = f"--selector={HOSTNAME_LABEL}={node}" if case.by_label else node
        mode_flags = ["--plan", "-o", "json"] if case.dry_run else ["--yes", "--hold", "leave", "-o", "jsonl"]
        result = self.cluster.zktui("maintain", target, *case.options, *mode_flags)
        output = result.out + result.err
        documents = [result.json()] if case.dry_run else result.json_lines()
        plan, journal = documents[0], documents[1:]
        verdicts = {other["pod"]: other["verdict"] for other in plan["nodes"][0]["others"]}
        codes = _collect_codes(plan, journal)
        if not plan["go"] and not journal:  # `go` is also false for a run that would only wait, but that one starts.
            assert result.code == 3, result
            refused = self._to_keys(n for n, v in verdicts.items() if v == "refuse")
            return DrainReport(DrainOutcome.REFUSED, refused, output, codes)
        if case.dry_run:
            assert result.code == 0, result
            planned = self._to_keys(n for n, v in verdicts.items() if v == "evict")
            return DrainReport(DrainOutcome.DONE, planned, output, codes)
        evicting = self._to_keys(event["pod"].rpartition("/")[2] for event in journal if event["kind"] == "evict")
        status = journal[-1]["status"]
        assert (result.code == 0) == (status == "done"), result
        return DrainReport(DrainOutcome.DONE if result.code == 0 else DrainOutcome.GAVE_UP, evicting, output, codes)

    def _to_keys(self, names: Iterable[str]) -> set[str]:
        """Convert pod names to keys. The name of a DaemonSet's pod or a static pod only starts with its key."""
        return {re.sub(r"^(daemon|mirror)-.*", r"\1", name) for name in names}

    def _read_grace_periods(
        self, resource_version: str, before: dict[str, Any], after: dict[str, Any]
    ) -> dict[str, int]:
        """Return each deleted or terminating pod's grace period, from its first deletion after `resource_version`."""
        deleted_uids = {pod["metadata"]["uid"] for pod in before.values()}
        deleted_uids -= {pod["metadata"]["uid"] for pod in after.values()}
        grace_periods: dict[str, int] = {}

        def record_grace_period(metadata: dict[str, Any], deleted: bool) -> None:
            if "deletionTimestamp" in metadata:
                grace_periods.setdefault(metadata["labels"]["parity"], metadata["deletionGracePeriodSeconds"])
            elif deleted:  # a pod with no grace period is never seen terminating
                grace_periods.setdefault(metadata["labels"]["parity"], 0)

        for pod in before.values():
            record_grace_period(pod["metadata"], False)
        if deleted_uids:
            for event in self.api.watch(API_PATHS["Pod"], resource_version, 20):
                metadata = event["object"]["metadata"]
                record_grace_period(metadata, event["type"] == "DELETED")
                if event["type"] == "DELETED":
                    deleted_uids.discard(metadata["uid"])
                if not deleted_uids:
                    break
        assert not deleted_uids, f"the watch reported no deletion of {deleted_uids}"
        for pod in after.values():
            record_grace_period(pod["metadata"], False)
        return grace_periods

    def create_user(self, verb: str, resource: str) -> Path:
        """Return the kubeconfig of a user who may drain, but of cordoning and evicting may do only the one named.

        This works only on the real cluster.
        """
        rules = [
            {"apiGroups": ["*"], "resources": ["*"], "verbs": ["get", "list", "watch"]},
            {"apiGroups": [""], "resources": ["pods/portforward", "pods/exec"], "verbs": ["create"]},
            {"apiGroups": [""], "resources": [resource], "verbs": [verb]},
            {"apiGroups": ["coordination.k8s.io"], "resources": ["leases"], "verbs": ["create", "update"]},
        ]
        role = {"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "ClusterRole", "metadata": {"name": "evicts"}}
        subject = {"kind": "ServiceAccount", "name": "evicts", "namespace": NAMESPACE}
        role_ref = {"roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": "evicts"}}
        binding = {**role, "kind": "ClusterRoleBinding", **role_ref, "subjects": [subject]}
        self.apply(_make_object("v1", "ServiceAccount", "evicts"), {**role, "rules": rules}, binding)
        token = self.kubectl_checked("create", "token", "evicts", "-n", NAMESPACE).strip()
        config = json.loads(self.kubectl_checked("config", "view", "--raw", "-o", "json"))
        config["users"] = [{"name": user["name"], "user": {"token": token}} for user in config["users"]]
        path = self.cluster.folder / "evicts.kubeconfig"
        path.write_text(json.dumps(config))
        path.chmod(0o600)
        return path

    @contextmanager
    def pause_garbage_collector(self) -> Generator[None]:
        """Suspend the real cluster's garbage collector, which immediately deletes a pod whose owner does not exist.

        kubectl drain's rule for such pods applies only while the collector lags.
        """
        if not isinstance(self.cluster, RealCluster):
            yield
            return
        (manager,) = (p for p in self.cluster.backend.registry.processes if p.name == "kube-controller-manager")
        os.kill(manager.pid, signal.SIGSTOP)
        try:
            yield
        finally:
            os.kill(manager.pid, signal.SIGCONT)


def _collect_codes(plan: Any, journal: list[Any]) -> frozenset[str]:
    """Return the codes of the findings about the drained node and its other pods, and those of the journal."""
    node = plan["nodes"][0]
    findings = [finding for subject in (node, *node["others"]) for finding in subject["findings"]]
    return frozenset(
        [f"{finding['level']}:{finding['code']}" for finding in findings]
        + [f"{event['kind']}:{event['data']['code']}" for event in journal if "code" in event.get("data", {})]
    )


def _make_object(api_version: str, kind: str, name: str) -> dict[str, Any]:
    return {"apiVersion": api_version, "kind": kind, "metadata": {"name": name, "namespace": NAMESPACE}}


def _make_owner_reference(api_version: str, kind: str, name: str, uid: str) -> dict[str, Any]:
    return {"apiVersion": api_version, "kind": kind, "name": name, "uid": uid, "controller": True}


def _make_pod(case_pod: CasePod, node: str) -> dict[str, Any]:
    """Return the pod's manifest. An empty `node` leaves spec.nodeName unset."""
    image = images.ZOOKEEPER_IMAGE if case_pod.command else images.PAUSE_IMAGE
    container: dict[str, Any] = {"name": "main", "image": image, "imagePullPolicy": "Never"}
    if case_pod.command:
        container["command"] = list(case_pod.command)
    pod = _make_object("v1", "Pod", case_pod.key)
    pod["metadata"]["labels"] = {"parity": case_pod.key, "tier": case_pod.tier}
    if case_pod.has_finalizer:
        pod["metadata"]["finalizers"] = [FINALIZER]
    spec: dict[str, Any] = {
        "containers": [container],
        "restartPolicy": "Never",
        "terminationGracePeriodSeconds": case_pod.grace_period,
        "automountServiceAccountToken": False,
    }
    if node:
        spec["nodeName"] = node
    if case_pod.empty_dir:
        spec["volumes"] = [{"name": "scratch", "emptyDir": {}}]
    return {**pod, "spec": spec}


def _make_budget(case_pod: CasePod, number: int) -> dict[str, Any]:
    manifest = _make_object("policy/v1", "PodDisruptionBudget", f"{case_pod.key}-{number}")
    return {**manifest, "spec": {"minAvailable": 1, "selector": {"matchLabels": {"parity": case_pod.key}}}}


def _get_identities(pods: dict[str, Any]) -> dict[str, Any]:
    """Return each pod's UID and deletionTimestamp by key."""
    return {key: (pod["metadata"]["uid"], pod["metadata"].get("deletionTimestamp")) for key, pod in pods.items()}


def _is_released_by_kubelet(pod: Any) -> bool:
    """Return whether the kubelet has sent its own deletion, which can move the deletionTimestamp to a later time."""
    states = pod["status"].get("containerStatuses", [])
    has_terminated = bool(states) and all("terminated" in state["state"] for state in states)
    return has_terminated and pod["metadata"]["deletionGracePeriodSeconds"] == 0


def _index_by_key(pods: Any) -> dict[str, Any]:
    return {pod["metadata"]["labels"]["parity"]: pod for pod in pods["items"]}


def _index_by_name(pods: Any) -> dict[str, Any]:
    return {pod["metadata"]["name"]: pod for pod in pods["items"]}


def _parse_timestamp(timestamp: str) -> float:
    return datetime.fromisoformat(timestamp).timestamp()


def _classify_pod(before: Any, after: Any | None, *, announced: bool | None) -> PodOutcome:
    """Return the pod's outcome.

    For a dry run, `announced` is whether the program said it would evict the pod, and the pod must be unchanged.
    Otherwise it is None.
    """
    metadata: dict[str, Any] | None = after and after["metadata"]
    if metadata is not None and metadata["uid"] != before["metadata"]["uid"]:
        metadata = None
    if announced is not None:
        assert metadata is not None, "a dry run removed or replaced a pod"
        assert ("deletionTimestamp" in before["metadata"]) == ("deletionTimestamp" in metadata), (
            "a dry run started a pod's deletion"
        )
    if metadata is None or announced:
        return PodOutcome.EVICTED
    return PodOutcome.TERMINATING if "deletionTimestamp" in metadata else PodOutcome.REMAINS
