// SPDX-License-Identifier: Apache-2.0
//
// Translates the operations of ../../README.md to calls of the installed package.

import { createReadStream, createWriteStream } from "node:fs";
import { readFile } from "node:fs/promises";
import { createInterface } from "node:readline";
import { pipeline } from "node:stream/promises";

import { AbortError, Client, OutcomeUnknownError, StrongroomError, txn } from "strongroom";

import { load } from "./load.mjs";

const clients = new Map();
const takeovers = new Map(); // how many each client has followed
const controllers = new Map(); // of the running operations
const requestIds = new Map(); // of those with an unknown outcome

const decode = (text) => Buffer.from(text ?? "", "base64");
const encode = (bytes) => bytes?.toString("base64") ?? "";

function record({ key, value, createRevision, modRevision, version }) {
  return { key: `${key}`, value: encode(value), create_revision: createRevision, mod_revision: modRevision, version };
}

function condition({ key, value, mod_revision }) {
  return value === undefined ? txn.modRevision(key).equals(BigInt(mod_revision)) : txn.value(key).equals(decode(value));
}

function step({ op, key, value }) {
  return op === "put" ? txn.put(key, decode(value)) : txn[op](key);
}

const OPERATIONS = {
  open(
    _,
    {
      client,
      endpoints,
      ca,
      certificate,
      private_key: privateKey,
      user,
      password,
      token_file: tokenFile,
      token_provider: path,
      discover,
      no_follow: noFollow,
    },
  ) {
    const tokenProvider = path && (() => readFile(path, "utf8"));
    clients.set(
      client,
      new Client({
        endpoints,
        ca,
        certificate,
        privateKey,
        user,
        password,
        tokenFile,
        tokenProvider,
        onlyEndpoints: !discover,
        noFollow,
        onTakeover: noFollow ? undefined : () => takeovers.set(client, (takeovers.get(client) ?? 0) + 1),
      }),
    );
  },
  takeovers: (_, op) => ({ count: takeovers.get(op.client) ?? 0 }),
  close: (_, op) => clients.get(op.client)?.close(),
  cancel: (_, op) => controllers.get(op.target)?.abort(),
  async get(client, op, options) {
    const found = await client.get(op.key, { ...options, revision: BigInt(op.revision ?? 0) });
    return { record: found ? record(found) : null };
  },
  put: async (client, op, options) => ({ revision: await client.put(op.key, decode(op.value), options) }),
  delete: async (client, op, options) => ({ deleted: await client.delete(op.key, { ...options, prefix: op.prefix }) }),
  async txn(client, op, options) {
    const { responses, ...rest } = await client.transaction(
      op.if.map(condition),
      op.then.map(step),
      op.else.map(step),
      options,
    );
    return { ...rest, records: responses.flatMap((response) => response.records).map(record) };
  },
  list: async (client, op, options) => ({ records: (await client.list(op.prefix, options).toArray()).map(record) }),
  find: async (client, op, options) => ({
    records: (await client.find(op.index, op.values, options).toArray()).map(record),
  }),
  async history(client, op, options) {
    const changes = [];
    for await (const { record: version, onBehalfOf, endUserVerified, ...rest } of client.history(op.key, options)) {
      changes.push({ ...rest, ...record(version), on_behalf_of: onBehalfOf, end_user_verified: endUserVerified });
    }
    return { changes };
  },
  async changes(client, op, options) {
    const page = await client.changes(op.keys, { ...options, position: decode(op.position) });
    const changes = page.changes.map(({ type, revision, key = "", subject = "", version }) => ({
      type,
      revision,
      key: `${key}`,
      subject: `${subject}`,
      value: encode(version?.record.value),
    }));
    return { changes, position: encode(page.position), more: page.more };
  },
  async put_blob(client, op, options) {
    return {
      revision: await client.putBlob(op.key, createReadStream(op.path), { ...options, mediaType: op.media_type }),
    };
  },
  async get_blob(client, op, options) {
    const blob = await client.openBlob(op.key, options);
    await pipeline(blob, createWriteStream(op.path));
    return { size: blob.size, media_type: blob.mediaType };
  },
  erase: (client, op, options) => client.erase(op.subject, op.reason, options),
  cancel_erasure: (client, op, options) => client.cancelErasure(op.subject, op.reason, options),
  erasure: (client, op, options) => client.erasure(op.subject, options),
  hold: (client, op, options) => client.hold(op.subject, op.case, op.reason, options),
  async release_hold(client, op, options) {
    return { pending: (await client.releaseHold(op.subject, op.case, op.reason, options)) !== 0n };
  },
  load(client, op, options) {
    const value = decode(op.value);
    return load(op, async (key) => {
      if (op.call === "put") await client.put(key, value, options);
      else if (!(await client.get(key, options))) throw new Error(`${key} has no record`);
    });
  },
};

async function run(op) {
  const controller = new AbortController();
  controllers.set(op.id, controller);
  try {
    const client = clients.get(op.client);
    let view = op.on_behalf_of ? client?.onBehalfOf(op.on_behalf_of, { purpose: op.purpose }) : client;
    for (const { name, token } of op.end_users ?? []) {
      view = name
        ? view.onBehalfOf(name, { purpose: op.purpose })
        : view.withEndUserToken(token, { purpose: op.purpose });
    }
    const options = { signal: controller.signal, timeoutMs: op.timeout_ms, repeat: requestIds.get(op.repeat) };
    return { result: (await OPERATIONS[op.op](view, op, options)) ?? {} };
  } catch (error) {
    if (!(error instanceof StrongroomError))
      return { error: { kind: "other", reason: "", outcome: "", message: error.stack } };
    if (error instanceof OutcomeUnknownError) requestIds.set(op.id, error.requestId);
    const { code, reason, outcome, details, message } = error;
    return {
      error: { kind: error instanceof AbortError ? "canceled" : code.toLowerCase(), reason, outcome, details, message },
    };
  } finally {
    controllers.delete(op.id);
  }
}

const input = createInterface({ input: process.stdin });
input.on("line", async (line) => {
  const op = JSON.parse(line);
  const response = { id: op.id, ...(await run(op)) };
  console.log(JSON.stringify(response, (_, value) => (typeof value === "bigint" ? Number(value) : value)));
});
input.on("close", () => clients.forEach((client) => client.close()));
