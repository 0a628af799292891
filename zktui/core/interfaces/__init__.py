"""The protocols through which the inner layers use the outer ones. They are implemented in `clients`.

The outcome of a request is a value, never an exception: `Success`, `Rejection` (the server refused), or `NoResponse`
(the outcome is unknown). A change that ends in `NoResponse` is never sent again without a read first. Tests implement
the protocols with fakes.
"""

from zktui.core.interfaces.client_probe import ClientProbe, ProbeGap, ProbeSession, ProbeSummary
from zktui.core.interfaces.clock import Clock
from zktui.core.interfaces.fault_injection import FaultChoice, FaultInjector
from zktui.core.interfaces.kube import DEMO_CONTEXTS, ClusterContext, EvictionReceipt, KubeClient
from zktui.core.interfaces.kube_objects import DynamicClient, EventRecorder, EventSpec, ExecResult, PodExecutor
from zktui.core.interfaces.replies import NoResponse, Rejection, Reply, StatusCause, Success, failure_reason
from zktui.core.interfaces.sources import DeltaSource, LogBatch, LogRange, LogSource
from zktui.core.interfaces.znode_browser import BrowserConnector, BrowserError, BrowserSession, Znode
from zktui.core.interfaces.zookeeper import Dialer, DialError, FourLetterClient, MemberClient, WriteChecker

__all__ = [
    "DEMO_CONTEXTS",
    "BrowserConnector",
    "BrowserError",
    "BrowserSession",
    "ClientProbe",
    "Clock",
    "ClusterContext",
    "DeltaSource",
    "DialError",
    "Dialer",
    "DynamicClient",
    "EventRecorder",
    "EventSpec",
    "EvictionReceipt",
    "ExecResult",
    "FaultChoice",
    "FaultInjector",
    "FourLetterClient",
    "KubeClient",
    "LogBatch",
    "LogRange",
    "LogSource",
    "MemberClient",
    "NoResponse",
    "PodExecutor",
    "ProbeGap",
    "ProbeSession",
    "ProbeSummary",
    "Rejection",
    "Reply",
    "StatusCause",
    "Success",
    "WriteChecker",
    "Znode",
    "failure_reason",
]
