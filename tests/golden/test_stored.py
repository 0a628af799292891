"""Checks that what earlier releases stored is read back completely: every field, with its value."""

import dataclasses
import gzip
import json
import math
import shutil
from datetime import datetime

import pytest
from msgspec.structs import asdict, replace

from tests.golden.compare import parse_documents
from tests.golden.samples import (
    STORED,
    STORED_CLUSTER,
    V0_1,
    V0_2,
    V0_3,
    V0_4,
    V0_5,
    V0_6,
    V0_7,
    is_own_node_event,
    read_object,
    read_unfinished_drill,
)
from tests.ui.fakes import FakeWorld
from tests.unit.stored_files import RELEASED_DIR
from tests.unit.stored_files import STORED_JOURNALS_DIR as V1_JOURNALS
from zktui.cli.handlers.runs import RunsRequest, show_runs
from zktui.clients.kube.api.resources import LEASES, NODES
from zktui.clients.kube.codec.decode import encode_lease
from zktui.config.loader import read_config
from zktui.core.kube.objects import Node
from zktui.incident.from_events import convert_kube_events
from zktui.maintenance.state.journal import read_journal
from zktui.maintenance.state.journal_metadata import parse_context
from zktui.maintenance.state.lease_record import decode_record
from zktui.maintenance.state.node_annotations import (
    build_cordon_annotations,
    build_uncordon_annotations,
    get_cordon_run_id,
)
from zktui.maintenance.state.run_history import HISTORY_ANNOTATION, find_finished_since
from zktui.operations.drills.storage_recovery import is_cleared, list_unfinished_drills, write_recovery_files
from zktui.operations.rollout.partition import build_release_patch, is_held
from zktui.safety.journal.context import context_to_json
from zktui.safety.journal.file import to_json
from zktui.safety.lease.holder import OperationKind, parse_operation_kind
from zktui.safety.model.object_names import STATE_ANNOTATION
from zktui.tui.app import resolve_initial_theme
from zktui.tui.tour.panel import LessonPanel
from zktui.tui.znodes.bookmarks import NavigationHistory
from zktui.znodes.edit.backup import _encode_entry, list_backups, read_entries
from zktui.znodes.transfer.export_file import load_export
from zktui.znodes.transfer.export_format import encode_record

STATE = "state/zktui"
CONFIG = "config/zktui/config.toml"
UNDONE_EDITS = (
    "20261225-224000",
    "20261227-132650",
    "20261229-183549",
    "20261231-164728",
    "20270102-002745",
    "20270104-153649",
    "20270109-101246",
)
JOURNALS = [
    file
    for file in (*STORED.rglob("*.jsonl"), *V1_JOURNALS.glob("*.jsonl"))
    if ".report" not in file.name and file.parent.name not in ("exports", "znodes")
]
for_each_release = pytest.mark.parametrize(
    "release", [V0_1, V0_2, V0_3, V0_4, V0_5, V0_6, V0_7], ids=lambda release: release.name
)


def load(file):
    data = file.read_bytes()
    return parse_documents((gzip.decompress(data) if file.suffix == ".gz" else data).decode())


def without_key(document, name):
    if isinstance(document, dict):
        return {key: without_key(value, name) for key, value in document.items() if key != name}
    return [without_key(item, name) for item in document] if isinstance(document, list) else document


def assert_is_kept(actual, stored):
    """Check that `actual` has each stored value, except for the one option that is gone."""
    stored = without_key(stored, "cordon_ahead")
    assert restrict(actual, stored) == stored


def for_each_file(files, count):
    """Parametrize a test by files, whose count guards against a pattern that no longer matches."""
    files = sorted(files)
    assert len(files) == count
    ids = [str(file.relative_to(STORED)) if file.is_relative_to(STORED) else file.name for file in files]
    return pytest.mark.parametrize("file", files, ids=ids)


def restrict(actual, stored):
    """Return `actual` without the keys that were added after `stored` was written."""
    if isinstance(actual, dict) and isinstance(stored, dict):
        return {key: restrict(value, stored[key]) for key, value in actual.items() if key in stored}
    if isinstance(actual, list) and isinstance(stored, list) and len(actual) == len(stored):
        return list(map(restrict, actual, stored, strict=True))
    return actual


