"""Asks a server for its environment, which has the current use of its heap."""

from collections.abc import Mapping

from zktui.clients.zookeeper.admin.load_reader import LoadQuery
from zktui.core.kube.unstructured import parse_object


def _parse_envi(text: str) -> Mapping[str, str] | None:
    settings = (line.partition("=") for line in text.splitlines() if "=" in line)
    return {key: value for key, _, value in settings} or None


def _parse_admin_environment(body: bytes) -> Mapping[str, str] | None:
    return {key: value for key, value in parse_object(body).items() if isinstance(value, str)} or None


ENVIRONMENT = LoadQuery(
    word="envi",
    parse_text=_parse_envi,
    command="environment",
    parse_body=_parse_admin_environment,
    shares_tunnel=True,
)
