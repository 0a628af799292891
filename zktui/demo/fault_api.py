"""The rehearsal's own requests, beside Kubernetes': what can be broken, and breaking it.

``GET /rehearsal`` tells what there is and what is broken; ``POST`` takes ``{"break": NAME, "target": TARGET}`` or
``{"mend": true}`` and answers ``{"done": WORDS}``. Both with the cluster's token.
"""

from __future__ import annotations

from typing import Any, cast

from aiohttp import web

from zktui.demo.faults import Faults
from zktui.demo.storage.errors import bad_request, method_not_allowed
from zktui.demo.storage.unstructured import Object


def handler(faults: Faults) -> Any:
    """The coroutine function that answers."""

    async def handle(request: web.Request) -> web.StreamResponse:
        if request.method == "GET":
            return web.json_response(faults.present())
        if request.method != "POST":
            raise method_not_allowed()
        body: Any = await request.json()
        if not isinstance(body, dict):
            raise bad_request("the body is not an object")
        wanted = cast("Object", body)
        if wanted.get("mend"):
            await faults.mend()
            return web.json_response({"done": "all is whole again"})
        done = await faults.break_it(str(wanted.get("break", "")), str(wanted.get("target") or ""))
        return web.json_response({"done": done})

    return handle
