"""One kubeconfig file, decoded as kubectl decodes it.

What kubectl refuses is refused, in a sentence that names the file, the entry, the field and the cause, never a value.
"""

from __future__ import annotations

import base64
import binascii
import re
from pathlib import Path
from typing import Any, TypeVar, cast

import msgspec

from zktui.core.kube.unstructured import get_string
from zktui.util.errors import UsageError

T = TypeVar("T")


class Data(bytes):
    """What stands there in base64."""


class Extension(msgspec.Struct, frozen=True):
    name: str = ""
    extension: Any = None


class Cluster(msgspec.Struct, frozen=True, rename="kebab"):
    server: str = ""
    tls_server_name: str = ""
    insecure_skip_tls_verify: bool = False
    certificate_authority: str = ""
    certificate_authority_data: Data = Data()
    proxy_url: str = ""
    disable_compression: bool = False
    extensions: tuple[Extension, ...] = ()


class Variable(msgspec.Struct, frozen=True):
    name: str = ""
    value: str = ""


class Exec(msgspec.Struct, frozen=True, rename="camel"):
    command: str = ""
    args: tuple[str, ...] = ()
    env: tuple[Variable, ...] = ()
    api_version: str = ""
    install_hint: str = ""
    provide_cluster_info: bool = False
    interactive_mode: str = ""


class AuthProvider(msgspec.Struct, frozen=True):
    name: str = ""
    config: dict[str, str] = {}


class User(msgspec.Struct, frozen=True, rename="kebab"):
    client_certificate: str = ""
    client_certificate_data: Data = Data()
    client_key: str = ""
    client_key_data: Data = Data()
    token: str = ""
    token_file: str = msgspec.field(default="", name="tokenFile")
    as_user: str = msgspec.field(default="", name="as")
    as_uid: str = ""
    as_groups: tuple[str, ...] = ()
    as_user_extra: dict[str, tuple[str, ...]] = {}
    username: str = ""
    password: str = ""
    auth_provider: AuthProvider | None = None
    exec: Exec | None = None
    extensions: tuple[Extension, ...] = ()


class Context(msgspec.Struct, frozen=True):
    cluster: str = ""
    user: str = ""
    namespace: str = ""
    extensions: tuple[Extension, ...] = ()


class _NamedCluster(msgspec.Struct, frozen=True):
    name: str = ""
    cluster: Cluster = Cluster()


class _NamedUser(msgspec.Struct, frozen=True):
    name: str = ""
    user: User = User()


class _NamedContext(msgspec.Struct, frozen=True):
    name: str = ""
    context: Context = Context()


class _Preferences(msgspec.Struct, frozen=True):
    colors: bool = False


class _Config(msgspec.Struct, frozen=True, rename="kebab"):
    kind: str = ""
    api_version: str = msgspec.field(default="", name="apiVersion")
    current_context: str = ""
    clusters: tuple[_NamedCluster, ...] = ()
    users: tuple[_NamedUser, ...] = ()
    contexts: tuple[_NamedContext, ...] = ()
    preferences: _Preferences = _Preferences()
    extensions: tuple[Extension, ...] = ()


class KubeFile(msgspec.Struct, frozen=True):
    """What one file has, by name."""

    path: Path
    current: str
    clusters: dict[str, Cluster]
    users: dict[str, User]
    contexts: dict[str, Context]


def read(path: Path) -> KubeFile:
    """Raises FileNotFoundError where there is no such file, UsageError where kubectl would not take it."""
    from zktui.clients.kube.kubeconfig import go_yaml  # noqa: PLC0415 - a pod's service account needs no YAML

    try:
        tree = go_yaml.load(path.read_bytes())
    except FileNotFoundError:
        raise
    except OSError as error:
        why = f"The kubeconfig {path} can't be read: {error.strerror}."
        denied = isinstance(error, PermissionError)
        hint = "Check its owner and its mode." if denied else "Check the path in --kubeconfig or $KUBECONFIG."
        raise UsageError(why, hint) from error
    except go_yaml.Unusable as error:
        raise UsageError(f"The kubeconfig is not valid YAML ({path}: {error}).", _YAML_HINT) from None
    except go_yaml.yaml.YAMLError as error:
        # The error itself quotes the file, which has secrets in it.
        raise UsageError(f"The kubeconfig is not valid YAML ({_where(path, error)}).", _YAML_HINT) from None
    if tree is None:
        tree = {}
    if not isinstance(tree, dict):
        raise UsageError(f"{path} is not a kubeconfig.", "Choose another with --kubeconfig.")
    try:
        config = msgspec.convert(_without_null(tree), _Config, dec_hook=_decoded, str_keys=True)
    except msgspec.ValidationError as error:
        raise _refusal(path, cast("dict[str, Any]", tree), str(error)) from None
    if config.kind not in ("", "Config") or config.api_version not in ("", "v1"):
        why = f"{path} is not a kubeconfig: its kind and apiVersion are not Config and v1."
        raise UsageError(why, "Choose another with --kubeconfig.")
    return KubeFile(
        path,
        config.current_context,
        _by_name(path, "cluster", [(item.name, item.cluster) for item in config.clusters]),
        _by_name(path, "user", [(item.name, item.user) for item in config.users]),
        _by_name(path, "context", [(item.name, item.context) for item in config.contexts]),
    )


