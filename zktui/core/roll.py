"""Crews as they were seen: one whose pod is on its way still belongs to its ensemble, and is called as before."""

from __future__ import annotations

from collections.abc import Callable, Iterable

from msgspec.structs import replace

from zktui.core.crews import crews_in
from zktui.core.joining import Crew, Joined, join
from zktui.core.kube import Pod
from zktui.core.makers import same_maker
from zktui.core.zookeeper import Ensemble, EnsembleConfig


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
