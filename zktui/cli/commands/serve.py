"""`zktui serve`: serve the UI to a web browser."""

from __future__ import annotations

import argparse
from typing import TYPE_CHECKING

from zktui.cli.arguments import Parser, add_global_flags, parse_non_negative_int
from zktui.util.errors import UsageError

if TYPE_CHECKING:
    from zktui.config.settings import Settings

RANK = 135
HELP = "show the screen in a browser, read-only unless changes are allowed"
MORE = "It prints a link with a new secret at each start. Whoever has that link acts with your kubeconfig."
EXAMPLES = ("", "--port 8000 --allow-changes", "--host ops.example.com --tls-cert cert.pem --tls-key key.pem")


def add_flags(parser: Parser) -> None:
    add_global_flags(parser)
    host_help = (
        "name or address to listen on, as browsers will type it; any but loopback needs TLS (default: 127.0.0.1)"
    )
    parser.add_argument("--host", default="127.0.0.1", help=host_help)
    parser.add_argument(
        "--port", type=parse_non_negative_int, default=0, help="port to listen on (default: a free one)"
    )
    parser.add_argument("--allow-changes", action="store_true", help="let the browser drain nodes and change znodes")
    parser.add_argument("--tls-cert", metavar="FILE", help="the server's certificate, as PEM")
    parser.add_argument("--tls-key", metavar="FILE", help="its key (default: in the certificate's file)")


def run(args: argparse.Namespace, settings: Settings) -> int:
    from dataclasses import replace
    from importlib.util import find_spec

    if find_spec("textual_serve") is None:
        raise UsageError("zktui serve needs the extra `web`.", 'In a checkout: pip install ".[web]"')
    if args.allow_changes and settings.read_only:
        raise UsageError(settings.read_only_reason, "The server was not started. Omit --allow-changes to only read.")
    from zktui.cli import bootstrap, web

    tls = web.build_tls_context(args.tls_cert, args.tls_key)
    with web.open_listener(args.host, args.port, secure=tls is not None) as listener:
        flags = replace(settings, read_only=not args.allow_changes).to_flags(bootstrap.resolve_context(settings))
        return web.serve(listener, args.host, tls, flags)
