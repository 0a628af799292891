"""Counts the requests that zktui sends to each client port, so that they are not mistaken for the clients' load."""

import math
import threading
import time
from collections import Counter

_LARGE_BATCH = 10
_DELIVERY_SECONDS = 2.0
"""How long a batch may be on its way, so that it is unknown how much of it the server has counted."""

_SENT = Counter[str]()
_BATCH_SENT_AT: dict[str, float] = {}
_LOCK = threading.Lock()


def record_own_requests(pod_uid: str, count: int = 1) -> None:
    """Record requests that are being sent together. Safe to call from any thread."""
    with _LOCK:
        _SENT[pod_uid] += count
        if count >= _LARGE_BATCH:
            _BATCH_SENT_AT[pod_uid] = time.monotonic()


def count_own_requests(pod_uid: str) -> int | None:
    """Return how many requests were sent to the pod, or None if a large batch may not have arrived yet."""
    with _LOCK:
        if time.monotonic() - _BATCH_SENT_AT.get(pod_uid, -math.inf) < _DELIVERY_SECONDS:
            return None
        return _SENT[pod_uid]
