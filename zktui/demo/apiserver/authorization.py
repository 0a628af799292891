"""Authorization and the self-subject reviews. Everything is allowed unless it was explicitly denied."""

from zktui.demo.apiserver.request_info import RequestInfo
from zktui.demo.storage import errors
from zktui.demo.storage.errors import ApiError
from zktui.demo.storage.resources import Resource
from zktui.demo.storage.unstructured import JsonObject, get_map

DEMO_USER = "zktui-demo"
ANONYMOUS_USER = "system:anonymous"
DEMO_USER_GROUPS = ["system:masters", "system:authenticated"]
ACCESS_REVIEW = "selfsubjectaccessreviews.authorization.k8s.io"
RULES_REVIEW = "selfsubjectrulesreviews.authorization.k8s.io"
SELF_SUBJECT_REVIEW = "selfsubjectreviews.authentication.k8s.io"
REVIEW_RESOURCES = frozenset({ACCESS_REVIEW, RULES_REVIEW, SELF_SUBJECT_REVIEW})


class Authorizer:
    """Allows every request that is not denied. Resources are spelled as in RBAC rules: `nodes`, `pods/eviction`."""

    def __init__(self) -> None:
        self._denied: set[tuple[str, str]] = set()

    def deny(self, verb: str, resource: str) -> None:
        """Deny a verb on a resource. The verb `*` matches every verb."""
        self._denied.add((verb, resource))

    def allow(self, verb: str, resource: str) -> None:
        """Remove a denial."""
        self._denied.discard((verb, resource))

    def allows(self, verb: str, resource: str) -> bool:
        return not {(verb, resource), ("*", resource)} & self._denied

    def authorize(self, info: RequestInfo) -> None:
        """Raise a 403 with RBAC's message if the request is denied."""
        if not self.allows(info.verb, info.rbac_resource):
            raise build_forbidden_error(DEMO_USER, info)


def build_forbidden_error(user: str, info: RequestInfo) -> ApiError:
    """Build the 403 error that RBAC returns for a denied request."""
    scope = f'in the namespace "{info.namespace}"' if info.namespace else "at the cluster scope"
    reason = (
        f'User "{user}" cannot {info.verb} resource "{info.rbac_resource}" in API group "{info.resource.group}" {scope}'
    )
    return errors.new_forbidden(info.resource.key, info.name, reason)


def evaluate_review(resource: Resource, body: JsonObject, authorizer: Authorizer) -> JsonObject:
    """Return the response to a SelfSubjectAccessReview, SelfSubjectRulesReview or SelfSubjectReview."""
    response: JsonObject = {"kind": resource.kind, "apiVersion": resource.api_version, "metadata": {}}
    if resource.key == SELF_SUBJECT_REVIEW:
        return {**response, "status": {"userInfo": {"username": DEMO_USER, "groups": DEMO_USER_GROUPS}}}
    response["spec"] = get_map(body, "spec")
    if resource.key == RULES_REVIEW:
        rules = [{"verbs": ["*"], "apiGroups": ["*"], "resources": ["*"]}]
        return {**response, "status": {"resourceRules": rules, "nonResourceRules": [], "incomplete": False}}
    return {**response, "status": _evaluate_access_review(response["spec"], authorizer)}


def _evaluate_access_review(spec: JsonObject, authorizer: Authorizer) -> JsonObject:
    attributes = get_map(spec, "resourceAttributes")
    if not attributes:
        if spec.get("nonResourceAttributes"):
            return {"allowed": True}
        message = "Invalid value: null: exactly one of nonResourceAttributes or resourceAttributes must be specified"
        raise errors.new_invalid(".authorization.k8s.io", name="", causes=[("spec", "FieldValueInvalid", message)])
    parts = [attributes.get("resource", ""), attributes.get("subresource", "")]
    allowed = authorizer.allows(attributes.get("verb", ""), "/".join(filter(None, parts)))
    return {"allowed": allowed}
