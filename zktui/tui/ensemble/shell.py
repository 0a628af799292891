"""Opens a shell in a member's container, unless something rules it out."""

import shutil
from functools import partial

from textual.app import App

from zktui.core.advice import command_hints
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.types import Ensemble
from zktui.session import Session
from zktui.tui.ensemble.shell_command import build_shell_command, describe_shell_failure
from zktui.tui.widgets.confirm import ConfirmScreen, GuardedApp
from zktui.tui.widgets.external_program import run_in_terminal
from zktui.tui.widgets.page import build_row
from zktui.util.text import sanitize

MESSAGE_SECONDS = 20
_WORKER_GROUP = "shell"


def open_shell(app: App[object], session: Session, ensemble: Ensemble, pod: Pod) -> None:
    """Open the shell, or say why there is none. A guarded context asks first."""
    if not session.settings.allows_shell:
        return
    if any(worker.group == _WORKER_GROUP for worker in app.workers):  # the key was pressed twice
        return

    container = ensemble.get_owner_group(pod).container
    if (reason := _find_refusal_reason(session, pod, container)) is not None:
        app.notify(sanitize(reason), severity="warning", timeout=MESSAGE_SECONDS, markup=False)
        return
    # The worker is the app's, because closing a screen must not cancel it.
    app.run_worker(partial(_run_shell, app, session, pod, container), name="shell", group=_WORKER_GROUP)


def _find_refusal_reason(session: Session, pod: Pod, container: str) -> str | None:
    if pod.get_start_time(container) is None:
        state = pod.reason or pod.phase
        return f"No shell in {pod.name}: its container is not running ({state}). Its details and its log show why."
    if session.context.demo:
        example = command_hints.format_kubectl("exec", pod.name, "--", "ps", "-ef", namespace=pod.namespace)
        return f"The demo cluster has no interactive shell. It runs single commands, such as: {example}"
    if shutil.which("kubectl") is None:
        return "The shell needs kubectl, which is not on the PATH. Install it, and try again."
    return None


async def _run_shell(app: App[object], session: Session, pod: Pod, container: str) -> None:
    is_guarded = isinstance(app, GuardedApp) and bool(app.guard_confirmation)
    if is_guarded and not await app.push_screen_wait(_build_question(pod, container)):
        return

    greeting = f"Shell in {pod.key.qualified_name}, context {session.context.name}. Type exit to return to zktui."
    command = build_shell_command(session.context, pod, container)
    try:
        # A suspended zktui would stop its run, and lose the Lease.
        ending = await run_in_terminal(
            app, command, greeting=sanitize(greeting), keeps_errors=True, allows_suspend=False
        )
    except OSError as error:
        failure = f"Cannot run kubectl: {error.strerror}. Check its installation."
    else:
        failure = describe_shell_failure(ending, pod, container)

    if failure is not None:
        app.notify(sanitize(failure), severity="error", timeout=MESSAGE_SECONDS, markup=False)


def _build_question(pod: Pod, container: str) -> ConfirmScreen:
    warning = f"Commands in container {container} can stop the server or change its data. zktui does not check them."
    return ConfirmScreen(f"Open a shell in {pod.name}?", [build_row(warning)], "open")
