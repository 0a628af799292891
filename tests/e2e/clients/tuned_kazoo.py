"""The kazoo settings that docs/guides/clients.md recommends. A test compares the two."""

from kazoo.client import KazooClient
from kazoo.handlers.threading import SequentialThreadingHandler


class FastConnectHandler(SequentialThreadingHandler):
    def create_connection(self, *args, **kwargs):
        kwargs["timeout"] = 0.5  # the default is the whole session timeout
        return super().create_connection(*args, **kwargs)


def create_client(hosts):
    retry = {"max_tries": -1, "max_delay": 0.2}  # by default, the delay keeps doubling
    return KazooClient(hosts, handler=FastConnectHandler(), connection_retry=retry)
