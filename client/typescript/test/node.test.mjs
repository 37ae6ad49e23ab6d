// SPDX-License-Identifier: Apache-2.0
//
// Tests the calls and options that the conformance suite does not use, on a real node:
//
//    strongroom dev --audit --subjects 'person/*/' --retention-years 0 -- node test/node.test.mjs strongroom

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { createReadStream } from "node:fs";
import { createRequire } from "node:module";
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { test } from "node:test";
import { inspect } from "node:util";

import { Client, txn } from "strongroom";

const client = new Client({ timeoutMs: 60_000 });
const all = (items) => Readable.from(items).toArray();

/** Follows the cursors, and returns the last character of each key, by page. */
async function pages(listAfter) {
  const result = [];
  for (let listing = listAfter(); listing; listing = listing.cursor && listAfter(listing.cursor)) {
    result.push((await listing.toArray()).map(({ key }) => `${key}`.at(-1)).join(""));
  }
  return result;
}

test("the package is both an ES module and a CommonJS module", () => {
  assert.match(import.meta.resolve("strongroom"), /dist\/esm\/index\.js$/);
  assert.equal(typeof createRequire(import.meta.url)("strongroom").Client, "function");
});

test("results work with JSON.stringify", async () => {
  const revision = String(await client.put("person/json/plan", '{"ward": 7}'));
  const record = await client.get("person/json/plan");
  assert.deepEqual(record.json(), { ward: 7 });
  const { value, modRevision } = JSON.parse(JSON.stringify(record));
  assert.deepEqual([atob(value), modRevision], ['{"ward": 7}', revision]);
  for (const result of [
    await client.changes("person/json/"),
    await all(client.history("person/json/plan")),
    await client.transaction([], [txn.get("person/json/plan")]),
  ]) {
    assert.ok(JSON.stringify(result).includes(`"modRevision":"${revision}"`));
  }
  assert.match(JSON.stringify(await client.retention("person/json/")), /"pendingId":"0"/);
  await client.put("not-json", "secret");
  const text = await client.get("not-json");
  assert.throws(() => text.json(), { code: "INVALID", message: "the value is not JSON" });
});

test("concurrent updates lose no change", async () => {
  const increment = (record) => String((record?.json() ?? 0) + 1);
  await Promise.all(Array.from({ length: 8 }, () => client.update("counter", increment)));
  assert.equal((await client.get("counter")).json(), 8);
});

test("onCall sees each call, and cannot fail it", async (t) => {
  const calls = [];
  const onCall = (method) => (error) => {
    calls.push([method, error?.code]);
    throw new Error("a faulty exporter");
  };
  const observed = new Client({ timeoutMs: 60_000, onCall });
  t.after(() => observed.close());
  await observed.put("observed", "");
  await assert.rejects(observed.get("observed", { revision: 2n ** 60n }));
  assert.deepEqual(calls, [
    ["kv/put", undefined],
    ["kv/range", "INVALID"],
  ]);
});

test("cursors continue lists and lookups", async () => {
  await client.transaction(
    [],
    [..."abcde"].map((name, n) => txn.put(`list/${name}`, JSON.stringify({ n }))),
  );
  execFileSync(process.argv[2], "index create n --keys list/ --field $.n".split(" "));
  assert.deepEqual(await pages((cursor) => client.list("list/", { limit: 3, pageSize: 2, cursor })), ["abc", "de"]);
  assert.deepEqual(await pages((cursor) => client.list("list/", { limit: 2, descending: true, cursor })), [
    "ed",
    "cb",
    "a",
  ]);
  assert.deepEqual(await pages((cursor) => client.list("list/b", { end: "list/d", limit: 2, stale: true, cursor })), [
    "bc",
  ]);
  assert.deepEqual(await pages((cursor) => client.find("n", [], { start: "1", limit: 3, pageSize: 2, cursor })), [
    "bcd",
    "e",
  ]);
  assert.equal((await client.find("n", [], { all: true }).toArray()).length, 5);
  await assert.rejects(client.find("n", []).toArray(), { code: "INVALID" });
  assert.equal(await client.count("list/"), 5);
  await assert.rejects(client.list("list/b", { end: "list/d", cursor: "aYQ" }).toArray(), { code: "INVALID" });
});

test("mistakes in arguments are errors", async () => {
  await assert.rejects(client.find("n", undefined).toArray(), { code: "INVALID" });
  await assert.rejects(client.delete(undefined, { prefix: true }), { code: "INVALID" });
  await assert.rejects(client.put("\ud800", ""), { code: "INVALID" });
  await assert.rejects(client.transaction([txn.version("a") === 0n], [txn.put("a", "")]), { code: "INVALID" });
  await assert.rejects(client.onBehalfOf("a\r\nb: c").get("a"), { code: "INVALID" });
  await assert.rejects(client.delete("", { prefix: true }), { code: "INVALID" });
  assert.throws(() => txn.delete(Buffer.of(), { prefix: true }), { code: "INVALID" });
  for (const attribution of ["direct-care", null, { purpose: 7 }, { correlationId: "é".repeat(128) }]) {
    assert.throws(() => client.onBehalfOf("a", attribution), { code: "INVALID" });
  }
  await client.onBehalfOf("a".repeat(255)).get("a");
  await assert.rejects(client.withCorrelationId("a\nb").get("a"), { code: "INVALID" });
  await assert.rejects(client.onBehalfOf("a\nb").withCorrelationId("c").get("a"), { code: "INVALID" });
  await client.withCorrelationId("a\nb").withCorrelationId("replaced").get("a");
});

