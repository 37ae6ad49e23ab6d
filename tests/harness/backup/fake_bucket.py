# SPDX-License-Identifier: Apache-2.0
"""A scripted S3 server."""

import contextlib
import http.server
import inspect
import threading
import urllib.parse


class Bucket:
    """Stores objects and responds as S3 does. rejects(method, query) returns an error status or None."""

    def __init__(self, rejects=lambda method, query: None):
        self.objects, self.rejects, self.seen = {}, rejects, []

    def respond(self, method, path, query, body):
        self.seen.append((method, query))
        status = self.rejects(method, query)
        if status is not None:
            return status, {}, b"<Error><Code>AccessDenied</Code></Error>"
        if method == "PUT":
            self.objects.setdefault(path, body) if query else self.objects.update({path: body})
            return 200, {"ETag": '"1"'}, b""
        if path not in self.objects and path != "/bucket":
            return 404, {}, b"<Error><Code>NoSuchKey</Code></Error>"
        if method == "DELETE":
            del self.objects[path]
            return 204, {}, b""
        return 200, {"ETag": '"1"'}, self.objects.get(path, b"")


@contextlib.contextmanager
def serving(respond, tls=None, port=0):
    """Yields the URL of a server that calls respond. tls is an ssl.SSLContext. The port 0 selects a free one."""

    class Handler(http.server.BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"
        disable_nagle_algorithm = True  # or each body would wait 40 ms for the acknowledgment of its header

        def handle_one(self):
            parts = urllib.parse.urlsplit(self.path)
            body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
            more = [self.headers] if len(inspect.signature(respond).parameters) == 5 else []
            status, headers, content = respond(self.command, parts.path, parts.query, body, *more)
            self.send_response_only(status)
            self.send_header("Date", headers.pop("Date", self.date_time_string()))
            for name, value in headers.items():
                self.send_header(name, value)
            is_complete = isinstance(content, bytes)
            self.send_header(*(("Content-Length", str(len(content))) if is_complete else ("Connection", "close")))
            self.end_headers()
            with contextlib.suppress(OSError):  # a client may disconnect while it waits
                for piece in [content] if is_complete else content:
                    if self.command != "HEAD":
                        self.wfile.write(piece)

        do_GET = do_HEAD = do_PUT = do_POST = do_DELETE = do_CONNECT = handle_one

        def handle(self):
            with contextlib.suppress(ConnectionError):  # a client may be killed at any time
                super().handle()

        def log_message(self, *_):
            pass

    server = http.server.ThreadingHTTPServer(("127.0.0.1", port), Handler)
    server.daemon_threads = True
    if tls:
        server.socket = tls.wrap_socket(server.socket, server_side=True)
    threading.Thread(target=server.serve_forever, args=[0.01], daemon=True).start()
    try:
        yield f"{'https' if tls else 'http'}://127.0.0.1:{server.server_port}"
    finally:
        server.shutdown()
        server.server_close()
