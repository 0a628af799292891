"""Merges the user's kubeconfig files by kubectl's rules, and resolves and validates one context."""

import os
import re
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from urllib.parse import SplitResult, unquote, urlsplit

from zktui.clients.kube.kubeconfig.schema import (
    ClusterEntry,
    ContextEntry,
    ExecConfig,
    KubeconfigFile,
    UserEntry,
    read_kubeconfig,
)
from zktui.clients.kube.net.hostname import is_valid_host
from zktui.core.advice.command_hints import ConnectionFlags
from zktui.core.interfaces import DEMO_CONTEXTS, ClusterContext
from zktui.util.bounded_read import read_regular_file
from zktui.util.errors import UsageError
from zktui.util.structs import replace

IN_CLUSTER_CONTEXT = "in-cluster"
SERVICE_ACCOUNT_DIR = Path("/var/run/secrets/kubernetes.io/serviceaccount")
FIX_KUBECONFIG_HINT = "Fix the kubeconfig, or select another context with --context."


@dataclass(frozen=True, slots=True)
class ResolvedContext:
    """One context of the merged kubeconfig, or the service account of the pod that zktui runs in.

    Its paths are absolute, except for a plugin command that is looked up in $PATH.
    """

    context: ClusterContext
    user: UserEntry = field(repr=False)
    cluster: ClusterEntry = field(repr=False)
    user_file: Path | None = None
    """The kubeconfig file that defines the user entry."""
    connection_flags: ConnectionFlags = field(default_factory=ConnectionFlags)
    """The flags that a command needs to reach this cluster from the shell that started zktui."""
    cluster_file: Path | None = None

    @property
    def user_label(self) -> str:
        """The text `user NAME in FILE`, for messages."""
        return f"user {self.context.user}" + (f" in {self.user_file}" if self.user_file else "")

    @property
    def cluster_label(self) -> str:
        return f"cluster {self.context.cluster}" + (f" in {self.cluster_file}" if self.cluster_file else "")

    @property
    def uses_tls(self) -> bool:
        """Whether the server URL is https. Like kubectl, zktui never sends credentials in cleartext."""
        return self.context.server.startswith("https://")


def load_context(path: str | None, context: str | None, namespace: str | None) -> ResolvedContext:
    """Load and resolve the context to use.

    The source is `path`, or else $KUBECONFIG (whose files are merged), ~/.kube/config, or the pod's service account, in
    that order. Raises `UsageError`, which names the problem and the available contexts.
    """
    default_paths = os.environ.get("KUBECONFIG") or "~/.kube/config"
    paths = _expand_paths(path, allow_literal=True) if path else _expand_paths(default_paths)
    files: list[KubeconfigFile] = []
    for file in paths:
        try:
            files.append(read_kubeconfig(file))
        except FileNotFoundError:
            if path:
                raise _make_missing_error(file) from None

    in_pod = not path and bool(os.environ.get("KUBERNETES_SERVICE_HOST"))
    if in_pod and not any(file.contexts for file in files):
        return _load_in_cluster(context, namespace)
    if files:
        explicit = bool(path) and paths != _expand_paths(default_paths)
        return _resolve_context(files, context, namespace, explicit=explicit)
    raise _make_missing_error(paths[0] if paths else Path(default_paths))


def find_default_server() -> str:
    """Return the API server that a plain kubectl would reach now, or "" if it would reach none. Never raises."""
    paths = os.environ.get("KUBECONFIG") or "~/.kube/config"
    with suppress(UsageError, OSError):
        files = [read_kubeconfig(file) for file in _expand_paths(paths) if file.is_file()]  # a pipe would block
        if current := _find_current_context(files):
            return _find_server(files, current)
        if os.environ.get("KUBERNETES_SERVICE_HOST"):
            return _load_in_cluster(context=None, namespace=None).context.server
    return ""


def _find_current_context(files: list[KubeconfigFile]) -> str:
    return next((file.current_context for file in files if file.current_context), "")