def assert_record_is_read(stored):
    """Check a Lease record against the attributes that it is read into."""
    record = decode_record(json.dumps(stored))

    def encode_pod(pod):
        return {
            "ns": pod.key.namespace,
            "pod": pod.key.name,
            "uid": pod.key.uid,
            "step": pod.step,
            "ensemble": record.ensembles.index(pod.ensemble) if pod.member else None,
            "successor": pod.successor and pod.successor.uid,
            "on": pod.successor_node,
            "newNode": pod.awaits_new_node,
            "zxid": pod.watermark and pod.watermark.zxid,
            "znodes": pod.watermark and pod.watermark.znodes,
        }

    def encode_info(info):
        return {"bootId": info.boot_id, "kernelVersion": info.kernel_version, "kubeletVersion": info.kubelet_version}

    def encode_work(work):
        return {
            "status": work.result.status,
            "bootId": work.boot_id,
            "attempts": work.attempts,
            "exitCode": work.result.exit_code,
            "outcome": work.outcome,
        }

    def encode_agent(agent):
        return {
            "namespace": agent.namespace,
            "name": agent.name,
            "containerId": agent.container_id,
            "bootId": agent.boot_id,
            "startedAt": agent.started_at,
            "exitsAfter": agent.exits_after,
        }

    def encode_pools(pools):
        return {
            "nodes": {"cutoff": pools.nodes.cutoff, "recent": sorted(pools.nodes.recent)},
            "deleted": pools.deleted,
            "taints": {pool: sorted(keys) for pool, keys in pools.taints.items()},
            "accepted": sorted(pools.accepted),
        }

    def encode_baseline(baseline):
        workloads = [
            {
                "namespace": w.namespace,
                "kind": w.kind,
                "name": w.name,
                "isReplicated": w.is_replicated,
                "ready": w.ready,
            }
            for w in baseline.workloads
        ]
        return {
            "pool": baseline.pool,
            "workloads": workloads,
            "agents": list(map(encode_agent, baseline.agents)),
            "broken": None if baseline.broken is None else list(map(encode_agent, baseline.broken)),
            "taints": None if baseline.taints is None else sorted(baseline.taints),
        }

    def encode_node(node):
        return {
            "node": node.name,
            "uid": node.uid,
            "step": node.step,
            "cordoned": node.cordoned_by_us,
            "since": node.since,
            "stopped": record.get_step(node),
            "note": node.note,
            "before": node.health and encode_info(node.health.before),
            "work": node.work and encode_work(node.work),
            "baseline": node.baseline and encode_baseline(node.baseline),
            "pods": list(map(encode_pod, node.pods)),
        }

    options = record.options
    codes = sorted(options.acknowledged)
    actual = {
        "run": record.run_id,
        "who": record.holder,
        "started": record.started,
        "status": record.status,
        "at": record.current,
        "ensembles": list(map(list, record.ensembles)),
        "nodes": list(map(encode_node, record.nodes)),
        "options": asdict(options) | {"hold": [options.hold.kind, options.hold.seconds], "acknowledged": codes},
        "work": {"exec": options.exec is not None, "until": options.until, "timeout": options.hold_timeout},
        "checks": {"pools": record.pools and encode_pools(record.pools)},
        "sent": sorted(record.evicted),
        "doing": list(record.intent or ()),
        "note": record.note,
        "part": record.part,
        "message": record.message,
        "discarded": record.discarded,
        "up": [sorted(record.up_at_start.get(ensemble, ())) for ensemble in record.ensembles],
    }
    assert_is_kept(actual, without_key(stored, "v"))


@for_each_file(JOURNALS, 165)
def test_journal(file):
    events = read_journal(file)
    assert_is_kept(list(map(to_json, events)), load(file))
    for event in events:
        if "state" in event.data:
            assert_record_is_read(event.data["state"])
        if "place" in event.data:
            assert context_to_json(parse_context(event.data)) == event.data["place"]


def find_journals(report):
    """Return the folder with the journals from which the report was made."""
    if report.parent.name == "printed":
        return report.parents[1] / f"state-{report.name}/zktui/runs"
    return V1_JOURNALS if report.parent.name == "v1" else report.parent


@for_each_file(STORED.rglob("*.report.jsonl"), 102)
def test_journal_reproduces_stored_report(file, tmp_path, capsys):
    report = file.with_name(file.name.removesuffix(".report.jsonl"))
    run = load(file)[0]["run"]
    shutil.copytree(find_journals(report), tmp_path / "runs")

    def print_report(output):
        show_runs(tmp_path, RunsRequest(run, output))
        return capsys.readouterr().out.replace("ann@laptop", "operator@workstation")  # as in the v1 report

    def mask_notes(lines):
        return [{key: None if key == "notes" else value for key, value in line.items()} for line in lines]

    stored = mask_notes(load(file))
    actual = mask_notes(parse_documents(print_report("jsonl")))
    kinds = {line["kind"] for line in stored}
    assert_is_kept([line for line in actual if line["kind"] in kinds], stored)
    assert print_report("text").splitlines()[0] == report.with_suffix(".md").read_text("utf-8").splitlines()[0]


