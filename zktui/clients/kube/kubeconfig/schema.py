"""Decodes one kubeconfig file the way kubectl does.

Anything that kubectl rejects is rejected. The error names the file, entry, field and cause, but never a value.
"""

import base64
import binascii
import re
from pathlib import Path
from typing import Any, cast

import msgspec

from zktui.core.kube.unstructured import get_string
from zktui.util.bounded_read import MAX_KUBECONFIG_BYTES, read_file
from zktui.util.errors import UsageError
lazy from zktui.clients.kube.kubeconfig import go_yaml


class Base64Data(bytes):
    """The decoded bytes of a base64 field."""


class Extension(msgspec.Struct, frozen=True):
    name: str = ""
    extension: Any = None


class ClusterEntry(msgspec.Struct, frozen=True, rename="kebab"):
    server: str = ""
    tls_server_name: str = ""
    insecure_skip_tls_verify: bool = False
    certificate_authority: str = ""
    certificate_authority_data: Base64Data = Base64Data()
    proxy_url: str = ""
    disable_compression: bool = False
    extensions: tuple[Extension, ...] = ()


class ExecEnvVar(msgspec.Struct, frozen=True):
    name: str = ""
    value: str = ""


class ExecConfig(msgspec.Struct, frozen=True, rename="camel"):
    command: str = ""
    args: tuple[str, ...] = ()
    env: tuple[ExecEnvVar, ...] = ()
    api_version: str = ""
    install_hint: str = ""
    provide_cluster_info: bool = False
    interactive_mode: str = ""


class AuthProvider(msgspec.Struct, frozen=True):
    name: str = ""
    config: dict[str, str] = {}


class UserEntry(msgspec.Struct, frozen=True, rename="kebab"):
    client_certificate: str = ""
    client_certificate_data: Base64Data = Base64Data()
    client_key: str = ""
    client_key_data: Base64Data = Base64Data()
    token: str = ""
    token_file: str = msgspec.field(default="", name="tokenFile")
    as_user: str = msgspec.field(default="", name="as")
    as_uid: str = ""
    as_groups: tuple[str, ...] = ()
    as_user_extra: dict[str, tuple[str, ...]] = {}
    username: str = ""
    password: str = ""
    auth_provider: AuthProvider | None = None
    exec: ExecConfig | None = None
    extensions: tuple[Extension, ...] = ()


class ContextEntry(msgspec.Struct, frozen=True):
    cluster: str = ""
    user: str = ""
    namespace: str = ""
    extensions: tuple[Extension, ...] = ()


class _NamedCluster(msgspec.Struct, frozen=True):
    name: str = ""
    cluster: ClusterEntry = ClusterEntry()


class _NamedUser(msgspec.Struct, frozen=True):
    name: str = ""
    user: UserEntry = UserEntry()


class _NamedContext(msgspec.Struct, frozen=True):
    name: str = ""
    context: ContextEntry = ContextEntry()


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


class KubeconfigFile(msgspec.Struct, frozen=True):
    """The entries of one kubeconfig file, by name."""

    path: Path
    current_context: str
    clusters: dict[str, ClusterEntry]
    users: dict[str, UserEntry]
    contexts: dict[str, ContextEntry]


def read_kubeconfig(path: Path) -> KubeconfigFile:
    """Read one file. Raises `FileNotFoundError` if it is missing, and `UsageError` if kubectl would reject it."""
    document = _read_document(path)
    try:
        config = msgspec.convert(_drop_nulls(document), _Config, dec_hook=_decode_base64, str_keys=True)
    except msgspec.ValidationError as error:
        raise _to_usage_error(path, document, str(error)) from None
    if config.kind not in ("", "Config") or config.api_version not in ("", "v1"):
        reason = f"{path} is not a kubeconfig: expected kind Config and apiVersion v1."
        raise UsageError(reason, "Select another file with --kubeconfig.")

    return KubeconfigFile(
        path=path,
        current_context=config.current_context,
        clusters=_index_by_name(path, "cluster", [(item.name, item.cluster) for item in config.clusters]),
        users=_index_by_name(path, "user", [(item.name, item.user) for item in config.users]),
        contexts=_index_by_name(path, "context", [(item.name, item.context) for item in config.contexts]),
    )


def _read_document(path: Path) -> dict[str, Any]:
    try:
        document = go_yaml.load(read_file(path, MAX_KUBECONFIG_BYTES))
    except FileNotFoundError:
        raise
    except OSError as error:
        reason = f"Cannot read the kubeconfig {path}: {error.strerror}."
        denied = isinstance(error, PermissionError)
        hint = "Check the file's owner and permissions." if denied else "Check the path in --kubeconfig or $KUBECONFIG."
        raise UsageError(reason, hint) from error
    except go_yaml.UnsupportedYamlError as error:
        raise UsageError(f"The kubeconfig is not valid YAML ({path}: {error}).", _YAML_HINT) from None
    except go_yaml.yaml.YAMLError as error:
        # The original error quotes the file, which contains secrets.
        detail = _describe_yaml_error(path, error)
        raise UsageError(f"The kubeconfig is not valid YAML ({detail}).", _YAML_HINT) from None

    if document is None:
        return {}
    if not isinstance(document, dict):
        raise UsageError(f"{path} is not a kubeconfig.", "Select another file with --kubeconfig.")
    return cast("dict[str, Any]", document)