def _find_server(files: list[KubeconfigFile], context: str) -> str:
    """Return the base URL of a context's server. Raises `UsageError` if it has none."""
    cluster = next((file.contexts[context].cluster for file in files if context in file.contexts), "")
    server = next((file.clusters[cluster].server for file in files if cluster in file.clusters), "")
    url, _ = _parse_server_url(server, cluster)
    return url


def _make_missing_error(file: Path) -> UsageError:
    return UsageError(
        f"No kubeconfig found at {file}.",
        "Set --kubeconfig or $KUBECONFIG. To try zktui without a cluster, run `zktui demo`.",
    )


def _expand_paths(path_list: str, *, allow_literal: bool = False) -> list[Path]:
    """Split a path list into unique absolute paths.

    With `allow_literal`, the name of an existing file is one path, even if it contains the list separator.
    """
    is_one_path = allow_literal and os.path.exists(path_list)  # noqa: PTH110
    parts = [path_list] if is_one_path else path_list.split(os.pathsep)
    # Unlike `Path.expanduser`, this does not fail for a user without a home directory.
    paths = [Path(os.path.expanduser(part)).absolute() for part in parts if part]  # noqa: PTH111
    return list(dict.fromkeys(paths))


def can_reread(paths: str) -> bool:
    """Return whether the files can be read again. A pipe from the shell's `<(…)` cannot, and would block the reader."""
    return all(file.is_file() or not file.exists() for file in _expand_paths(paths, allow_literal=True))


def _resolve_context(
    files: list[KubeconfigFile], context: str | None, namespace: str | None, *, explicit: bool
) -> ResolvedContext:
    """Resolve a context from the files. For each name, the first file that defines it wins.

    `explicit` means that a shell would not use these files by default.
    """
    contexts: dict[str, ContextEntry] = {}
    for file in reversed(files):
        contexts.update(file.contexts)
    current = _find_current_context(files)
    name = _select_context(list(contexts), requested=context, current=current)
    entry = contexts[name]

    cluster_file = next((file for file in files if entry.cluster in file.clusters), None)
    if cluster_file is None:
        reason = f"Context {name} refers to cluster {entry.cluster}, which is not in the kubeconfig."
        raise UsageError(reason, FIX_KUBECONFIG_HINT)
    cluster = _resolve_cluster(cluster_file, entry.cluster)
    server, login = _parse_server_url(cluster.server, f"cluster {entry.cluster} in {cluster_file.path}")

    user_file = next((file for file in files if entry.user in file.users), None)
    user = _resolve_user(user_file, entry.user) if user_file is not None else UserEntry()
    if login is not None:
        username, password = login
        user = UserEntry(username=username, password=password, as_user=user.as_user)

    paths = os.pathsep.join(str(file.path) for file in files)
    default_namespace = entry.namespace or "default"
    cluster_context = ClusterContext(
        name=name,
        cluster=entry.cluster,
        server=server,
        user=entry.user,
        namespace=namespace or default_namespace,
        kubeconfig=paths,
        demo=name in DEMO_CONTEXTS,
        contexts=tuple(sorted(contexts)),
    )
    connection_flags = ConnectionFlags(
        context="" if name == current else name,
        kubeconfig=paths if explicit else "",
        namespace=default_namespace,
    )
    resolved = ResolvedContext(
        context=cluster_context,
        user=user,
        cluster=cluster,
        user_file=user_file.path if user_file is not None else None,
        connection_flags=connection_flags,
        cluster_file=cluster_file.path,
    )
    if resolved.uses_tls and not has_credentials(user):
        raise _make_no_credentials_error(resolved)
    return resolved


def _select_context(names: list[str], *, requested: str | None, current: str) -> str:
    """Return the name of the context to use. Raises `UsageError` unless it is one of `names`."""
    name = requested or current
    if not name:
        raise UsageError("The kubeconfig has no current context.", _build_context_hint(names))
    if name not in names:
        label = "Context" if requested else "The current context"
        raise UsageError(f"{label} {name} does not exist in the kubeconfig.", _build_context_hint(names))
    return name


