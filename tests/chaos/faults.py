"""Network faults between zktui and the API server that start at a chosen request and last for some seconds."""

import random
import re
import time
from collections import Counter
from dataclasses import dataclass, field

from tests.scenarios.fault_proxy import DELAYED, GARBAGE, REPLY_LOST, REQUEST_LOST, STALLED, THROTTLED, TRUNCATED

FAULTS = {
    "slow response": DELAYED,
    "no response": STALLED,
    "truncated response": TRUNCATED,
    "connection reset": REQUEST_LOST,
    "lost response": REPLY_LOST,
    "401": "unauthorized",
    "403": "forbidden",
    "409": "conflict",
    "410": "expired",
    "429": THROTTLED,
    "500": "500",
    "503": "503",
    "invalid JSON": GARBAGE,
}
"""Each fault's display name, mapped to its name in `FaultProxy`."""


@dataclass
class FaultStorm:
    """A `FaultProxy.choose_fault` callback that injects one fault into a `share` of the requests.

    The storm starts at the first request that matches `trigger`, and lasts for `seconds`.
    """

    fault: str
    seconds: float
    rng: random.Random
    trigger: str = ""
    share: float = 0.7
    hits: Counter[str] = field(default_factory=Counter[str])
    """The number of faults injected, by method and path."""
    started_at: float | None = None

    @property
    def has_ended(self) -> bool:
        return self.started_at is not None and time.monotonic() - self.started_at > self.seconds

    def __call__(self, line: str) -> str:
        if self.started_at is None and re.search(self.trigger, line):
            self.started_at = time.monotonic()
        if self.started_at is None or self.has_ended or self.rng.random() >= self.share:
            return ""
        self.hits[line.partition("?")[0]] += 1
        return FAULTS[self.fault]
