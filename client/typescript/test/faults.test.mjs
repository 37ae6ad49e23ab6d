// SPDX-License-Identifier: Apache-2.0
//
// Tests races, leaks, and faults of HTTP/2, which the conformance suite cannot produce through a driver.

import assert from "node:assert/strict";
import { getEventListeners } from "node:events";
import { constants } from "node:http2";
import { test } from "node:test";
import tls from "node:tls";
import { inspect } from "node:util";

import { Client } from "strongroom";

import { FakeNode, intervals, tick, until } from "./fake.mjs";

const LOGIN = { user: "service", password: "secret-password" };
const names = (node) => node.calls.map((call) => call.name);
const times = (count, call) => Array.from({ length: count }, call);

process.on("warning", (warning) => assert.notEqual(warning.name, "MaxListenersExceededWarning"));

/** After the test, the client must leave no timer and no connection. */
function connect(t, nodes, options) {
  const client = new Client({ endpoints: nodes.map((node) => node.url), timeoutMs: 60_000, ...options });
  t.after(async () => {
    await client.close();
    await until(() => nodes.every((node) => node.sockets.size === 0));
    assert.equal(intervals.size, 0);
  });
  return client;
}

/** Returns a client that has discovered a follower through the leader. */
async function twoNodes(t) {
  const [leader, follower] = [await FakeNode.start("1"), await FakeNode.start("2")];
  const members = [leader, follower].map(({ header, url }) => ({
    id: header.member_id,
    role: "VOTER",
    client_urls: [url],
  }));
  leader.status = follower.status = { members };
  const client = connect(t, [leader]);
  await client.get("a");
  await until(
    () => follower.probes > 1,
    () => tick(5000),
  );
  leader.calls = [];
  return { leader, follower, client };
}

test("64-bit values keep their precision", async (t) => {
  const node = await FakeNode.start();
  assert.equal(await connect(t, [node]).put("a", "", { lease: 2n ** 63n - 1n, timeoutMs: Infinity }), 2n ** 53n + 1n);
  assert.equal(node.calls[0].body.lease, "9223372036854775807");
  assert.equal(node.calls[0].headers["grpc-metadata-strongroom-cluster-id"], "18446744073709551615");
});

test("calls beyond the stream limit wait, and leave no listener", async (t) => {
  const node = await FakeNode.start("1", { maxConcurrentStreams: 3 });
  const [client, { signal }] = [connect(t, [node], { maxCalls: 300 }), new AbortController()];
  const puts = times(300, () => client.put("a", "", { signal }));
  await assert.rejects(client.get("a"), { code: "LIMIT" });
  await Promise.all(puts);
  assert.equal(node.calls.length, 300);
  assert.deepEqual(getEventListeners(signal, "abort"), []);
});

test("of many aborted writes, only those that were sent are unknown and canceled", async (t) => {
  const node = await FakeNode.start("1", { maxConcurrentStreams: 2 });
  const [client, controller] = [connect(t, [node]), new AbortController()];
  await client.get("a");
  node.serve = (call) => call.name === "cancel" && call.reject("REQUEST_CANCELED");
  const puts = times(4, () => client.put("a", "", { signal: controller.signal }).catch((error) => error.outcome));
  await until(() => node.calls.length === 3);
  t.mock.method(
    globalThis,
    "setTimeout",
    (
      (set) => (run, ms) =>
        set(run, ms === 2000 ? 60_000 : ms)
    )(setTimeout),
  );
  controller.abort();
  await client.close(); // its two seconds are extended above
  assert.deepEqual(await Promise.all(puts), ["unknown", "unknown", "not_applied", "not_applied"]);
  assert.deepEqual(names(node), ["range", "put", "put", "cancel", "cancel"]);
});

test("a write from an abort listener waits for the cancellation, which needs a login", async (t) => {
  const node = await FakeNode.start();
  const [client, controller] = [connect(t, [node], LOGIN), new AbortController()];
  let newer;
  controller.signal.addEventListener("abort", () => (newer = client.put("a", "new")));
  node.serve = (call) => {
    if (node.calls.length === 2) controller.abort();
    else if (node.calls.length === 3) call.reject("INVALID_TOKEN");
    else call.reply({ token: `token-${node.calls.length}` });
  };
  await assert.rejects(client.put("a", "old", { signal: controller.signal }), { outcome: "unknown" });
  await newer;
  assert.deepEqual(names(node), ["authenticate", "put", "cancel", "authenticate", "cancel", "put"]);
});