_STRING_LIST_KEYS = ("args", "as-groups", "as-user-extra")
_YAML_HINT = "Fix the file, or select another with --kubeconfig."


def _describe_yaml_error(path: Path, error: Any) -> str:
    mark = getattr(error, "problem_mark", None)
    if mark is None:
        return f"{path}: a control character, or an encoding other than UTF-8"
    # Only this libyaml message is recognized. Other messages may quote the file.
    bad_character = "cannot start any token" in str(getattr(error, "problem", ""))
    suffix = ": unexpected tab or other character" if bad_character else ""
    return f"line {mark.line + 1} of {path}{suffix}"


def _drop_nulls(node: Any, *, in_string_list: bool = False) -> Any:
    """Remove null fields and list items. In a list of strings, null becomes an empty string instead."""
    if isinstance(node, dict):
        fields: dict[str, Any] = {}
        for key, value in cast("dict[Any, Any]", node).items():
            if value is None:
                continue
            if key == "extension":  # An exec plugin may receive this, so it stays as it was written.
                fields[key] = value
            else:
                fields[str(key)] = _drop_nulls(value, in_string_list=in_string_list or key in _STRING_LIST_KEYS)
        return fields

    if isinstance(node, list):
        items = cast("list[Any]", node)
        if in_string_list:
            return ["" if item is None else item for item in items]
        return [_drop_nulls(item) for item in items if item is not None]
    return node


def _decode_base64(target_type: type, value: Any) -> Any:
    if target_type is not Base64Data or not isinstance(value, str):
        raise TypeError("Expected `str`, got another type")
    try:
        return Base64Data(base64.b64decode(value.replace("\n", "").replace("\r", ""), validate=True))
    except binascii.Error, ValueError:
        raise ValueError("is not valid base64") from None


_EXPECTED_TYPE_NAMES = {"str": "a string", "bool": "true or false", "array": "a list", "object": "a mapping"}
_ACTUAL_TYPE_NAMES = {**_EXPECTED_TYPE_NAMES, "int": "a number", "float": "a number"}
_TYPE_HINTS = {"str": "Quote the value.", "bool": "Write true or false, without quotes."}
_VALIDATION_ERROR_PATTERN = re.compile(r"^(.*?)(?: - at `\$(.*)`)?$", re.DOTALL)


def _to_usage_error(path: Path, document: dict[str, Any], message: str) -> UsageError:
    """Rephrase a msgspec validation error, which has types and a path like `$.users[0].user.token`, but no values."""
    match = _VALIDATION_ERROR_PATTERN.match(message)
    problem, json_path = match.groups(default="") if match else (message, "")
    field = _describe_field(document, json_path)
    if "base64" in problem:
        reason = "is not valid base64"
        hint = "Encode the value (base64 -w0 FILE), or put the file's path in the field without -data."
    else:
        quoted_types = iter(re.findall(r"`(\w+)`", problem))
        expected = next(quoted_types, "")
        actual = next(quoted_types, "")
        actual_name = _ACTUAL_TYPE_NAMES.get(actual, "another type")
        expected_name = _EXPECTED_TYPE_NAMES.get(expected, "another type")
        reason = f"must be {expected_name}, but is {actual_name}"
        hint = _TYPE_HINTS.get(expected, "Fix the kubeconfig.")
    return UsageError(f"Invalid kubeconfig {path}: {field} {reason}.", hint)


def _describe_field(document: dict[str, Any], json_path: str) -> str:
    """Describe a field for the user: `.users[0].user.token` becomes `token of user prod`."""
    match = re.match(r"\.(cluster|user|context)s\[(\d+)\](?:\.(?:cluster|user|context))?(?:\.(.+))?$", json_path)
    if match is None:
        return json_path.removeprefix(".") or "the file"
    kind, index_text, field = match.groups()
    index = int(index_text)

    # The index counts the entries that `_drop_nulls` has left.
    entries = [entry for entry in document[f"{kind}s"] if entry is not None]
    name = get_string(entries[index], "name")
    label = f"{kind} {name}" if name else f"{kind} no. {index + 1}"
    return f"{field} of {label}" if field else label


def _index_by_name[T](path: Path, kind: str, items: list[tuple[str, T]]) -> dict[str, T]:
    entries: dict[str, T] = {}
    for name, value in items:
        if name in entries:
            raise UsageError(f"{path} has two entries for {kind} {name}.", "Remove one of them.")
        entries[name] = value
    return entries
