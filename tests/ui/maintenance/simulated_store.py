"""Shows a simulated cluster to the UI."""

from msgspec.structs import replace

from zktui.core.interfaces.deltas import ConfigUpdate, PollResult, Reset, SourceKind


def sync_store(store, harness):
    """Apply the simulated cluster's current state to the store, as the watches would."""
    world = harness.world
    now = harness.clock.now()
    key = world.get_ensemble().key
    pods = world.list_members()
    reports = tuple(replace(world.get_report(pod), at=now) for pod in pods)
    store.apply(
        (
            Reset(SourceKind.NODES, tuple(world.to_api_node(node) for node in world.nodes.values()), now),
            Reset(SourceKind.PODS, tuple(world.to_api_pod(pod) for pod in pods), now),
            Reset(SourceKind.STATEFULSETS, (world.get_statefulset(),), now),
            Reset(SourceKind.BUDGETS, (world.get_budget(),), now),
            ConfigUpdate(key, world.get_config(), "", now),
            PollResult(key, reports, now),
        )
    )
