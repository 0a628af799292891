"""The `kubectl exec` command that opens a shell in a member's container, and what its failure means."""

import signal

from zktui.core.advice.command_hints import ConnectionFlags
from zktui.core.interfaces import ClusterContext
from zktui.core.kube.objects import Pod
from zktui.tui.widgets.external_program import ProgramExit
from zktui.util.redact import redact_message
from zktui.util.text import to_sentence

SHELL_SCRIPT = "trap : INT; if command -v bash >/dev/null; then bash; else sh; fi; exit 0"
"""It always succeeds, so that the exit code of the user's last command is not taken for a failure of kubectl."""
_CANNOT_START_CODES = (126, 127)
"""The exit codes with which some container runtimes report a missing program."""
_KILLED_CODE = 128 + signal.SIGKILL
_MAX_ERROR_CHARS = 400


def build_shell_command(context: ClusterContext, pod: Pod, container: str) -> list[str]:
    """Name the kubeconfig and the context even if they are the default, because the current context can change."""
    if context.kubeconfig:
        flags = ConnectionFlags(context=context.name, kubeconfig=context.kubeconfig)
    else:
        flags = ConnectionFlags()  # kubectl finds the service account of zktui's pod, too
    arguments = ("exec", "-it", f"pod/{pod.name}", f"--container={container}", "--", "sh", "-c", SHELL_SCRIPT)
    return flags.build_kubectl_argv(*arguments, namespace=pod.namespace)


def describe_shell_failure(ending: ProgramExit, pod: Pod, container: str) -> str | None:
    """Return what went wrong and what to do, or None if the user has left the shell or interrupted kubectl."""
    if ending.code in (0, -signal.SIGINT):
        return None
    if ending.code == _KILLED_CODE:
        return f"The shell in {pod.name} was killed. Its container has probably stopped."

    # kubectl reports the errors of the API server and the runtime only as text.
    error = redact_message(ending.errors).strip().rpartition("\n")[2]
    if ending.code in _CANNOT_START_CODES or 'exec: "sh": ' in error:
        return f"The image of {pod.name} has no shell. Use kubectl debug with --target={container} and another image."

    cause = to_sentence(error[:_MAX_ERROR_CHARS] or f"exit code {ending.code}")
    if "forbidden" in error.lower():
        advice = "Ask for pods/exec, which the role zktui-check grants."
    else:
        advice = "Try again, or run kubectl exec in another terminal to see all of its output."
    return f"kubectl exec in {pod.name} failed: {cause} {advice}"
