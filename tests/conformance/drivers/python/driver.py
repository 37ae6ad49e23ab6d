# SPDX-License-Identifier: Apache-2.0
"""The conformance driver of client/python. ../../README.md has the protocol. Each operation is a task."""

import asyncio
import base64
import json
import sys

import strongroom
from load import measure
from strongroom import txn

PIECE_BYTES = 300_000  # of a blob; not a divisor of a chunk
clients, tasks, request_ids = {}, {}, {}


def record_of(record):
    return record and {**record._asdict(), "key": record.key.decode()}


def condition_of(test):
    return (
        txn.value(test["key"]) == test["value"]
        if "value" in test
        else txn.mod_revision(test["key"]) == test["mod_revision"]
    )


def step_of(step):
    return txn.put(step["key"], step["value"]) if step["op"] == "put" else getattr(txn, step["op"])(step["key"])


async def put_blob(client, op, options):
    with open(op["path"], "rb") as file:
        async with client.create_blob(op["key"], media_type=op["media_type"], **options) as blob:
            while piece := file.read(PIECE_BYTES):
                await blob.write(piece)
    return {"revision": blob.revision}


async def get_blob(client, op, options):
    with open(op["path"], "wb") as file:
        async with client.open_blob(op["key"], **options) as blob:
            while piece := await blob.read(PIECE_BYTES):
                file.write(piece)
    return blob.info._asdict()


async def call(client, op, options):
    match op["op"]:
        case "get":
            return {"record": record_of(await client.get(op["key"], revision=op.get("revision", 0), **options))}
        case "put":
            return {"revision": await client.put(op["key"], op["value"], **options)}
        case "delete":
            return {"deleted": await client.delete(op["key"], prefix=op.get("prefix", False), **options)}
        case "txn":
            result = await client.transaction(
                map(condition_of, op["if"]), map(step_of, op["then"]), map(step_of, op["else"]), **options
            )
            return {
                "succeeded": result.succeeded,
                "revision": result.revision,
                "records": [record_of(record) for response in result.responses for record in response.records],
            }
        case "list":
            return {"records": [record_of(record) async for record in client.list(op["prefix"], **options)]}
        case "find":
            return {
                "records": [record_of(record) async for record in client.find(op["index"], *op["values"], **options)]
            }
        case "history":
            return {
                "changes": [
                    {
                        **record_of(change.record),
                        "deleted": change.deleted,
                        "author": change.author,
                        "on_behalf_of": change.on_behalf_of,
                        "purpose": change.purpose,
                    }
                    async for change in client.history(op["key"], **options)
                ]
            }
        case "changes":
            page = await client.changes(op["keys"], bytes.fromhex(op.get("position", "")), **options)
            return {
                "position": page.position.hex(),
                "more": page.more,
                "changes": [
                    {
                        "type": change.type.name.lower(),
                        "revision": change.revision,
                        "key": change.key.decode(),
                        "subject": change.subject.decode(),
                        "value": change.version.record.value if change.version else b"",
                    }
                    for change in page.changes
                ],
            }
        case "put_blob":
            return await put_blob(client, op, options)
        case "get_blob":
            return await get_blob(client, op, options)
        case "erase":
            return {"state": (await client.erase(op["subject"], op["reason"], **options)).state.name.lower()}
        case "cancel_erasure":
            return await client.cancel_erasure(op["subject"], op["reason"], **options)
        case "erasure":
            erasure = await client.erasure(op["subject"], **options)
            return {"state": erasure.state.name.lower(), "held": erasure.held}
        case "hold":
            return await client.hold(op["subject"], op["case"], op["reason"], **options)
        case "release_hold":
            return {"pending": await client.release_hold(op["subject"], op["case"], op["reason"], **options) != 0}
        case "load" if op["call"] == "get":
            return await measure(op, lambda _, key: client.get(key, **options))
        case "load":
            return await measure(op, lambda _, key: client.put(key, op["value"], **options))
    raise NotImplementedError(op["op"])


takeovers = {}  # the messages of each client's callback


async def execute(op):
    match op["op"]:
        case "open":
            settings = {name: op.get(name) for name in ("ca", "certificate", "private_key", "user", "password")}
            takeovers[op["client"]] = messages = []
            settings |= {"no_follow": True} if op.get("no_follow") else {"on_promoted": messages.append}
            clients[op["client"]] = strongroom.AsyncClient(
                op["endpoints"], only_endpoints=not op.get("discover"), **settings
            )
        case "takeovers":
            return {"count": len(takeovers[op["client"]])}
        case "close":
            await clients.pop(op["client"]).close()
        case "cancel":
            tasks[op["target"]].cancel()
        case _:
            client, options = clients[op["client"]], {"timeout": op["timeout_ms"] / 1000}
            if "on_behalf_of" in op:
                client = client.on_behalf_of(op["on_behalf_of"], purpose=op.get("purpose"))
            if "repeat" in op:
                options["repeat"] = request_ids[op["repeat"]]
            return await call(client, op, options)
    return None


async def respond(op):
    try:
        with strongroom.interrupted_writes() as writes:
            response = {"result": await execute(op) or {}}
    except asyncio.CancelledError:
        request_ids[op["id"]] = writes[0].request_id if writes else None
        response = {
            "error": {
                "kind": "canceled",
                "reason": "",
                "outcome": "unknown" if writes else "not_applied",
                "message": "",
            }
        }
    except strongroom.errors.Error as error:
        request_ids[op["id"]] = error.request_id
        response = {
            "error": {
                "kind": type(error).code.lower(),
                "reason": error.reason,
                "outcome": error.outcome,
                "details": dict(error.details),
                "message": str(error),
            }
        }
    print(json.dumps({"id": op["id"], **response}, default=lambda data: base64.b64encode(data).decode()), flush=True)


def decode_value(fields):
    return {**fields, "value": base64.b64decode(fields["value"])} if "value" in fields else fields


async def main():
    lines = asyncio.StreamReader(limit=1 << 30)
    await asyncio.get_running_loop().connect_read_pipe(lambda: asyncio.StreamReaderProtocol(lines), sys.stdin)
    async with asyncio.TaskGroup() as group:  # any other exception ends the driver
        async for line in lines:
            op = json.loads(line, object_hook=decode_value)
            tasks[op["id"]] = group.create_task(respond(op))


asyncio.run(main())
