"""Stand-ins for the operators that release a pod from behind a closed PDB."""

import json
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from zktui.demo.certificates import KeyPair

WEBHOOKS_PATH = "/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations"


@contextmanager
def run_storage_controller(api, node, budget_path):
    """Delete the PDB once no member is left on the node, as Longhorn does when the node's volumes have detached."""
    members_path = f"/api/v1/namespaces/default/pods?labelSelector=app%3Dzk&fieldSelector=spec.nodeName%3D{node}"
    stopped = threading.Event()

    def reconcile():
        while not stopped.wait(0.5):
            if not api.get(members_path)["items"]:
                api.delete(budget_path)
                return

    with ThreadPoolExecutor(1) as pool:
        controller = pool.submit(reconcile)
        try:
            yield
        finally:
            stopped.set()
            controller.result()


class _EvictionWebhook(BaseHTTPRequestHandler):
    def do_POST(self):
        review = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        request = review.pop("request")
        body = json.dumps({**review, "response": {"uid": request["uid"], "allowed": True}}).encode()
        self.send_response(200)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)
        if not request.get("dryRun"):
            self.server.api.delete(f"/api/v1/namespaces/{request['namespace']}/pods/{request['name']}")

    def log_message(self, *_):
        pass


@contextmanager
def run_drain_cleaner(api, namespace):
    """Delete each pod of the namespace whose eviction is requested, as Strimzi's Drain Cleaner has its operator do."""
    key_pair = KeyPair.create_self_signed("127.0.0.1")
    with ThreadingHTTPServer(("127.0.0.1", 0), _EvictionWebhook) as server:
        server.api = api
        server.socket = key_pair.create_server_context().wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        webhook = {
            "name": "drain-cleaner.zktui.test",
            "clientConfig": {"url": f"https://127.0.0.1:{server.server_port}/", "caBundle": key_pair.to_base64()},
            "rules": [
                {"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["pods/eviction"]}
            ],
            "namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": namespace}},
            "admissionReviewVersions": ["v1"],
            "sideEffects": "NoneOnDryRun",
            "failurePolicy": "Ignore",  # The API server may still call it just after its deletion.
        }
        try:
            api.create(WEBHOOKS_PATH, {"metadata": {"name": "drain-cleaner"}, "webhooks": [webhook]})
            yield
        finally:
            api.delete(f"{WEBHOOKS_PATH}/drain-cleaner")
            server.shutdown()
