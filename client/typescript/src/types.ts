// SPDX-License-Identifier: Apache-2.0
//
// Defines the values that calls take and return. Revisions and IDs have 64 bits, so they are bigints.

/** A key or a value. A string is encoded as UTF-8. */
export type Data = string | Uint8Array;

/**
 * The content of a blob: all of it, or its pieces, as from a Node or web stream. A stream must be unread. An iterable
 * other than an array or a `BlobReader` serves only one upload, even if that fails.
 */
export type BlobSource = Data | Iterable<Data> | AsyncIterable<Data>;

/**
 * One change in the change feed. `revision` is its place in the feed, and `type` is what the consumer must do:
 *
 * - `put`, `delete`: store or delete the record.
 * - `hide`: delete the subject's records, or stop using them.
 * - `restore`: delete them. A `put` of each of its records follows.
 * - `erase`: delete them, and everything that was derived from them.
 * - `purge`: delete the record's versions before `beforeRevision`.
 */
export type FeedChange = { revision: bigint; time: Date } & (
  | { type: "put" | "delete"; key: Buffer; version: Change }
  | { type: "hide" | "restore" | "erase"; subject: Buffer }
  | { type: "purge"; key: Buffer; beforeRevision: bigint }
);

/**
 * Returns the client's identity token. One call runs at a time, so it must end when the signal is aborted, which is after
 * 30 seconds. If it throws, the client keeps its last token.
 */
export type TokenProvider = (signal: AbortSignal) => string | Promise<string>;

/** The settings of a client. The environment variables apply only if `endpoints` is omitted. */
export interface ClientOptions {
  /** Such as `https://n1:2379,https://n2:2379`. Default: `STRONGROOM_ENDPOINTS`. */
  endpoints?: string | readonly string[] | undefined;
  /** The cluster's CA, as the path of a PEM file or its bytes. Default: `STRONGROOM_CACERT`. */
  ca?: string | Uint8Array | undefined;
  /** Likewise. The files are read again for each connection. Default: `STRONGROOM_CERT`. */
  certificate?: string | Uint8Array | undefined;
  /** Likewise. Default: `STRONGROOM_KEY`. */
  privateKey?: string | Uint8Array | undefined;
  /** The user to log in as. Without one, the certificate names the user. Default: `STRONGROOM_USER`. */
  user?: string | undefined;
  /** Default: `STRONGROOM_PASSWORD`. */
  password?: string | undefined;
  /**
   * The path of a file with an identity token, instead of `user`. It is read again before the token expires, and at least
   * every minute. All of its tokens must be for one account. Default: `STRONGROOM_TOKEN_FILE`.
   */
  tokenFile?: string | undefined;
  /** Returns such a token, instead of `tokenFile`. It is called again before the token expires. */
  tokenProvider?: TokenProvider | undefined;
  /** The default timeout of calls. Default: 10,000. */
  timeoutMs?: number | undefined;
  /** Calls leave a node that is silent for this long, or does not serve them in twice that. Default: 1,000. */
  silenceMs?: number | undefined;
  /** The limit on concurrent calls. Default: 16,384. */
  maxCalls?: number | undefined;
  /** Do not use the addresses that the members advertise. */
  onlyEndpoints?: boolean | undefined;
  /**
   * Runs each time that the client has followed a promotion, a restore, or a recovery. The new cluster may lack the last
   * writes, so drop your caches. Calls do not wait for it, and its errors become process warnings.
   */
  onTakeover?: ((takeover: Takeover) => unknown) | undefined;
  /**
   * Runs at the start of each call, page, or chunk, in the caller's context, with a method such as `kv/put`. The function
   * that it returns runs once after all retries, with the error if there is one. Use them to start and end a span.
   */
  onCall?: ((method: string) => (error: Error | undefined) => void) | undefined;
  /** Never follows a takeover. Calls fail with ReplacedError instead. */
  noFollow?: boolean | undefined;
}

/** The move of a client to a cluster that has taken over from its own. Each ID has 16 hexadecimal digits. */
export interface Takeover {
  previousClusterId: string;
  clusterId: string;
}

/** What the audit log records besides the end user. Each has up to 255 bytes, without control characters. */
export interface Attribution {
  /** Why the calls are made, such as `direct-care`. */
  purpose?: string | undefined;
  /** Links the audit entries to the application's own logs. */
  correlationId?: string | undefined;
}

/** The options of every call. */
export interface CallOptions {
  /** Cancels the call. A canceled write takes effect before the client's later writes, or never. */
  signal?: AbortSignal | undefined;
  /** Covers all retries, and applies to each page or chunk. It may be `Infinity`. It does not cancel a write. */
  timeoutMs?: number | undefined;
}

/** The options of every write. */
export interface WriteOptions extends CallOptions {
  /** The `requestId` of the `OutcomeUnknownError` that the same call has thrown. */
  repeat?: string | undefined;
}

/** The options of `put`. */
export interface PutOptions extends WriteOptions {
  /** The ID of a lease, from one of etcd's clients. */
  lease?: bigint | undefined;
}

/** The options of `delete`. */
export interface DeleteOptions extends WriteOptions {
  /** Delete all keys that begin with the key, which must not be empty. */
  prefix?: boolean | undefined;
}

/** Selects the state that a read sees. By default, that includes every acknowledged write. */
export interface ReadOptions extends CallOptions {
  /** Read the records as they were at this revision. */
  revision?: bigint | undefined;
  /** Read the records as they were at this time. */
  at?: Date | undefined;
  /** Read from one node, even without quorum. */
  stale?: boolean | undefined;
}

