// SPDX-License-Identifier: Apache-2.0
//
// Reads lists and lookups of any size in pages.
//
// The cursor of a list is untrusted input: it can narrow a range, but never widen it. It has no revision, because a
// forged one would reveal deleted records. Cursors have the same format as those of the Python library.

import { Caller } from "./caller.js";
import * as decode from "./decode.js";
import * as encode from "./encode.js";
import { InvalidError, RejectedError } from "./errors.js";
import * as known from "./options.js";
import { throwIfAborted } from "./scope.js";
import type { Data, FindOptions, KeyValue, ListOptions } from "./types.js";

const PAGE_RECORDS = 1000;
const PAGE_BYTES = "1048576";

/** Yields the records, and returns the cursor. */
type Records = AsyncGenerator<KeyValue, string | undefined>;

/** The records of a list or a lookup. Each iteration reads them from the start, about 1 MiB at a time. */
export class Listing implements AsyncIterable<KeyValue> {
  readonly #read: () => Records;
  #end: { cursor: string | undefined } | undefined;

  /** @internal */
  constructor(read: () => Records) {
    this.#read = read;
  }

  /**
   * Continues a listing that `limit` has stopped, and is undefined if nothing is left. It is safe in a URL, and valid in
   * any process. It reveals the last key without the prefix; for a lookup, its subject or its indexed value.
   *
   * @throws InvalidError until an iteration is complete.
   */
  get cursor(): string | undefined {
    if (!this.#end) throw new InvalidError("the cursor is known only after an iteration to the end of the page");
    return this.#end.cursor;
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<KeyValue, void> {
    this.#end = undefined;
    this.#end = { cursor: yield* this.#read() };
  }

  /** Reads all records into memory. */
  async toArray(): Promise<KeyValue[]> {
    const records = [];
    for await (const record of this) records.push(record);
    return records;
  }
}

/** The keys from start to end, excluding end, that a list has yet to yield. */
class Span {
  start: Buffer;
  end: Buffer;
  readonly #omitted: Buffer;
  readonly #isDescending: boolean;

  constructor(prefix: Data, { end, descending, cursor }: ListOptions) {
    this.start = encode.bytes(prefix);
    this.end = end === undefined ? encode.prefixEnd(this.start) : encode.bytes(end);
    if (this.end.length === 0) throw new InvalidError("end must not be empty");
    this.#omitted = end === undefined ? this.start : Buffer.of();
    this.#isDescending = descending ?? false;
    if (cursor) this.advancePast(this.#keyOf(String(cursor)));
  }

  advancePast(key: Buffer): void {
    if (!this.#isDescending) this.start = Buffer.concat([key, encode.ZERO_BYTE]);
    else if (!key.equals(encode.ZERO_BYTE)) this.end = key;
    else this.start = this.end = Buffer.of(0, 0); // nothing is left, but as an end, this key would mean no bound
  }

  cursorAfter(key: Buffer): string {
    return (this.#isDescending ? "d" : "a") + key.toString("base64url", this.#omitted.length);
  }

  #keyOf(cursor: string): Buffer {
    const key = Buffer.concat([this.#omitted, Buffer.from(cursor.slice(1), "base64url")]);
    const isInside = key.compare(this.start) >= 0 && (this.end.equals(encode.ZERO_BYTE) || key.compare(this.end) < 0);
    if (key.length > 0 && isInside && this.cursorAfter(key) === cursor) return key;
    throw new InvalidError("the cursor is not from this list");
  }
}

export async function* list(caller: Caller, prefix: Data, options: ListOptions): Records {
  known.check(options, known.LIST);
  const paged = new Caller(caller.channel, { ...caller.headers, "grpc-metadata-strongroom-page-bytes": PAGE_BYTES });
  const span = new Span(prefix, options);
  let wanted = encode.positive("limit", options.limit ?? Infinity);
  let previous: { revision: string | undefined; left: number } | undefined;
  for (;;) {
    const request = {
      ...encode.range(span.start, span.end),
      limit: encode.integer(Math.min(wanted, encode.positive("pageSize", options.pageSize ?? PAGE_RECORDS))),
      sort_order: options.descending ? "DESCEND" : undefined,
      keys_only: options.keysOnly,
    };
    const { response, revision } = await paged.read("kv/range", request, options, previous?.revision);
    const { kvs = [], count = "0", more } = response;
    // Only an erasure changes the number of records at a revision.
    if (previous && previous.left !== Number(count)) {
      throw new RejectedError("an erasure changed the records during the read", { reason: "READ_ERASED" });
    }
    previous = { revision, left: Number(count) - kvs.length };
    for (const kv of kvs) {
      throwIfAborted(options.signal);
      yield decode.record(kv);
    }
    if (!more) return undefined;
    const last = decode.bytes(kvs.at(-1)?.key);
    wanted -= kvs.length;
    if (wanted <= 0) return span.cursorAfter(last);
    if (kvs.length > 0) span.advancePast(last);
  }
}

export async function* find(caller: Caller, index: string, values: readonly string[], options: FindOptions): Records {
  known.check(options, known.FIND);
  // An undefined value must not turn a lookup of one person into a list of all.
  if (!Array.isArray(values) || !values.every((value) => typeof value === "string")) {
    throw new InvalidError("the values of a lookup must be strings");
  }
  const { start, end, descending, cursor = "" } = options;
  let token: Buffer = Buffer.from(cursor, "hex");
  if (token.toString("hex") !== cursor) throw new InvalidError("the cursor is not from a lookup");
  const prefix = encode.base64(options.prefix ?? "");
  const query = {
    index,
    values,
    all: options.all === true,
    start,
    end,
    prefix,
    descending,
    keys_only: options.keysOnly,
  };
  for (let wanted = encode.positive("limit", options.limit ?? Infinity); wanted > 0;) {
    const limit = encode.integer(Math.min(wanted, encode.positive("pageSize", options.pageSize ?? PAGE_RECORDS)));
    const page = await caller.call(
      "strongroom/index/find",
      { ...query, limit, page_token: encode.base64(token) },
      options,
    );
    for (const kv of page.kvs ?? []) {
      throwIfAborted(options.signal);
      wanted--;
      yield decode.record(kv);
    }
    if (!page.next_page_token) return undefined;
    token = decode.bytes(page.next_page_token);
  }
  return token.toString("hex");
}
