"""Reads the probes of a container's spec. `core.inspection.probes` classifies their commands."""

from collections.abc import Mapping

from msgspec import Struct

from zktui.core.inspection.probes import (
    ProbeBehavior,
    ProbeTarget,
    classify_command,
    classify_http_path,
    list_scripts,
)
from zktui.core.kube.unstructured import Unstructured, get_int, get_mapping, get_strings, get_text

_PRINT_SCRIPT = 'f=$(command -v "$1" || echo "$1"); cat "$f" | head -c 4 | grep -q ELF || cat "$f"'
"""Prints the script `$1` from the PATH, and nothing for a binary."""


class ContainerProbe(Struct, frozen=True):
    target: ProbeTarget
    command: str
    """The probe's handler on one line, as in the pod spec, or "" if there is no probe."""
    initial_delay: int = 0
    period: int = 10
    failure_threshold: int = 3
    uses_echo: bool = False
    """Whether the probe uses `echo WORD | nc`, which can lose the reply."""

    @property
    def seconds_until_failure(self) -> int:
        """The time from the container's start until a probe that never succeeds reaches its failure threshold."""
        return self.initial_delay + self.period * self.failure_threshold


def parse_probe(container: Unstructured, probe_field: str, scripts: Mapping[str, str]) -> ContainerProbe:
    """Parse the container's `livenessProbe`, `readinessProbe` or `startupProbe`.

    `scripts` maps the paths of the scripts that could be read to their text.
    """
    probe = get_mapping(container, probe_field)
    if not probe:
        return ContainerProbe(ProbeTarget.NOTHING, command="")

    behavior, command = _classify_handler(probe, scripts)
    return ContainerProbe(
        target=behavior.target,
        command=command,
        initial_delay=get_int(probe, "initialDelaySeconds") or 0,
        period=get_int(probe, "periodSeconds") or 10,
        failure_threshold=get_int(probe, "failureThreshold") or 3,
        uses_echo=behavior.uses_echo,
    )


def list_script_paths(container: Unstructured, probe_field: str) -> list[str]:
    return list_scripts(get_strings(container, probe_field, "exec", "command"))


def find_script_path(container: Unstructured, probe_field: str) -> str:
    """Return the first script that a probe's command runs, or "" if there is none."""
    return next(iter(list_script_paths(container, probe_field)), "")


def build_print_command(path: str) -> tuple[str, ...]:
    """Return the command that prints a probe's script."""
    return ("cat", path) if "/" in path else ("sh", "-c", _PRINT_SCRIPT, "zktui", path)


def _classify_handler(probe: Unstructured, scripts: Mapping[str, str]) -> tuple[ProbeBehavior, str]:
    """Return what the probe tests, and its handler on one line."""
    if argv := get_strings(probe, "exec", "command"):
        return classify_command(argv, scripts), " ".join(argv)
    if get_mapping(probe, "tcpSocket"):
        return ProbeBehavior(ProbeTarget.PORT), f"tcpSocket {get_text(probe, 'tcpSocket', 'port')}"
    if get_mapping(probe, "httpGet"):
        path = get_text(probe, "httpGet", "path")
        return ProbeBehavior(classify_http_path(path)), f"httpGet {path}"
    return ProbeBehavior(ProbeTarget.UNKNOWN), ", ".join(sorted(probe))
