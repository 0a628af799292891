"""The errors of the demo API server, as Kubernetes `Status` objects.

Constructors and messages follow `k8s.io/apimachinery/pkg/api/errors`. Clients such as kubectl read `reason`, `code` and
`details`, and users read `message`.
"""

from typing import Any

from zktui.demo.storage.unstructured import JsonObject

FieldCause = tuple[str, str, str]
"""The field, reason and message of one validation failure."""


class ApiError(Exception):
    """A rejected request, which becomes an HTTP response with status `code` and `to_status()` as its body.

    `reason` is a machine-readable CamelCase word such as `NotFound`. `details` is omitted if None, but sent if empty,
    as by a real server. A positive `retryAfterSeconds` in it also sets the `Retry-After` header. `continue_token` is a
    new continue token, sent only with the 410 for an expired one.
    """

    def __init__(
        self, code: int, reason: str, message: str, details: JsonObject | None = None, *, continue_token: str = ""
    ) -> None:
        super().__init__(message)
        self.code = code
        self.reason = reason
        self.message = message
        self.details: JsonObject | None = None if details is None else dict(details)
        self.continue_token = continue_token

    def to_status(self) -> JsonObject:
        """Return the `v1.Status` object for this error."""
        body: JsonObject = {
            "kind": "Status",
            "apiVersion": "v1",
            "metadata": {"continue": self.continue_token} if self.continue_token else {},
            "status": "Failure",
            "message": self.message,
        }
        if self.reason:
            body["reason"] = self.reason
        if self.details is not None:
            body["details"] = self.details
        body["code"] = self.code
        return body


def build_success_status(details: JsonObject | None = None, code: int = 0) -> JsonObject:
    """Build the `v1.Status` of a successful deletion or eviction."""
    body: JsonObject = {"kind": "Status", "apiVersion": "v1", "metadata": {}, "status": "Success"}
    if details:
        body["details"] = details
    if code:
        body["code"] = code
    return body


def split_group(resource: str) -> tuple[str, str]:
    """Split `statefulsets.apps` into `statefulsets` and `apps`. The group of a core resource is empty."""
    plural, _, group = resource.partition(".")
    return plural, group


def _build_details(resource: str, name: str, **extra: Any) -> JsonObject:
    kind, group = split_group(resource)
    details: JsonObject = {}
    if name:
        details["name"] = name
    if group:
        details["group"] = group
    if kind:
        details["kind"] = kind
    details.update({key: value for key, value in extra.items() if value})
    return details


def new_not_found(resource: str, name: str) -> ApiError:
    """Return a 404 for an object that does not exist."""
    return ApiError(404, "NotFound", f'{resource} "{name}" not found', _build_details(resource, name))


def new_already_exists(resource: str, name: str) -> ApiError:
    """Return a 409 for a name that is already in use."""
    return ApiError(409, "AlreadyExists", f'{resource} "{name}" already exists', _build_details(resource, name))


def new_conflict(resource: str, name: str, detail: str = "") -> ApiError:
    """Return a 409 for an object whose identity or version is not the one that the request expects."""
    detail = detail or ("the object has been modified; please apply your changes to the latest version and try again")
    message = f'Operation cannot be fulfilled on {resource} "{name}": {detail}'
    return ApiError(409, "Conflict", message, _build_details(resource, name))


def new_bad_request(message: str) -> ApiError:
    """Return a 400 for a malformed request."""
    return ApiError(400, "BadRequest", message)


def new_unauthorized() -> ApiError:
    """Return a 401 for a missing or wrong token."""
    return ApiError(401, "Unauthorized", "Unauthorized")


def new_forbidden(resource: str, name: str, detail: str, causes: list[JsonObject] | None = None) -> ApiError:
    """Return a 403. `detail` is the message of the authorizer or admission plugin that denies the request."""
    subject = f'{resource} "{name}"' if name else resource
    return ApiError(
        403, "Forbidden", f"{subject} is forbidden: {detail}", _build_details(resource, name, causes=causes)
    )


def new_path_not_found() -> ApiError:
    """Return a 404 for an unknown resource or subresource in a served group and version."""
    return ApiError(404, "NotFound", "the server could not find the requested resource", {})


def new_path_forbidden(user: str, path: str) -> ApiError:
    """Return a 403 for a non-resource path."""
    return ApiError(403, "Forbidden", f'forbidden: User "{user}" cannot get path "{path}"', {})


def new_impersonation_forbidden(user: str, impersonated: str) -> ApiError:
    """Return a 403 for a request that impersonates another user."""
    detail = f'User "{user}" cannot impersonate resource "users" in API group "" at the cluster scope'
    return new_forbidden("users", impersonated, detail)


def forbid_field(field: str, message: str) -> FieldCause:
    """Return the cause that rejects a field which must not be set or changed."""
    return field, "FieldValueForbidden", f"Forbidden: {message}"


def new_invalid(kind: str, name: str, causes: list[FieldCause]) -> ApiError:
    """Return a 422 for these causes. `kind` has the form `Kind.group`."""
    messages = [f"{field}: {text}" for field, _, text in causes]
    joined = messages[0] if len(messages) == 1 else "[" + ", ".join(messages) + "]"
    entries = [{"reason": reason, "message": text, "field": field} for field, reason, text in causes]
    message = f'{kind} "{name}" is invalid: {joined}'
    return ApiError(422, "Invalid", message, _build_details(kind, name, causes=entries))


def new_too_many_requests(message: str, retry_after: int, causes: list[JsonObject] | None = None) -> ApiError:
    """Return a 429. `retry_after` is in seconds, and 0 omits the hint."""
    details: JsonObject = {}
    if causes:
        details["causes"] = causes
    if retry_after:
        details["retryAfterSeconds"] = retry_after
    return ApiError(429, "TooManyRequests", message, details)


def new_resource_expired(message: str, continue_token: str = "") -> ApiError:
    """Return a 410 for a resourceVersion or continue token that is older than the retained history."""
    return ApiError(410, "Expired", message, continue_token=continue_token)


def new_too_large_resource_version(requested: int, current: int) -> ApiError:
    """Return a 504 for a resourceVersion that this server has not reached."""
    causes: list[JsonObject] = [{"reason": "ResourceVersionTooLarge", "message": "Too large resource version"}]
    message = f"Timeout: Too large resource version: {requested}, current: {current}"
    return ApiError(504, "Timeout", message, {"causes": causes, "retryAfterSeconds": 1})


def new_method_not_allowed() -> ApiError:
    """Return a 405 for a verb that the resource does not support."""
    return ApiError(405, "MethodNotAllowed", "the server does not allow this method on the requested resource", {})


def new_not_acceptable(accepted: list[str]) -> ApiError:
    """Return a 406 for a client that accepts none of the available media types."""
    message = f"406: Not Acceptable\n\nAvailable representations: {', '.join(accepted)}"
    return ApiError(406, "NotAcceptable", message, {})


def new_unsupported_patch() -> ApiError:
    """Return a 415 for a patch type that the resource does not support."""
    return ApiError(415, "UnsupportedMediaType", "415: Unsupported Media Type", {})


def new_unsupported_media_type(accepted: list[str]) -> ApiError:
    """Return a 415 for a body in an unsupported media type."""
    joined = ", ".join(accepted)
    message = f"the body of the request was in an unknown format - accepted media types include: {joined}"
    return ApiError(415, "UnsupportedMediaType", message)


def new_internal_error(message: str) -> ApiError:
    """Return a 500 for a failure behind the API server, such as an unreachable kubelet."""
    return ApiError(500, "InternalError", f"Internal error occurred: {message}", {"causes": [{"message": message}]})
