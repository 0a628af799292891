"""A TLS-only server, and a proxy that terminates TLS in front of a real one."""

import contextlib
import socket
import ssl
import threading
from contextlib import ExitStack
from pathlib import Path

from tests.deadline import DEADLINE
from zktui.demo.certificates import CertificateAuthority, KeyPair


class FakeTlsServer:
    """A TLS-only server. If `client_ca` is given, clients need a certificate that it issued."""

    def __init__(self, replies: dict[bytes, str], client_ca: CertificateAuthority | None) -> None:
        self._context = KeyPair.create_self_signed("127.0.0.1").create_server_context()
        if client_ca is not None:
            self._context.verify_mode = ssl.CERT_REQUIRED
            self._context.load_verify_locations(cadata=client_ca.certificate)
        self._replies = replies
        self._listener = socket.create_server(("127.0.0.1", 0))
        self.address = self._listener.getsockname()[:2]
        self.began_with_tls: list[bool] = []
        """Whether each connection began with a TLS handshake."""
        self._thread = threading.Thread(target=self._serve, daemon=True)
        self._thread.start()

    def _serve(self) -> None:
        while True:
            try:
                sock, _ = self._listener.accept()
            except OSError:
                return
            threading.Thread(target=self._handle_connection, args=(sock,), daemon=True).start()

    def _handle_connection(self, sock: socket.socket) -> None:
        with sock, contextlib.suppress(OSError):
            sock.settimeout(5.0)
            # Four bytes are not yet a TLS record, so wait for more, as Netty does.
            first = sock.recv(5, socket.MSG_PEEK)
            self.began_with_tls.append(first[:1] == b"\x16")
            if not self.began_with_tls[-1]:
                while sock.recv(1024):
                    pass
                return
            with self._context.wrap_socket(sock, server_side=True) as tls:
                tls.sendall(self._replies[tls.recv(4)].encode())

    def close(self) -> None:
        with contextlib.suppress(OSError):
            self._listener.shutdown(socket.SHUT_RDWR)
        self._listener.close()
        self._thread.join(DEADLINE)


class TlsProxy:
    """A proxy that terminates TLS in front of a server, as the server's own secureClientPort would."""

    def __init__(self, upstream: tuple[str, int], folder: Path, authority: CertificateAuthority) -> None:
        issued = authority.issue(["127.0.0.1", "localhost"])
        pem_file = folder / "server.pem"
        pem_file.write_text(issued.certificate + issued.key)
        self._context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        self._context.load_cert_chain(pem_file)
        self._context.verify_mode = ssl.CERT_REQUIRED
        self._context.load_verify_locations(cadata=authority.certificate)
        self._upstream = upstream
        self._listener = socket.create_server(("127.0.0.1", 0))
        self.port: int = self._listener.getsockname()[1]
        threading.Thread(target=self._serve, daemon=True).start()

    def _serve(self) -> None:
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=self._forward, args=(self._listener.accept()[0],), daemon=True).start()

    def _forward(self, raw_sock: socket.socket) -> None:
        """Copy both directions in one thread, because an SSLSocket is not thread-safe."""
        with ExitStack() as stack, contextlib.suppress(OSError):
            server = stack.enter_context(socket.create_connection(self._upstream))
            client = stack.enter_context(self._context.wrap_socket(raw_sock, server_side=True))
            client.settimeout(0.002)
            server.settimeout(0.002)
            while True:
                for source, sink in ((client, server), (server, client)):
                    with contextlib.suppress(TimeoutError):
                        if not (data := source.recv(1 << 16)):
                            return
                        sink.settimeout(5.0)
                        sink.sendall(data)
                        sink.settimeout(0.002)

    def close(self) -> None:
        with contextlib.suppress(OSError):
            self._listener.shutdown(socket.SHUT_RDWR)
        self._listener.close()
