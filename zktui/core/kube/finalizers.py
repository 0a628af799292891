"""Names the finalizers that keep a terminating pod from being deleted."""

from zktui.core.kube.objects import Pod
from zktui.util.text import summarize_names


def format_finalizer_hint(pod: Pod | None) -> str:
    """Return the text to append to "terminating". It is empty unless finalizers hold the pod."""
    if pod is None or not pod.is_held_by_finalizer:
        return ""
    noun = "finalizers" if len(pod.finalizers) > 1 else "finalizer"
    return f", held by {noun} {summarize_names(pod.finalizers)}"
