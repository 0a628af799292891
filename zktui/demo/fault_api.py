"""The fault injection API, which the demo cluster serves next to the Kubernetes API.

`GET /rehearsal` lists the available and the active faults. `POST` takes `{"break": NAME, "target": TARGET}` or
`{"mend": true}`, and returns `{"done": MESSAGE}`. Both need the cluster's token.
"""

from __future__ import annotations

from typing import Any, cast

from aiohttp import web

from zktui.demo.faults import FaultManager
from zktui.demo.storage.errors import new_bad_request, new_method_not_allowed
from zktui.demo.storage.unstructured import JsonObject


def make_handler(faults: FaultManager) -> Any:
    """Return the request handler of the fault injection API."""

    async def handle(request: web.Request) -> web.StreamResponse:
        if request.method == "GET":
            return web.json_response(faults.build_status())
        if request.method != "POST":
            raise new_method_not_allowed()
        body: Any = await request.json()
        if not isinstance(body, dict):
            raise new_bad_request("the body is not an object")
        params = cast("JsonObject", body)
        if params.get("mend"):
            await faults.heal_all()
            return web.json_response({"done": "all faults are cleared"})
        message = await faults.inject(str(params.get("break", "")), str(params.get("target") or ""))
        return web.json_response({"done": message})

    return handle
