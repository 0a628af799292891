"""Converts the Lease records and journals of earlier formats to the current ones, as they are loaded.

No other module knows an earlier format. Keys and codes are spelled out here, so that they do not follow a rename in the
code. The files in tests/golden/stored are the tests.
"""

from collections.abc import Mapping, Sequence
from typing import Any

from zktui.core.kube.pod_labels import infer_template_labels
from zktui.core.kube.unstructured import get_float, get_items, get_strings
from zktui.core.zookeeper.quorum_verifier import majority_size
from zktui.core.zookeeper.types import EVIDENCE_MAX_AGE
from zktui.maintenance.state.inferred_outcome import infer_outcome
from zktui.safety.journal.event import JournalEvent, JournalKind, JsonValue
from zktui.safety.journal.file import JOURNAL_VERSION
from zktui.safety.lease.run_header import RECORD_VERSION
from zktui.util.structs import replace


def upgrade_record(record: dict[str, Any]) -> dict[str, Any]:
    """Return a decoded record in the current format. A malformed one raises what indexing it raises."""
    if record["v"] == RECORD_VERSION:
        return record

    # Versions 1 to 4 have one shape. The number only told which releases could resume the run.
    upgraded = {key: value for key, value in record.items() if key not in ("work", "evictsUnbound")}
    upgraded["v"] = RECORD_VERSION
    upgraded["options"] = _merge_options(record)
    upgraded["checks"] = {"pools": record.get("checks", {}).get("pools")}
    upgraded["uncordoning"] = _list_early_cordons(record)
    upgraded["crews"] = [list(map(_drop_node_labels, groups)) for groups in record.get("crews", ())]
    return upgraded


def _merge_options(record: Mapping[str, Any]) -> dict[str, Any]:
    """Return the options as one object. They were split over `options`, `work` and `checks`."""
    options: dict[str, Any] = _upgrade_options(record["options"])
    checks = record.get("checks", {})
    if "off" in checks:
        options["no_wait_for"] = checks["off"]
    if "timeout" in checks:
        options["hold_timeout"] = checks["timeout"]
    if "work" in record:
        work = record["work"]
        options.update(exec=work["exec"], until=work["until"], hold_timeout=work["timeout"])

    # In 0.6.0, this code only let a run wait for room. It must not allow the eviction that it allows now.
    if "acknowledged" in options and not record.get("evictsUnbound"):
        options["acknowledged"] = [code for code in options["acknowledged"] if code != "two-waiting"]
    return options


def _upgrade_options(options: Mapping[str, JsonValue]) -> dict[str, JsonValue]:
    """Drop an option that is gone, and infer --yes from the two acknowledgments that it always implied."""
    upgraded = {key: value for key, value in options.items() if key != "cordon_ahead"}
    if {"elections", "budget-never"}.issubset(get_strings(options, "acknowledged")):
        upgraded["yes"] = True
    return upgraded


def _list_early_cordons(record: Mapping[str, Any]) -> list[str]:
    """Return the nodes that a release up to 0.5.0 cordoned, or was about to cordon, before their turn."""
    names: list[str] = []
    for node in record["nodes"][record["at"] + 1 :]:
        is_cordoned = node.get("cordoned") or record.get("doing") == ["cordon", node["node"]]
        was_drained = "before" in node or "work" in node
        if is_cordoned and node["step"] in ("pending", "acquire") and not was_drained:
            names.append(node["node"])
    return names


def _drop_node_labels(group: Mapping[str, Any]) -> dict[str, Any]:
    """Drop the zone and region that a pod got from its node, because its replacement can have others."""
    return {**group, "labels": infer_template_labels(group["labels"])}


def upgrade_journal(events: Sequence[JournalEvent], earlier: Sequence[JournalEvent] = ()) -> tuple[JournalEvent, ...]:
    """Return the events of one journal file in the current format. `earlier` has those of the run's previous files."""
    if not events or events[0].version == JOURNAL_VERSION:
        return tuple(events)

    # Version 1 has no number, and its later releases added keys.
    upgraded = list(map(_upgrade_event, events))
    _complete_outcomes(upgraded, earlier)
    _add_last_poll(upgraded)
    return tuple(upgraded)


def _upgrade_event(event: JournalEvent) -> JournalEvent:
    data = event.data
    if event.code in ("protection", "awaiting-node"):
        return replace(event, is_routine=True)
    if event.kind is JournalKind.PLAN and isinstance(options := data.get("options"), dict):
        return replace(event, data={**data, "options": _upgrade_options(options)})
    if event.kind is JournalKind.QUORUM and "enough" not in data:
        has_majority = get_float(data, "serving") >= majority_size(int(get_float(data, "voters")))
        return replace(event, data={**data, "enough": has_majority})
    return event


def _complete_outcomes(events: list[JournalEvent], earlier: Sequence[JournalEvent]) -> None:
    """Add what an outcome lacks, from the run's last state. The first releases recorded at most the cordoned nodes."""
    inferred = infer_outcome([*earlier, *events])
    for index, event in enumerate(events):
        if event.is_outcome or event.kind in (JournalKind.DONE, JournalKind.FAILED):
            defaults: dict[str, JsonValue] = {
                "cordoned": [*inferred.cordoned],
                "finished": [*inferred.finished],
                "remaining": [*inferred.remaining],
                "resumable": inferred.is_resumable and event.kind is not JournalKind.DONE,
            }
            events[index] = replace(event, data={**defaults, **event.data})


def _add_last_poll(events: list[JournalEvent]) -> None:
    """Derive the last poll if none is recorded. A run renews its Lease only right after one."""
    if any("polled" in event.data for event in events):
        return
    last_indexes = {event.kind: index for index, event in enumerate(events)}
    if JournalKind.QUORUM not in last_indexes or JournalKind.RENEW not in last_indexes:
        return

    quorum = events[last_indexes[JournalKind.QUORUM]]
    renewal = events[last_indexes[JournalKind.RENEW]]
    match get_items(quorum.data, "reading"):
        case [_, int() | float() as read_at]:
            polled_at = read_at + (renewal.timestamp - quorum.timestamp) - EVIDENCE_MAX_AGE
            data: dict[str, JsonValue] = {**renewal.data, "polled": [polled_at, polled_at]}
            events[last_indexes[JournalKind.RENEW]] = replace(renewal, data=data)
        case _:
            pass
