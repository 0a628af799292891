"""Error statuses of an API server, injected by embedded/faults.py and scenarios/fault_proxy.py."""

from zktui.demo.storage.errors import ApiError

PDB_DENIAL_DETAILS = {
    "causes": [{"reason": "DisruptionBudget", "message": "The disruption budget zk-pdb is still processed"}]
}
STATUS_ERRORS: dict[str, ApiError] = {
    "500": ApiError(500, "InternalError", "etcdserver: leader changed"),
    "503": ApiError(503, "ServiceUnavailable", "apiserver is shutting down"),
    "throttled": ApiError(429, "TooManyRequests", "too many requests"),
    "throttled, with a hint": ApiError(429, "TooManyRequests", "too many requests", {"retryAfterSeconds": 1}),
    "conflict": ApiError(409, "Conflict", "the object has been modified"),
    "budget": ApiError(429, "TooManyRequests", "Cannot evict pod", {**PDB_DENIAL_DETAILS, "retryAfterSeconds": 1}),
    "webhook": ApiError(403, "Forbidden", 'admission webhook "keeper.example" denied the request: not now'),
    "two budgets": ApiError(500, "", "This pod has more than one PodDisruptionBudget, which is not supported."),
    "forbidden": ApiError(403, "Forbidden", "pods is forbidden: User cannot create resource"),
    "unauthorized": ApiError(401, "Unauthorized", "Unauthorized"),
}
EXPIRED_ERROR = ApiError(410, "Expired", "The resourceVersion for the provided watch is too old.")
"""A status for read requests only."""
