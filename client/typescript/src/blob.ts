// SPDX-License-Identifier: Apache-2.0
//
// Streams blobs with constant memory (docs/blobs.md). Each chunk is a call of its own, so a transfer continues on
// another node without reading its source again.

import { Readable } from "node:stream";

import type { Caller } from "./caller.js";
import * as decode from "./decode.js";
import * as encode from "./encode.js";
import { InvalidError, ProtocolError } from "./errors.js";
import * as known from "./options.js";
import type { Scope } from "./scope.js";
import { Operation } from "./txn.js";
import type { BlobSource, Data, ReadOptions, UploadOptions } from "./types.js";
import type * as wire from "./wire.js";

const CHUNK_BYTES = 1024 * 1024;
const CHUNKS_IN_FLIGHT = 2;
const ABORT_TIMEOUT_MS = 2000;

/** One version of a blob. Iterate over it, or pass it to `stream.pipeline`. It need not be closed. */
export class BlobReader implements AsyncIterable<Buffer> {
  /** In bytes. */
  readonly size: number;
  /** The revision that wrote this version. */
  readonly modRevision: bigint;
  /** The SHA-256 of the SHA-256 hashes of each MiB. */
  readonly digest: Buffer;
  /** Empty if the upload had none. */
  readonly mediaType: string;
  readonly #caller: Caller;
  readonly #key: string;
  readonly #options: ReadOptions;

  /** @internal */
  constructor(caller: Caller, key: string, info: wire.Response<"strongroom/blob/read">, options: ReadOptions) {
    this.size = Number(info.size ?? 0);
    this.modRevision = decode.integer(info.mod_revision);
    this.digest = decode.bytes(info.digest);
    this.mediaType = info.media_type ?? "";
    this.#caller = caller;
    this.#key = key;
    this.#options = options;
  }

  /** Yields the bytes from `start` up to `end`, which is excluded, in pieces of at most 1 MiB. */
  async *read(start = 0, end = this.size): AsyncGenerator<Buffer, void> {
    if (!(start >= 0 && end >= 0)) throw new InvalidError("start and end must not be negative");
    for (let offset = start; offset < Math.min(end, this.size);) {
      const limit = encode.integer(Math.min(end - offset, CHUNK_BYTES));
      const request = { key: this.#key, offset: encode.integer(offset), limit };
      const { response } = await this.#caller.read(
        "strongroom/blob/read",
        request,
        this.#options,
        `${this.modRevision}`,
      );
      const data = decode.bytes(response.data);
      if (data.length === 0) throw new ProtocolError("the blob is shorter than its size");
      offset += data.length;
      yield data;
    }
  }

  [Symbol.asyncIterator](): AsyncGenerator<Buffer, void> {
    return this.read();
  }
}

/** The sources that an upload has taken, and that may not start over. */
const usedSources = new WeakSet<object>();

/** Rejects a source that has been read. It would yield only its rest, which would then replace a complete blob. */
function claim(source: Iterable<Data> | AsyncIterable<Data>): void {
  if (typeof source !== "object" || !source) throw new InvalidError("expected a string, a Uint8Array, or an iterable");
  if (Array.isArray(source) || source instanceof BlobReader) return;
  const stream = source as Readable;
  stream.on?.("error", () => {}); // without a listener, the error of a rejected stream would crash the process
  if (usedSources.has(source) || Readable.isDisturbed(stream)) {
    throw new InvalidError("the source of the blob was already used or closed: open it again");
  }
  usedSources.add(source);
}

/** Yields full chunks, and then the rest. Each is valid only until the next is requested. */
async function* chunksOf(
  pieces: Iterable<Data> | AsyncIterable<Data>,
  stop: AbortSignal,
): AsyncGenerator<Buffer, void> {
  const chunk = Buffer.alloc(CHUNK_BYTES);
  let size = 0;
  for await (const piece of pieces) {
    stop.throwIfAborted();
    for (let rest = encode.bytes(piece); rest.length > 0;) {
      const copied = rest.copy(chunk, size);
      rest = rest.subarray(copied);
      size = (size + copied) % CHUNK_BYTES;
      if (size === 0) yield chunk;
    }
  }
  if (size > 0) yield chunk.subarray(0, size);
}

/** Returns the number of bytes when all chunks are acknowledged. A failed write ends the scope. */
async function writeChunks(
  chunks: AsyncIterator<Buffer, void>,
  first: Promise<IteratorResult<Buffer, void>>,
  scope: Scope,
  write: (offset: number, chunk: Buffer) => Promise<unknown>,
): Promise<number> {
  const writes: Promise<unknown>[] = [];
  let size = 0;
  for (let next = await scope.wait(first); !next.done; next = await scope.wait(chunks.next())) {
    writes.push(write(size, next.value).catch((error) => scope.end(error)));
    size += next.value.length;
    if (writes.length === CHUNKS_IN_FLIGHT) await scope.wait(writes.shift());
  }
  await scope.wait(Promise.all(writes));
  return size;
}

/** Returns the operation that publishes the blob. */
export async function upload(
  caller: Caller,
  name: Data,
  source: BlobSource,
  options: UploadOptions,
): Promise<Operation> {
  const whole = typeof source === "string" || ArrayBuffer.isView(source) ? encode.bytes(source as Data) : undefined;
  const pieces = whole ? [whole] : (source as Iterable<Data> | AsyncIterable<Data>);
  claim(pieces);
  const stop = new AbortController();
  const chunks = chunksOf(pieces, stop.signal);
  // Reading starts before anything else can fail, because only an iteration that has started closes its source.
  const first = chunks.next();
  first.catch(() => {});
  let key: string | undefined;
  let token: string | undefined;
  try {
    known.check(options, known.UPLOAD);
    key = encode.base64(name);
    const declared = options.size ?? whole?.length;
    const request = { key, size: encode.optionalInteger(declared), media_type: options.mediaType };
    const each = { signal: stop.signal, timeoutMs: options.timeoutMs };
    // The scope interrupts the upload even while its source is blocked.
    const size = await caller.channel.withScope({ signal: options.signal, timeoutMs: Infinity }, async (scope) => {
      token = (await caller.call("strongroom/blob/create", request, options)).upload;
      return writeChunks(chunks, first, scope, (offset, chunk) =>
        caller.call(
          "strongroom/blob/write",
          { key, upload: token, offset: `${offset}`, data: encode.base64(chunk) },
          each,
        ),
      );
    });
    if (size !== (declared ?? size)) throw new InvalidError(`the blob has ${size} bytes instead of ${declared}`);
    return new Operation({ request_put: { key, blob: { upload: token, size: `${size}` } } });
  } catch (error) {
    stop.abort();
    chunks.return().catch(() => {}); // closes the source, once a read that is blocked has returned
    if (token) {
      // If this fails, the upload expires.
      await caller
        .call("strongroom/blob/abort", { key, upload: token }, { timeoutMs: ABORT_TIMEOUT_MS })
        .catch(() => {});
    }
    throw error;
  }
}
