"""``python -m tests.bench.baseline_pods``: reads the list of all pods page by page, and does nothing with it."""

from __future__ import annotations

import re

from zktui.clients.kube.rest.endpoint import ApiEndpoint

PAGES = "/api/v1/pods?limit=500"
NEXT = re.compile(rb'"continue":\s*"([^"]+)"')


def main() -> None:
    access = ApiEndpoint.from_kubeconfig(None, None, None)
    access.prepare()
    headers = {**dict(access.build_headers()), "Accept": "application/json"}
    following = ""
    while True:
        url = access.server + PAGES + (f"&continue={following}" if following else "")
        found = NEXT.search(access.client.pool_manager.request("GET", url, headers=headers, retries=False).data)
        if found is None:
            return
        following = found[1].decode()


if __name__ == "__main__":
    main()
