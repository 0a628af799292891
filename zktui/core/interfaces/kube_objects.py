"""The protocols for untyped Kubernetes objects, exec in containers, and Events."""

from collections.abc import Sequence
from typing import Protocol

from msgspec import Struct

from zktui.core.interfaces.replies import Reply
from zktui.core.kube.api_resources import ApiResource
from zktui.core.kube.objects import PodKey
from zktui.core.kube.unstructured import Unstructured


class ExecResult(Struct, frozen=True):
    """The output and the exit code of a command in a container."""

    stdout: str
    stderr: str = ""
    exit_code: int = 0
    truncated: bool = False
    """Whether the output exceeded the limit. The rest was not read."""


class PodExecutor(Protocol):
    """Runs commands in containers (`pods/exec`) without a TTY, like `kubectl exec POD -c CONTAINER -- COMMAND`."""

    async def run(
        self, pod: PodKey, container: str, command: Sequence[str], *, timeout: float = 10.0, limit: int = 262_144
    ) -> Reply[ExecResult]:
        """Run a command, and keep at most `limit` bytes of each output stream. Invalid UTF-8 is replaced.

        The reply is a `Rejection` if exec is forbidden or the command cannot start, and `NoResponse` if no exit status
        arrives within `timeout` seconds.
        """
        ...


class DynamicClient(Protocol):
    """Reads and changes objects of any kind as JSON documents. Reads are never cached, and a change is sent once."""

    async def read(self, resource: ApiResource, namespace: str, name: str) -> Reply[Unstructured]: ...

    async def list(
        self, resource: ApiResource, namespace: str = "", selector: str = "", *, fields: str = ""
    ) -> Reply[tuple[Unstructured, ...]]:
        """List objects by label (`selector`) and field (`fields`), in all namespaces if `namespace` is empty."""
        ...

    async def apply(
        self, resource: ApiResource, document: Unstructured, *, force: bool = False, dry_run: bool = False
    ) -> Reply[Unstructured]:
        """Send a server-side apply as the field manager `zktui`.

        A 409 names the fields that another manager owns, and `force` takes them over. `dry_run` passes through
        admission and stores nothing. The code of a `Success` is 201 for a new object, and otherwise 200.
        """
        ...

    async def patch(
        self,
        resource: ApiResource,
        namespace: str,
        name: str,
        patch: Unstructured | Sequence[Unstructured],
        *,
        dry_run: bool = False,
    ) -> Reply[Unstructured]:
        """Send a JSON patch if `patch` is a list, and otherwise a strategic merge patch.

        Include a resourceVersion or a `test` operation to guard against concurrent changes.
        """
        ...

    async def create(
        self, resource: ApiResource, document: Unstructured, *, dry_run: bool = False
    ) -> Reply[Unstructured]: ...

    async def delete(
        self, resource: ApiResource, namespace: str, name: str, *, uid: str, orphan: bool = False
    ) -> Reply[Unstructured]:
        """Delete the object with this UID (409 for another UID). `orphan` keeps its dependents (`--cascade=orphan`)."""
        ...


class EventSpec(Struct, frozen=True):
    """A Kubernetes Event to record about an object, which `kubectl describe` then shows."""

    api_version: str
    kind: str
    """The object's kind, such as Node or StatefulSet."""
    namespace: str
    """The object's namespace, or "" if it is cluster-scoped."""
    name: str
    uid: str
    reason: str
    """One word in CamelCase."""
    message: str
    """The message for users, which is truncated to 1,024 characters."""
    warning: bool = False


class EventRecorder(Protocol):
    async def record(self, event: EventSpec) -> Reply[str]:
        """Create the Event with a single attempt, and return its name. No decision depends on the result."""
        ...