/** Selects a part of a list or a lookup. */
export interface PageOptions extends CallOptions {
  /** End after this many records. The listing's `cursor` then continues it. */
  limit?: number | undefined;
  /** The `cursor` of an earlier listing with the same arguments. */
  cursor?: string | undefined;
  /** Reverse the order. */
  descending?: boolean | undefined;
  /** Omit the values. */
  keysOnly?: boolean | undefined;
  /** The most records to fetch with one request. Default: 1,000. */
  pageSize?: number | undefined;
}

/** The options of `list`. */
export interface ListOptions extends ReadOptions, PageOptions {
  /** List from the first argument up to this key, which is excluded, instead of a prefix. */
  end?: Data | undefined;
}

/** The options of `find`. */
export interface FindOptions extends PageOptions {
  /** The inclusive bound of the field after those with values. A time field takes times such as `2026-03`. */
  start?: string | undefined;
  /** The exclusive bound of that field. */
  end?: string | undefined;
  /** Allow a lookup without values and bounds, which finds all indexed records. */
  all?: boolean | undefined;
  /** Only the keys that begin with it. */
  prefix?: Data | undefined;
}

/** The options of `history`. All bounds are inclusive. */
export interface HistoryOptions extends CallOptions {
  /** Include all keys that begin with the key. */
  prefix?: boolean | undefined;
  /** Omit the values. */
  keysOnly?: boolean | undefined;
  /** The order of each key's versions. The keys always ascend. */
  oldestFirst?: boolean | undefined;
  minRevision?: bigint | undefined;
  maxRevision?: bigint | undefined;
  since?: Date | undefined;
  until?: Date | undefined;
  /** The most versions to fetch with one request. Default: 100. */
  pageSize?: number | undefined;
}

/** Selects a page of the change feed. */
export interface ChangesOptions extends CallOptions {
  /** That of the previous page. Without one, the feed starts with a `put` of each current record. */
  position?: Uint8Array | undefined;
  /** Without a position: skip the current records, and start after this revision. */
  afterRevision?: bigint | undefined;
  /** The most changes in a page. Default: as many as fit in about 1 MiB. */
  pageSize?: number | undefined;
}

/** The options of `feed`. */
export interface FeedOptions extends ChangesOptions {
  /** The pause once the feed has reached the current revision. Default: 5,000. */
  intervalMs?: number | undefined;
}

/** What an upload declares. */
export interface UploadOptions extends CallOptions {
  /** In bytes. A blob that cannot fit then fails at once, and one with more or less data is never published. */
  size?: number | undefined;
  /** Such as `application/pdf`. */
  mediaType?: string | undefined;
}

/** The options of `exportSubject`. */
export interface ExportOptions extends CallOptions {
  /** Include the accesses, which needs read permission for the audit log. Default: true. */
  accesses?: boolean | undefined;
}

/** A record. */
export interface KeyValue {
  key: Buffer;
  value: Buffer;
  /** The revision of the put that created the key. */
  createRevision: bigint;
  /** The revision of its last put. */
  modRevision: bigint;
  /** 1 on creation, and incremented by each put. */
  version: bigint;
  /** 0: none. */
  lease: bigint;
  /** Whether the value only describes a blob, which `openBlob` reads. */
  isBlob: boolean;
  /** Parses the value as JSON, without checking its type. Throws `InvalidError` if it is not JSON. */
  json<T = unknown>(): T;
}

/** One version in the history of a key. */
export interface Change {
  /** Of a deletion: only `key` and `modRevision`. */
  record: KeyValue;
  deleted: boolean;
  /** When it was committed. */
  time: Date;
  /** Of the value in bytes, also with `keysOnly`. */
  size: number;
  /** Empty if the cluster wrote it. */
  author: string;
  /** The end user that the call stated, or empty. */
  onBehalfOf: string;
  /** The call had a valid token of that end user. Otherwise the name is only claimed, whatever its form. */
  endUserVerified: boolean;
  /** The purpose that the call stated, or empty. */
  purpose: string;
}

/** One page of the change feed. */
export interface FeedPage {
  /** Any page can have none. */
  changes: FeedChange[];
  /** Store it atomically with the effect of the changes, also if there are none. */
  position: Buffer;
  /** False: the feed has reached the current revision. */
  more: boolean;
  /** All changes up to it have been returned. 0: the records at the start are not complete yet. */
  completeRevision: bigint;
  /** One retention or hold covers the keys. If not, a compaction can invalidate the position. */
  retained: boolean;
}

/** The result of one operation of a transaction. */
export interface OperationResult {
  /** Those that were read or, with `previous`, replaced or deleted. */
  records: KeyValue[];
  /** The keys in the range, ignoring the limit; or the keys deleted. */
  total: number;
  /** The limit has omitted records. */
  more: boolean;
}

/** The result of a transaction. */
export interface TxnResult {
  /** Whether all conditions held. */
  succeeded: boolean;
  revision: bigint;
  /** One for each operation that ran. */
  responses: OperationResult[];
}

/** The last erasure of a subject. */
export interface Erasure {
  /** While it is `hidden`, it can be canceled. A write after the erasure makes it `none` again. */
  state: "none" | "hidden" | "destroying" | "complete";
  /** When the subject was hidden or deleted. `erasure` reports it only while it is hidden. */
  time: Date | undefined;
  /** When the grace period ends. */
  due: Date | undefined;
  /** How many were hidden or deleted. `erasure` reports it only while it is hidden. */
  records: number;
  /** A legal hold blocks it. */
  held: boolean;
}

/** The retain-until date of a subject. */
export interface Retention {
  /** The last day in UTC, such as `2051-03-14`. Without one, the subject's period applies. */
  until: string | undefined;
  /** Of the action that would shorten the retention. 0: there is none. */
  pendingId: bigint;
}
