"""What the inner layers ask of the outer ones. Adapters fulfil these in `cluster` and `ensemble`; fakes in tests.

A request's outcome is a value, never an exception: `Answer`, `Refused` (the server said no), or `Unanswered` (nobody
knows). A change whose outcome is `Unanswered` is never sent again without reading first.
"""

from zktui.core.interfaces.client_probe import Probe, ProbeGap, ProbeSession, ProbeSummary
from zktui.core.interfaces.clock import Clock
from zktui.core.interfaces.fault_injection import Breakage, Breaker
from zktui.core.interfaces.kube import Cluster, Evicted, Place
from zktui.core.interfaces.kube_objects import Announcer, Executed, Executor, Notice, Objects, Where
from zktui.core.interfaces.replies import Answer, Cause, Refused, Reply, Unanswered, why_not
from zktui.core.interfaces.sources import LogBatch, LogSource, Past, Source
from zktui.core.interfaces.znode_browser import Tree, TreeError, Trees, Znode
from zktui.core.interfaces.zookeeper import Dialer, DialError, Members, Rounds, Words

__all__ = [
    "Announcer",
    "Answer",
    "Breakage",
    "Breaker",
    "Cause",
    "Clock",
    "Cluster",
    "DialError",
    "Dialer",
    "Evicted",
    "Executed",
    "Executor",
    "LogBatch",
    "LogSource",
    "Members",
    "Notice",
    "Objects",
    "Past",
    "Place",
    "Probe",
    "ProbeGap",
    "ProbeSession",
    "ProbeSummary",
    "Refused",
    "Reply",
    "Rounds",
    "Source",
    "Tree",
    "TreeError",
    "Trees",
    "Unanswered",
    "Where",
    "Words",
    "Znode",
    "why_not",
]
