"""Finds a command's target in the cluster. `resolve_target` has already made the flags agree on its namespace."""

from collections.abc import Sequence

from zktui.cli.handlers.sync import sync_or_warn
from zktui.core.advice import command_hints
from zktui.core.cache.view import ClusterView, EnsembleView, SourceState
from zktui.core.discovery.detect import runs_keeper
from zktui.core.discovery.workloads import detect_ensemble
from zktui.core.interfaces.deltas import SourceKind
from zktui.readers.other_namespaces import MAX_LISTED, find_other_ensembles
from zktui.session import Session
from zktui.util.errors import ConnectionFailedError, NoEnsembleError, NotPermittedError, UsageError, ZktuiError
from zktui.util.text import join_names, sanitize, summarize_names
lazy from zktui.maintenance.model.run import UnfinishedRun
lazy from zktui.maintenance.resume.from_journals import list_journaled_runs


async def find_ensembles(session: Session) -> tuple[EnsembleView, ...]:
    """Return the ensembles that the flags and the StatefulSet's name select, which may be none.

    Raises ZktuiError if the name and --ensemble disagree. Only the cluster can tell, as an ensemble has several names.
    """
    settings = session.settings

    def is_complete(view: ClusterView) -> bool:
        # Pods outside StatefulSets are slow to list, and matter only if they may be the target or its namesake.
        is_found = any(e.ensemble.is_statefulset for e in view.ensembles) and not settings.all_namespaces
        return view.is_loaded and (is_found or SourceKind.OTHER_PODS in view.sources)

    await sync_or_warn(session, "using the data received so far", is_complete)
    selected = session.store.rebuild_view().ensembles
    named = tuple(view for view in selected if settings.statefulset in ("", *view.ensemble.names))

    has_two_names = settings.ensemble and settings.statefulset not in ("", settings.ensemble_name)
    if has_two_names and not named:
        if not selected:
            error = await build_no_ensemble_error(session)
            if not isinstance(error, NoEnsembleError):  # a list failed, so the names may still agree
                raise error
        raise UsageError(
            sanitize(f"The name {settings.statefulset} and --ensemble {settings.ensemble} select different ensembles."),
            "Nothing was changed. Specify only one of them.",
        )
    return named


async def select_ensemble(session: Session, *, member: str = "", prefer_statefulset: bool = False) -> EnsembleView:
    """Return the one ensemble that the command selects, and that has `member` if it is given. Raises ZktuiError.

    With `prefer_statefulset`, a command that names no ensemble passes over those that are not a single StatefulSet.
    """
    settings = session.settings
    matches = list(await find_ensembles(session))
    if member:
        matches = [view for view in matches if _has_member(view, member)]
    if not matches:
        if not (found := session.store.get_view().ensembles):
            raise await build_no_ensemble_error(session)
        subject = f"Member {member}" if member else f"Ensemble {settings.statefulset}"
        raise UsageError(
            sanitize(f"{subject} not found. Searched: {_format_names(found)}."),
            f"Nothing was changed. List the members with: {command_hints.format_zktui('status')}",
        )

    if prefer_statefulset and not (settings.statefulset or settings.ensemble):
        matches = [view for view in matches if view.ensemble.is_statefulset] or matches[:1]
    if len(matches) > 1:
        raise build_ambiguity_error(_format_names(matches))
    return matches[0]


def _has_member(view: EnsembleView, name: str) -> bool:
    return any(member.pod.name == name for member in view.members)


async def require_ensembles(session: Session, *, writes: bool) -> tuple[EnsembleView, ...]:
    """Return the ensembles of a command that works on several. Raises ZktuiError if there is none.

    If the command `writes`, --ensemble must select one ensemble, although its voters may run in several namespaces.
    """
    may_be_ambiguous = writes and session.settings.all_namespaces and session.settings.ensemble is not None
    if may_be_ambiguous:
        await sync_or_warn(session)  # only the servers know whether two namesakes are one ensemble
    views = session.store.rebuild_view().ensembles
    if not views:
        raise await build_no_ensemble_error(session)
    if may_be_ambiguous and not _is_one_ensemble(views):
        raise build_ambiguity_error(_format_names(views))
    return views


def _is_one_ensemble(views: Sequence[EnsembleView]) -> bool:
    """Return whether the voters of one view span the namespaces of all."""
    namespaces = {view.ensemble.namespace for view in views}
    for view in views:
        remote_namespaces = {voter.namespace for voter in view.remote_voters}
        if namespaces <= {view.ensemble.namespace, *remote_namespaces}:
            return True
    return False


