// SPDX-License-Identifier: Apache-2.0
//
// Implements the public calls. All state is in private fields, so that util.inspect and JSON.stringify reveal no secret.

import { BlobReader, upload } from "./blob.js";
import { Caller } from "./caller.js";
import { Channel } from "./channel.js";
import { Config } from "./config.js";
import * as decode from "./decode.js";
import * as encode from "./encode.js";
import { InvalidError, TimeoutError } from "./errors.js";
import { serializable } from "./json.js";
import { find, list, Listing } from "./listing.js";
import * as known from "./options.js";
import { throwIfAborted } from "./scope.js";
import { Condition, get, modRevision, Operation, put } from "./txn.js";
import type {
  Attribution,
  BlobSource,
  CallOptions,
  Change,
  ChangesOptions,
  ClientOptions,
  Data,
  DeleteOptions,
  Erasure,
  ExportOptions,
  FeedOptions,
  FeedPage,
  FindOptions,
  HistoryOptions,
  KeyValue,
  ListOptions,
  PutOptions,
  ReadOptions,
  Retention,
  TxnResult,
  UploadOptions,
  WriteOptions,
} from "./types.js";

/**
 * The calls of a {@link Client}, for one end user or for none. Each retries on any node until its timeout, and each
 * write takes effect once. A failed call throws a {@link StrongroomError}.
 */
export class ClientView {
  readonly #caller: Caller;

  /** @internal */
  constructor(caller: Caller) {
    this.#caller = caller;
  }

  /**
   * Returns a view whose calls name this end user in the audit log, including their later pages and retries. It shares
   * the client's connections, so create one for each request. It inherits no attribution from this view.
   *
   * @throws InvalidError unless each field is a string of at most 255 bytes.
   */
  onBehalfOf(user: string, attribution: Attribution = {}): ClientView {
    if (!user) throw new InvalidError("the end user must not be empty");
    return this.#viewFor(encode.attribution("on-behalf-of", user), attribution);
  }

  /**
   * Like {@link onBehalfOf}, but the cluster verifies the end user's identity token, and takes the name from it. The token
   * is not renewed: if it is invalid or has expired, calls throw `DeniedError` with the reason `END_USER_REJECTED`.
   *
   * @throws InvalidError unless the token has 1 to 16,384 visible ASCII characters.
   */
  withEndUserToken(token: string, attribution: Attribution = {}): ClientView {
    return this.#viewFor({ "grpc-metadata-strongroom-end-user-token": encode.token(token) }, attribution);
  }

