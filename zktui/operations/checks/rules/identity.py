"""Chapter 2: check each member's identity. A StatefulSet gives a pod a stable name, and ZooKeeper uses myid.

Source: "Facilitating leader election" in the Kubernetes tutorial "Running ZooKeeper" (hostname, myid, FQDN).
"""

from collections.abc import Iterable

from zktui.core.kube.objects import Pod
from zktui.core.kube.unstructured import get_text
from zktui.core.zookeeper.server_address import is_ip_address
from zktui.core.zookeeper.types import EnsembleConfig, parse_ordinal
from zktui.operations.checks.inventory.model import STANDALONE_SOURCE, Inventory
from zktui.operations.checks.inventory.peer_dns import (
    get_subdomain,
    has_dedicated_service,
    list_server_hosts,
    resolves_to,
)
from zktui.operations.checks.model import WHOLE_ENSEMBLE, Chapter, Check, CheckEvidence, CheckResult
from zktui.operations.checks.rules.fixes import has_stable_pod_names
from zktui.util.text import format_count


def check_identity(inventory: Inventory) -> Iterable[Check]:
    yield _check_hostnames(inventory)
    yield _check_fqdns(inventory)
    yield _check_myids(inventory)
    yield _check_distinct_myids(inventory)


def _check_hostnames(inventory: Inventory) -> Check:
    advice = "The start script derives myid from the hostname, so a wrong hostname gives the member a wrong server ID."
    names_change = not any(has_stable_pod_names(group) for group in inventory.ensemble.parts)
    inapplicable_reason = "Deployment pods have random names, and do not derive myid from them"
    return Check(
        code="identity.hostname",
        chapter=Chapter.IDENTITY,
        title="Pod hostname",
        evidence=tuple(_evaluate_hostname(inventory, pod) for pod in inventory.pods),
        advice=advice,
        manual_command="for i in 0 1 2; do kubectl exec zk-$i -- hostname; done",
        inapplicable_reason=inapplicable_reason if names_change else "",
    )


def _evaluate_hostname(inventory: Inventory, pod: Pod) -> CheckEvidence:
    output = inventory.get_inspection(pod.name).get_output("hostname")
    if output.value is None:
        return CheckEvidence(pod.name, CheckResult.UNKNOWN, output.reason)

    expected = get_text(inventory.pod_documents.get(pod.name), "spec", "hostname") or pod.name
    if output.value == expected:
        ordinal = parse_ordinal(pod.name)
        ordinal_note = f" (ordinal {ordinal})" if ordinal >= 0 else ""
        return CheckEvidence(pod.name, CheckResult.PASS, f"hostname {output.value}{ordinal_note}")
    if pod.name not in inventory.pod_documents:
        return CheckEvidence(pod.name, CheckResult.UNKNOWN, f"hostname {output.value}; cannot read the pod")
    return CheckEvidence(pod.name, CheckResult.FAIL, f"hostname {output.value}, expected {expected}")


def _check_fqdns(inventory: Inventory) -> Check:
    advice = (
        "Without a stable DNS name, peers cannot find a member after it moves. Set the StatefulSet's "
        "spec.serviceName to a headless Service, or create one Service for each member."
    )
    return Check(
        code="identity.fqdn",
        chapter=Chapter.IDENTITY,
        title="Stable DNS name",
        evidence=tuple(_evaluate_fqdn(inventory, pod) for pod in inventory.pods),
        advice=advice,
        manual_command="for i in 0 1 2; do kubectl exec zk-$i -- hostname -f; done",
    )


def _evaluate_fqdn(inventory: Inventory, pod: Pod) -> CheckEvidence:
    service = get_subdomain(inventory, pod)
    is_in_statefulset = inventory.ensemble.get_owner_group(pod).controller is None
    if has_dedicated_service(inventory, pod) or (not service and not is_in_statefulset):
        return _evaluate_peer_name(inventory, pod)

    output = inventory.get_inspection(pod.name).get_output("fqdn")
    if output.value is None:
        return CheckEvidence(pod.name, CheckResult.UNKNOWN, output.reason)
    if not service:
        return CheckEvidence(pod.name, CheckResult.FAIL, f"{output.value}; the StatefulSet has no serviceName")

    expected_prefix = f"{pod.name}.{service}.{pod.namespace}.svc."
    if not output.value.startswith(expected_prefix):
        return CheckEvidence(pod.name, CheckResult.FAIL, f"{output.value}, expected {expected_prefix}…")
    return CheckEvidence(pod.name, CheckResult.PASS, output.value)


