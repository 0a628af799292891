"""An ensemble that a test may break, beside the one that all tests share."""

import json
import shutil
from contextlib import contextmanager

from tests.e2e.volumes import make_volume
from tests.scenarios.extra_ensembles import run_kubectl
from tests.scenarios.waits import wait_for_member_names


@contextmanager
def own_namespace(cluster, namespace, folder):
    """Provide a function that deploys up to three members, and returns the node of the first."""
    disks = cluster.backend.folder / "disks"
    volumes = [make_volume(disks, namespace, f"datadir-zk-{n}") for n in range(3)]
    path = folder / "volumes.json"
    path.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": volumes}))
    run_kubectl(cluster, "create", "namespace", namespace)
    run_kubectl(cluster, "apply", "-f", str(path))

    def deploy_members(count, *options):
        result = cluster.zktui("-n", namespace, "deploy", "--members", str(count), "--yes", *options)
        assert result.code == 0, result
        if count > 1:
            wait_for_member_names(cluster, namespace)
        return run_kubectl(cluster, "-n", namespace, "get", "pod", "zk-0", "-o", "jsonpath={.spec.nodeName}")

    yield deploy_members
    run_kubectl(cluster, "delete", "namespace", namespace, "--grace-period=1")
    run_kubectl(cluster, "delete", "-f", str(path))
    shutil.rmtree(disks / namespace)  # The runtime leaves a mount point there that only root can write to.
