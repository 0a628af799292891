"""Records the Events that `kubectl describe` shows.

It uses core/v1, which every API server and kubectl supports.
"""

import asyncio
import secrets

from zktui.clients.kube.api.resources import build_path
from zktui.clients.kube.codec import structs
from zktui.clients.kube.rest.transport import Transport
from zktui.core.interfaces import EventSpec, Reply
from zktui.core.kube.api_resources import EVENTS
from zktui.util.concurrency import DaemonThreadPool
from zktui.util.text import format_rfc3339

COMPONENT = "zktui"
DEFAULT_NAMESPACE = "default"
"""The namespace for Events about cluster-scoped objects.

The kubelet and the node controller use it too. The API server accepts such Events nowhere else.
"""
MAX_MESSAGE_LENGTH = 1024
MAX_NAME_PREFIX = 200
"""How many characters of the object's name go into the Event's name, which is limited to 253."""

_decode_object = structs.get_decoder(structs.KubeObject).decode


class HttpEventRecorder:
    """The implementation of `EventRecorder`.

    It sends one request at a time, on a thread separate from the requests that a run depends on.
    """

    def __init__(self, transport: Transport) -> None:
        self._transport = transport
        self._workers = DaemonThreadPool("zktui-events", 1)

    async def record(self, event: EventSpec) -> Reply[str]:
        body = _build_event(event, self._transport.clock.timestamp())
        path = build_path(EVENTS, event.namespace or DEFAULT_NAMESPACE)
        future = self._workers.submit(
            lambda: self._transport.write("POST", path, body, _decode_name, retry_unauthorized=True)
        )
        return await asyncio.shield(future)

    def close(self) -> None:
        self._workers.close()


def _decode_name(data: bytes) -> str:
    return _decode_object(data).metadata.name


def _build_event(spec: EventSpec, timestamp: float) -> dict[str, object]:
    """Build the Event body. It refers to the object by UID, so a later object of the same name does not inherit it."""
    namespace = spec.namespace or DEFAULT_NAMESPACE
    involved_object = {
        "apiVersion": spec.api_version,
        "kind": spec.kind,
        "name": spec.name,
        "namespace": spec.namespace,
        "uid": spec.uid,
    }
    event_time = format_rfc3339(timestamp)
    return {
        "apiVersion": "v1",
        "kind": "Event",
        "metadata": {"namespace": namespace, "name": f"{spec.name[:MAX_NAME_PREFIX]}.{secrets.token_hex(8)}"},
        "involvedObject": {key: value for key, value in involved_object.items() if value},
        "reason": spec.reason,
        "message": spec.message[:MAX_MESSAGE_LENGTH],
        "type": "Warning" if spec.warning else "Normal",
        "source": {"component": COMPONENT},
        "reportingComponent": COMPONENT,
        "firstTimestamp": event_time,
        "lastTimestamp": event_time,
        "count": 1,
    }