def filter_runs(session: Session, runs: Sequence[UnfinishedRun], run_id: str, verb: str) -> tuple[UnfinishedRun, ...]:
    """Return the runs that -n and --ensemble select. Journals also lead to the runs of other namespaces.

    Raises UsageError if the flags exclude the run `run_id` or, if that is empty, every run.
    """
    settings = session.settings
    found = session.store.get_view().ensembles
    # A run that was started with -n may move only members of other namespaces. The same -n must continue it.
    started_here = _find_runs_started_in_namespace(session)

    def is_match(run: UnfinishedRun) -> bool:
        workloads = run.workloads or {(run.namespace, settings.ensemble_name)}
        return run.run_id in started_here or any(is_selected(session, found, *workload) for workload in workloads)

    requested = [run for run in runs if run_id in ("", run.run_id)]
    if requested and not any(map(is_match, requested)):
        run = requested[0]
        names = join_names(sorted(map("/".join, run.workloads))) or f"namespace {run.namespace}"
        target = f"ensemble {settings.ensemble}" if settings.ensemble else f"namespace {settings.namespace}"
        command = command_hints.format_zktui(verb, run.run_id, namespace=run.namespace)
        raise UsageError(
            sanitize(f"Run {run.run_id} belongs to {names}, not to {target}."),
            sanitize(f"Nothing was changed. To {verb} it: {command}"),
        )
    return tuple(filter(is_match, runs))


def _find_runs_started_in_namespace(session: Session) -> set[str]:
    """Return the IDs of the runs that this machine started in the namespace of an explicit -n."""
    settings = session.settings
    is_explicit = not settings.ensemble and settings.namespace != command_hints.get_connection_flags().namespace
    if not is_explicit or not settings.namespace:
        return set()
    journaled = list_journaled_runs(settings.state_dir)
    return {run.run_id for run in journaled if run.context and run.context.namespace == settings.namespace}


def is_selected(session: Session, found: Sequence[EnsembleView], namespace: str, name: str) -> bool:
    """Return whether -n and --ensemble select a recorded ensemble, which may be gone, or be `found` by another name."""
    is_found = any((view.ensemble.namespace, view.ensemble.name) == (namespace, name) for view in found)
    return is_found or session.settings.selects_ensemble(namespace, name)


async def build_no_ensemble_error(session: Session) -> ZktuiError:
    """Return the error that explains why no ensemble was found: no permission, no response, or no ZooKeeper."""
    context = session.context.name
    for freshness in session.store.get_view().sources.values():
        if freshness.state is SourceState.DENIED:
            return NotPermittedError(
                f"{sanitize(freshness.error)}.", "Ask for a role with this permission, or try another --namespace."
            )
        if freshness.state is SourceState.STALE and freshness.last_seen_at == float("-inf"):
            hint = f"Nothing was changed. Check context {context}, or choose another with --context."
            return ConnectionFailedError(f"Cannot list objects from the API server: {sanitize(freshness.error)}.", hint)

    settings = session.settings
    is_everywhere = settings.all_namespaces and not settings.namespace
    scope = "any namespace" if is_everywhere else f"namespace {session.context.namespace}"
    name = settings.ensemble or settings.statefulset
    named = f' named "{name}"' if name else ""
    command = command_hints.format_zktui("status", "--explain")
    hint = f"Try --namespace or --all-namespaces. To see why a workload was not detected, run {command}"
    message = f"No ZooKeeper ensemble{named} was found in {scope} of context {context}."
    return NoEnsembleError(message, describe_keepers(session) or await _describe_other_ensembles(session) or hint)


async def _describe_other_ensembles(session: Session) -> str | None:
    if session.settings.all_namespaces:
        return None
    keys = await find_other_ensembles(session.cluster, session.context.namespace)
    if not keys:
        return None
    names = summarize_names((f"{key.namespace}/{key.name}" for key in keys), MAX_LISTED)
    return sanitize(f"Other namespaces have {names}. Use --namespace, or --all-namespaces.")


def describe_keepers(session: Session) -> str:
    others = (sts for sts in session.store.list_statefulsets() if detect_ensemble(sts) is None)
    names = sorted(f"{sts.namespace}/{sts.name}" for sts in others if runs_keeper(sts.template))
    return sanitize(f"ClickHouse Keeper is not supported: {summarize_names(names)}.") if names else ""


def build_ambiguity_error(names: str) -> UsageError:
    return UsageError(
        f"Found several ensembles: {sanitize(names)}.",
        "Nothing was changed. Choose one with --ensemble NAMESPACE/NAME.",
    )


def _format_names(views: Sequence[EnsembleView]) -> str:
    return join_names([f"{view.ensemble.namespace}/{view.ensemble.name}" for view in views])
