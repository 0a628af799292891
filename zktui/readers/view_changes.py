"""Records in the debug log what discovery finds, and each change of a source, a member, a quorum or a PDB."""

from collections.abc import Iterator

from zktui.core.cache.view import ClusterView, EnsembleView
from zktui.readers.store import Store
from zktui.util.debug_log import discovery_log


async def log_view_changes(store: Store) -> None:
    """Record the store's changes until canceled."""
    previous: dict[str, str] = {}

    def log_changes() -> None:
        nonlocal previous
        current = dict(_list_facts(store.get_view()))
        for subject in {**previous, **current}:
            if previous.get(subject) != current.get(subject):
                discovery_log.debug("%s: %s", subject, current.get(subject, "removed"))
        previous = current

    async with store.subscribe() as changed:
        try:
            while True:
                await changed.wait()
                changed.clear()
                log_changes()
        finally:
            log_changes()  # a short command can end before this task is woken


def _list_facts(view: ClusterView) -> Iterator[tuple[str, str]]:
    for kind, source in view.sources.items():
        yield f"source {kind}", source.state
    for ensemble in view.ensembles:
        yield from _list_ensemble_facts(ensemble)


def _list_ensemble_facts(view: EnsembleView) -> Iterator[tuple[str, str]]:
    ensemble = view.ensemble
    quorum = view.quorum
    name = f"{ensemble.namespace}/{ensemble.name}"
    # Only the kind of each piece of evidence, because the rest can quote the container's arguments.
    evidence = ",".join(item.partition(" ")[0] for item in ensemble.evidence)
    owners = ",".join(ensemble.owner_names)
    yield f"ensemble {name}", f"{owners} container={ensemble.container} port={ensemble.client_port} by={evidence}"

    if view.config is not None:
        servers = ",".join(f"{server.myid}:{server.role}" for server in view.config.servers)
        yield f"membership {name}", f"{servers} source={view.config.source}"
    yield f"quorum {name}", f"{quorum.health} up={quorum.serving}/{quorum.voters} leader={quorum.leader or '-'}"

    for member in view.members:
        pod = member.pod
        report = member.report
        state = f"node={pod.node or '-'} phase={pod.phase} ready={pod.ready} terminating={pod.is_terminating}"
        server = f"mode={report.mode} source={report.source or '-'} tls={report.tls_only}"
        yield f"member {pod.namespace}/{pod.name} uid={pod.uid[:8]}", f"{state} {server}"

    for pdb in view.budgets:
        counts = f"allowed={pdb.disruptions_allowed} healthy={pdb.current_healthy} minimum={pdb.desired_healthy}"
        yield f"pdb {pdb.namespace}/{pdb.name}", counts
