"""Builds every `kubectl` and `zktui` command line that is shown to the user.

Such a command runs later, in a shell whose current context may differ. It therefore includes the flags that are needed
to reach the right cluster, and no others.

The cluster is set once per process with `use_cluster`, like a locale. There is only one connection, and the code that
suggests commands has no access to it.
"""

import json
import os
import shlex
from collections.abc import Generator, Mapping, Sequence
from contextlib import contextmanager
from pathlib import Path

from msgspec import Struct

from zktui.core.interfaces.kube import ClusterContext

ALL_NAMESPACES = "*"


class ConnectionFlags(Struct, frozen=True):
    """The flags that a command needs to reach one cluster. They are empty if a bare command reaches it."""

    context: str = ""
    kubeconfig: str = ""
    """The kubeconfig in $KUBECONFIG format: one file, or several that are merged."""
    namespace: str = "default"
    """The namespace that a command uses if it names none."""
    scope: str = ""
    """The namespace of this process, or `ALL_NAMESPACES`. A zktui command that is given no namespace keeps it."""

    def format_kubectl(self, *args: str, namespace: str = "") -> str:
        """Return a shell-quoted kubectl command. Pass `namespace` for namespaced objects."""
        return shlex.join(self.build_kubectl_argv(*args, namespace=namespace))

    def build_kubectl_argv(self, *args: str, namespace: str = "") -> list[str]:
        # --kubeconfig takes only one file. kubectl merges several only from the environment.
        is_merged = os.pathsep in self.kubeconfig and not Path(self.kubeconfig).exists()
        prefix = ["env", f"KUBECONFIG={self.kubeconfig}", "kubectl"] if is_merged else ["kubectl"]
        config_flags = ["--kubeconfig", self.kubeconfig] if self.kubeconfig and not is_merged else []
        namespace_flags = ["-n", namespace] if namespace else []
        return [*prefix, *config_flags, *self._build_context_flags(), *namespace_flags, *args]

    def format_zktui(self, *args: str, namespace: str = "") -> str:
        """Return a shell-quoted zktui command. `namespace` is included only if it differs from the default."""
        config_flags = ["--kubeconfig", self.kubeconfig] if self.kubeconfig else []
        namespace = namespace or self.scope
        if namespace in ("", self.namespace):
            namespace_flags = []
        elif namespace == ALL_NAMESPACES:
            namespace_flags = ["-A"]
        else:
            namespace_flags = ["-n", namespace]
        return shlex.join(["zktui", *config_flags, *self._build_context_flags(), *namespace_flags, *args])

    @classmethod
    def for_any_shell(cls, context: str, kubeconfig: str) -> ConnectionFlags:
        """Return flags for a saved command that must work in any shell. Only the default kubeconfig is omitted.

        An empty `kubeconfig` means the in-cluster configuration of the pod that zktui runs in.
        """
        if not kubeconfig:
            return cls(namespace="")
        if kubeconfig == _get_default_kubeconfig():
            return cls(context=context, namespace="")
        return cls(context=context, kubeconfig=kubeconfig, namespace="")

    def _build_context_flags(self) -> list[str]:
        return ["--context", self.context] if self.context else []


def _get_default_kubeconfig() -> str:
    """Return the path of ~/.kube/config, or "" if the user has no home directory."""
    try:
        return str(Path.home() / ".kube" / "config")
    except RuntimeError:
        return ""


_cluster_stack: list[tuple[ConnectionFlags, ClusterContext | None]] = [(ConnectionFlags(), None)]
"""The last entry is current. It is process-wide, because all tasks and threads use the same cluster."""


@contextmanager
def use_cluster(connection_flags: ConnectionFlags, context: ClusterContext | None = None) -> Generator[None]:
    """Within the block, make every command hint target this cluster, and every new journal record it."""
    _cluster_stack.append((connection_flags, context))
    try:
        yield
    finally:
        _cluster_stack.remove((connection_flags, context))


def get_connection_flags() -> ConnectionFlags:
    """Return the flags that reach the connected cluster."""
    connection_flags, _ = _cluster_stack[-1]
    return connection_flags


def get_cluster_context() -> ClusterContext | None:
    """Return the connected cluster, or None if there is none."""
    _, context = _cluster_stack[-1]
    return context


def format_kubectl(*args: str, namespace: str = "") -> str:
    """Return a kubectl command for the connected cluster."""
    return get_connection_flags().format_kubectl(*args, namespace=namespace)


def format_patch(namespace: str, kind: str, names: Sequence[str], change: Mapping[str, object]) -> str:
    """Return the kubectl command that applies this patch to the objects."""
    return format_kubectl("patch", kind, *names, "-p", json.dumps(change, separators=(",", ":")), namespace=namespace)


def format_zktui(*args: str, namespace: str = "") -> str:
    """Return a zktui command for the connected cluster."""
    return get_connection_flags().format_zktui(*args, namespace=namespace)


def format_restart(namespace: str, pod: str) -> str:
    """Return the command that restarts this one member."""
    return format_zktui("restart", pod, namespace=namespace)
