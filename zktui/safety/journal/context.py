"""The cluster to which zktui is connected, as the first line of a journal records it."""

from urllib.parse import urlsplit

from zktui.core.interfaces import ClusterContext
from zktui.safety.journal.event import JsonValue

CONTEXT_KEY = "place"
"""The key of the cluster context in the data of a journal's first line. It is optional."""


def context_to_json(context: ClusterContext) -> dict[str, JsonValue]:
    """Encode the context's names without any credentials, which some users embed in the server URL."""
    fields: dict[str, JsonValue] = {
        "context": context.name,
        "server": strip_credentials(context.server),
        "namespace": context.namespace,
        "kubeconfig": context.kubeconfig,
        "demo": context.demo,
    }
    return {key: value for key, value in fields.items() if value}


def strip_credentials(server: str) -> str:
    parts = urlsplit(server)
    _, _, host = parts.netloc.rpartition("@")
    return parts._replace(netloc=host, query="", fragment="").geturl()
