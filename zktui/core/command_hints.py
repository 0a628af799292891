"""Command lines for a person's shell: the one place where a `kubectl` or a `zktui` line is put together.

A line that is shown, copied or written down is typed later, in a shell whose current context may be another one. So it
carries whatever it takes to get to the cluster that it is about, and no more: where a bare line leads there it stays
bare.

Which cluster that is, is set once for the process, as a locale is (`lead_to`): there is one connection, and the rules
that say what to type know nothing of it.
"""

from __future__ import annotations

import os
import shlex
from collections.abc import Generator
from contextlib import contextmanager
from pathlib import Path

from msgspec import Struct

from zktui.core.interfaces.kube import Place


class Reach(Struct, frozen=True):
    """What a line needs to get to one cluster from a shell. Empty: nothing, a bare one leads there."""

    context: str = ""
    kubeconfig: str = ""
    """As $KUBECONFIG has it: one file, or several that are merged."""
    namespace: str = "default"
    """Where a line without a namespace leads."""

    def kubectl(self, *words: str, namespace: str = "") -> str:
        """The line, with each word quoted as a shell needs it. `namespace` for whatever is in one."""
        # kubectl takes one file by --kubeconfig, and merges several only from the environment.
        several = os.pathsep in self.kubeconfig and not Path(self.kubeconfig).exists()
        begin = ["env", f"KUBECONFIG={self.kubeconfig}", "kubectl"] if several else ["kubectl"]
        config = ["--kubeconfig", self.kubeconfig] if self.kubeconfig and not several else []
        return shlex.join([*begin, *config, *self._context(), *(("-n", namespace) if namespace else ()), *words])

    def zktui(self, *words: str, namespace: str = "") -> str:
        """As `kubectl`; `namespace` only shows where zktui would look into another one by itself."""
        config = ["--kubeconfig", self.kubeconfig] if self.kubeconfig else []
        where = ["-n", namespace] if namespace not in ("", self.namespace) else []
        return shlex.join(["zktui", *config, *self._context(), *where, *words])

    @classmethod
    def lasting(cls, context: str, kubeconfig: str) -> Reach:
        """For a line that is written down, to be typed in any shell: only the usual kubeconfig goes without saying.

        Without a kubeconfig it is the cluster of the pod that this runs in.
        """
        return cls(context if kubeconfig else "", "" if kubeconfig == _usual() else kubeconfig, "")

    def _context(self) -> list[str]:
        return ["--context", self.context] if self.context else []


def _usual() -> str:
    """Empty for a user without a home."""
    try:
        return str(Path.home() / ".kube" / "config")
    except RuntimeError:
        return ""


_led_to: list[tuple[Reach, Place | None]] = [(Reach(), None)]
"""The last one counts. Not of a task or a thread: anyone who makes a line means the same cluster."""


@contextmanager
def lead_to(reach: Reach, place: Place | None = None) -> Generator[None]:
    """Every line that is made meanwhile leads to this cluster, and every journal that is begun names it."""
    _led_to.append((reach, place))
    try:
        yield
    finally:
        _led_to.remove((reach, place))


def here() -> Reach:
    """The way to the cluster that this process is connected to."""
    return _led_to[-1][0]


def place() -> Place | None:
    """The cluster that this process is connected to; None where it is to none."""
    return _led_to[-1][1]


def kubectl(*words: str, namespace: str = "") -> str:
    """A kubectl line for the cluster that this process is connected to."""
    return here().kubectl(*words, namespace=namespace)


def zktui(*words: str, namespace: str = "") -> str:
    """A zktui line for the cluster that this process is connected to."""
    return here().zktui(*words, namespace=namespace)
