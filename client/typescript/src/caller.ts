// SPDX-License-Identifier: Apache-2.0
//
// Makes calls for one end user. Every page, chunk, retry, and cleanup of a view goes through its caller, so none can
// lose the attribution.

import type { Channel } from "./channel.js";
import * as encode from "./encode.js";
import { InvalidError } from "./errors.js";
import type { CallOptions, ReadOptions, WriteOptions } from "./types.js";
import type * as wire from "./wire.js";

export class Caller {
  constructor(
    readonly channel: Channel,
    readonly headers: wire.Headers,
  ) {}

  /** Makes a call that is harmless to repeat. */
  call<M extends wire.Method>(method: M, request: object, options: CallOptions): Promise<wire.Response<M>> {
    return this.channel.call({ method, body: JSON.stringify(request), headers: this.headers }, options);
  }

  /** Makes a call that must take effect once. */
  write<M extends wire.Method>(method: M, request: object, options: WriteOptions): Promise<wire.Response<M>> {
    return this.channel.write({ method, body: JSON.stringify(request), headers: this.headers }, options);
  }

  /** Reads the state that the options select or, to continue an earlier read, that of `knownRevision`. */
  async read<M extends "kv/range" | "strongroom/blob/read">(
    method: M,
    request: object,
    options: ReadOptions,
    knownRevision?: string,
  ): Promise<{ response: wire.Response<M>; revision: string | undefined }> {
    if (options.at && options.revision) throw new InvalidError("revision and at are mutually exclusive");
    const revision =
      knownRevision ??
      (options.at ? await this.revisionAt(options.at, options) : encode.integer(options.revision ?? 0));
    const isCurrent = Number(revision) <= 0;
    const headers = isCurrent ? this.headers : { ...this.headers, "grpc-metadata-strongroom-retained": "true" };
    const body = JSON.stringify({
      ...request,
      revision: isCurrent ? undefined : revision,
      serializable: options.stale,
    });
    const message = { method, body, headers, isStale: options.stale, hasKnownRevision: knownRevision !== undefined };
    const response = await this.channel.call(message, options);
    return { response, revision: isCurrent ? response.header.revision : revision };
  }

  async revisionAt(time: Date, options: CallOptions): Promise<string> {
    const request = { time_ms: encode.milliseconds(time) };
    return (await this.call("strongroom/history/revision-at", request, options)).revision ?? "0";
  }

  /** Yields the responses of a method with page tokens. Any page can be empty. */
  async *pages<M extends "strongroom/history/list" | "strongroom/subject/export">(
    method: M,
    request: object,
    options: CallOptions,
  ): AsyncGenerator<wire.Response<M>, void> {
    let token: string | undefined;
    do {
      const page = await this.call(method, { ...request, page_token: token }, options);
      token = page.next_page_token;
      yield page;
    } while (token);
  }
}
