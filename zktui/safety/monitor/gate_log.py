"""Records the gates' verdicts in the debug log. Texts are left out, because they can quote a server or a plugin."""

from collections.abc import Iterable

from zktui.core.kube.objects import PodKey
from zktui.safety.model.gate import Gate
from zktui.util.debug_log import engine_log, is_enabled


class GateLog:
    """Records each gate's verdict when it changes."""

    def __init__(self) -> None:
        self._verdicts: dict[tuple[PodKey, str], str] = {}

    def update(self, pod: PodKey, gates: Iterable[Gate]) -> None:
        if not is_enabled():
            return
        for gate in gates:
            verdict = f"{gate.status}, overridden" if gate.overridden else f"{gate.status}"
            if self._verdicts.get((pod, gate.name)) != verdict:
                self._verdicts[pod, gate.name] = verdict
                engine_log.debug("gate %s for %s: %s", gate.name, pod.name, verdict)