test("a cancellation outlasts a rejected login", async (t) => {
  const node = await FakeNode.start();
  const [client, controller] = [connect(t, [node], LOGIN), new AbortController()];
  let isCorrected = false;
  node.serve = (call) => {
    if (node.calls.length === 1 || isCorrected) call.reply({ token: `token-${node.calls.length}` });
    else if (call.name === "put") controller.abort();
    else call.reject(call.name === "authenticate" ? "AUTHENTICATION_FAILED" : "INVALID_TOKEN");
  };
  await assert.rejects(client.put("a", "old", { signal: controller.signal }), { outcome: "unknown" });
  await assert.rejects(client.get("a"), { reason: "AUTHENTICATION_FAILED" });
  isCorrected = true;
  client.setPassword("corrected");
  await client.put("a", "new");
  assert.deepEqual(names(node).slice(-2), ["cancel", "put"]);
});

test("a write that is aborted before it is sent has no request ID, and such a repeat is canceled", async (t) => {
  const node = await FakeNode.start();
  const [client, signal] = [connect(t, [node]), AbortSignal.abort()];
  await assert.rejects(client.put("a", "old", { signal }), (error) => error.name === "AbortError" && !error.requestId);
  node.serve = (call) => (node.calls.length === 1 ? call.send(400, "") : call.reply());
  const repeat = await client.put("a", "old").catch((error) => error.requestId);
  await assert.rejects(client.put("a", "old", { signal, repeat }), { outcome: "unknown" });
  await client.put("a", "new");
  assert.deepEqual(names(node), ["put", "cancel", "put"]);
});

test("the default port is 2379", async (t) => {
  const ports = {};
  t.mock.method(tls, "connect", ({ host, port }) => {
    ports[host] = port;
    throw new Error("unreachable");
  });
  connect(t, [], { endpoints: "a,https://b/,c:443,d:7,[::1]" })
    .get("a")
    .catch(() => {});
  await until(() => Object.keys(ports).length === 5);
  assert.deepEqual(ports, { a: 2379, b: 2379, c: 443, d: 7, "::1": 2379 });
});

test("calls share a login, which survives the abort of the first", async (t) => {
  const node = await FakeNode.start();
  const [client, controller] = [connect(t, [node], LOGIN), new AbortController()];
  node.serve = (call) => (controller.abort(), call.reply({ token: "token" }));
  const first = assert.rejects(client.get("a", { signal: controller.signal }), { name: "AbortError" });
  await Promise.all([first, client.get("a"), client.get("a")]);
  assert.deepEqual(names(node), ["authenticate", "range", "range"]);
});

test("a wrong password is tried once, and nothing shows a secret", async (t) => {
  const node = await FakeNode.start();
  const client = connect(t, [node], LOGIN);
  node.serve = (call) => call.reject("AUTHENTICATION_FAILED");
  const errors = [await client.get("a").catch((error) => error), await client.get("a").catch((error) => error)];
  assert.equal(node.calls.length, 1);
  client.setPassword("secret-other");
  node.serve = (call) => (call.name === "put" ? call.send(400, "secret-echo") : call.reply({ token: "secret-token" }));
  errors.push(await client.put("a", "secret-value").catch((error) => error));
  for (const options of [{ endpoints: "https://a:secret-@n1" }, { endpoints: "n1:1", privateKey: "secret-pem" }]) {
    assert.throws(
      () => new Client(options),
      (error) => errors.push(error) > 0,
    );
  }
  assert.deepEqual(
    errors.map(({ code }) => code),
    ["UNAUTHENTICATED", "UNAUTHENTICATED", "OUTCOME_UNKNOWN", "INVALID", "INVALID"],
  );
  const shown = inspect([client, client.onBehalfOf("b"), client.list("a"), errors], { depth: null, showHidden: true });
  assert.doesNotMatch(shown, /secret-/);
});

