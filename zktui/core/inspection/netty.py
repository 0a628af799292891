"""Determine whether a server accepts its clients with Netty, and not with NIO, which is the default.

Source: `serverCnxnFactory` in the ZooKeeper Administrator's Guide. One factory serves both client ports, and only Netty
supports TLS.
"""

import re

from zktui.core.discovery.client_ports import infer_listen_ports, parse_listen_ports
from zktui.core.kube.objects import Container
from zktui.core.zookeeper.processes import (
    FIND_CONFIG_SCRIPT,
    PROCESS_FUNCTIONS,
    filter_server_processes,
    parse_processes,
)
from zktui.util.java_properties import parse_properties

_FACTORY_KEY = "serverCnxnFactory"
_FACTORY_VARIABLE = "ZOOKEEPER_SERVER_CNXN_FACTORY"
"""The variable of Confluent's image."""
_FACTORY_PATTERN = re.compile(rf"""\b{_FACTORY_KEY}\s*=\s*["']?([\w.]+)""")
_NETTY_CLASS = "NettyServerCnxnFactory"

_PRINT_SETTINGS_SCRIPT = rf"""{PROCESS_FUNCTIONS}
f=$({FIND_CONFIG_SCRIPT})
c=$(cat "$f") && printf '%s\n' "$c" | sed -n -E -e 's/^[[:space:]]*({_FACTORY_KEY}|secureClientPort)/\1/p'"""
PRINT_SETTINGS_COMMAND = ("sh", "-c", _PRINT_SETTINGS_SCRIPT)
"""Prints the lines of the server's zoo.cfg that `uses_netty` needs. It fails if the file cannot be read."""


def uses_netty(container: Container, *, processes: str | None, zoo_cfg: str | None, conf: str | None) -> bool:
    """Return whether anything shows that the server uses Netty. None stands for a source that could not be read.

    `processes` is the output of `PROCESSES_COMMAND`, and `conf` is the server's reply to that word.
    """
    if parse_listen_ports(conf or "").secure or parse_listen_ports(zoo_cfg or "").secure:
        return True
    if factory := _find_factory(container, processes or "", zoo_cfg or ""):
        return factory.endswith(_NETTY_CLASS)
    return zoo_cfg is None and infer_listen_ports(container).secure is not None


def _find_factory(container: Container, processes: str, zoo_cfg: str) -> str | None:
    """Return the factory's class. zoo.cfg overrides a system property, of which the last value wins."""
    if in_file := parse_properties(zoo_cfg).get(_FACTORY_KEY):
        return in_file.strip()

    # The spec stands in for what was not read, and JAVA_TOOL_OPTIONS never shows on the command line.
    env = dict(container.env)
    commands = [server.command for server in filter_server_processes(parse_processes(processes))]
    factories = _FACTORY_PATTERN.findall("\n".join((*env.values(), *container.command, *commands)))
    return factories[-1] if factories else env.get(_FACTORY_VARIABLE)