test("no option is ignored", async () => {
  const revision = await client.put("options/a", "kept");
  const { position } = await client.changes("options/");
  for (const call of [
    () => client.changes("options/", position),
    () => client.feed("options/", { cursor: position }).next(),
    () => client.get("options/a", revision),
    () => client.get("options/a", new Date()),
    () => client.find("n", "1", "2").toArray(),
    () => client.put("options/a", "", { modRevision: 1n }),
    () => client.putBlob("options/a", "", { repeat: "id" }),
    () => client.delete("options/", { prefix: "false" }),
    async () => txn.delete("options/", { prefix: true, limit: 1 }),
    async () => new Client("https://other:2379"),
  ]) {
    await assert.rejects(call, { code: "INVALID" }, `${call}`);
  }
  assert.equal(`${(await client.get("options/a", { repeat: undefined })).value}`, "kept");
});

test("a record shares no memory with others", async () => {
  await client.put("own", "rest");
  const { key, value } = await client.get("own");
  assert.deepEqual([key.buffer.byteLength, value.buffer.byteLength], [3, 4]);
});

test("history has bounds, and a feed follows it", async () => {
  const [first, second] = [await client.put("past", "1"), await client.put("past", "2")];
  const feed = client.feed("past", { afterRevision: second, intervalMs: 1 });
  assert.deepEqual((await feed.next()).value.changes, []);
  const result = await client.transaction(
    [txn.version("past").greaterThan(1n)],
    [txn.put("past", "3", { previous: true })],
  );
  assert.equal(`${result.responses[0].records[0].value}`, "2");
  assert.equal(`${(await feed.next()).value.changes[0].version.record.value}`, "3");
  const changes = await all(client.history("past", { minRevision: second, oldestFirst: true, since: new Date(0) }));
  assert.deepEqual(
    changes.map(({ record }) => `${record.value}`),
    ["2", "3"],
  );
  assert.equal(`${(await client.get("past", { revision: first })).value}`, "1");
  assert.equal(`${(await client.get("past", { at: changes[1].time })).value}`, "3");
});

test("a blob is published, moved, and read in part", async () => {
  const data = randomBytes(2 ** 21 + 5);
  const publish = await client.uploadBlob("blob/a", [data.subarray(0, 7), data.subarray(7)]);
  assert.equal(inspect(publish, { showHidden: true }), "Operation {}");
  await client.transaction([], [publish]);
  await client.transaction([], [txn.moveBlob("blob/a", "blob/b")]);
  assert.deepEqual(
    (await client.list("blob/").toArray()).map((record) => record.isBlob),
    [true],
  );
  const blob = await client.openBlob("blob/b");
  await client.putBlob("blob/b", "");
  assert.ok((await buffer(blob.read(1000, 2 ** 21 + 1))).equals(data.subarray(1000, 2 ** 21 + 1)));
  assert.equal((await buffer(await client.openBlob("blob/b"))).length, 0);
});

test("a failed upload publishes nothing", async () => {
  const controller = new AbortController();
  async function* blocked() {
    yield Buffer.alloc(2 ** 20);
    await new Promise(() => controller.abort());
  }
  await assert.rejects(client.putBlob("failed", blocked(), { signal: controller.signal }), { name: "AbortError" });
  await assert.rejects(client.putBlob("failed", createReadStream("missing")), { code: "ENOENT" });
  await assert.rejects(client.putBlob("failed", Buffer.alloc(2 ** 20), { size: 2 ** 21 }), { code: "INVALID" });
  await assert.rejects(client.putBlob("failed", "long", { size: 1 }), { reason: "UPLOAD_SIZE" });
  assert.equal(await client.get("failed"), undefined);
});

test("a used source does not replace a blob", async () => {
  const pieces = ["a", "b"];
  await client.putBlob("used", pieces);
  await client.putBlob("used", pieces);
  const [stream, web, failed] = [Readable.from(pieces), new Response("ab").body, pieces.values()];
  await stream.iterator().next();
  await buffer(web);
  await assert.rejects(client.putBlob("used", failed, { timeoutMs: 0 }), { code: "TIMEOUT" });
  for (const source of [stream, web, failed]) {
    await assert.rejects(client.putBlob("used", source), { code: "INVALID" });
  }
  assert.equal((await client.openBlob("used")).size, 2);
});

test("an upload that fails early closes its source, and handles its error", async () => {
  const closed = new Client();
  await closed.close();
  for (const path of ["missing", process.execPath]) {
    for (const put of [(source) => client.putBlob(undefined, source), (source) => closed.putBlob("a", source)]) {
      const source = createReadStream(path);
      await Promise.all([assert.rejects(put(source)), new Promise((resolve) => source.on("close", resolve))]);
    }
  }
});

test("a subject has a retain-until date and an export", async () => {
  await client.put("person/1/plan", "rest");
  assert.equal(await client.setRetention("person/1/", "2151-03-14", "a child"), 0n);
  const pendingId = await client.removeRetention("person/1/", "a mistake");
  assert.deepEqual(await client.retention("person/1/"), { until: "2151-03-14", pendingId });
  const lines = (await all(client.exportSubject("person/1/", { accesses: false }))).map((line) => JSON.parse(line));
  assert.deepEqual([lines.find((line) => line.type === "record").value, lines.at(-1).audit], ["rest", "omitted"]);
});

test("an erasure during a list is an error", async () => {
  await client.transaction(
    [],
    ["21", "22"].map((id) => txn.put(`person/${id}/plan`, "")),
  );
  const records = client.list("person/2", { pageSize: 1 })[Symbol.asyncIterator]();
  await records.next();
  assert.equal((await client.erase("person/22/", "requested")).records, 1);
  await assert.rejects(records.next(), { reason: "READ_ERASED" });
});