  #viewFor(endUser: Record<string, string>, attribution: Attribution): ClientView {
    known.check(attribution, known.ATTRIBUTION);
    const headers = {
      ...endUser,
      ...encode.attribution("purpose", attribution.purpose),
      ...encode.attribution("correlation-id", attribution.correlationId),
    };
    return new ClientView(new Caller(this.#caller.channel, headers));
  }

  /**
   * Returns a view with the same end user, if any, whose calls have this correlation ID, such as a W3C traceparent.
   *
   * @throws InvalidError unless it is a string of at most 255 bytes.
   */
  withCorrelationId(id: string): ClientView {
    const kept = Object.entries(this.#caller.headers).filter(([name]) => !name.includes("correlation-id"));
    const headers = { ...Object.fromEntries(kept), ...encode.attribution("correlation-id", id) };
    return new ClientView(new Caller(this.#caller.channel, headers));
  }

  // ---- Records ----

  /** Returns the record, or undefined if the key does not exist. */
  async get(key: Data, options: ReadOptions = {}): Promise<KeyValue | undefined> {
    known.check(options, known.READ);
    const { response } = await this.#caller.read("kv/range", { key: encode.base64(key) }, options);
    return response.kvs?.[0] && decode.record(response.kvs[0]);
  }

  /** Writes a record, and returns the revision of the write. */
  async put(key: Data, value: Data, options: PutOptions = {}): Promise<bigint> {
    known.check(options, known.PUT);
    const request = {
      key: encode.base64(key),
      value: encode.base64(value),
      lease: encode.optionalInteger(options.lease),
    };
    return decode.integer((await this.#caller.write("kv/put", request, options)).header.revision);
  }

  /** Returns the number of deleted keys. Their history remains: to remove a person, use {@link erase}. */
  async delete(key: Data, options: DeleteOptions = {}): Promise<number> {
    known.check(options, known.DELETE);
    return Number(
      (await this.#caller.write("kv/deleterange", encode.keysToDelete(key, options.prefix), options)).deleted ?? 0,
    );
  }

  /** Returns the number of keys with the prefix. */
  async count(prefix: Data, options: ReadOptions = {}): Promise<number> {
    known.check(options, known.READ);
    const { response } = await this.#caller.read(
      "kv/range",
      { ...encode.keys(prefix, true), count_only: true },
      options,
    );
    return Number(response.count ?? 0);
  }

  /**
   * Yields the records with the prefix, in key order and at one revision. If an erasure changes them meanwhile, it
   * throws an error with the reason `READ_ERASED`: discard them, and list again.
   */
  list(prefix: Data, options: ListOptions = {}): Listing {
    return new Listing(() => list(this.#caller, prefix, options));
  }

  /**
   * Yields the records that have the values in the first fields of an index, in the order of their values. An empty
   * array needs a bound, or the option `all`. Each page shows the current state.
   */
  find(index: string, values: string | readonly string[], options: FindOptions = {}): Listing {
    return new Listing(() => find(this.#caller, index, typeof values === "string" ? [values] : values, options));
  }

  /** Atomically runs `then` if all conditions hold, and else `otherwise`. {@link txn} builds the arguments. */
  async transaction(
    conditions: readonly Condition[],
    then: readonly Operation[],
    otherwise: readonly Operation[] = [],
    options: WriteOptions = {},
  ): Promise<TxnResult> {
    known.check(options, known.WRITE);
    const [success, failure] = [Operation.messages(then), Operation.messages(otherwise)];
    const request = { compare: Condition.messages(conditions), success, failure };
    const response = [...success, ...failure].every((operation) => "request_range" in operation)
      ? await this.#caller.call("kv/txn", request, options)
      : await this.#caller.write("kv/txn", request, options);
    return serializable({
      succeeded: response.succeeded ?? false,
      revision: decode.integer(response.header.revision),
      responses: (response.responses ?? []).map(decode.operationResult),
    });
  }

  /**
   * Replaces a record with the value that `modify` computes from it, and returns the revision of the write. If another
   * write comes first, `modify` runs again with the new record, so it must have no side effects. It gets undefined if
   * the key does not exist, and can throw to write nothing. The record keeps its lease.
   *
   * Throws {@link TimeoutError} if conflicts outlast the timeout. After an {@link OutcomeUnknownError}, only a read shows
   * whether the value was written.
   */
  async update(
    key: Data,
    modify: (record: KeyValue | undefined) => Data | Promise<Data>,
    options: CallOptions = {},
  ): Promise<bigint> {
    known.check(options, known.CALL);
    const deadline = performance.now() + (options.timeoutMs ?? this.#caller.channel.timeoutMs);
    let record = await this.get(key, options);
    do {
      const isUnchanged = modRevision(key).equals(record?.modRevision ?? 0n);
      const lease = record?.lease ?? 0n;
      const result = await this.transaction(
        [isUnchanged],
        [put(key, await modify(record), { lease })],
        [get(key)],
        options,
      );
      if (result.succeeded) return result.revision;
      record = result.responses[0]?.records[0];
    } while (performance.now() < deadline);
    throw new TimeoutError("deadline exceeded: other writes kept changing the record");
  }

  // ---- History ----

  /** Returns the revision that was current at the time. Throws {@link CompactedError} if that is no longer retained. */
  async revisionAt(time: Date, options: CallOptions = {}): Promise<bigint> {
    known.check(options, known.CALL);
    return decode.integer(await this.#caller.revisionAt(time, options));
  }

  /** Yields the retained changes of each key, by default newest first. */
  async *history(key: Data, options: HistoryOptions = {}): AsyncGenerator<Change, void> {
    known.check(options, known.HISTORY);
    const request = {
      ...encode.keys(key, options.prefix),
      limit: encode.optionalInteger(options.pageSize),
      with_values: !options.keysOnly,
      oldest_first: options.oldestFirst,
      min_revision: encode.optionalInteger(options.minRevision),
      max_revision: encode.optionalInteger(options.maxRevision),
      min_time_ms: options.since && encode.milliseconds(options.since),
      max_time_ms: options.until && encode.milliseconds(options.until),
    };
    for await (const page of this.#caller.pages("strongroom/history/list", request, options)) {
      for (const version of page.versions ?? []) {
        throwIfAborted(options.signal);
        yield decode.change(version);
      }
    }
  }

  /**
   * Returns one page of the change feed of a prefix, or of a pattern in which a star is one segment. It does not wait.
   *
   * Throws {@link CompactedError} if the changes since the position are no longer retained, and {@link ReplacedError}
   * if a takeover has invalidated it; `details.fork_revision` then shows where. After both, discard your copy and start again.
   */
  async changes(keys: Data, options: ChangesOptions = {}): Promise<FeedPage> {
    known.check(options, known.CHANGES);
    // A position is valid only for the same range and pattern, so all clients derive them alike (decision 0268).
    const pattern = encode.bytes(keys);
    const star = pattern.indexOf("*");
    const position = encode.base64(options.position ?? "");
    const request = {
      ...encode.keys(star < 0 ? pattern : pattern.subarray(0, star), true),
      pattern: star < 0 ? undefined : pattern.toString(),
      position,
      after_revision: position ? undefined : encode.optionalInteger(options.afterRevision),
      limit: encode.optionalInteger(options.pageSize),
    };
    return decode.feedPage(await this.#caller.call("strongroom/history/changes", request, options));
  }

  /** Yields the pages of {@link changes} without end, and polls once it has reached the current revision. */
  async *feed(keys: Data, options: FeedOptions = {}): AsyncGenerator<FeedPage, void> {
    known.check(options, known.FEED);
    const { intervalMs = 5000, ...each } = options;
    encode.positive("intervalMs", intervalMs);
    const unlimited = { signal: options.signal, timeoutMs: Infinity };
    for (let position = options.position; ;) {
      const page = await this.changes(keys, { ...each, position });
      position = page.position;
      yield page;
      if (!page.more) await this.#caller.channel.withScope(unlimited, (scope) => scope.sleep(intervalMs));
    }
  }

  // ---- Blobs ----

  /**
   * Uploads a blob of up to 32 GiB, publishes it atomically, and returns the revision. An error of the source aborts
   * the upload, and is thrown as it is. To use `repeat`, call {@link uploadBlob} and {@link transaction} instead.
   */
  async putBlob(key: Data, source: BlobSource, options: UploadOptions = {}): Promise<bigint> {
    const publish = await this.uploadBlob(key, source, options);
    return (await this.transaction([], [publish], [], { signal: options.signal, timeoutMs: options.timeoutMs }))
      .revision;
  }

  /** Uploads a blob, and returns the operation that publishes it, for a transaction within ten minutes. */
  async uploadBlob(key: Data, source: BlobSource, options: UploadOptions = {}): Promise<Operation> {
    return upload(this.#caller, key, source, options);
  }

  /**
   * Opens a blob, or throws {@link NotFoundError}. Later changes to the key do not affect it, until the history is
   * compacted. The options also apply to its reads.
   */
  async openBlob(key: Data, options: ReadOptions = {}): Promise<BlobReader> {
    known.check(options, known.READ);
    const request = { key: encode.base64(key) };
    const { response } = await this.#caller.read("strongroom/blob/read", request, options);
    return new BlobReader(this.#caller, request.key, response, options);
  }

  // ---- Subjects ----

  /**
   * Yields everything about a subject, such as `person/4711/`, as the lines of `strongroom export --subject`. Each is a
   * JSON object and a line feed. They are not parsed, because `JSON.parse` would round 64-bit numbers.
   *
   * The last line is a summary: check its `unreadable`, `purge_pending`, and `audit`. After an error, discard the lines.
   */
  async *exportSubject(subject: Data, options: ExportOptions = {}): AsyncGenerator<string, void> {
    known.check(options, known.EXPORT);
    const request = { subject: encode.base64(subject), no_audit: options.accesses === false };
    for await (const page of this.#caller.pages("strongroom/subject/export", request, options)) {
      for (const line of (page.lines ?? "").split("\n").slice(0, -1)) {
        throwIfAborted(options.signal);
        yield `${line}\n`;
      }
    }
  }

  /**
   * Hides a subject, such as `person/4711/`. After the cluster's grace period, its key is destroyed. The audit log
   * stores every `reason`, so that must not identify the person. If the erasure needs an approval, the request is only
   * recorded, and the call fails with the reason ERASURE_PENDING.
   */
  async erase(subject: Data, reason: string, options: WriteOptions = {}): Promise<Erasure> {
    known.check(options, known.WRITE);
    const request = { subject: encode.base64(subject), reason };
    const { hidden, erasure } = await this.#caller.write("strongroom/erasure/erase", request, options);
    return hidden ? decode.erasure("HIDDEN", hidden) : decode.erasure("DESTROYING", erasure);
  }

  /** Makes a hidden subject visible again. */
  async cancelErasure(subject: Data, reason: string, options: WriteOptions = {}): Promise<void> {
    known.check(options, known.WRITE);
    await this.#caller.write("strongroom/erasure/cancel", { subject: encode.base64(subject), reason }, options);
  }

  /** Returns the state of a subject's last erasure. */
  async erasure(subject: Data, options: CallOptions = {}): Promise<Erasure> {
    known.check(options, known.CALL);
    const response = await this.#caller.call("strongroom/erasure/query", { subject: encode.base64(subject) }, options);
    return decode.erasure(
      response.state ?? "NONE",
      { ...response.request, due_ms: response.due_ms ?? "" },
      response.held,
    );
  }

  /** Places a case's legal hold, which blocks or suspends the erasure of a subject, and retains its history. */
  async hold(subject: Data, caseName: string, reason: string, options: WriteOptions = {}): Promise<void> {
    known.check(options, known.WRITE);
    const request = { subject: encode.base64(subject), case_name: caseName, reason };
    await this.#caller.write("strongroom/policy/hold", request, options);
  }

  /** Requests the release of a case's hold. Returns the ID of the pending action, or 0 if the hold is released. */
  async releaseHold(subject: Data, caseName: string, reason: string, options: WriteOptions = {}): Promise<bigint> {
    known.check(options, known.WRITE);
    const request = { subject: encode.base64(subject), case_name: caseName, reason };
    return decode.integer((await this.#caller.write("strongroom/policy/release-hold", request, options)).pending_id);
  }

  /**
   * Retains a subject with records through the day `until` in UTC, such as `2051-03-14`, instead of for its period.
   * Returns 0 if the date is in effect. If it shortens the retention, returns the ID of the pending action.
   */
  async setRetention(subject: Data, until: string, reason: string, options: WriteOptions = {}): Promise<bigint> {
    known.check(options, known.WRITE);
    const request = { subject: encode.base64(subject), retain_until: until, reason };
    return decode.integer((await this.#caller.write("strongroom/policy/set-retention", request, options)).pending_id);
  }

  /** Removes a subject's retain-until date, so that its period applies again. Returns as {@link setRetention} does. */
  async removeRetention(subject: Data, reason: string, options: WriteOptions = {}): Promise<bigint> {
    known.check(options, known.WRITE);
    const request = { subject: encode.base64(subject), remove: true, reason };
    return decode.integer((await this.#caller.write("strongroom/policy/set-retention", request, options)).pending_id);
  }

  /** Returns a subject's retain-until date. Throws {@link RejectedError} if the subject has no records, or is hidden. */
  async retention(subject: Data, options: CallOptions = {}): Promise<Retention> {
    known.check(options, known.CALL);
    const request = { subject: encode.base64(subject) };
    const response = await this.#caller.call("strongroom/policy/get-retention", request, options);
    return serializable({ until: response.retain_until, pendingId: decode.integer(response.pending_id) });
  }
}

/** A client of one cluster. Create one for the process. It connects with its first call. */
export class Client extends ClientView {
  readonly #channel: Channel;

  /** @throws InvalidError if a setting is invalid, or a certificate cannot be loaded. */
  constructor(options: ClientOptions = {}) {
    known.check(options, known.CLIENT);
    const channel = new Channel(new Config(options));
    super(new Caller(channel, {}));
    this.#channel = channel;
  }

  /** Sets the password for later logins, and ends the pause after a rejected one. */
  setPassword(password: string): void {
    this.#channel.login.setPassword(password);
  }

  /**
   * Fails the open calls of the client and its views, and closes the connections. It waits up to two seconds for the
   * cluster to confirm the cancellation of aborted writes. It may be called more than once.
   */
  close(): Promise<void> {
    return this.#channel.close();
  }

  /** Closes the client at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}
