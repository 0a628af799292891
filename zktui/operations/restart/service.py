"""The service through which front ends review and run the restart of a member."""

from collections.abc import Callable

from zktui.core.cache.view import ClusterView
from zktui.core.zookeeper.types import Ensemble
from zktui.operations.restart.model import RestartClients, RestartControls, RestartRequest, RestartResult, RestartReview
from zktui.operations.restart.review import review_restart
from zktui.operations.restart.run import MemberRestart
from zktui.safety.model.errors import READ_ONLY_REASON, ReadOnlyError
from zktui.safety.snapshot.affected_ensembles import join_namespaces


class RestartService:
    def __init__(
        self,
        clients: RestartClients,
        get_view: Callable[[], ClusterView],
        *,
        read_only: bool,
        read_only_reason: str = READ_ONLY_REASON,
    ) -> None:
        self._clients = clients
        self._get_view = get_view
        self.read_only = read_only
        self.read_only_reason = read_only_reason

    async def review(
        self, ensemble: Ensemble, request: RestartRequest, on_progress: Callable[[str], object] = lambda _: None
    ) -> RestartReview:
        """Check whether the member can be restarted now. This changes nothing and never raises."""
        ensemble = await self._add_remote_parts(ensemble)
        return await review_restart(self._clients, ensemble, request, on_progress, read_only=self.read_only)

    async def run(self, review: RestartReview, controls: RestartControls) -> RestartResult:
        """Check the gates again, evict the member, and wait until it has rejoined.

        Raises `RunStartError` if the restart cannot begin. Nothing was changed then.
        """
        if self.read_only:
            raise ReadOnlyError(self.read_only_reason, "Nothing was changed.")
        review.safety.require_start()
        return await MemberRestart(self._clients, review, controls).run()

    async def _add_remote_parts(self, ensemble: Ensemble) -> Ensemble:
        """Return the whole ensemble, if some of its voters run in other namespaces."""
        view = self._get_view()
        shown = view.get_ensemble(ensemble.key)
        namespaces = {voter.namespace for voter in shown.remote_voters} if shown is not None else set[str]()
        others = [other.ensemble for other in view.polled_ensembles if other.key != ensemble.key]
        candidates = (ensemble, *(other for other in others if other.namespace in namespaces))

        joined = await join_namespaces(self._clients.cluster, self._clients.members, candidates)
        own_key = ensemble.parts[0].key
        return next(whole for whole in joined if any(part.key == own_key for part in whole.parts))
