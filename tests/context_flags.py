"""Finds command lines that would go to whatever context a shell happens to have."""

from __future__ import annotations

import re

_KUBECTL = (
    "annotate|apply|cordon|create|delete|describe|drain|exec|get|label|logs(?! has| shows|;)|patch|rollout|scale|set|"
    "taint|top|uncordon|wait"
)
_ZKTUI = "abort|check|deploy|drill|maintain|probe|resume|rollout|set-resources|status|where"
"""Those that talk to a cluster: `runs` and `demo` do not."""
_BARE = re.compile(rf"\b(?:kubectl (?:-n \S+ )?(?:{_KUBECTL})|zktui (?:-n \S+ )?(?:{_ZKTUI}))\b[^\n]*")


def bare(text: str) -> list[str]:
    """Each from its first word to the end of its line."""
    return _BARE.findall(text)
