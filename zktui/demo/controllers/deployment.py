"""Deployments: a ReplicaSet for each template, and the way from one to the next.

The arithmetic is that of Kubernetes' deployment controller (``util.NewRSNewReplicas``, ``reconcileOldReplicaSets``).
"""

from __future__ import annotations

import copy
import hashlib
import json
import math
from typing import Any, ClassVar, cast

from zktui.demo.controllers.adoption import adopt_orphans
from zktui.demo.controllers.base import Controller, owned_by
from zktui.demo.storage.names import ALPHABET, now
from zktui.demo.storage.quantity import resolve_percentage
from zktui.demo.storage.unstructured import Object, child, condition, controller_of, meta, name_of, namespace_of

DEPLOYMENTS, SETS = "deployments.apps", "replicasets.apps"
NAME = "deployment-controller"
HASH_LABEL = "pod-template-hash"
REVISION = "deployment.kubernetes.io/revision"


class DeploymentController(Controller):
    """Keeps ReplicaSets and status of every Deployment."""

    watches: ClassVar[frozenset[str]] = frozenset({DEPLOYMENTS, SETS, "pods"})

    def reconcile(self) -> float | None:
        for deployment in self.store.list(DEPLOYMENTS)[0]:
            if not meta(deployment).get("deletionTimestamp"):
                self._reconcile(deployment)
        return None

    def _reconcile(self, deployment: Object) -> None:
        spec = child(deployment, "spec")
        adopt_orphans(self.store, SETS, deployment, owned_by("Deployment", deployment))
        if spec.get("paused"):
            held = [one for one in self._sets(deployment) if _wanted(one)] or self._sets(deployment)[-1:]
            if len(held) == 1:
                self._scale(deployment, held[0], int(spec["replicas"]))
        else:
            new = self._newest(deployment)
            if child(spec, "strategy").get("type") == "Recreate":
                self._recreate(deployment, new)
            else:
                self._roll(deployment, new)
            self._forget(deployment, new)
        self._write_status(deployment)

    def _sets(self, deployment: Object) -> list[Object]:
        """Its ReplicaSets, the oldest revision first."""
        uid = meta(deployment)["uid"]
        held = self.store.list(SETS, namespace_of(deployment))[0]
        return sorted((one for one in held if (controller_of(one) or {}).get("uid") == uid), key=_revision)

    # -- the set of the template ---------------------------------------------------------------------------

    def _newest(self, deployment: Object) -> Object:
        """The ReplicaSet of the template as it is now, with the highest revision; made where there is none."""
        sets, template = self._sets(deployment), child(deployment, "spec", "template")
        revision = max(map(_revision, sets), default=0)
        new = next((one for one in sets if _plain(child(one, "spec", "template")) == _plain(template)), None)
        if new is None:
            revision += 1
            new = self.store.create(SETS, _new_set(deployment, revision))
        elif _revision(new) < revision:
            revision += 1
            new = self._revise(SETS, new, revision)
        if _revision(deployment) != revision:
            self._revise(DEPLOYMENTS, deployment, revision)
        return new

    def _revise(self, resource: str, obj: Object, revision: int) -> Object:
        def write(fresh: Object) -> None:
            meta(fresh)["annotations"] = {**child(meta(fresh), "annotations"), REVISION: str(revision)}

        return self.store.change(resource, namespace_of(obj), name_of(obj), write)

    def _forget(self, deployment: Object, new: Object) -> None:
        """Remove the oldest sets without pods, beyond revisionHistoryLimit."""
        idle = [
            one
            for one in self._sets(deployment)
            if name_of(one) != name_of(new) and not _wanted(one) and not _count(one, "replicas")
        ]
        limit = int(child(deployment, "spec")["revisionHistoryLimit"])
        for one in idle[: max(len(idle) - limit, 0)]:
            self.store.delete(SETS, namespace_of(one), name_of(one))

    # -- from the old to the new ---------------------------------------------------------------------------

    def _recreate(self, deployment: Object, new: Object) -> None:
        """The new pods only once the last of the old is gone."""
        old = [one for one in self._sets(deployment) if name_of(one) != name_of(new)]
        for one in old:
            self._scale(deployment, one, 0)
        owners = {meta(one)["uid"] for one in old}
        left = [
            pod
            for pod in self.store.list("pods", namespace_of(deployment))[0]
            if (controller_of(pod) or {}).get("uid") in owners
            and child(pod, "status").get("phase") not in ("Succeeded", "Failed")
        ]
        if not left:
            self._scale(deployment, new, int(child(deployment, "spec")["replicas"]))

    def _roll(self, deployment: Object, new: Object) -> None:
        """New pods up to maxSurge beyond the replicas, old ones away as far as maxUnavailable lets them."""
        spec = child(deployment, "spec")
        replicas, rolling = int(spec["replicas"]), child(spec, "strategy", "rollingUpdate")
        surge = resolve_percentage(rolling.get("maxSurge") or 0, replicas, math.ceil)
        unavailable = resolve_percentage(rolling.get("maxUnavailable") or 0, replicas, math.floor) or (
            0 if surge else 1
        )
        room = replicas + surge - sum(map(_wanted, self._sets(deployment)))
        if _wanted(new) > replicas:
            new = self._scale(deployment, new, replicas)
        elif room > 0:
            new = self._scale(deployment, new, min(_wanted(new) + room, replicas))
        old = [one for one in self._sets(deployment) if name_of(one) != name_of(new) and _wanted(one)]
        missing = _wanted(new) - _count(new, "availableReplicas")
        spare = sum(map(_wanted, [*old, new])) - (replicas - unavailable) - missing
        # Those that are not available go first: nobody misses them.
        for healthy in (False, True):
            for held in old:
                one = self.store.get(SETS, namespace_of(held), name_of(held))
                may = _wanted(one) if healthy else max(_wanted(one) - _count(one, "availableReplicas"), 0)
                fewer = max(min(spare, may), 0)
                self._scale(deployment, one, _wanted(one) - fewer)
                spare -= fewer

    def _scale(self, deployment: Object, one: Object, replicas: int) -> Object:
        before = _wanted(one)
        if before == replicas:
            return one
        way = "up" if replicas > before else "down"
        words = f"Scaled {way} replica set {name_of(one)} from {before} to {replicas}"
        self.events.record(deployment, "Normal", "ScalingReplicaSet", words, component=NAME)
        write = {"replicas": replicas}
        return self.store.change(SETS, namespace_of(one), name_of(one), lambda fresh: fresh["spec"].update(write))

    # -- status --------------------------------------------------------------------------------------------

    def _write_status(self, deployment: Object) -> None:
        deployment = self.store.get(DEPLOYMENTS, namespace_of(deployment), name_of(deployment))
        spec, sets = child(deployment, "spec"), self._sets(deployment)
        template = _plain(child(spec, "template"))
        new = [one for one in sets if _plain(child(one, "spec", "template")) == template]
        total, available = (sum(_count(one, key) for one in sets) for key in ("replicas", "availableReplicas"))
        replicas, updated = int(spec["replicas"]), sum(_count(one, "replicas") for one in new)
        rolling = child(spec, "strategy", "rollingUpdate")
        least = replicas - resolve_percentage(rolling.get("maxUnavailable") or 0, replicas, math.floor)
        enough, done = available >= least, updated == replicas == total == available
        counts = {
            "observedGeneration": meta(deployment)["generation"],
            "replicas": total,
            "updatedReplicas": updated,
            "readyReplicas": sum(_count(one, "readyReplicas") for one in sets),
            "availableReplicas": available,
            "unavailableReplicas": max(replicas - available, 0),
        }
        shown = name_of(new[-1]) if new else ""
        progress = "has successfully progressed" if done else "is progressing"
        has = "has" if enough else "does not have"
        conditions = [
            _condition(
                deployment,
                "Available",
                enough,
                f"MinimumReplicas{'Available' if enough else 'Unavailable'}",
                f"Deployment {has} minimum availability.",
            ),
            _condition(
                deployment,
                "Progressing",
                True,
                "NewReplicaSetAvailable" if done else "ReplicaSetUpdated",
                f'ReplicaSet "{shown}" {progress}.',
            ),
        ]
        status = {key: count for key, count in counts.items() if count}
        self.set_status(DEPLOYMENTS, deployment, {**status, "conditions": conditions})


