# SPDX-License-Identifier: Apache-2.0
"""A care-record HTTP service, like client/examples/care. Run it with:

    CARE_INDEX_SECRET=$(openssl rand -hex 32) strongroom dev --audit --subjects 'care/*/' -- python3 care.py 8080

It listens on the loopback address, and trusts the header X-User. A real service must authenticate its callers.
"""

import datetime
import http.server
import json
import os
import shutil
import sys
import urllib.parse

import strongroom
from strongroom import errors, txn

STATUS = {errors.NotFound: 404, errors.Invalid: 400, errors.Denied: 403, errors.Compacted: 410, errors.Rejected: 409}
BY_NUMBER = strongroom.Index("care-index/number", os.environ["CARE_INDEX_SECRET"])
client = strongroom.Client()


class Handler(http.server.BaseHTTPRequestHandler):
    is_started = False  # the response's header has been sent

    def route(self, path: list[str], query: dict[str, str]) -> None:
        person = f"care/{path[1]}/" if len(path) > 1 and path[0] == "people" and path[1] else None
        match self.command, path[2:] if person else None:
            case "POST", ["notes"]:
                self.reply({"number": client.journal_append(f"{person}record/notes", self.entry())})
            case "PUT", ["plan", version]:  # only the next version is accepted
                key = f"{person}record/plan"
                stored = client.transaction([txn.version(key) == int(version) - 1], [txn.put(key, self.entry())])
                self.reply({"revision": stored.revision}, 200 if stored else 409)
            case "GET", []:
                at = datetime.datetime.fromisoformat(query["at"]) if "at" in query else None
                self.reply([entry_of(record) for record in client.list(f"{person}record/", at=at) if is_entry(record)])
            case "GET", ["plan"]:
                self.reply([{**entry_of(change.record), "time": change.time.isoformat(), "by": change.on_behalf_of}
                            for change in client.history(f"{person}record/plan") if not change.deleted])
            case "GET", ["changes"]:
                self.follow(f"{person}record/")
            case "PUT", ["letters", name]:
                self.upload(f"{person}letters/{name}")
            case "GET", ["letters", name]:
                with client.open_blob(f"{person}letters/{name}") as letter:
                    self.start(200, "application/octet-stream", letter.info.size)
                    shutil.copyfileobj(letter, self.wfile)
            case "PUT", ["number"]:
                number = self.body()
                self.reply({"revision": client.put_indexed(f"{person}number", number, [(BY_NUMBER, number)])})
            case "POST", None if path == ["search"]:  # a number in the URL would reach logs
                self.reply([record.key.decode().split("/")[1] for record in client.lookup(BY_NUMBER, self.body())])
            case "DELETE", []:
                self.reply({"state": client.erase(f"{person}", "requested by the person").state.name}, 202)
            case _:
                self.reply({"error": "no such resource"}, 404)

    def upload(self, key: str) -> None:
        left = int(self.headers.get("Content-Length", ""))
        with client.create_blob(key) as letter:
            while left > 0:
                if not (part := self.rfile.read(min(left, 1 << 20))):
                    raise ValueError("the body is truncated")  # this aborts the upload
                left -= letter.write(part)
        self.reply({})

    def follow(self, prefix: str) -> None:
        with client.watch(prefix, prefix=True, idle_timeout=15) as events:
            self.start(200, "text/event-stream")
            while True:
                try:
                    if not (event := next(events)).deleted and is_entry(event.record):
                        self.wfile.write(f"data: {json.dumps(entry_of(event.record))}\n\n".encode())
                except errors.Timeout:
                    self.wfile.write(b":\n\n")  # fails if the reader has left

    def handle_request(self) -> None:
        url = urllib.parse.urlsplit(self.path)
        try:
            with strongroom.on_behalf_of(self.headers.get("X-User", "anonymous"), purpose="direct-care"):
                self.route(url.path.split("/")[1:], dict(urllib.parse.parse_qsl(url.query)))
        except strongroom.Error as error:
            self.reply({"error": str(error), "code": error.code}, STATUS.get(type(error), 503))
        except (ValueError, KeyError, TypeError):
            self.reply({"error": "the request is invalid"}, 400)

    do_GET = do_PUT = do_POST = do_DELETE = handle_request

    def body(self) -> bytes:
        if not 0 <= (size := int(self.headers.get("Content-Length", ""))) <= 65536:
            raise ValueError("the body is too large")
        return self.rfile.read(size)

    def entry(self) -> str:
        return json.dumps({"text": str(json.loads(self.body())["text"])})

    def start(self, status: int, kind: str, size: int | None = None) -> None:
        self.is_started = True
        self.send_response_only(status)  # does not log the path
        self.send_header("Content-Type", kind)
        if size is not None:
            self.send_header("Content-Length", str(size))
        self.end_headers()

    def reply(self, body: object, status: int = 200) -> None:
        if not self.is_started:  # otherwise the connection just closes
            self.start(status, "application/json")
            self.wfile.write(json.dumps(body).encode())


def is_entry(record: strongroom.Record) -> bool:
    return not record.key.endswith(b"/record/notes")  # that is the journal's counter


def entry_of(record: strongroom.Record) -> dict[str, str]:
    return {"key": record.key.decode().partition("/record/")[2], **json.loads(record.value)}


with http.server.ThreadingHTTPServer(("127.0.0.1", int(sys.argv[1])), Handler) as server:
    print(f"http://127.0.0.1:{server.server_port}", flush=True)
    server.serve_forever()