test("close ends a call at every stage", async (t) => {
  const node = await FakeNode.start();
  node.serve = (call) => call.name === "authenticate" && call.reply({ token: "token" });
  for (let turns = 0; !names(node).includes("put"); turns += 1 + (turns >> 2)) {
    const client = connect(t, [node], LOGIN);
    const put = client.put("a", "").catch((error) => error);
    for (let i = 0; i < turns; i++) await new Promise(setImmediate);
    await client.close();
    const error = await put;
    assert.equal((error.cause ?? error).message, "the client is closed");
    await until(() => node.sockets.size === 0);
  }
});

const BREAKS = {
  "GOAWAY with an error": (call) => call.stream.session.goaway(constants.NGHTTP2_INTERNAL_ERROR),
  "a reset": (call) => call.stream.close(constants.NGHTTP2_INTERNAL_ERROR),
  "a reset without an error": (call) => call.stream.close(),
  "a truncated response": (call) => call.send(200, '{"header":{'),
};
for (const [name, breakCall] of Object.entries(BREAKS)) {
  test(`after ${name}, the outcome is unknown`, async (t) => {
    const node = await FakeNode.start();
    node.serve = (call) => (node.calls.length === 1 ? breakCall(call) : call.reject("PERMISSION_DENIED"));
    await assert.rejects(connect(t, [node]).put("a", ""), { outcome: "unknown", reason: "PERMISSION_DENIED" });
    assert.equal(node.calls[0].id, node.calls[1].id);
  });
}

test("GOAWAY lets accepted calls finish, and moves the others", async (t) => {
  const node = await FakeNode.start("1", { maxConcurrentStreams: 4 });
  const client = connect(t, [node]);
  node.serve = (call) => {
    if (node.calls.length === 4) call.stream.session.goaway();
    if (node.calls.length > 4) call.reply();
  };
  const puts = times(10, () => client.put("a", ""));
  await until(() => node.calls.length >= 10);
  for (const call of node.calls.slice(0, 4)) call.reply();
  await Promise.all(puts);
  assert.equal(node.calls.length, 10);
});

test("a slow transfer, and a call behind it, stay on their node", async (t) => {
  const { leader, follower, client } = await twoNodes(t);
  const value = Buffer.alloc(600_000); // ten seconds in each direction
  leader.delay = async (piece) => {
    for (let i = 0; i < 5; i++) await new Promise(setImmediate);
    if (piece.length > 4096) await tick();
  };
  leader.serve = (call) => call.reply(call.name === "range" && { kvs: [{ value: value.toString("base64") }] });
  await Promise.all([client.put("a", value), client.delete("b")]);
  await Promise.all([client.get("a"), client.delete("b")]);
  assert.deepEqual([leader.calls.length, follower.calls.length], [4, 0]);
});

for (const fault of ["silent", "stalled"]) {
  test(`a large write leaves a ${fault} node`, async (t) => {
    const { leader, follower, client } = await twoNodes(t);
    leader.serve = () => {};
    if (fault === "silent") leader.delay = () => until(() => follower.calls.length > 0);
    await Promise.all([client.put("a", Buffer.alloc(500_000)), until(() => follower.calls.length > 0, tick)]);
  });
}

test("a successor ends the use of a cluster that still serves", async (t) => {
  const { leader, follower, client } = await twoNodes(t);
  follower.status = { ...follower.status, predecessors: [leader.header.cluster_id] };
  const calls = leader.calls.length;
  follower.header.cluster_id = "7";
  const probes = follower.probes;
  await until(
    () => follower.probes > probes + 1,
    () => tick(5000),
  );
  await client.put("a", "");
  assert.deepEqual([leader.calls.length, names(follower)], [calls, ["put"]]);
});

test("a repeat that the cluster would not recognize is not sent", async (t) => {
  const node = await FakeNode.start();
  const [client, other] = [connect(t, [node]), new Client({ endpoints: node.url, ...LOGIN, timeoutMs: 60_000 })];
  await client.put("a", "");
  const [repeat, now] = [node.calls[0].id, Date.now()];
  await assert.rejects(
    other.put("a", "", { repeat }).finally(() => other.close()),
    { outcome: "unknown" },
  );
  t.mock.method(Date, "now", () => now + 9 * 60_000);
  await assert.rejects(client.put("a", "", { repeat }), { outcome: "unknown" });
  assert.deepEqual(names(node), ["put", "authenticate"]);
});
