"""A proxy for a cluster's API server that generates long, fast logs for three members.

Usage: python -m tests.bench.log_server KUBECONFIG LINES RATE

The logs have LINES lines from the last half hour, and then RATE lines per second. The proxy exits when its standard
input closes.
"""

import itertools
import sys
import threading
import time
from bisect import bisect_left
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qsl, urlsplit

from zktui.clients.kube.rest.endpoint import ApiEndpoint
from zktui.demo.kubelet.container_log import format_rfc3339_nano

MEMBER_COUNT, TICK_SECONDS, MAX_FOLLOW_SECONDS = 3, 0.05, 120
LINE_TEMPLATE = "{} 2026-01-01 00:00:00,000 [myid:1] - INFO  [CommitProcessor:1:LeaderSessionTracker@104] - "
LINE_TEMPLATE += "Upgrading a local session 0x1000{:011x}\n"
STAMP_LENGTH = 31


def make_lines(count, start, seconds):
    return [
        LINE_TEMPLATE.format(format_rfc3339_nano(int((start + seconds * n / count) * 1e9)), n).encode()
        for n in range(count)
    ]


class ProxyHandler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def log_message(self, *_):
        pass

    def do_GET(self):
        url, endpoint = urlsplit(self.path), self.server.endpoint
        if "Upgrade" in self.headers:
            self.send_error(403)
            return
        if url.path.endswith("/log"):
            code, content_type, chunks = 200, "text/plain", self._generate_log(dict(parse_qsl(url.query)))
        else:
            headers = dict(endpoint.build_headers()) | {
                key: self.headers.get(key, "*/*") for key in ("Accept", "Content-Type")
            }
            body = self.rfile.read(int(self.headers.get("Content-Length", 0))) or None
            target = endpoint.server + self.path
            reply = endpoint.client.pool_manager.request(
                self.command, target, body=body, headers=headers, preload_content=False, timeout=MAX_FOLLOW_SECONDS
            )
            code, content_type, chunks = reply.status, reply.headers.get("Content-Type", ""), reply.stream()
        self.send_response(code)
        self.send_header("Content-Type", content_type)
        self.send_header("Transfer-Encoding", "chunked")
        self.end_headers()
        with suppress(OSError):
            for chunk in itertools.chain(filter(None, chunks), [b""]):
                self.wfile.write(b"%x\r\n%b\r\n" % (len(chunk), chunk))

    def do_POST(self):
        """Proxy a POST, which k9s sends to check its permissions."""
        self.do_GET()

    def _generate_log(self, query):
        def join_lines(lines):
            return b"".join(lines if query.get("timestamps") == "true" else (line[STAMP_LENGTH:] for line in lines))

        history = self.server.history
        first = bisect_left(history, query.get("sinceTime", "")[:19].encode())
        for offset in range(max(first, len(history) - int(query.get("tailLines", len(history)))), len(history), 400):
            yield join_lines(history[offset : offset + 400])
        start = time.time()
        for tick in range(int(MAX_FOLLOW_SECONDS / TICK_SECONDS) if query.get("follow") == "true" else 0):
            time.sleep(max(0.0, start + (tick + 1) * TICK_SECONDS - time.time()))
            count = round(self.server.rate * TICK_SECONDS / MEMBER_COUNT)
            yield join_lines(make_lines(count, start + tick * TICK_SECONDS, TICK_SECONDS))


if __name__ == "__main__":
    server = ThreadingHTTPServer(("127.0.0.1", 0), ProxyHandler)
    server.endpoint = ApiEndpoint.from_kubeconfig(sys.argv[1], None, None)
    server.endpoint.prepare()
    server.history = make_lines(int(sys.argv[2]) // MEMBER_COUNT, time.time() - 1800, 1790)
    server.rate = int(sys.argv[3])
    threading.Thread(target=server.serve_forever, daemon=True).start()
    print(server.server_port, flush=True)  # noqa: T201
    sys.stdin.read()
