"""A StatefulSet's history: what changed from each revision to the next, and which one an undo goes back to."""

from __future__ import annotations

from typing import Any

from zktui.core.interfaces import Rejection
from zktui.operations.rollout.revisions import CHANGE_CAUSE_ANNOTATION, parse_revisions, select_undo_target


def revision(number: int, cpu: str, owner: str = "sts-zk", cause: str = "") -> dict[str, Any]:
    requests = {"requests": {"cpu": cpu}}
    template = {"$patch": "replace", "spec": {"containers": [{"name": "zk", "resources": requests}]}}
    metadata: dict[str, Any] = {"name": f"zk-{number}", "ownerReferences": [{"uid": owner}]}
    if cause:
        metadata["annotations"] = {CHANGE_CAUSE_ANNOTATION: cause}
    return {"metadata": metadata, "revision": number, "data": {"spec": {"template": template}}}


def test_oldest_first_with_what_changed() -> None:
    documents = [revision(2, "300m", cause="less"), revision(1, "500m"), revision(7, "1", owner="another")]
    first, second = parse_revisions(documents, "sts-zk")
    assert (first.number, first.changes, first.cause) == (1, (), "")
    (change,) = second.changes
    assert (second.number, second.cause) == (2, "less")
    assert (change.before, change.after) == ("500m", "300m")
    assert "$patch" not in second.template, "that is not of the template"
    assert second.data == documents[0]["data"], "what an undo sends"


def test_an_undo_goes_to_the_one_before_or_to_the_one_named() -> None:
    revisions = parse_revisions([revision(n, f"{n}") for n in (1, 2, 3)], "sts-zk")
    assert select_undo_target(revisions, None) is revisions[1]
    assert select_undo_target(revisions, 1) is revisions[0]
    missing, alone = select_undo_target(revisions, 9), select_undo_target(revisions[:1], None)
    assert isinstance(missing, Rejection)
    assert "there are 1, 2, 3" in missing.message
    assert isinstance(alone, Rejection)
