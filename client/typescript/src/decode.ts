// SPDX-License-Identifier: Apache-2.0
//
// Converts the messages of wire.ts to the values of types.ts.

import { ProtocolError } from "./errors.js";
import { parse, plain, serializable } from "./json.js";
import type { Change, Erasure, FeedChange, FeedPage, KeyValue, OperationResult } from "./types.js";
import type * as wire from "./wire.js";

const BLOB_MARKER = "strongroom-blob:1 size=";

export function bytes(base64 = ""): Buffer {
  // Buffer.from would use Node's shared pool, so `value.buffer` and structuredClone would expose other records.
  const buffer = Buffer.alloc(Buffer.byteLength(base64, "base64"));
  return buffer.subarray(0, buffer.write(base64, "base64"));
}

export function integer(decimal = "0"): bigint {
  return BigInt(decimal);
}

function time(ms = "0"): Date {
  return new Date(Number(ms));
}

// A class, because lists create many of these, and methods on a prototype cost nothing for each.
class DecodedRecord implements KeyValue {
  key: Buffer;
  value: Buffer;
  createRevision: bigint;
  modRevision: bigint;
  version: bigint;
  lease: bigint;
  isBlob: boolean;

  constructor(kv: wire.KeyValue) {
    this.key = bytes(kv.key);
    this.value = bytes(kv.value);
    this.createRevision = integer(kv.create_revision);
    this.modRevision = integer(kv.mod_revision);
    this.version = integer(kv.version);
    this.lease = integer(kv.lease);
    this.isBlob = this.value.toString("latin1", 0, BLOB_MARKER.length) === BLOB_MARKER;
  }

  json<T>(): T {
    return parse(this.value) as T;
  }

  toJSON(): object {
    return plain(this);
  }
}

export function record(kv: wire.KeyValue): KeyValue {
  return new DecodedRecord(kv);
}

export function change(version: wire.Version): Change {
  return {
    record: record(version.kv ?? {}),
    deleted: version.deleted ?? false,
    time: time(version.time_ms),
    size: Number(version.size ?? 0),
    author: version.author ?? "",
    onBehalfOf: version.on_behalf_of ?? "",
    endUserVerified: version.end_user_verified ?? false,
    purpose: version.purpose ?? "",
  };
}

function feedChange(message: wire.Change): FeedChange {
  const type = String(message.type).toLowerCase();
  const place = { revision: integer(message.revision), time: time(message.time_ms) };
  switch (type) {
    case "put":
    case "delete":
      return { type, ...place, key: bytes(message.key), version: change(message.version ?? {}) };
    case "hide":
    case "restore":
    case "erase":
      return { type, ...place, subject: bytes(message.subject) };
    case "purge":
      return { type, ...place, key: bytes(message.key), beforeRevision: integer(message.before_revision) };
    default: // a consumer that skipped it might keep records that it must delete
      throw new ProtocolError(`a change has the unknown type ${type}`);
  }
}

export function feedPage(page: wire.Response<"strongroom/history/changes">): FeedPage {
  return serializable({
    changes: (page.changes ?? []).map((each) => serializable(feedChange(each))),
    position: bytes(page.position),
    more: page.more ?? false,
    completeRevision: integer(page.complete_revision),
    retained: page.retained ?? false,
  });
}

export function operationResult(response: wire.ResponseOp): OperationResult {
  const { response_range: range, response_put: put, response_delete_range: deletion } = response;
  return {
    records: (range?.kvs ?? deletion?.prev_kvs ?? (put?.prev_kv ? [put.prev_kv] : [])).map(record),
    total: Number(range?.count ?? deletion?.deleted ?? 0),
    more: range?.more ?? false,
  };
}

export function erasure(state: string, entry: wire.ErasureEntry = {}, held = false): Erasure {
  return {
    state: state.toLowerCase() as Erasure["state"],
    time: entry.time_ms ? time(entry.time_ms) : undefined,
    due: entry.due_ms ? time(entry.due_ms) : undefined,
    records: Number(entry.records ?? 0),
    held,
  };
}
