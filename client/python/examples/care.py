# SPDX-License-Identifier: Apache-2.0
"""A care-record service with FastAPI. In this directory, run it with either server:

    strongroom dev --audit --subjects 'care/*/' -- bash
    strongroom index create care-number --keys 'care/*/number' --field '$.number' --unique
    uvicorn --no-access-log care:app
    gunicorn --preload -w 4 -k uvicorn.workers.UvicornWorker care:app

It trusts the percent-encoded header X-User. A real service must authenticate its callers.
"""

import asyncio
import contextlib
import datetime
import json
import urllib.parse
from collections.abc import AsyncIterator
from typing import Any

from fastapi import Body, Depends, FastAPI, Header, Query, Request
from fastapi.responses import JSONResponse, StreamingResponse

from strongroom import AsyncClient, Error, Record, errors, interrupted_writes, txn

STATUS = {
    errors.NotFound: 404,
    errors.Invalid: 400,
    errors.Denied: 403,
    errors.Compacted: 410,
    errors.Rejected: 409,
    errors.Duplicate: 409,
}
app = FastAPI()
client = AsyncClient()  # each worker process connects on its first call


def for_user(x_user: str = Header(), x_request_id: str | None = Header(None)) -> AsyncClient:
    return client.on_behalf_of(urllib.parse.unquote(x_user), purpose="direct-care", correlation_id=x_request_id)


STORE = Depends(for_user)


@app.exception_handler(Error)
async def report(_: Request, error: Error) -> JSONResponse:
    return JSONResponse({"error": str(error), "code": error.code}, STATUS.get(type(error), 503))


class Stream(StreamingResponse):
    """Closes its generator when the reader leaves. Otherwise a lock or a watch would wait for the garbage collector."""

    async def __call__(self, scope: Any, receive: Any, send: Any) -> None:
        body: Any = self.body_iterator
        async with contextlib.aclosing(body):
            await super().__call__(scope, receive, send)


def entry_of(record: Record) -> dict[str, str]:
    return {"key": record.key.decode().split("/", 3)[3], "text": record.value.decode()}


@app.post("/people/{person}/notes")
async def add_note(person: str, text: str = Body(embed=True), store: AsyncClient = STORE) -> Any:
    return {"number": await store.journal_append(f"care/{person}/record/notes", text)}


@app.get("/people/{person}/notes")
async def newest_notes(
    person: str,
    limit: int = Query(20, le=100),
    cursor: str | None = None,
    at: datetime.datetime | None = None,
    store: AsyncClient = STORE,
) -> Any:
    page = store.list(
        f"care/{person}/record/notes/", limit=limit, descending=True, cursor=cursor, at=at.astimezone() if at else None
    )
    return {"notes": [entry_of(record) async for record in page], "cursor": page.cursor}


@app.put("/people/{person}/summary")
async def save_summary(
    person: str, text: str = Body(embed=True), seconds: float = Query(2, gt=0, le=9), store: AsyncClient = STORE
) -> Any:
    """An editor saves while the user types. A save that is canceled cannot overwrite a later one."""
    with interrupted_writes() as writes, contextlib.suppress(TimeoutError):
        async with asyncio.timeout(seconds):
            return {"revision": await store.put(f"care/{person}/summary", text)}
    if writes:  # resolve it, because the next save may reach another worker
        return {"revision": await store.put(f"care/{person}/summary", text, repeat=writes[0].request_id)}
    raise errors.Timeout("the summary was not saved")


@app.put("/people/{person}/plan/{version}")
async def next_plan(person: str, version: int, text: str = Body(embed=True), store: AsyncClient = STORE) -> Any:
    key = f"care/{person}/record/plan"
    stored = await store.transaction([txn.version(key) == version - 1], [txn.put(key, text)])
    return JSONResponse({"revision": stored.revision}, 200 if stored else 409)


@app.get("/people/{person}/plan")
async def plans(person: str, store: AsyncClient = STORE) -> Any:
    return [
        {**entry_of(change.record), "time": change.time, "by": change.on_behalf_of}
        async for change in store.history(f"care/{person}/record/plan")
        if not change.deleted
    ]


@app.get("/people/{person}/download")
async def download(person: str, store: AsyncClient = STORE) -> Stream:
    async def lines() -> AsyncIterator[str]:  # one download at a time; one that is aborted releases the lock
        async with store.lock(f"care/{person}/download"):
            async for record in store.list(f"care/{person}/record/"):
                yield json.dumps(entry_of(record)) + "\n"

    return Stream(lines(), media_type="application/jsonl")


@app.get("/people/{person}/changes")
async def changes(person: str, store: AsyncClient = STORE) -> Stream:
    async def lines() -> AsyncIterator[str]:
        async with store.watch(f"care/{person}/record/", prefix=True) as events:
            yield ": watching\n"
            async for event in events:
                yield f"data: {json.dumps(entry_of(event.record))}\n\n"

    return Stream(lines(), media_type="text/event-stream")


@app.put("/people/{person}/letters/{name}")
async def put_letter(person: str, name: str, request: Request, store: AsyncClient = STORE) -> None:
    async with store.create_blob(f"care/{person}/letters/{name}") as letter:
        async for part in request.stream():  # a disconnection raises an exception, which aborts the upload
            await letter.write(part)


@app.get("/people/{person}/letters/{name}")
async def get_letter(person: str, name: str, store: AsyncClient = STORE) -> Stream:
    async def parts() -> AsyncIterator[bytes]:
        async with store.open_blob(f"care/{person}/letters/{name}") as letter:
            yield b""
            while part := await letter.read(1 << 20):
                yield part

    await anext(body := parts())  # opens the letter while the status can still be 404
    return Stream(body, media_type="application/octet-stream")


@app.put("/people/{person}/number")
async def put_number(person: str, number: str = Body(embed=True), store: AsyncClient = STORE) -> Any:
    return {"revision": await store.put(f"care/{person}/number", json.dumps({"number": number}))}


@app.post("/search")  # a number in the URL would reach logs
async def search(number: str = Body(embed=True), store: AsyncClient = STORE) -> Any:
    return [record.key.decode().split("/")[1] async for record in store.find("care-number", number)]


@app.delete("/people/{person}", status_code=202)
async def erase(person: str, store: AsyncClient = STORE) -> Any:
    try:
        return {"state": (await store.erase(f"care/{person}/", "requested by the person")).state.name}
    except errors.Rejected as error:
        if error.reason != "ERASURE_PENDING":
            raise
        return {"state": "AWAITING_APPROVAL"}  # a retention covers the person, so a privacy officer decides
