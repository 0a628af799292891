"""The `pods/log` subresource: parses the log options and streams the log from the kubelet."""

import asyncio
import time
from collections.abc import AsyncGenerator, AsyncIterator

from aiohttp import web

from zktui.demo.apiserver.request_info import RequestInfo
from zktui.demo.kubelet.runtime import PodLogOptions, PodRuntime
from zktui.demo.storage import errors
from zktui.demo.storage.times import parse_time
from zktui.demo.storage.unstructured import JsonObject, get_list, get_map


def resolve_container_name(pod: JsonObject, requested: str) -> str:
    """Return the container that a log or exec request selects. Raise a 400 if it is invalid or ambiguous."""
    name = pod["metadata"]["name"]
    names: list[str] = [entry["name"] for entry in get_list(pod, "spec", "containers")]
    if requested:
        if requested not in names:
            raise errors.new_bad_request(f"container {requested} is not valid for pod {name}")
        return requested

    default = get_map(pod, "metadata", "annotations").get("kubectl.kubernetes.io/default-container")
    if default in names:
        return default
    if len(names) > 1:
        choices = " ".join(names)
        raise errors.new_bad_request(f"a container name must be specified for pod {name}, choose one of: [{choices}]")
    return names[0]


def check_host_assigned(pod: JsonObject) -> None:
    """Raise a 400 if the pod is not scheduled to a node."""
    if not get_map(pod, "spec").get("nodeName"):
        raise errors.new_bad_request(f"pod {pod['metadata']['name']} does not have a host assigned")


def parse_log_options(info: RequestInfo, pod: JsonObject) -> PodLogOptions:
    """Parse `v1.PodLogOptions` from the query. Raise a 400 or 422 for invalid options."""
    since_time = info.query.get("sinceTime")
    since_seconds = info.get_int_param("sinceSeconds")
    tail = info.get_int_param("tailLines")
    limit = info.get_int_param("limitBytes")
    start = _parse_start_time(since_time, since_seconds)

    bounds = (("sinceSeconds", since_seconds, 1), ("tailLines", tail, 0), ("limitBytes", limit, 1))
    causes = [
        _build_minimum_cause(field, value, minimum)
        for field, value, minimum in bounds
        if value is not None and value < minimum
    ]
    if since_time and since_seconds is not None:
        message = "Forbidden: at most one of `sinceTime` or `sinceSeconds` may be specified"
        causes.append(("[]", "FieldValueForbidden", message))
    if causes:
        raise errors.new_invalid("PodLogOptions", info.name, causes)

    return PodLogOptions(
        container=resolve_container_name(pod, info.query.get("container", "")),
        follow=info.get_bool_param("follow"),
        tail=tail,
        since=start,
        previous=info.get_bool_param("previous"),
        timestamps=info.get_bool_param("timestamps"),
        limit_bytes=limit,
    )


def _parse_start_time(since_time: str | None, since_seconds: int | None) -> float | None:
    """Return the Unix time of the first line, or None for the whole log. Raise a 400 for an invalid time."""
    if since_time:
        try:
            return parse_time(since_time).timestamp()
        except ValueError:
            message = (
                f'parsing time "{since_time}" as "2006-01-02T15:04:05Z07:00": cannot parse "{since_time}" as "2006"'
            )
            raise errors.new_bad_request(message) from None
    return None if since_seconds is None else time.time() - since_seconds


def _build_minimum_cause(field: str, value: int, minimum: int) -> tuple[str, str, str]:
    bound = "greater than 0" if minimum else "greater than or equal to 0"
    return field, "FieldValueInvalid", f"Invalid value: {value}: must be {bound}"


async def serve_logs(
    request: web.Request, info: RequestInfo, pod: JsonObject, runtime: PodRuntime
) -> web.StreamResponse:
    """Stream the log. An error that occurs before the first bytes becomes the response's status."""
    options = parse_log_options(info, pod)
    if not get_map(pod, "spec").get("nodeName"):
        return web.Response(status=204)  # an unscheduled pod has an empty log, which is not an error

    chunks = runtime.stream_logs(info.namespace, info.name, options)
    response = web.StreamResponse(headers={"Content-Type": "text/plain"})
    first_chunk = asyncio.ensure_future(anext(chunks, None))
    try:
        if options.follow:
            await asyncio.sleep(0)  # a rejected request fails in the task's first step
            if first_chunk.done():
                first_chunk.result()
            # Send the headers at once when following, because the log may stay idle for a long time.
            await response.prepare(request)
        await _copy_chunks(request, response, first_chunk, chunks, options.limit_bytes)
    except ConnectionResetError:
        pass  # the client has read enough
    finally:
        first_chunk.cancel()
        await asyncio.gather(first_chunk, return_exceptions=True)
        if isinstance(chunks, AsyncGenerator):
            await chunks.aclose()
    return response


async def _copy_chunks(
    request: web.Request,
    response: web.StreamResponse,
    first_chunk: asyncio.Future[bytes | None],
    chunks: AsyncIterator[bytes],
    limit: int | None,
) -> None:
    """Write the chunks, up to `limit` bytes. The headers are sent with the first chunk, or at the end."""
    remaining = limit
    chunk = await first_chunk
    while chunk is not None:
        if not response.prepared:
            await response.prepare(request)
        data = chunk if remaining is None else chunk[:remaining]
        await response.write(data)
        if remaining is not None:
            remaining -= len(data)
            if remaining <= 0:
                return
        chunk = await anext(chunks, None)
    if not response.prepared:
        await response.prepare(request)
