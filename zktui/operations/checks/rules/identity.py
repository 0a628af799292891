"""Chapter 2: who each member is. A StatefulSet gives a pod its name for good; ZooKeeper knows a server by myid.

Source: Kubernetes' tutorial "Running ZooKeeper", "Facilitating leader election" (hostname, myid, FQDN).
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from zktui.core.kube.objects import Pod
from zktui.core.kube.unstructured import get_text
from zktui.core.zookeeper.types import EnsembleConfig, parse_ordinal
from zktui.operations.checks.inventory.model import STANDALONE, Inventory
from zktui.operations.checks.inventory.peer_dns import hosts_of, is_address, leads_to, named_singly, subdomain
from zktui.operations.checks.model import Chapter, Check, Evidence, Result
from zktui.operations.checks.rules.fixes import names_last
from zktui.util.text import format_count


def identity(inventory: Inventory) -> Iterable[Check]:
    yield _hostnames(inventory)
    yield _full_names(inventory)
    yield _ids(inventory)
    yield _distinct(inventory)


def _hostnames(inventory: Inventory) -> Check:
    def seen() -> Iterator[Evidence]:
        for pod in inventory.pods:
            told = inventory.in_pod(pod.name).output("hostname")
            if told.value is None:
                yield Evidence(pod.name, Result.UNKNOWN, told.why)
            else:
                wanted = get_text(inventory.pod_documents.get(pod.name), "spec", "hostname") or pod.name
                number = f", its ordinal {parse_ordinal(pod.name)}" if parse_ordinal(pod.name) >= 0 else ""
                result = Result.PASS if told.value == wanted else Result.FAIL
                yield Evidence(pod.name, result, f"its host name is {told.value}{number}")

    advice = "The start script makes myid of the host name: another name makes it another server."
    passing = not any(names_last(crew) for crew in inventory.ensemble.parts)
    return Check(
        "identity.hostname",
        Chapter.IDENTITY,
        "Host name is the pod's",
        tuple(seen()),
        advice,
        by_hand="for i in 0 1 2; do kubectl exec zk-$i -- hostname; done",
        inapplicable="the pods of a Deployment have other names each time, and their ids from elsewhere" * passing,
    )


def _full_names(inventory: Inventory) -> Check:
    def seen() -> Iterator[Evidence]:
        for pod in inventory.pods:
            told = inventory.in_pod(pod.name).output("fqdn")
            service = subdomain(inventory, pod)
            start = f"{pod.name}.{service}.{pod.namespace}.svc."
            if named_singly(inventory, pod) or (
                not service and inventory.ensemble.get_owner_group(pod).controller is not None
            ):
                yield _by_its_line(inventory, pod)
            elif told.value is None:
                yield Evidence(pod.name, Result.UNKNOWN, told.why)
            elif not service:
                yield Evidence(pod.name, Result.FAIL, f"{told.value}: the StatefulSet names no service")
            else:
                result = Result.PASS if told.value.startswith(start) else Result.FAIL
                yield Evidence(pod.name, result, told.value if result is Result.PASS else f"{told.value}, not {start}…")

    advice = (
        "A pod has a name of its own in DNS only through the headless service that its StatefulSet names in "
        "spec.serviceName, or through a service that leads to it alone; without one its peers can't find it after a "
        "move."
    )
    return Check(
        "identity.fqdn",
        Chapter.IDENTITY,
        "Each has a name in DNS",
        tuple(seen()),
        advice,
        by_hand="for i in 0 1 2; do kubectl exec zk-$i -- hostname -f; done",
    )


def _by_its_line(inventory: Inventory, pod: Pod) -> Evidence:
    """What the others call it, where its own host name is nobody's business."""
    hosts = hosts_of(inventory, pod)
    names = [host for host in hosts if not is_address(host)]
    if not hosts:
        return Evidence(pod.name, Result.UNKNOWN, "the name its peers use for it was not reported")
    if not names:
        return Evidence(pod.name, Result.FAIL, f"its peers know {hosts[0]} alone, which another pod does not have")
    found = {leads_to(inventory, host, pod): host for host in reversed(names)}
    if True in found:
        return Evidence(pod.name, Result.PASS, f"{found[True]} leads to it")
    if None in found:
        return Evidence(pod.name, Result.UNKNOWN, f"whether {found[None]} leads to it can't be checked from here")
    return Evidence(pod.name, Result.FAIL, f"{names[0]} does not lead to it")


def _ids(inventory: Inventory) -> Check:
    """myid = what the configuration says of this host; failing that, what the server runs by, or ordinal + 1 as the
    tutorial's script makes it."""

    def seen() -> Iterator[Evidence]:
        for pod in inventory.pods:
            told = inventory.in_pod(pod.name).output("myid")
            number = told.value.strip() if told.value is not None else ""
            config = inventory.config.value
            wanted, source = _expected(pod, config if config is None or config.source != STANDALONE else None)
            if told.value is None:
                # zoo.cfg itself says where the file has to be.
                named = inventory.in_pod(pod.name).output("config").value is not None
                missing = named and told.why.endswith("No such file or directory")
                yield Evidence(pod.name, Result.FAIL if missing else Result.UNKNOWN, told.why)
            elif not number.isdecimal():
                yield Evidence(pod.name, Result.FAIL, f"myid holds {number[:40]!r}, which is no number")
            elif int(number) == wanted:
                yield Evidence(pod.name, Result.PASS, f"myid {number}, {source}")
            elif wanted <= 0:
                yield Evidence(pod.name, Result.UNKNOWN, f"myid {number}; the expected one was not reported")
            else:
                yield Evidence(pod.name, Result.FAIL, f"myid {number}, but {wanted} {source}")

    advice = "A server with another's myid, or one that no line of the configuration names, never joins the quorum."
    return Check(
        "identity.myid",
        Chapter.IDENTITY,
        "myid is what the ensemble expects",
        tuple(seen()),
        advice,
        by_hand='for i in 0 1 2; do echo "myid zk-$i"; kubectl exec zk-$i -- cat /var/lib/zookeeper/data/myid; done',
    )


def _expected(pod: Pod, config: EnsembleConfig | None) -> tuple[int, str]:
    named = config.find_ids_naming(pod) if config is not None else frozenset[int]()
    if len(named) == 1:
        return next(iter(named)), "as the configuration says"
    if config is not None and pod.uid in config.server_ids:
        return config.server_ids[pod.uid], "as its server says"
    return parse_ordinal(pod.name) + 1, "its ordinal and one"


def _distinct(inventory: Inventory) -> Check:
    ids = {pod.name: inventory.in_pod(pod.name).output("myid").value for pod in inventory.pods}
    told = {name: value.strip() for name, value in ids.items() if value is not None}
    doubled = sorted({v for v in told.values() if list(told.values()).count(v) > 1})
    if doubled:
        whose = "; ".join(f"{v}: {', '.join(n for n, w in told.items() if w == v)}" for v in doubled)
        found = Evidence("", Result.FAIL, f"the same myid twice ({whose})")
    elif len(told) < len(ids) or not ids:
        found = Evidence("", Result.UNKNOWN, f"read of {len(told)} of {len(ids)} members")
    else:
        found = Evidence("", Result.PASS, f"{format_count(len(told), 'member')}, {format_count(len(told), 'number')}")
    advice = "Two servers of one number break each other's connections: the ensemble flaps."
    return Check("identity.distinct", Chapter.IDENTITY, "No two members share a number", (found,), advice)