_TEXT_LISTS = ("args", "as-groups", "as-user-extra")
_YAML_HINT = "Correct it, or choose another."


def _where(path: Path, error: Any) -> str:
    mark = getattr(error, "problem_mark", None)
    if mark is None:
        return f"{path}: a control character, or an encoding other than UTF-8"
    # libyaml's words for it; others may quote the file.
    tab = "cannot start any token" in str(getattr(error, "problem", ""))
    return f"line {mark.line + 1} of {path}" + (": a tab or another sign that may not stand there" if tab else "")


def _without_null(tree: Any, *, texts: bool = False) -> Any:
    """A field that is null counts as one that is not there; in a list of `texts`, null is an empty one."""
    if isinstance(tree, dict):
        return {
            str(key): value if key == "extension" else _without_null(value, texts=texts or key in _TEXT_LISTS)
            for key, value in cast("dict[Any, Any]", tree).items()
            if value is not None
        }
    if isinstance(tree, list):
        items = cast("list[Any]", tree)
        if texts:
            return ["" if item is None else item for item in items]
        return [_without_null(item) for item in items if item is not None]
    return tree


def _decoded(kind: type, value: Any) -> Any:
    if kind is not Data or not isinstance(value, str):
        raise TypeError("Expected `str`, got another kind")
    try:
        return Data(base64.b64decode(value.replace("\n", "").replace("\r", ""), validate=True))
    except (binascii.Error, ValueError):
        raise ValueError("is not base64") from None


_KINDS = {"str": "text", "bool": "true or false", "array": "a list", "object": "a mapping"}
_GIVEN = {**_KINDS, "int": "a number", "float": "a number"}
_HINTS = {"str": "Put it in quotes.", "bool": "Write true or false, without quotes."}
_PLACE = re.compile(r"^(.*?)(?: - at `\$(.*)`)?$", re.DOTALL)


def _refusal(path: Path, tree: dict[str, Any], said: str) -> UsageError:
    """msgspec's error in our words: it shows kinds and a path such as `$.users[0].user.token`, and no values."""
    match = _PLACE.match(said)
    problem, place = (match[1], match[2] or "") if match else (said, "")
    field = _named(tree, place)
    if "base64" in problem:
        why = "is not base64"
        hint = "Encode it (base64 -w0 FILE), or name the file itself by the field without -data."
    else:
        wanted, given = (*re.findall(r"`(\w+)`", problem), "", "")[:2]
        why = f"is {_GIVEN.get(given, 'of another kind')}, and has to be {_KINDS.get(wanted, 'of another kind')}"
        hint = _HINTS.get(wanted, "Correct the kubeconfig.")
    return UsageError(f"{path} is not a kubeconfig that kubectl takes: {field} {why}.", hint)


def _named(tree: dict[str, Any], place: str) -> str:
    """`token of user prod` for `.users[0].user.token`."""
    entry = re.match(r"\.(cluster|user|context)s\[(\d+)\](?:\.(?:cluster|user|context))?(?:\.(.+))?$", place)
    if entry is None:
        return place.removeprefix(".") or "the file"
    present = [item for item in tree[f"{entry[1]}s"] if item is not None]
    item = present[int(entry[2])]
    name = get_string(item, "name")
    which = f"{entry[1]} {name}" if name else f"{entry[1]} no. {int(entry[2]) + 1}"
    return f"{entry[3]} of {which}" if entry[3] else which


def _by_name(path: Path, kind: str, items: list[tuple[str, T]]) -> dict[str, T]:
    found: dict[str, T] = {}
    for name, value in items:
        if name in found:
            raise UsageError(f"{path} has two entries for {kind} {name}.", "Remove one of them.")
        found[name] = value
    return found
