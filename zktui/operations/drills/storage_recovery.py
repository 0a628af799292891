"""The recovery files of a storage drill, which are written before the deletion and include the manual steps.

Each drill has a directory `drills/ID-storage` in the state directory. It holds statefulset.json (the original manifest,
ready for kubectl), BY-HAND.txt, drill.json (for zktui), the journal, and `over` once the drill has ended.
"""

import contextlib
import itertools
import shlex
from collections.abc import Iterator
from pathlib import Path

from msgspec import Struct

from zktui.core.advice import command_hints
from zktui.core.advice.command_hints import ConnectionFlags
from zktui.core.interfaces import DEMO_CONTEXTS, ClusterContext
from zktui.core.kube.unstructured import (
    Unstructured,
    dump_json,
    get_bool,
    get_mapping,
    get_strings,
    get_text,
    parse_object,
)
from zktui.safety.journal.event import JournalKind
from zktui.safety.journal.file import JournalError, has_live_writer, read_events
from zktui.safety.model.errors import RunStartError
from zktui.util.atomic_file import sync_folder, write_atomically
from zktui.util.bounded_read import read_regular_file

MANIFEST_FILE = "statefulset.json"
INSTRUCTIONS_FILE = "BY-HAND.txt"
RECORD_FILE = "drill.json"
JOURNAL_FILE = "journal.jsonl"
FINISHED_FILE = "over"
SERVER_SET_METADATA = (
    "uid",
    "resourceVersion",
    "generation",
    "creationTimestamp",
    "deletionTimestamp",
    "deletionGracePeriodSeconds",
    "managedFields",
    "selfLink",
)


class DrillRecovery(Struct, frozen=True):
    """Everything that is needed to finish an interrupted storage drill."""

    folder: Path
    namespace: str
    name: str
    uid: str
    """The UID of the deleted StatefulSet."""
    path: str
    """The path of the test znode."""
    data: str
    container: str
    server: str
    """The API server's address, which distinguishes the drills of different clusters."""
    kubectl: tuple[str, ...]
    """The start of a kubectl command for this cluster."""
    applied: bool
    """Whether zktui managed the fields through server-side apply, and must do so again."""
    manifest: Unstructured

    @property
    def journal(self) -> Path:
        return self.folder / JOURNAL_FILE

    @property
    def is_running(self) -> bool:
        """Whether a process on this machine is running the drill."""
        return self.journal.exists() and has_live_writer(self.journal)

    @property
    def connection_flags(self) -> ConnectionFlags:
        """The flags that reach the drill's cluster, taken from `kubectl`."""
        flags = dict(itertools.pairwise(self.kubectl))
        merged = next((arg for arg in self.kubectl if arg.startswith("KUBECONFIG=")), "")
        kubeconfig = flags.get("--kubeconfig", merged.removeprefix("KUBECONFIG="))
        return ConnectionFlags(flags.get("--context", ""), kubeconfig, namespace="")

    @property
    def finish_command(self) -> str:
        """The command that finishes the drill from the shell in which zktui was started."""
        return self.format_finish_command(command_hints.get_connection_flags())

    def format_finish_command(self, flags: ConnectionFlags) -> str:
        """Return the command that finishes this drill and no other."""
        name = f"{self.namespace}/{self.name}"
        return flags.format_zktui("drill", "storage", "--finish", name, namespace=self.namespace)

    def format_manual_commands(self) -> tuple[str, ...]:
        """Return the commands that finish the drill manually, in order."""
        kubectl = shlex.join(self.kubectl)
        member = f"{self.name}-0 -c {self.container} --"
        recreate = "apply --server-side --field-manager=zktui" if self.applied else "create --save-config=false"
        return (
            f"{kubectl} get statefulset {self.name}",
            f"{kubectl} {recreate} -f {shlex.quote(str(self.folder / MANIFEST_FILE))}",
            f"{kubectl} rollout status statefulset/{self.name}",
            f"{kubectl} exec {member} zkCli.sh get {self.path}",
            f"{kubectl} exec {member} zkCli.sh delete {self.path}",
            f"touch {shlex.quote(str(self.folder / FINISHED_FILE))}",
        )


def to_manifest(document: Unstructured) -> Unstructured:
    """Return the object as it would be created, without the fields that the API server adds."""
    metadata = {k: v for k, v in get_mapping(document, "metadata").items() if k not in SERVER_SET_METADATA}
    body = {key: value for key, value in document.items() if key != "status"}
    return {"apiVersion": "apps/v1", "kind": "StatefulSet", **body, "metadata": metadata}


