"""An API server in front of a cluster's own, whose three members have long and fast logs. It ends with its input.

python -m tests.bench.log_server KUBECONFIG LINES RATE: so many lines of the last half hour, then so many a second.
"""

from __future__ import annotations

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

MEMBERS, TICK, LONGEST = 3, 0.05, 120
LINE = "{} 2026-01-01 00:00:00,000 [myid:1] - INFO  [CommitProcessor:1:LeaderSessionTracker@104] - "
LINE += "Committing global session 0x1000{:011x}\n"
STAMP = 31


def lines(count, begin, seconds):
    return [
        LINE.format(format_rfc3339_nano(int((begin + seconds * n / count) * 1e9)), n).encode() for n in range(count)
    ]


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def log_message(self, *_):
        pass

    def do_GET(self):
        url, access = urlsplit(self.path), self.server.access
        if "Upgrade" in self.headers:
            self.send_error(403)
            return
        if url.path.endswith("/log"):
            code, kind, chunks = 200, "text/plain", self._log(dict(parse_qsl(url.query)))
        else:
            headers = dict(access.build_headers()) | {
                key: self.headers.get(key, "*/*") for key in ("Accept", "Content-Type")
            }
            body = self.rfile.read(int(self.headers.get("Content-Length", 0))) or None
            target = access.server + self.path
            reply = access.client.pool_manager.request(
                self.command, target, body=body, headers=headers, preload_content=False
            )
            code, kind, chunks = reply.status, reply.headers.get("Content-Type", ""), reply.stream()
        self.send_response(code)
        self.send_header("Content-Type", kind)
        self.send_header("Transfer-Encoding", "chunked")
        self.end_headers()
        with suppress(OSError):
            for chunk in itertools.chain(filter(None, chunks), [b""]):
                self.wfile.write(b"%x\r\n%b\r\n" % (len(chunk), chunk))

    def do_POST(self):
        """k9s asks what it may do."""
        self.do_GET()

    def _log(self, query):
        def joined(some):
            return b"".join(some if query.get("timestamps") == "true" else (line[STAMP:] for line in some))

        past = self.server.past
        first = bisect_left(past, query.get("sinceTime", "")[:19].encode())
        for at in range(max(first, len(past) - int(query.get("tailLines", len(past)))), len(past), 400):
            yield joined(past[at : at + 400])
        begun = time.time()
        for tick in range(int(LONGEST / TICK) if query.get("follow") == "true" else 0):
            time.sleep(max(0.0, begun + (tick + 1) * TICK - time.time()))
            yield joined(lines(round(self.server.rate * TICK / MEMBERS), begun + tick * TICK, TICK))


if __name__ == "__main__":
    server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
    server.access = ApiEndpoint.from_kubeconfig(sys.argv[1], None, None)
    server.access.prepare()
    server.past, server.rate = lines(int(sys.argv[2]) // MEMBERS, time.time() - 1800, 1790), int(sys.argv[3])
    threading.Thread(target=server.serve_forever, daemon=True).start()
    print(server.server_port, flush=True)  # noqa: T201
    sys.stdin.read()
