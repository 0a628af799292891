"""`zktui serve`: serve the UI to a web browser."""

import argparse
lazy from dataclasses import replace
lazy from importlib.util import find_spec

from zktui.cli.arguments import Parser, add_global_flags, parse_non_negative_int
from zktui.util.errors import UsageError
lazy from zktui.cli import bootstrap, web
lazy from zktui.config.settings import Settings

HELP = "serve the UI to a browser, read-only by default"
MORE = "Prints a link with a new access token at each start. Anyone with the link uses your cluster credentials."
EXAMPLES = (
    "  # Serve read-only on localhost",
    "--port 8000 --allow-changes  # Allow changes from the browser",
    "--host ops.example.com --tls-cert cert.pem --tls-key key.pem  # Serve to other machines over TLS",
)


def add_flags(parser: Parser) -> None:
    add_global_flags(parser)
    host_help = "host to listen on, as it appears in the URL; requires TLS unless it is loopback (default: 127.0.0.1)"
    parser.add_argument("--host", default="127.0.0.1", help=host_help)
    parser.add_argument(
        "--port", type=parse_non_negative_int, default=0, help="port to listen on (default: any free port)"
    )
    parser.add_argument("--allow-changes", action="store_true", help="let the browser drain nodes and change znodes")
    parser.add_argument("--tls-cert", metavar="FILE", help="TLS certificate in PEM format")
    parser.add_argument("--tls-key", metavar="FILE", help="TLS private key (default: read from the certificate file)")


def run(args: argparse.Namespace, settings: Settings) -> int:
    if find_spec("textual_serve") is None:
        raise UsageError(
            "zktui serve requires the `web` extra.", 'Install it from a checkout with: pip install ".[web]"'
        )
    if args.allow_changes and settings.read_only:
        raise UsageError(
            settings.read_only_reason, "The server was not started. Omit --allow-changes to serve read-only."
        )
    tls = web.build_tls_context(args.tls_cert, args.tls_key)
    with web.open_listener(args.host, args.port, secure=tls is not None) as listener:
        flags = replace(settings, read_only=not args.allow_changes).to_flags(bootstrap.resolve_context(settings))
        if (debug_log := vars(args).get("debug_log")) is not None:
            flags.append(f"--debug-log={debug_log}")
        return web.serve(listener, args.host, tls, flags)
