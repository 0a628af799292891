"""`zktui serve`: the screen in a browser."""

from __future__ import annotations

import argparse
from typing import TYPE_CHECKING

from zktui.cli.arguments import Parser, add_place, not_negative
from zktui.util.errors import UsageError

if TYPE_CHECKING:
    from zktui.config.settings import Settings

RANK = 135
HELP = "show the screen in a browser, read-only unless changes are allowed"
MORE = "It prints a link with a new secret at each start. Whoever has that link acts with your kubeconfig."
EXAMPLES = ("", "--port 8000 --allow-changes", "--host ops.example.com --tls-cert cert.pem --tls-key key.pem")


def add_flags(target: Parser) -> None:
    add_place(target)
    host = "name or address to listen on, as browsers will type it; any but loopback needs TLS (default: 127.0.0.1)"
    target.add_argument("--host", default="127.0.0.1", help=host)
    target.add_argument("--port", type=not_negative, default=0, help="port to listen on (default: a free one)")
    target.add_argument("--allow-changes", action="store_true", help="let the browser drain nodes and change znodes")
    target.add_argument("--tls-cert", metavar="FILE", help="the server's certificate, as PEM")
    target.add_argument("--tls-key", metavar="FILE", help="its key (default: in the certificate's file)")


def run(given: argparse.Namespace, settings: Settings) -> int:
    from dataclasses import replace
    from importlib.util import find_spec

    if find_spec("textual_serve") is None:
        raise UsageError("zktui serve needs the extra `web`.", 'In a checkout: pip install ".[web]"')
    if given.allow_changes and settings.read_only:
        raise UsageError(settings.read_only_reason, "The server was not started. Omit --allow-changes to only read.")
    from zktui.cli import bootstrap, web

    tls = web.secured(given.tls_cert, given.tls_key)
    with web.listening(given.host, given.port, secure=tls is not None) as listener:
        flags = replace(settings, read_only=not given.allow_changes).to_flags(bootstrap.place_of(settings))
        return web.serve(listener, given.host, tls, flags)