def _wanted(one: Object) -> int:
    return int(child(one, "spec")["replicas"])


def _count(one: Object, key: str) -> int:
    return int(child(one, "status").get(key) or 0)


def _revision(obj: Object) -> int:
    return int(child(meta(obj), "annotations").get(REVISION) or 0)


def _plain(template: Object) -> Object:
    """A pod template without the label of its own hash, and without what is empty: kubectl may write that or not."""
    metadata = child(template, "metadata")
    labels = {key: value for key, value in child(metadata, "labels").items() if key != HASH_LABEL}
    return _filled({**template, "metadata": {**metadata, "labels": labels}})


def _filled(value: Any) -> Any:
    if isinstance(value, dict):
        parts = ((key, _filled(part)) for key, part in cast(Object, value).items())
        return {key: part for key, part in parts if part not in (None, "", {}, [])}
    return [_filled(part) for part in cast(list[Any], value)] if isinstance(value, list) else value


def _new_set(deployment: Object, revision: int) -> Object:
    """Without replicas yet. Its name, its selector and its pods' labels have the template's hash."""
    spec = copy.deepcopy(child(deployment, "spec"))
    digest = hashlib.sha256(json.dumps(_plain(spec["template"]), sort_keys=True).encode()).digest()
    label = {HASH_LABEL: "".join(ALPHABET[byte % len(ALPHABET)] for byte in digest[:10])}
    template, selector = spec["template"], spec["selector"]
    labels = {**child(template, "metadata", "labels"), **label}
    template["metadata"] = {**child(template, "metadata"), "labels": labels}
    metadata = {
        "name": f"{name_of(deployment)}-{label[HASH_LABEL]}",
        "namespace": namespace_of(deployment),
        "labels": labels,
        "annotations": {REVISION: str(revision)},
        "ownerReferences": [owned_by("Deployment", deployment)],
    }
    wanted = {
        "replicas": 0,
        "selector": {**selector, "matchLabels": {**child(selector, "matchLabels"), **label}},
        "template": template,
        **({"minReadySeconds": spec["minReadySeconds"]} if spec.get("minReadySeconds") else {}),
    }
    return {"metadata": metadata, "spec": wanted}


def _condition(deployment: Object, kind: str, holds: bool, reason: str, message: str) -> Object:
    """A condition with the times of its last changes."""
    wanted: Object = {"type": kind, "status": str(holds), "reason": reason, "message": message}
    old, stamp = condition(deployment, kind) or {}, now()
    turned = old["lastTransitionTime"] if old.get("status") == wanted["status"] else stamp
    updated = old["lastUpdateTime"] if old.get("reason") == reason and old.get("status") == wanted["status"] else stamp
    return {**wanted, "lastTransitionTime": turned, "lastUpdateTime": updated}
