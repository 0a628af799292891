"""ZooKeeper servers whose pods no StatefulSet makes: what each of their owners makes, read from the pods themselves.

Crews as they were seen: one whose pod is on its way still belongs to its ensemble, and is called as before.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from functools import reduce

from msgspec.structs import replace

from zktui.core.discovery.detect import server_of
from zktui.core.discovery.membership import Crew, Joined, join
from zktui.core.discovery.workloads import ensemble_of
from zktui.core.kube.labels import Selector
from zktui.core.kube.objects import Owner, Pod, StatefulSet
from zktui.core.kube.owners import is_statefulset, maker_of, same_maker
from zktui.core.zookeeper.types import Ensemble, EnsembleConfig

_PASSING = frozenset(
    {
        "pod-template-hash",
        "rollouts-pod-template-hash",
        "controller-revision-hash",
        "statefulset.kubernetes.io/pod-name",
        "apps.kubernetes.io/pod-index",
    }
)
"""Labels that a successor does not have with the same value."""


def crews_in(pods: Iterable[Pod]) -> tuple[tuple[Ensemble, tuple[Pod, ...]], ...]:
    """A crew for each such owner, with its pods; by namespace and name."""
    found: dict[tuple[str, str, str], tuple[Owner, list[Pod]]] = {}
    for pod in pods:
        if is_statefulset(pod.owner) or pod.finished or pod.mirror or server_of(pod) is None:
            continue
        maker = maker_of(pod)
        found.setdefault((pod.namespace, maker.name, maker.kind), (maker, []))[1].append(pod)
    return tuple((_crew(maker, made), tuple(made)) for _, (maker, made) in sorted(found.items(), key=lambda x: x[0]))


def _crew(maker: Owner, pods: list[Pod]) -> Ensemble:
    """With what a StatefulSet would tell of them, as far as the pods do."""
    pods.sort(key=lambda pod: (pod.created_at or 0.0, pod.name))
    first, last = pods[0], pods[-1]
    labels = common_labels(pod.labels for pod in pods)
    stand_in = StatefulSet(
        first.namespace,
        maker.name,
        maker_of(first).uid,
        labels=labels,
        replicas=max(1, sum(not pod.terminating for pod in pods)),
        pod_management="Parallel",
        selector=Selector.of_labels(labels),
        template_labels=labels,
        template=last.spec,
        override=last.override,
    )
    found = server_of(last)
    assert found is not None, "only such pods are taken"
    return ensemble_of(stand_in, found, maker=Owner(maker.kind, maker.name, stand_in.uid))


def common_labels(each: Iterable[Mapping[str, str]]) -> Mapping[str, str]:
    """Those that all of them have, and that their successors will have."""
    items = reduce(lambda one, other: one & other, (frozenset(labels.items()) for labels in each))
    return {key: value for key, value in sorted(items) if key not in _PASSING}


class Roll:
    """Remembers who makes pods beside the StatefulSets, for as long as anything of their ensemble is there."""

    def __init__(self) -> None:
        self._known: tuple[Ensemble, ...] = ()

    def call(
        self,
        statefulsets: Iterable[Crew],
        others: Iterable[Pod],
        config_of: Callable[[Ensemble], EnsembleConfig | None],
    ) -> tuple[Joined, ...]:
        """The ensembles as they are now. `others` are pods that no StatefulSet has made."""
        there = [Crew(self._as_before(crew), pods) for crew, pods in crews_in(others)]
        uids = {crew.ensemble.key.uid for crew in there}
        there += [Crew(crew) for crew in self._known if crew.key.uid not in uids]
        crews = [crew._replace(config=config_of(crew.ensemble)) for crew in there]
        found = join((*statefulsets, *crews))
        found = tuple(joined for joined in found if joined.pods or any(c.ensemble.maker is None for c in joined.crews))
        self._known = tuple(c.ensemble for joined in found for c in joined.crews if c.ensemble.maker is not None)
        return found

    def _as_before(self, crew: Ensemble) -> Ensemble:
        """A Deployment's next ReplicaSet is no other crew."""
        for known in self._known:
            if known.namespace == crew.namespace and known.maker and crew.maker and same_maker(known.maker, crew.maker):
                return replace(crew, statefulset=replace(crew.statefulset, uid=known.key.uid))
        return crew
