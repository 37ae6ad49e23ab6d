# SPDX-License-Identifier: Apache-2.0
"""A cluster whose nodes serve the console."""

import contextlib
import http.client

from harness.cluster import WAIT_TIMEOUT_S, free_port
from harness.identity.cluster import TokenCluster

CLIENT_ID = "strongroom-console"
JSON = {"Content-Type": "application/json"}


def enable_console(cluster, **settings):
    """Gives each node of a cluster that has not started a console_port and a console_url, and lists all in console.urls."""
    for node in cluster.nodes:
        node.console_port = free_port()
        node.console_url = f"https://127.0.0.1:{node.console_port}"
    for node in cluster.nodes:
        node.console = {
            "listen": f"127.0.0.1:{node.console_port}",
            "urls": [other.console_url for other in cluster.nodes],
            **settings,
        }
        node.write_config()


def connect_console(cluster, node=None, client=None, context=None):
    """Returns an HTTPS connection to the console port, with the certificate client or without one."""
    node = node or next(node for node in cluster.nodes if node.is_running())
    context = context or cluster.tls_context(client or "app", alpn=None, certificate=client is not None)
    return contextlib.closing(
        http.client.HTTPSConnection("127.0.0.1", node.console_port, context=context, timeout=WAIT_TIMEOUT_S)
    )


def fetch(cluster, method, path, headers=None, **options):
    """Makes one request to the console port. Returns the response, with its content in the attribute body."""
    with connect_console(cluster, **options) as web:
        web.request(method, path, "{}" if method == "POST" else None, headers or {})
        response = web.getresponse()
        response.body = response.read()
        return response


class ConsoleCluster(TokenCluster):
    """console has further settings for that section of each node. The issuer corp gets a `console` unless settings has one."""

    def __init__(self, directory, size=1, console=None, **options):
        super().__init__(directory, size, **options)
        self.entry.setdefault(
            "console",
            {
                "client_id": CLIENT_ID,
                "authorization_url": f"{self.issuer.name}/authorize",
                "token_url": f"{self.issuer.name}/token",
            },
        )
        enable_console(self, **(console or {}))

    def console_call(self, token, path, node=None, client=None, headers=None, **request):
        """Like call, on the console port."""
        with connect_console(self, node, client) as web:
            return self.call(token, path, connection=web, headers={**JSON, **(headers or {})}, **request)

    def console_outcome(self, token, path="strongroom/auth/describe-caller", node=None, client=None, **request):
        """Returns "ok", or the reason of the denial, such as "CONSOLE_DENIED"."""
        with connect_console(self, node, client) as web:
            return self.outcome(token, path, connection=web, headers=JSON, **request).partition(":")[0]