@for_each_file(STORED.rglob("lease-*.json"), 86)
def test_lease(file):
    (stored,) = load(file)
    del stored["metadata"]["creationTimestamp"]  # The API server owns it.
    stored["spec"].setdefault("holderIdentity", "")
    lease = read_object(LEASES, file)
    assert encode_lease(lease) == stored
    assert_record_is_read(json.loads(lease.annotations[STATE_ANNOTATION]))
    kinds = {
        "lease-drill": OperationKind.DRILL,
        "lease-restart": OperationKind.RESTART,
        "lease-rollout": OperationKind.ROLLOUT,
    }
    assert parse_operation_kind(lease.holder) is kinds.get(file.stem)


@pytest.mark.parametrize("release", [V0_3, V0_4, V0_5, V0_6, V0_7], ids=lambda release: release.name)
def test_lease_history(release):
    lease = read_object(LEASES, release / "cluster/lease-checks-killed.json")
    stored = json.loads(lease.annotations[HISTORY_ANNOTATION])
    finished = {uid: entry["run"] for entry in stored for uid in entry["nodes"]}
    assert finished and find_finished_since(lease, stored[0]["run"]) == finished


@pytest.mark.parametrize(
    ("file", "run", "keep_node"),
    [
        ("4ae89d2/cluster/node-cordoned.json", "20261225-224025-eac9", True),
        ("0.2.0/cluster/node-cordoned.json", "20261227-132002-1f8f", True),
        ("0.2.0/cluster/node-exec-killed.json", "20261227-132100-d875", False),
        ("0.2.0/cluster/node-exec-failed.json", "20261227-132155-fc00", False),
        ("0.3.0/cluster/node-cordoned.json", "20261229-183103-2d55", True),
        ("0.3.0/cluster/node-exec-killed.json", "20261229-183147-4bdf", True),
        ("0.3.0/cluster/node-exec-failed.json", "20261229-183226-2c21", False),
        ("0.3.0/cluster/node-checks-killed.json", "20261229-183326-8602", True),
        ("0.4.0/cluster/node-cordoned.json", "20261231-164249-fa0b", True),
        ("0.4.0/cluster/node-exec-killed.json", "20261231-164324-ce0d", True),
        ("0.4.0/cluster/node-exec-failed.json", "20261231-164354-71a1", False),
        ("0.4.0/cluster/node-checks-killed.json", "20261231-164447-b321", True),
        ("0.5.0/cluster/node-cordoned.json", "20270102-002027-0950", True),
        ("0.5.0/cluster/node-exec-killed.json", "20270102-002106-b34a", True),
        ("0.5.0/cluster/node-exec-failed.json", "20270102-002144-195e", False),
        ("0.5.0/cluster/node-checks-killed.json", "20270102-002250-8315", True),
        ("0.5.0/cluster/node-agents-killed.json", "20270102-002329-d645", True),
        ("0.5.0/cluster/node-batch-killed.json", "20270102-002430-4167", False),
        ("0.5.0/cluster/node-replace-killed.json", "20270102-002809-edb3", False),
        ("0.6.0/cluster/node-cordoned.json", "20270104-153106-ec06", True),
        ("0.6.0/cluster/node-exec-killed.json", "20270104-153136-ade5", True),
        ("0.6.0/cluster/node-exec-failed.json", "20270104-153203-4e76", False),
        ("0.6.0/cluster/node-checks-killed.json", "20270104-153250-dd16", True),
        ("0.6.0/cluster/node-agents-killed.json", "20270104-153320-0118", True),
        ("0.6.0/cluster/node-batch-killed.json", "20270104-153411-7e65", False),
        ("0.6.0/cluster/node-replace-killed.json", "20270104-153700-cc17", False),
        ("0.7.0/cluster/node-cordoned.json", "20270109-100551-bfbe", True),
        ("0.7.0/cluster/node-exec-killed.json", "20270109-100624-11f3", True),
        ("0.7.0/cluster/node-exec-failed.json", "20270109-100653-8e38", False),
        ("0.7.0/cluster/node-checks-killed.json", "20270109-100746-1c3e", True),
        ("0.7.0/cluster/node-agents-killed.json", "20270109-100818-20dc", True),
        ("0.7.0/cluster/node-batch-killed.json", "20270109-100913-1ceb", False),
        ("0.7.0/cluster/node-new-node-killed.json", "20270109-101302-2a1a", True),
        ("0.7.0/cluster/node-replace-killed.json", "20270109-101330-cc37", False),
    ],
)
def test_cordoned_node(file, run, keep_node):
    node = read_object(NODES, STORED / file)
    assert get_cordon_run_id(node) == run
    assert build_uncordon_annotations(node) == dict.fromkeys(node.annotations)
    annotations = build_cordon_annotations(Node(node.name, node.uid), run, keep_node=keep_node)
    assert annotations == node.annotations