def write_recovery_files(recovery: DrillRecovery) -> None:
    """Write the files durably, readable only by the user. After a `RunStartError`, nothing may be deleted."""
    get, create, status, read_znode, delete_znode, touch = recovery.format_manual_commands()
    finish = recovery.format_finish_command(recovery.connection_flags)
    instructions = (
        f"zktui deleted StatefulSet {recovery.namespace}/{recovery.name} for a storage drill.\n"
        f"If the drill was interrupted, finish it with:\n  {finish}\n\nOr follow these steps.\n\n"
        f"1. Check whether the StatefulSet exists:\n  {get}\n\n"
        f"2. If it is missing, recreate it:\n  {create}\n  {status}\n\n"
        f"3. Check that the test znode contains {recovery.data!r}, then delete it:\n"
        f"  {read_znode}\n  {delete_znode}\n\n"
        f"4. Mark the drill as finished:\n  {touch}\n"
    )

    record = {
        "namespace": recovery.namespace,
        "name": recovery.name,
        "uid": recovery.uid,
        "path": recovery.path,
        "data": recovery.data,
        "container": recovery.container,
        "server": recovery.server,
        "kubectl": list(recovery.kubectl),
        "applied": recovery.applied,
    }

    texts = {
        MANIFEST_FILE: dump_json(recovery.manifest, indent=2) + "\n",
        INSTRUCTIONS_FILE: instructions,
        RECORD_FILE: dump_json(record, indent=2) + "\n",
    }
    try:
        recovery.folder.mkdir(parents=True, mode=0o700, exist_ok=True)
        for name, text in texts.items():
            write_atomically(recovery.folder / name, text.encode(errors="surrogateescape"))
        for folder in (recovery.folder, recovery.folder.parent):
            sync_folder(folder)
    except OSError as error:
        message = f"Cannot write the recovery files to {recovery.folder}: {error.strerror}."
        raise RunStartError(message, "Nothing was deleted.") from error


def mark_finished(recovery: DrillRecovery) -> None:
    """Mark the drill as finished. If the marker cannot be written, the drill is reported as unfinished again."""
    with contextlib.suppress(OSError):
        (recovery.folder / FINISHED_FILE).touch(mode=0o600)


def is_cleared(recovery: DrillRecovery) -> bool:
    """Return whether the drill's journals record that the data was verified and the test znode was deleted."""
    for path in recovery.folder.glob("*.jsonl"):
        with contextlib.suppress(JournalError):
            if any(event.kind == JournalKind.CLEARED for event in read_events(path)):
                return True
    return False


def list_unfinished_drills(state_dir: Path, context: ClusterContext) -> tuple[DrillRecovery, ...]:
    """Return this cluster's unfinished drills, oldest first. Never raises, and skips those that cannot be read."""
    return tuple(recovery for recovery in _iter_unfinished(state_dir) if _is_same_cluster(recovery, context))


def list_other_cluster_drills(state_dir: Path, context: ClusterContext) -> tuple[DrillRecovery, ...]:
    """Return the unfinished drills of other clusters, except demo clusters, which end with their process."""
    return tuple(
        recovery
        for recovery in _iter_unfinished(state_dir)
        if not _is_same_cluster(recovery, context) and recovery.connection_flags.context not in DEMO_CONTEXTS
    )


def _is_same_cluster(recovery: DrillRecovery, context: ClusterContext) -> bool:
    """Compare the context as well as the address, because tunnels can give several clusters the same address."""
    return recovery.server == context.server and recovery.connection_flags.context in ("", context.name)


def _iter_unfinished(state_dir: Path) -> Iterator[DrillRecovery]:
    for record in sorted((state_dir / "drills").glob(f"*-storage/{RECORD_FILE}")):
        recovery = _read_recovery(record.parent)
        if recovery is not None:
            yield recovery


def _read_recovery(folder: Path) -> DrillRecovery | None:
    if (folder / FINISHED_FILE).exists():
        return None
    try:
        record = parse_object(read_regular_file(folder / RECORD_FILE))
        manifest = parse_object(read_regular_file(folder / MANIFEST_FILE))
    except OSError:
        return None
    if not record or not manifest:
        return None

    fields = {key: get_text(record, key) for key in ("namespace", "name", "uid", "path", "data", "container", "server")}
    prefix = get_strings(record, "kubectl") or ("kubectl",)
    return DrillRecovery(folder, **fields, kubectl=prefix, applied=get_bool(record, "applied"), manifest=manifest)
