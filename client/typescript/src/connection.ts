// SPDX-License-Identifier: Apache-2.0
//
// Runs attempts on one HTTP/2 connection. An attempt waits in a queue until the node has sent its settings and a stream
// is free, so a failure up to then certainly had no effect. Each attempt ends exactly once, in #finish.
//
// A node can fail without closing the connection in two ways:
//
//    silent   it sends nothing, even after a PING: the connection is closed
//    stalled  it acknowledges PINGs, but an attempt makes no progress: that attempt fails
//
// Neither is a limit on the duration of a call, so a large transfer may be slow. Time is counted in ticks instead of
// being read from a clock. Otherwise an application that blocks the event loop would make every node appear silent.

import * as http2 from "node:http2";
import * as net from "node:net";
import tls from "node:tls";

import { isTls, type Config } from "./config.js";
import { broken, Failure, parseResponse } from "./failure.js";
import type { RequestId } from "./request-id.js";
import type { Scope } from "./scope.js";
import type * as wire from "./wire.js";

const TICK_MS = 100;
/** A pending TCP connect keeps the process alive, so this must be shorter than the interval of idle probes. */
const TCP_CONNECT_MS = 2500;
const HANDSHAKE_MS = 10_000;
/** More would only wait in the node, where they would appear stalled. */
const STREAMS_MAX = 256;
const SLICE_BYTES = 32 * 1024;
const WINDOW_BYTES = 4 * 1024 * 1024;
/** Above the largest response in base64, and below the longest string. */
const RESPONSE_BYTES_MAX = 500 * 1024 * 1024;
/** Without another node to go to, a new connection is worth trying only after this many times the usual silence. */
const LAST_NODE_FACTOR = 4;
/** The header has at most eight digits. */
const GRPC_TIMEOUT_MS_MAX = 99_999_999;

export interface Request<M extends wire.Method = wire.Method> {
  method: M;
  body: string;
  headers: wire.Headers;
  /** How many earlier attempts were given up. Each doubles the wait, so that a slow call eventually completes. */
  stalls: number;
  /** Of a write. */
  id?: RequestId | undefined;
}

interface Attempt {
  readonly request: Request;
  readonly scope: Scope;
  readonly resolve: (result: wire.Header | Failure) => void;
  stream: http2.ClientHttp2Stream | undefined;
  stalledMs: number;
}

export interface ConnectionOwner {
  readonly config: Config;
  /** A connection is in this set until it is closed. */
  readonly connections: Set<Connection>;
  /** Whether a healthy node other than this one could take the calls. */
  hasAlternative(url: string): boolean;
}

function openSocket(url: string, config: Config): net.Socket {
  const parsed = new URL(url);
  const host = parsed.hostname.replace(/^\[|\]$/g, "");
  if (!isTls(url)) return net.connect({ host, port: Number(parsed.port || 80) });
  return tls.connect({
    host,
    port: Number(parsed.port || 443),
    // A server name must not be an IP address. Deno rejects an empty one, so it is omitted.
    ...(net.isIP(host) ? {} : { servername: host }),
    secureContext: config.secureContext(),
    ALPNProtocols: ["h2"],
    rejectUnauthorized: true, // even with NODE_TLS_REJECT_UNAUTHORIZED=0
  });
}

export class Connection {
  state: "connecting" | "ready" | "draining" | "closed" = "connecting";
  readonly #url: string;
  readonly #owner: ConnectionOwner;
  readonly #socket: net.Socket;
  readonly #session: http2.ClientHttp2Session;
  readonly #queued = new Set<Attempt>();
  readonly #active = new Set<Attempt>();
  #streamsMax = 0;
  #timer: NodeJS.Timeout | undefined;
  #isResolving: boolean;
  #bytesRead = 0;
  #silentMs = 0;
  /** A large message has advanced since the last tick. Other attempts may be waiting behind it. */
  #hasTransferred = false;

