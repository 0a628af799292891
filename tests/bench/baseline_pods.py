"""A baseline that reads the list of all pods page by page and discards it.

Usage: python -m tests.bench.baseline_pods
"""

import re

from zktui.clients.kube.rest.endpoint import ApiEndpoint

LIST_PATH = "/api/v1/pods?limit=500"
CONTINUE_PATTERN = re.compile(rb'"continue":\s*"([^"]+)"')


def main() -> None:
    endpoint = ApiEndpoint.from_kubeconfig(None, None, None)
    endpoint.prepare()
    headers = {**dict(endpoint.build_headers()), "Accept": "application/json"}
    token = ""
    while True:
        url = endpoint.server + LIST_PATH + (f"&continue={token}" if token else "")
        response = endpoint.client.pool_manager.request("GET", url, headers=headers, retries=False)
        match = CONTINUE_PATTERN.search(response.data)
        if match is None:
            return
        token = match[1].decode()


if __name__ == "__main__":
    main()