def _make_no_credentials_error(resolved: ResolvedContext) -> UsageError:
    is_undefined = resolved.user_file is None and resolved.context.user
    reason = "which is not in the kubeconfig" if is_undefined else "which has no credentials"
    user = resolved.context.user or "(none)"
    return UsageError(f"Context {resolved.context.name} refers to user {user}, {reason}.", FIX_KUBECONFIG_HINT)


def has_credentials(user: UserEntry) -> bool:
    """Return whether the user entry has any credentials. Without them, kubectl would prompt for a name and password."""
    certificate = user.client_certificate or user.client_certificate_data
    return bool(user.token or user.token_file or user.username or certificate or user.exec or user.auth_provider)


def _parse_server_url(server: str, label: str) -> tuple[str, tuple[str, str] | None]:
    """Return the base URL without a trailing slash, and any username and password in it. The default scheme is http."""
    if not server:
        raise UsageError(f"No server is set for {label}.", FIX_KUBECONFIG_HINT)
    if server.startswith(" ") or not server.isprintable():
        raise UsageError(f"The server of {label} is not a valid URL.", "Remove any spaces and line breaks.")

    has_scheme = "://" in server
    parts = _split_http_url(server if has_scheme else f"http://{server}")
    if parts is None:
        raise UsageError(f"The server of {label} is not a valid URL.", "Use https://HOST:PORT.")
    path = parts.path.rstrip("/")
    if path and not has_scheme:
        raise UsageError(f"The server of {label} has a path but no scheme.", "Use https://HOST:PORT/PATH.")

    _, has_login, address = parts.netloc.rpartition("@")
    url = f"{parts.scheme}://{address}{path}"
    if not has_login:
        return url, None
    return url, (unquote(parts.username or ""), unquote(parts.password or ""))


def _split_http_url(url: str) -> SplitResult | None:
    """Return the parts of an http or https URL, or None if it is invalid."""
    try:
        parts = urlsplit(url)
        port = parts.port
    except ValueError:
        return None
    if parts.scheme not in ("http", "https") or port == 0:
        return None
    if not is_valid_host(parts.hostname or "") or re.search(r"[\s\\]", parts.netloc):
        return None
    return parts


def _resolve_cluster(file: KubeconfigFile, name: str) -> ClusterEntry:
    """Return the cluster entry with its CA path resolved. Raises `UsageError` for conflicting settings."""
    cluster = file.clusters[name]
    label = f"Cluster {name} in {file.path}"
    if cluster.certificate_authority and cluster.certificate_authority_data:
        reason = f"{label} has both certificate-authority and certificate-authority-data."
        raise UsageError(reason, "Remove one of them.")
    if cluster.insecure_skip_tls_verify and (cluster.certificate_authority or cluster.certificate_authority_data):
        reason = f"{label} has both a certificate authority and insecure-skip-tls-verify."
        raise UsageError(reason, "Remove insecure-skip-tls-verify.")
    if cluster.tls_server_name and not is_valid_host(cluster.tls_server_name):
        raise UsageError(f"{label} has a tls-server-name that is not a valid host name.", FIX_KUBECONFIG_HINT)
    return replace(cluster, certificate_authority=_resolve_path(file, cluster.certificate_authority))


def _resolve_user(file: KubeconfigFile, name: str) -> UserEntry:
    """Return the user entry with its paths resolved. Raises `UsageError` for conflicting settings."""
    user = file.users[name]
    if error := _find_user_error(user):
        raise UsageError(f"User {name} in {file.path} has {error}.", FIX_KUBECONFIG_HINT)
    return replace(
        user,
        client_certificate=_resolve_path(file, user.client_certificate),
        client_key=_resolve_path(file, user.client_key),
        token_file=_resolve_path(file, user.token_file),
        exec=_resolve_exec(file, name, user.exec) if user.exec is not None else None,
    )


