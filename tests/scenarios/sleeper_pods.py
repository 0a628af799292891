"""A StatefulSet of pods that only sleep, in its own namespace, on which PDBs can be tested within seconds.

A sleeper is Ready while its file /flags/ready exists, so a scenario controls which pods are healthy.
"""

import uuid
from typing import Any

from tests.deadline import DEADLINE
from tests.scenarios.api import ApiResponse, RawApiClient
from tests.scenarios.cluster import wait_for

PDBS_PATH_TEMPLATE = "/apis/policy/v1/namespaces/{}/poddisruptionbudgets"
LABELS = {"app": "sleep"}


class SleeperPods:
    """Sleeper pods, three by default, that are all Ready. Call `delete` when done.

    With `simulated`, no kubelet probes them: they are Ready from the start, and `set_ready` patches their status.
    """

    def __init__(self, api: RawApiClient, count: int = 3, *, simulated: bool = False) -> None:
        self.api = api
        self.simulated = simulated
        self.namespace = f"sleepers-{uuid.uuid4().hex[:8]}"
        self.names = [f"sleep-{number}" for number in range(count)]
        api.create("/api/v1/namespaces", {"metadata": {"name": self.namespace}})
        account = f"/api/v1/namespaces/{self.namespace}/serviceaccounts/default"
        wait_for("the namespace's ServiceAccount", lambda: api.send("GET", account).code == 200)
        api.create(f"/apis/apps/v1/namespaces/{self.namespace}/statefulsets", self._make_stateful_set(count))
        for name in self.names:
            wait_for(f"{name} to run", lambda pod=name: self.get_phase(pod) == "Running")
        self.set_all_ready()

    def _make_stateful_set(self, count: int) -> Any:
        template = {"metadata": {"labels": LABELS}, "spec": make_sleeper_spec("cat", "/flags/ready")}
        spec = {
            "serviceName": "sleep",
            "replicas": count,
            "podManagementPolicy": "Parallel",
            "selector": {"matchLabels": LABELS},
            "template": template,
        }
        return {"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": "sleep"}, "spec": spec}

    def delete(self) -> None:
        """Delete the namespace and wait until it is gone."""
        path = f"/api/v1/namespaces/{self.namespace}"
        self.api.delete(path)
        self.api.wait_for_deletion(path)

    # -- pods ------------------------------------------------------------------------------------------------------

    def get_pod_path(self, pod: str) -> str:
        return f"/api/v1/namespaces/{self.namespace}/pods/{pod}"

    def get_pod(self, name: str) -> Any:
        """Return the pod, or an empty object while it is absent."""
        response = self.api.send("GET", self.get_pod_path(name))
        return response.body if response.code == 200 else {"metadata": {}, "status": {}}

    def get_phase(self, name: str) -> str:
        return self.get_pod(name)["status"].get("phase", "")

    def get_uid(self, name: str) -> str:
        return self.get_pod(name)["metadata"]["uid"]

    def is_ready(self, name: str) -> bool:
        pod = self.get_pod(name)
        conditions = pod["status"].get("conditions", ())
        ready = any(c["type"] == "Ready" and c["status"] == "True" for c in conditions)
        return ready and "deletionTimestamp" not in pod["metadata"]

    def set_ready(self, name: str, ready: bool) -> None:
        """Make a sleeper Ready or unready, and wait until its status shows that."""
        if self.simulated:
            condition = {"type": "Ready", "status": "True" if ready else "False"}
            self.api.patch(f"{self.get_pod_path(name)}/status", {"status": {"conditions": [condition]}}, "strategic")
            return
        command = ["touch", "/flags/ready"] if ready else ["rm", "-f", "/flags/ready"]

        def try_command() -> bool:
            return self.api.exec(self.namespace, name, *command).code == 0

        wait_for(f"{' '.join(command)} in {name}", try_command)
        wait_for(f"{name} to be {'Ready' if ready else 'unready'}", lambda: self.is_ready(name) is ready)

    def set_all_ready(self) -> None:
        """Wait until every sleeper is running, including recreated ones, and make each Ready."""
        for name in self.names:

            def is_running(pod: str = name) -> bool:
                current = self.get_pod(pod)
                return current["status"].get("phase") == "Running" and "deletionTimestamp" not in current["metadata"]

            wait_for(f"{name} to run", is_running)
            if self.simulated:
                wait_for(f"kwok to set the Ready condition of {name}", lambda pod=name: self._has_ready_condition(pod))
            if not self.is_ready(name):
                self.set_ready(name, True)

    def _has_ready_condition(self, name: str) -> bool:
        return any(condition["type"] == "Ready" for condition in self.get_pod(name)["status"].get("conditions", ()))

    def wait_for_replacement(self, name: str, uid: str) -> None:
        """Wait until a pod with this name and another UID exists."""
        wait_for(f"{name} to be recreated", lambda: self.get_pod(name)["metadata"].get("uid", uid) != uid)

    def evict(self, name: str, uid: str | None = None, *, dry_run: bool = False) -> ApiResponse:
        return self.api.evict(self.namespace, name, uid, dry_run=dry_run)

    # -- PDBs ------------------------------------------------------------------------------------------------------

    def get_budget(self, name: str) -> Any:
        return self.api.get(f"{PDBS_PATH_TEMPLATE.format(self.namespace)}/{name}")

    def create_budget(self, name: str, labels: dict[str, str] | None = None, **spec: Any) -> ApiResponse:
        """POST a PDB for all sleepers, or for the pods with these labels."""
        body = {
            "apiVersion": "policy/v1",
            "kind": "PodDisruptionBudget",
            "metadata": {"name": name},
            "spec": {"selector": {"matchLabels": labels or LABELS}, **spec},
        }
        return self.api.send("POST", PDBS_PATH_TEMPLATE.format(self.namespace), body)

    def patch_budget(self, name: str, **spec: Any) -> None:
        self.api.patch(f"{PDBS_PATH_TEMPLATE.format(self.namespace)}/{name}", {"spec": spec})

    def wait_for_budget(self, name: str, **status: int) -> Any:
        """Wait until the controller has observed the PDB's last change and the status matches, and return the PDB."""

        def probe() -> Any | None:
            budget = self.get_budget(name)
            actual = budget["status"]
            observed = actual.get("observedGeneration") == budget["metadata"]["generation"]
            return budget if observed and all(actual.get(key) == value for key, value in status.items()) else None

        try:
            return wait_for(f"PDB {name} to have the status {status}", probe, DEADLINE)
        except AssertionError as error:
            raise AssertionError(f"{error}\n{self.get_budget(name)['status']}") from error

    def delete_budgets(self) -> None:
        for budget in self.api.get(PDBS_PATH_TEMPLATE.format(self.namespace))["items"]:
            self.api.delete(f"{PDBS_PATH_TEMPLATE.format(self.namespace)}/{budget['metadata']['name']}")


def make_sleeper_spec(*readiness_command: str, grace: int = 1) -> Any:
    """Return a pod spec with one container that sleeps and, like most programs that run as PID 1, ignores SIGTERM."""
    container: dict[str, Any] = {
        "name": "sleep",
        "image": "zookeeper:3.9",
        "imagePullPolicy": "IfNotPresent",
        "command": ["sleep", "86400"],
        "volumeMounts": [{"name": "flags", "mountPath": "/flags"}],
    }
    if readiness_command:
        container["readinessProbe"] = {
            "exec": {"command": list(readiness_command)},
            "periodSeconds": 1,
            "failureThreshold": 1,
        }
    volumes: list[dict[str, Any]] = [{"name": "flags", "emptyDir": {}}]
    return {"terminationGracePeriodSeconds": grace, "containers": [container], "volumes": volumes}
