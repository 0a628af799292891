"""Gives a seed's nodes their labels, makes the changes that come after the pods, and undoes them."""

from tests.scenarios.api import RawApiClient
from tests.scenarios.nodes import ZONE_LABEL
from tests.seeds.machines import NODES_PATH
from tests.seeds.spec import POOL_LABELS, Autoscaler, LateChange, SeedSpec

KARPENTER_LABELS = {"karpenter.sh/nodepool": "default"}
TAINT_KEYS = {LateChange.TAINT: "example.com/dedicated", LateChange.DISRUPTION: "karpenter.sh/disrupted"}


def make_node_labels(spec: SeedSpec, zone: str) -> dict[str, str]:
    labels = {**POOL_LABELS, ZONE_LABEL: zone}
    if spec.autoscaler is Autoscaler.KARPENTER:
        labels.update(KARPENTER_LABELS)
    return labels


def label_nodes(api: RawApiClient, spec: SeedSpec) -> None:
    for node, zone in spec.zones.items():
        api.patch(f"{NODES_PATH}/{node}", {"metadata": {"labels": make_node_labels(spec, zone)}})


def make_late_changes(api: RawApiClient, spec: SeedSpec) -> None:
    for node, change in spec.late_changes.items():
        match change:
            case LateChange.CORDON:
                patch = {"spec": {"unschedulable": True}}
            case LateChange.LABEL:
                patch = {"metadata": {"labels": dict.fromkeys(POOL_LABELS)}}
            case LateChange.TAINT | LateChange.DISRUPTION:
                patch = {"spec": {"taints": [{"key": TAINT_KEYS[change], "effect": "NoSchedule"}]}}
        api.patch(f"{NODES_PATH}/{node}", patch)


def undo_late_changes(api: RawApiClient) -> None:
    """Restore the pool label and remove the seed's taints. Cordons are left to `clear_leftovers`."""
    for node in api.get(NODES_PATH)["items"]:
        patch = {"metadata": {"labels": POOL_LABELS}}
        taints = node["spec"].get("taints", [])
        kept = [taint for taint in taints if taint["key"] not in TAINT_KEYS.values()]
        if kept != taints:
            patch["spec"] = {"taints": kept or None}
        api.patch(f"{NODES_PATH}/{node['metadata']['name']}", patch)