  constructor(url: string, owner: ConnectionOwner) {
    this.#url = url;
    this.#owner = owner;
    this.#isResolving = !url.includes("[") && !net.isIP(new URL(url).hostname);
    this.#socket = openSocket(url, owner.config).unref();
    this.#socket.once("lookup", () => {
      this.#isResolving = false;
      this.#silentMs = 0;
    });
    this.#socket.on("error", (error) => this.close(error.message.trim() || "cannot connect"));
    this.#session = http2.connect(url, {
      createConnection: () => this.#socket,
      settings: { enablePush: false, initialWindowSize: WINDOW_BYTES },
      maxSessionMemory: 1024, // in MB. At the default of 10, Node resets streams during large transfers
      maxOutstandingPings: 500, // a node tolerates 1,000
    });
    this.#session.on("remoteSettings", (settings) => this.#onSettings(settings));
    this.#session.on("goaway", () => this.drain());
    this.#session.on("error", (error) => this.close(error.message));
    this.#session.on("close", () => this.close("the connection was closed"));
    owner.connections.add(this);
  }

  get acceptsAttempts(): boolean {
    return this.state === "connecting" || this.state === "ready";
  }

  /** Never rejects. The end of the scope is a failure too, whose outcome shows whether the request was sent. */
  send<M extends wire.Method>(request: Request<M>, scope: Scope): Promise<wire.Response<M> | Failure> {
    return new Promise((resolve) => {
      if (scope.error) return resolve(new Failure(scope.error, "not_applied", "never"));
      if (!this.acceptsAttempts) return resolve(broken(this.#url, "the connection was closed", false));
      const attempt: Attempt = {
        request,
        scope,
        resolve: resolve as Attempt["resolve"],
        stream: undefined,
        stalledMs: 0,
      };
      scope.interrupt = (error) => {
        this.#finish(attempt, new Failure(error, attempt.stream ? "unknown" : "not_applied", "never"));
      };
      this.#queued.add(attempt);
      this.#timer ??= setInterval(() => this.#tick(), TICK_MS).unref();
      this.#startQueued();
    });
  }

  /** Closes the connection once the attempts that were sent have finished. */
  drain(): void {
    if (!this.acceptsAttempts) return;
    this.state = "draining";
    for (const attempt of this.#queued) this.#fail(attempt, "the node is closing the connection");
    this.#timer ??= setInterval(() => this.#tick(), TICK_MS).unref();
  }

  close(problem: string, isStall = false): void {
    if (this.state === "closed") return;
    this.state = "closed";
    clearInterval(this.#timer);
    this.#owner.connections.delete(this);
    for (const attempt of [...this.#active, ...this.#queued]) this.#fail(attempt, problem, isStall);
    this.#session.destroy();
    this.#socket.destroy(); // the session alone would wait for a frozen node to read the rest
  }

  #onSettings(settings: http2.Settings): void {
    if (this.state === "connecting" && !this.#session.destroyed) {
      this.state = "ready";
      this.#session.setLocalWindowSize(WINDOW_BYTES);
    }
    this.#streamsMax = Math.min(settings.maxConcurrentStreams ?? STREAMS_MAX, STREAMS_MAX);
    this.#startQueued();
  }

  // ---- Attempts ----

  #startQueued(): void {
    for (const attempt of this.#queued) {
      if (this.state !== "ready" || this.#active.size >= this.#streamsMax) return;
      this.#start(attempt);
    }
  }

  #start(attempt: Attempt): void {
    const { method, body, headers, id } = attempt.request;
    // A node must not propose an attempt after its request ID has expired, which can also happen in the queue.
    const idLeftMs = id?.leftMs ?? Infinity;
    if (idLeftMs <= 0) return this.#fail(attempt, "the request ID has expired");
    const timeoutMs = Math.max(Math.ceil(Math.min(attempt.scope.leftMs, idLeftMs, GRPC_TIMEOUT_MS_MAX)), 1);
    const size = Buffer.byteLength(body);
    try {
      attempt.stream = this.#session.request({
        ":method": "POST",
        ":path": `/v3/${method}`,
        "content-type": "application/json",
        "content-length": size,
        "grpc-timeout": `${timeoutMs}m`,
        "grpc-metadata-strongroom-strict": "true",
        ...headers,
      });
    } catch {
      return this.drain(); // the session is closed, and its event is still to come
    }
    this.#queued.delete(attempt);
    this.#active.add(attempt);
    this.#receive(attempt, attempt.stream);
    if (size <= SLICE_BYTES) attempt.stream.end(body);
    else this.#writeSlices(attempt.stream, Buffer.from(body));
  }

  // Megabytes can wait in the buffers of a slow network, and a PING behind them would get no timely reply. So a PING
  // follows each slice, and the replies show how the request arrives.
  #writeSlices(stream: http2.ClientHttp2Stream, rest: Buffer): void {
    if (rest.length <= SLICE_BYTES) return void stream.end(rest);
    stream.write(rest.subarray(0, SLICE_BYTES), (error) => {
      if (error || stream.closed || stream.destroyed) return;
      this.#ping(() => (this.#hasTransferred = true));
      this.#writeSlices(stream, rest.subarray(SLICE_BYTES));
    });
  }

  #receive(attempt: Attempt, stream: http2.ClientHttp2Stream): void {
    const chunks: Buffer[] = [];
    let [status, size] = [0, 0];
    stream.on("response", (headers) => (status = headers[":status"] ?? 0));
    stream.on("data", (chunk: Buffer) => {
      chunks.push(chunk);
      size += chunk.length;
      attempt.stalledMs = 0;
      this.#hasTransferred ||= size > SLICE_BYTES;
      if (size > RESPONSE_BYTES_MAX) this.#fail(attempt, "the response is too large");
    });
    const onEnd = () => {
      if (!this.#active.has(attempt)) return;
      // RFC 9113, 8.7. In a destroyed session, all streams have the code of its GOAWAY, which guarantees nothing.
      if (stream.rstCode === http2.constants.NGHTTP2_REFUSED_STREAM && !this.#session.destroyed) {
        this.#finish(attempt, broken(this.#url, "the node did not accept the stream", false));
      } else {
        this.#finish(attempt, parseResponse(this.#url, status, Buffer.concat(chunks, size)));
      }
    };
    stream.on("end", onEnd);
    stream.on("close", onEnd);
    stream.on("error", (error: NodeJS.ErrnoException) => {
      if (error.code === "ERR_HTTP2_OUT_OF_STREAMS") this.drain();
      onEnd();
    });
  }

  #fail(attempt: Attempt, problem: string, isStall = false): void {
    const failure = broken(this.#url, problem, attempt.stream !== undefined);
    failure.isStall = isStall;
    this.#finish(attempt, failure);
  }

  #finish(attempt: Attempt, result: wire.Header | Failure): void {
    if (!this.#active.delete(attempt) && !this.#queued.delete(attempt)) return;
    attempt.scope.interrupt = undefined;
    attempt.resolve(result);
    const stream = attempt.stream;
    if (!stream || this.state === "closed") return;
    const isComplete = stream.readableEnded && stream.writableEnded;
    if (!isComplete && !stream.destroyed) stream.close(http2.constants.NGHTTP2_CANCEL);
    // Not at once: a signal that aborts many calls would send each queued one just before it aborts that too.
    if (this.#queued.size > 0) queueMicrotask(() => this.#startQueued());
  }

  // ---- Failure detection ----

  #ping(onReply?: () => void): void {
    if (!this.#session.destroyed) this.#session.ping((error) => error ?? onReply?.());
  }

  #tick(): void {
    this.#silentMs = this.#socket.bytesRead === this.#bytesRead ? this.#silentMs + TICK_MS : 0;
    this.#bytesRead = this.#socket.bytesRead;
    if (this.state === "connecting") {
      const limitMs = this.#socket.connecting && !this.#isResolving ? TCP_CONNECT_MS : HANDSHAKE_MS;
      if (this.#silentMs >= limitMs) this.close("not responding");
    } else if (this.#active.size > 0 || (this.#silentMs > 0 && this.state === "ready")) {
      // This continues after the last attempt, or calls with short timeouts would never leave a silent node.
      if (this.#silentMs === TICK_MS) this.#ping();
      else this.#checkSilence();
      this.#checkStalls();
    } else if (this.state === "draining") {
      this.close("the connection was closed");
    } else {
      clearInterval(this.#timer);
      this.#timer = undefined;
    }
  }

  #checkSilence(): void {
    const stalls = Math.max(0, ...Array.from(this.#active, (attempt) => attempt.request.stalls));
    const limitMs = this.#owner.config.silenceMs * 2 ** stalls;
    if (this.#silentMs <= limitMs) return;
    if (this.#owner.hasAlternative(this.#url) || this.#silentMs > limitMs * LAST_NODE_FACTOR) {
      this.close("not responding", true);
    }
  }

  #checkStalls(): void {
    for (const attempt of this.#active) {
      attempt.stalledMs = this.#hasTransferred ? 0 : attempt.stalledMs + TICK_MS;
      const limitMs = 2 * this.#owner.config.silenceMs * 2 ** attempt.request.stalls;
      if (attempt.stalledMs > limitMs && this.#owner.hasAlternative(this.#url)) {
        this.#fail(attempt, "the attempt timed out", true);
        for (const queued of this.#queued) this.#fail(queued, "earlier calls have timed out");
      }
    }
    this.#hasTransferred = false;
  }
}