def _find_user_error(user: UserEntry) -> str:
    """Return the settings of a user entry that conflict, or ""."""
    if user.token and (user.username or user.password):
        return "both a token and a password"
    if user.token_file and user.username:
        return "both a tokenFile and a username"

    if user.client_certificate and user.client_certificate_data:
        return "both client-certificate and client-certificate-data"
    if user.client_certificate or user.client_certificate_data:
        if user.client_key and user.client_key_data:
            return "both client-key and client-key-data"
        if not (user.client_key or user.client_key_data):
            return "a client-certificate without a client-key"

    if user.exec and user.auth_provider:
        return "both exec and auth-provider"
    if (user.as_uid or user.as_groups or user.as_user_extra) and not user.as_user:
        return "as-uid, as-groups or as-user-extra without `as`"
    return ""


_INTERACTIVE_MODES = ("Never", "IfAvailable", "Always")
_EXEC_V1 = "client.authentication.k8s.io/v1"
_EXEC_V1BETA1 = "client.authentication.k8s.io/v1beta1"


def _resolve_exec(file: KubeconfigFile, user: str, spec: ExecConfig) -> ExecConfig:
    if not spec.interactive_mode and spec.api_version == _EXEC_V1BETA1:
        spec = replace(spec, interactive_mode="IfAvailable")
    if error := _find_exec_error(spec):
        raise UsageError(f"The exec entry of user {user} in {file.path} {error}.", FIX_KUBECONFIG_HINT)
    command = _resolve_path(file, spec.command) if os.sep in spec.command else spec.command
    return replace(spec, command=command)


def _find_exec_error(spec: ExecConfig) -> str:
    if not spec.command:
        return "has no command"
    if spec.api_version not in (_EXEC_V1, _EXEC_V1BETA1):
        return f"needs apiVersion {_EXEC_V1} or {_EXEC_V1BETA1}"
    if spec.interactive_mode not in _INTERACTIVE_MODES:
        return "needs interactiveMode set to one of " + ", ".join(_INTERACTIVE_MODES)
    if any(not variable.name for variable in spec.env):
        return "has an env variable without a name"
    return ""


def _resolve_path(file: KubeconfigFile, name: str) -> str:
    """Resolve a path relative to the kubeconfig file that contains it. An empty path stays empty."""
    if "\0" in name:
        raise UsageError(
            f"A path in {file.path} contains a null character.", "Put paths that contain \\ in single quotes."
        )
    return os.path.normpath(file.path.parent / name) if name else ""


def _build_context_hint(names: list[str]) -> str:
    if not names:
        return "No contexts are defined. Select another file with --kubeconfig."
    return f"Select one with --context: {', '.join(sorted(names))}."


def _load_in_cluster(context: str | None, namespace: str | None) -> ResolvedContext:
    if context:
        raise UsageError(f"Cannot use context {context}: no kubeconfig found.", "Set --kubeconfig.")

    default_namespace = os.environ.get("POD_NAMESPACE", "")
    if not default_namespace:
        with suppress(OSError):
            default_namespace = read_regular_file(SERVICE_ACCOUNT_DIR / "namespace").decode().strip()
    default_namespace = default_namespace or "default"

    host = os.environ["KUBERNETES_SERVICE_HOST"]
    port = os.environ.get("KUBERNETES_SERVICE_PORT", "443")
    server = f"https://[{host}]:{port}" if ":" in host else f"https://{host}:{port}"
    cluster_context = ClusterContext(
        name=IN_CLUSTER_CONTEXT,
        cluster=IN_CLUSTER_CONTEXT,
        server=server,
        user="service account",
        namespace=namespace or default_namespace,
    )
    user = UserEntry(token_file=str(SERVICE_ACCOUNT_DIR / "token"))
    cluster = ClusterEntry(certificate_authority=str(SERVICE_ACCOUNT_DIR / "ca.crt"))
    return ResolvedContext(
        cluster_context, user, cluster, connection_flags=ConnectionFlags(namespace=default_namespace)
    )