def _evaluate_peer_name(inventory: Inventory, pod: Pod) -> CheckEvidence:
    """Evaluate the name in the pod's server line, for a pod whose own host name is irrelevant to its peers."""
    hosts = list_server_hosts(inventory, pod)
    names = [host for host in hosts if not is_ip_address(host)]
    if not hosts:
        return CheckEvidence(pod.name, CheckResult.UNKNOWN, "the member's name in the server list is unknown")
    if not names:
        return CheckEvidence(
            pod.name, CheckResult.FAIL, f"peers use the IP address {hosts[0]}, which a replacement pod will not have"
        )

    unverified: list[str] = []
    for name in names:
        points_to_pod = resolves_to(inventory, name, pod)
        if points_to_pod:
            return CheckEvidence(pod.name, CheckResult.PASS, f"{name} points to the pod")
        if points_to_pod is None:
            unverified.append(name)
    if unverified:
        return CheckEvidence(pod.name, CheckResult.UNKNOWN, f"cannot verify that {unverified[0]} points to the pod")
    return CheckEvidence(pod.name, CheckResult.FAIL, f"{names[0]} does not point to the pod")


def _check_myids(inventory: Inventory) -> Check:
    """Check each myid against the id that the configuration gives this host.

    The fallbacks are the id that the server reports, and then ordinal + 1, as in the tutorial's script.
    """
    advice = "A server with a wrong myid cannot join the quorum. Make the myid file match the member's server.N line."
    return Check(
        code="identity.myid",
        chapter=Chapter.IDENTITY,
        title="Server ID",
        evidence=tuple(_evaluate_myid(inventory, pod) for pod in inventory.pods),
        advice=advice,
        manual_command=(
            'for i in 0 1 2; do echo "myid zk-$i"; kubectl exec zk-$i -- cat /var/lib/zookeeper/data/myid; done'
        ),
    )


def _evaluate_myid(inventory: Inventory, pod: Pod) -> CheckEvidence:
    inspection = inventory.get_inspection(pod.name)
    output = inspection.get_output("myid")
    if output.value is None:
        # If zoo.cfg was read, the file's location is certain.
        has_config = inspection.get_output("config").value is not None
        is_missing = has_config and output.reason.endswith("No such file or directory")
        return CheckEvidence(pod.name, CheckResult.FAIL if is_missing else CheckResult.UNKNOWN, output.reason)

    myid = output.value.strip()
    if not myid.isdecimal():
        return CheckEvidence(pod.name, CheckResult.FAIL, f"myid is not a number: {myid[:40]!r}")

    config = inventory.config.value
    expected, source = _get_expected_myid(pod, config)
    if int(myid) == expected:
        return CheckEvidence(pod.name, CheckResult.PASS, f"myid {myid} (matches {source})")
    if expected <= 0 or (config is None and inventory.config.unanswered):
        return CheckEvidence(pod.name, CheckResult.UNKNOWN, f"myid {myid}; the expected ID is unknown")
    return CheckEvidence(pod.name, CheckResult.FAIL, f"myid {myid}, expected {expected} (from {source})")


def _get_expected_myid(pod: Pod, config: EnsembleConfig | None) -> tuple[int, str]:
    """Return the id that the pod should have, and where it comes from."""
    if config is not None and config.source != STANDALONE_SOURCE:
        ids = config.find_ids_naming(pod)
        if len(ids) == 1:
            return next(iter(ids)), "the server list"
        if pod.uid in config.server_ids:
            return config.server_ids[pod.uid], "the running server"
    return parse_ordinal(pod.name) + 1, "ordinal + 1"


def _check_distinct_myids(inventory: Inventory) -> Check:
    pods_by_myid: dict[str, list[str]] = {}
    for pod in inventory.pods:
        myid = inventory.get_inspection(pod.name).get_output("myid").value
        if myid is not None:
            pods_by_myid.setdefault(myid.strip(), []).append(pod.name)

    duplicates = [f"{myid}: {', '.join(pods)}" for myid, pods in sorted(pods_by_myid.items()) if len(pods) > 1]
    total = len(inventory.pods)
    if duplicates:
        evidence = CheckEvidence(WHOLE_ENSEMBLE, CheckResult.FAIL, f"duplicate myid ({'; '.join(duplicates)})")
    elif len(pods_by_myid) < total or total == 0:
        evidence = CheckEvidence(
            WHOLE_ENSEMBLE, CheckResult.UNKNOWN, f"myid could be read on {len(pods_by_myid)}/{total} members"
        )
    else:
        evidence = CheckEvidence(WHOLE_ENSEMBLE, CheckResult.PASS, f"{format_count(total, 'member')}, no duplicates")

    advice = "Servers with the same myid keep disconnecting each other. Give each member its own myid."
    return Check(
        code="identity.distinct",
        chapter=Chapter.IDENTITY,
        title="Server ID uniqueness",
        evidence=(evidence,),
        advice=advice,
    )