@for_each_release
def test_statefulset_in_rollout(release):
    (statefulset,) = load(release / "cluster/statefulset-in-rollout.json")
    assert is_held(statefulset)
    patch = build_release_patch(statefulset)
    assert patch["metadata"]["annotations"] == {"zktui/partition": None}
    assert patch["spec"]["updateStrategy"]["rollingUpdate"] is None


@for_each_release
def test_events(release):
    (events,) = load(release / "cluster/events.json")
    stored = [event for event in events["items"] if is_own_node_event(event)]
    nodes = {event["involvedObject"]["name"] for event in stored}
    assert stored
    for event, entry in zip(stored, convert_kube_events(stored, (), nodes, 0, math.inf), strict=True):
        assert entry.kind == event["reason"]
        assert entry.timestamp == datetime.fromisoformat(event["firstTimestamp"]).timestamp()
        assert entry.text.endswith(event["message"])


@for_each_release
def test_storage_drill(release, tmp_path):
    drill = read_unfinished_drill(release)
    write_recovery_files(replace(drill, folder=tmp_path))
    for name in ("drill.json", "statefulset.json"):
        assert load(tmp_path / name) == load(drill.folder / name)
    assert not is_cleared(drill)
    assert is_cleared(replace(drill, folder=release / STATE / "drills" / drill.folder.name))
    assert list_unfinished_drills(release / STATE, STORED_CLUSTER) == ()


@for_each_file([*RELEASED_DIR.glob("exports/*"), *STORED.glob("*/exports/*")], 9)
def test_znode_export(file):
    _header, *stored, _end = load(file)
    with load_export(str(file)) as records:
        assert [encode_record(records.get(row["path"])) for row in stored] == stored


@for_each_file([*RELEASED_DIR.glob("znodes/*.jsonl"), *STORED.rglob("znodes/*.jsonl")], 52)
def test_znode_undo_file(file):
    header, *rows = load(file)
    (backup,) = (backup for backup in list_backups(file.parents[1]) if backup.file == file)
    assert (backup.ensemble_id, backup.description) == (header["place"], header["what"])
    assert backup.created_at == header["at"]
    assert backup.undone == (file.stem in UNDONE_EDITS)
    entries = list(read_entries(backup))
    assert list(map(_encode_entry, entries)) == [row for row in rows if "do" in row]
    assert [[entry.path, entry.revision] for entry in entries] == [mark for row in rows for mark in row.get("made", ())]


@for_each_release
def test_configuration(release):
    config = read_config(release / CONFIG)
    assert (config.warnings, config.keys) == ((), (("ctrl+d", "pagedown"), ("f2", "m")))
    screen = config.screen
    assert (screen.theme, screen.time_zone, screen.reduced_motion) == ("zktui-contrast", "Europe/Berlin", True)
    assert screen.columns == ("node", "ready", "zxid", "lag", "conns", "lat", "rst", "age", "id")
    assert [(context.name, context.read_only, context.confirm, context.banner) for context in config.contexts] == [
        ("prod-*", False, True, "red"),
        ("customer-?", True, False, ""),
    ]

    def flatten(rule):
        override = rule.override
        settings = (override.zookeeper, override.container, override.client_port, override.ensemble)
        return (rule.names, rule.namespace, rule.context, *(setting and setting.value for setting in settings))

    assert list(map(flatten, config.rules)) == [
        (("statefulset/coordination",), "kafka", "prod-*", True, "server", 2281, None),
        (("deployment/zk1", "deployment/zk2", "deployment/zk3"), "*", "*", None, None, None, "zk"),
        (("mock-*",), "*", "*", False, None, None, None),
    ]


@pytest.mark.parametrize(
    ("release", "bookmark", "lesson"),
    [
        (V0_1, "/aaa", 2),
        (V0_2, "/app", 3),
        (V0_3, "/app", 1),
        (V0_4, "/app", 1),
        (V0_5, "/app", 1),
        (V0_6, "/app", 1),
        (V0_7, "/app", 1),
    ],
    ids=[V0_1.name, V0_2.name, V0_3.name, V0_4.name, V0_5.name, V0_6.name, V0_7.name],
)
async def test_bookmarks_theme_and_lesson(release, bookmark, lesson, tmp_path):
    folder = shutil.copytree(release / STATE, tmp_path / "zktui")
    bookmarks = NavigationHistory(folder, f"{STORED_CLUSTER.name} {STORED_CLUSTER.server}")
    bookmarks.set_ensemble("default/zk")
    assert bookmarks.suggestions == (bookmark,)
    session = dataclasses.replace(FakeWorld().make_session(folder), config=read_config(release / CONFIG))
    assert resolve_initial_theme(session.settings, session.config, ("nord", "zktui-contrast")) == "nord"
    assert LessonPanel(session, None)._lesson_index == lesson
