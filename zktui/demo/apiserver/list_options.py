"""Validation of `metav1.ListOptions` for lists and watches: option combinations (422) and the resourceVersion."""

from zktui.demo.apiserver.request_info import RequestInfo
from zktui.demo.storage import errors
from zktui.demo.storage.errors import FieldCause, forbid_field

LIST_OPTIONS_KIND = "ListOptions.meta.k8s.io"
MATCH_EXACT = "Exact"
MATCH_NOT_OLDER_THAN = "NotOlderThan"


def validate_list_options(info: RequestInfo) -> None:
    """Raise the error that a real API server returns for invalid list options."""
    match = info.query.get("resourceVersionMatch", "")
    version = info.query.get("resourceVersion", "")
    causes: list[FieldCause] = []
    if match:
        if not version:
            message = "resourceVersionMatch is forbidden unless resourceVersion is provided"
            causes.append(_build_forbidden_cause(message))
        if info.query.get("continue"):
            causes.append(_build_forbidden_cause("resourceVersionMatch is forbidden when continue is provided"))
        if match not in (MATCH_EXACT, MATCH_NOT_OLDER_THAN):
            causes.append(_build_unsupported_cause(match, f'"{MATCH_EXACT}", "{MATCH_NOT_OLDER_THAN}", ""'))
        if match == MATCH_EXACT and version == "0":
            causes.append(_build_forbidden_cause('resourceVersionMatch "exact" is forbidden for resourceVersion "0"'))
    if info.query.get("sendInitialEvents"):
        causes.append(_build_forbidden_cause("sendInitialEvents is forbidden for list", "sendInitialEvents"))
    _raise_if_invalid(causes)

    if info.query.get("continue") and version not in ("", "0"):
        raise errors.new_bad_request("specifying resource version is not allowed when using continue")
    if not _is_valid_version(version):
        raise errors.new_bad_request(f"invalid resource version: {_describe_invalid_version(version)}")


def validate_watch_options(info: RequestInfo) -> None:
    """Raise the error that a real API server returns for invalid watch options."""
    match = info.query.get("resourceVersionMatch", "")
    version = info.query.get("resourceVersion", "")
    send_initial_events = bool(info.query.get("sendInitialEvents"))
    causes: list[FieldCause] = []
    if send_initial_events and match != MATCH_NOT_OLDER_THAN:
        causes.append(_build_forbidden_cause("sendInitialEvents requires setting resourceVersionMatch to NotOlderThan"))
    if match:
        if not send_initial_events:
            message = "resourceVersionMatch is forbidden for watch unless sendInitialEvents is provided"
            causes.append(_build_forbidden_cause(message))
        if match != MATCH_NOT_OLDER_THAN:
            causes.append(_build_unsupported_cause(match, f'"{MATCH_NOT_OLDER_THAN}"'))
    _raise_if_invalid(causes)
    if not _is_valid_version(version):
        # A 400 would fit better, but the real API server returns a 500.
        raise errors.ApiError(500, reason="", message=_describe_invalid_version(version))


def _raise_if_invalid(causes: list[FieldCause]) -> None:
    if causes:
        raise errors.new_invalid(LIST_OPTIONS_KIND, name="", causes=causes)


def _build_forbidden_cause(message: str, field: str = "resourceVersionMatch") -> FieldCause:
    return forbid_field(field, message)


def _build_unsupported_cause(match: str, supported: str) -> FieldCause:
    message = f'Unsupported value: "{match}": supported values: {supported}'
    return "resourceVersionMatch", "FieldValueNotSupported", message


def _is_valid_version(text: str) -> bool:
    return not text or (text.isascii() and text.isdigit())


def _describe_invalid_version(text: str) -> str:
    return f'resourceVersion: Invalid value: "{text}": strconv.ParseUint: parsing "{text}": invalid syntax'
