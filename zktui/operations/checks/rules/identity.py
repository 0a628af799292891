"""Chapter 2: check each member's identity. A StatefulSet gives a pod a stable name, and ZooKeeper uses myid.

Source: "Facilitating leader election" in the Kubernetes tutorial "Running ZooKeeper" (hostname, myid, FQDN).
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator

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
from zktui.operations.checks.model import Chapter, Check, CheckEvidence, CheckResult
from zktui.operations.checks.rules.fixes import has_stable_pod_names
from zktui.util.text import format_count


def check_identity(inventory: Inventory) -> Iterable[Check]:
    yield _check_hostnames(inventory)
    yield _check_fqdns(inventory)
    yield _check_myids(inventory)
    yield _check_distinct_myids(inventory)


def _check_hostnames(inventory: Inventory) -> Check:
    def iter_evidence() -> Iterator[CheckEvidence]:
        for pod in inventory.pods:
            output = inventory.get_inspection(pod.name).get_output("hostname")
            if output.value is None:
                yield CheckEvidence(pod.name, CheckResult.UNKNOWN, output.reason)
            else:
                expected = get_text(inventory.pod_documents.get(pod.name), "spec", "hostname") or pod.name
                ordinal_note = f" (ordinal {parse_ordinal(pod.name)})" if parse_ordinal(pod.name) >= 0 else ""
                result = CheckResult.PASS if output.value == expected else CheckResult.FAIL
                if result is CheckResult.FAIL and pod.name not in inventory.pod_documents:
                    yield CheckEvidence(pod.name, CheckResult.UNKNOWN, f"hostname {output.value}; cannot read the pod")
                    continue
                mismatch = "" if result is CheckResult.PASS else f", expected {expected}"
                yield CheckEvidence(pod.name, result, f"hostname {output.value}{mismatch or ordinal_note}")

    advice = "The start script derives myid from the hostname, so a wrong hostname gives the member a wrong server ID."
    names_change = not any(has_stable_pod_names(group) for group in inventory.ensemble.parts)
    inapplicable_reason = "Deployment pods have random names, and do not derive myid from them"
    return Check(
        "identity.hostname",
        Chapter.IDENTITY,
        "Pod hostname",
        tuple(iter_evidence()),
        advice,
        manual_command="for i in 0 1 2; do kubectl exec zk-$i -- hostname; done",
        inapplicable_reason=inapplicable_reason if names_change else "",
    )


def _check_fqdns(inventory: Inventory) -> Check:
    def iter_evidence() -> Iterator[CheckEvidence]:
        for pod in inventory.pods:
            output = inventory.get_inspection(pod.name).get_output("fqdn")
            service = get_subdomain(inventory, pod)
            expected_prefix = f"{pod.name}.{service}.{pod.namespace}.svc."
            if has_dedicated_service(inventory, pod) or (
                not service and inventory.ensemble.get_owner_group(pod).controller is not None
            ):
                yield _evaluate_peer_name(inventory, pod)
            elif output.value is None:
                yield CheckEvidence(pod.name, CheckResult.UNKNOWN, output.reason)
            elif not service:
                yield CheckEvidence(pod.name, CheckResult.FAIL, f"{output.value}; the StatefulSet has no serviceName")
            else:
                result = CheckResult.PASS if output.value.startswith(expected_prefix) else CheckResult.FAIL
                message = output.value if result is CheckResult.PASS else f"{output.value}, expected {expected_prefix}…"
                yield CheckEvidence(pod.name, result, message)

    advice = (
        "Without a stable DNS name, peers cannot find a member after it moves. Set the StatefulSet's "
        "spec.serviceName to a headless Service, or create one Service for each member."
    )
    return Check(
        "identity.fqdn",
        Chapter.IDENTITY,
        "Stable DNS name",
        tuple(iter_evidence()),
        advice,
        manual_command="for i in 0 1 2; do kubectl exec zk-$i -- hostname -f; done",
    )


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
    host_by_outcome = {resolves_to(inventory, host, pod): host for host in reversed(names)}
    if True in host_by_outcome:
        return CheckEvidence(pod.name, CheckResult.PASS, f"{host_by_outcome[True]} points to the pod")
    if None in host_by_outcome:
        return CheckEvidence(
            pod.name, CheckResult.UNKNOWN, f"cannot verify that {host_by_outcome[None]} points to the pod"
        )
    return CheckEvidence(pod.name, CheckResult.FAIL, f"{names[0]} does not point to the pod")


def _check_myids(inventory: Inventory) -> Check:
    """Check each myid against the id that the configuration gives this host.

    The fallbacks are the id that the server reports, and then ordinal + 1, as in the tutorial's script.
    """

    def iter_evidence() -> Iterator[CheckEvidence]:
        for pod in inventory.pods:
            output = inventory.get_inspection(pod.name).get_output("myid")
            myid = output.value.strip() if output.value is not None else ""
            config = inventory.config.value
            expected, source = _get_expected_myid(
                pod, config if config is None or config.source != STANDALONE_SOURCE else None
            )
            if output.value is None:
                # If zoo.cfg was read, the file's location is certain.
                has_config = inventory.get_inspection(pod.name).get_output("config").value is not None
                missing = has_config and output.reason.endswith("No such file or directory")
                yield CheckEvidence(pod.name, CheckResult.FAIL if missing else CheckResult.UNKNOWN, output.reason)
            elif not myid.isdecimal():
                yield CheckEvidence(pod.name, CheckResult.FAIL, f"myid is not a number: {myid[:40]!r}")
            elif int(myid) == expected:
                yield CheckEvidence(pod.name, CheckResult.PASS, f"myid {myid} (matches {source})")
            elif expected <= 0 or (config is None and inventory.config.unanswered):
                yield CheckEvidence(pod.name, CheckResult.UNKNOWN, f"myid {myid}; the expected ID is unknown")
            else:
                yield CheckEvidence(pod.name, CheckResult.FAIL, f"myid {myid}, expected {expected} (from {source})")

    advice = "A server with a wrong myid cannot join the quorum. Make the myid file match the member's server.N line."
    return Check(
        "identity.myid",
        Chapter.IDENTITY,
        "Server ID",
        tuple(iter_evidence()),
        advice,
        manual_command=(
            'for i in 0 1 2; do echo "myid zk-$i"; kubectl exec zk-$i -- cat /var/lib/zookeeper/data/myid; done'
        ),
    )


def _get_expected_myid(pod: Pod, config: EnsembleConfig | None) -> tuple[int, str]:
    ids = config.find_ids_naming(pod) if config is not None else frozenset[int]()
    if len(ids) == 1:
        return next(iter(ids)), "the server list"
    if config is not None and pod.uid in config.server_ids:
        return config.server_ids[pod.uid], "the running server"
    return parse_ordinal(pod.name) + 1, "ordinal + 1"


def _check_distinct_myids(inventory: Inventory) -> Check:
    ids = {pod.name: inventory.get_inspection(pod.name).get_output("myid").value for pod in inventory.pods}
    read_ids = {name: value.strip() for name, value in ids.items() if value is not None}
    duplicates = sorted({v for v in read_ids.values() if list(read_ids.values()).count(v) > 1})
    if duplicates:
        details = "; ".join(f"{v}: {', '.join(n for n, w in read_ids.items() if w == v)}" for v in duplicates)
        evidence = CheckEvidence("", CheckResult.FAIL, f"duplicate myid ({details})")
    elif len(read_ids) < len(ids) or not ids:
        evidence = CheckEvidence("", CheckResult.UNKNOWN, f"myid could be read on {len(read_ids)}/{len(ids)} members")
    else:
        evidence = CheckEvidence("", CheckResult.PASS, f"{format_count(len(read_ids), 'member')}, no duplicates")
    advice = "Servers with the same myid keep disconnecting each other. Give each member its own myid."
    return Check("identity.distinct", Chapter.IDENTITY, "Server ID uniqueness", (evidence,), advice)
