// SPDX-License-Identifier: Apache-2.0
//
// Turns attempts into calls: it retries on any node until the deadline, and makes each write take effect once.
//
// - Once an attempt of a write has an unknown outcome, all later ones have its request ID. Only a success or a settled
//   error resolves that outcome. Any other end of the call is an OutcomeUnknownError.
// - A node may hold an attempt of an aborted write, and propose it after a later write. So a background call, a
//   cancellation, has the cluster store an error under the request ID, and later writes wait for that (decision 0143).
//   This also bounds the number of cancellations, because a write that was never sent needs none.

import type { Config } from "./config.js";
import { positive } from "./encode.js";
import {
  AbortError,
  InvalidError,
  LimitError,
  OutcomeUnknownError,
  ReplacedError,
  StrongroomError,
  TimeoutError,
  UnauthenticatedError,
} from "./errors.js";
import { Failure } from "./failure.js";
import { Login } from "./login.js";
import { identityHash, RequestId } from "./request-id.js";
import { Router } from "./routing.js";
import { Latch, Scope } from "./scope.js";
import { isTokenRejection, TokenSource } from "./token-source.js";
import type { CallOptions, WriteOptions } from "./types.js";
import type * as wire from "./wire.js";

const BACKOFF_INITIAL_MS = 10;
const BACKOFF_MAX_MS = 500;
const NODE_POLL_MAX_MS = 100;
const STALLS_MAX = 6;
const LOGIN_TIMEOUT_MS = 60_000;
/** How long close waits for cancellations. */
const CLOSE_TIMEOUT_MS = 2000;
/**
 * The writes whose effects a takeover keeps only together with their request IDs. It merges other changes from the
 * backups without their IDs, so a retry at the new cluster would apply those twice (decision 0420).
 */
const CONTINUE_AFTER_TAKEOVER: ReadonlySet<wire.Method> = new Set(["kv/put", "kv/deleterange", "kv/txn"]);

export interface Message<M extends wire.Method> {
  method: M;
  body: string;
  headers: wire.Headers;
  /** A node without a leader may serve it. */
  isStale?: boolean | undefined;
  /** Its revision is from an earlier response, so a node that does not have it yet is only lagging. */
  hasKnownRevision?: boolean | undefined;
}

interface Write {
  id: RequestId;
  /** An attempt with this ID may have taken effect, or still may. */
  isUnknown: boolean;
}

function backoffMs(tries: number, maxMs: number): number {
  return Math.min(BACKOFF_INITIAL_MS * 2 ** tries, maxMs) * (0.5 + Math.random() / 2);
}

/** A fault in the application's hook must not make a write that took effect look as if it had failed. */
function guarded<T>(hook: () => T): T | undefined {
  try {
    return hook();
  } catch {
    process.emitWarning("strongroom: onCall has failed");
    return undefined;
  }
}

function closedError(): AbortError {
  return new AbortError("the client is closed");
}

export class Channel {
  readonly login: Login;
  readonly #tokens: TokenSource | undefined;
  readonly #config: Config;
  readonly #router: Router;
  readonly #identity: string;
  readonly #calls = new Set<Scope>();
  readonly #backgroundCalls = new Set<Scope>();
  /** One for each aborted write that may still take effect. */
  readonly #cancellations = new Set<Latch>();
  #closing: Promise<void> | undefined;
  #isClosed = false;

  constructor(config: Config) {
    this.#config = config;
    this.#identity = identityHash(config.certificateSubject, config.user);
    this.#router = new Router(config, () => this.#credential.token);
    // With a token, the probes can find the leader.
    this.login = new Login(
      config,
      (password) => this.#authenticate(password),
      () => this.#router.probeAll(true),
    );
    if (config.tokenOrigin) this.#tokens = new TokenSource(config.tokenOrigin, () => this.#router.probeAll(true));
  }

  /** The default for calls. */
  get timeoutMs(): number {
    return this.#config.timeoutMs;
  }

  get #credential(): TokenSource | Login {
    return this.#tokens ?? this.login;
  }

  /** Runs a task of the application in a scope that ends with its options, or when the client is closed. */
  async withScope<T>(options: CallOptions, task: (scope: Scope) => Promise<T>): Promise<T> {
    const timeoutMs = options.timeoutMs ?? this.#config.timeoutMs;
    if (this.#closing) throw closedError();
    if (this.#calls.size >= this.#config.maxCalls) throw new LimitError("too many concurrent calls");
    if (timeoutMs <= 0) throw new TimeoutError("deadline exceeded");
    const scope = new Scope(positive("timeoutMs", timeoutMs), options.signal);
    this.#calls.add(scope);
    try {
      return await task(scope);
    } finally {
      this.#calls.delete(scope);
      scope.release();
    }
  }

  /** Makes a call that is harmless to repeat. */
  call<M extends wire.Method>(message: Message<M>, options: CallOptions): Promise<wire.Response<M>> {
    return this.#observe(message, () => this.withScope(options, (scope) => this.#retry(message, scope)));
  }

  /** Makes a call that must take effect once. */
  write<M extends wire.Method>(message: Message<M>, options: WriteOptions): Promise<wire.Response<M>> {
    return this.#observe(message, () => this.#write(message, options));
  }

  #observe<T>({ method }: Message<wire.Method>, run: () => Promise<T>): Promise<T> {
    const { onCall } = this.#config;
    if (!onCall) return run();
    const end = guarded(() => onCall(method));
    const result = run();
    result.then(
      () => guarded(() => end?.(undefined)),
      (error: Error) => guarded(() => end?.(error)),
    );
    return result;
  }

  async #write<M extends wire.Method>(message: Message<M>, options: WriteOptions): Promise<wire.Response<M>> {
    const write = { id: new RequestId(this.#identity, options.repeat), isUnknown: options.repeat !== undefined };
    let cancellation: Latch | undefined;
    try {
      return await this.withScope(options, async (scope) => {
        // The application may start its next write right after abort(), before this call has resumed.
        scope.onAbort = () => this.#cancellations.add((cancellation ??= new Latch()));
        if (options.signal?.aborted) scope.onAbort(); // an earlier attempt of a repeat still needs its cancellation
        // The application may even have started this one in an abort listener, which runs before the library's.
        await undefined;
        for (const earlier of [...this.#cancellations]) await earlier.wait(scope);
        return this.#retry(message, scope, write);
      });
    } catch (error) {
      throw write.isUnknown && error instanceof StrongroomError ? new OutcomeUnknownError(error, write.id.text) : error;
    } finally {
      if (cancellation) void this.#cancel(message, write, cancellation);
    }
  }

  close(): Promise<void> {
    return (this.#closing ??= this.#close());
  }

  async #close(): Promise<void> {
    for (const call of this.#calls) call.end(closedError());
    const scope = new Scope(CLOSE_TIMEOUT_MS);
    await undefined; // as in write
    for (const cancellation of this.#cancellations) await cancellation.wait(scope).catch(() => {});
    scope.release();
    this.#isClosed = true;
    for (const call of this.#backgroundCalls) call.end(closedError());
    this.#tokens?.close();
    this.#router.close();
  }

  // ---- Background calls ----

  async #inBackground<M extends wire.Method>(
    message: Message<M>,
    ms: number,
    write?: Write,
  ): Promise<wire.Response<M>> {
    if (this.#isClosed) throw closedError();
    const scope = new Scope(ms).unref();
    this.#backgroundCalls.add(scope);
    try {
      return await this.#retry(message, scope, write);
    } finally {
      this.#backgroundCalls.delete(scope);
      scope.release();
    }
  }

  async #authenticate(password: string): Promise<string> {
    const body = JSON.stringify({ name: this.#config.user, password });
    return (await this.#inBackground({ method: "auth/authenticate", body, headers: {} }, LOGIN_TIMEOUT_MS)).token ?? "";
  }

  async #cancel(message: Message<wire.Method>, write: Write, done: Latch): Promise<void> {
    const headers = { ...message.headers, "grpc-metadata-strongroom-request-cancel": "true" };
    while (write.isUnknown && write.id.leftMs > 0) {
      const result = await this.#inBackground({ ...message, headers }, write.id.leftMs, write).catch(
        (error: unknown) => error,
      );
      // The usual result is REQUEST_CANCELED. A cancellation outlasts a rejected login, or writes with a corrected
      // password could overtake the canceled one. This loop does not shorten the pause between logins.
      const lacksToken = this.#tokens !== undefined && result instanceof UnauthenticatedError;
      if (!lacksToken && !(result instanceof StrongroomError && result.reason === "AUTHENTICATION_FAILED")) break;
      await new Promise((resolve) => setTimeout(resolve, BACKOFF_MAX_MS).unref());
    }
    this.#cancellations.delete(done);
    done.open();
  }

  // ---- Retries ----

  async #retry<M extends wire.Method>(message: Message<M>, scope: Scope, write?: Write): Promise<wire.Response<M>> {
    const isLogin = message.method === "auth/authenticate";
    let last: Failure | undefined;
    let stalls = isLogin ? 1 : 0; // checking a password takes time
    let polls = 0;
    let tokenRejections = 0;
    try {
      for (let tries = 0; ;) {
        scope.throwIfEnded();
        const token = isLogin ? "" : (this.#credential.token ?? (await this.#credential.waitForToken(scope)));
        const endpoint = this.#router.choose();
        if (!endpoint?.connection || (write && this.#router.isStarting)) {
          this.#router.probeAll();
          await scope.sleep(backoffMs(polls++, NODE_POLL_MAX_MS));
          continue;
        }
        if (write) this.#checkRequestId(message.method, write);
        const headers = this.#headers(message, token, write);
        const request = { method: message.method, body: message.body, headers, stalls, id: write?.id };
        const sent = endpoint.connection.send(request, scope);
        const result = await (isLogin ? sent : this.#router.binding.track(sent));
        if (write) recordOutcome(write, result);
        if (!(result instanceof Failure)) return result;

        if (this.#tokens && isTokenRejection(result.error.reason)) {
          last = result;
          if (tokenRejections++ > 0 || !(await this.#tokens.replace(token, scope))) throw result.error;
          continue;
        }
        const retry =
          !isLogin && this.login.shouldRetry(result.error.reason, token, tries)
            ? "any_node"
            : retryOf(message, result, tries);
        if (retry === "other_node" || result.error instanceof TimeoutError) this.#router.avoid(endpoint);
        if (retry === "never") throw result.error;
        this.#router.probeAll();
        last = result;
        if (result.isStall && stalls < STALLS_MAX) stalls++;
        if (tries++ > 0) await scope.sleep(backoffMs(tries - 2, BACKOFF_MAX_MS));
      }
    } catch (error) {
      throw error instanceof TimeoutError ? this.#explainTimeout(last) : error;
    }
  }

  #checkRequestId(method: wire.Method, write: Write): void {
    if (!write.isUnknown && write.id.isHalfExpired) write.id = new RequestId(this.#identity);
    if (write.id.leftMs <= 0) throw new InvalidError("the request ID has expired, or belongs to another identity");
    const { clusterId } = this.#router.binding;
    if (CONTINUE_AFTER_TAKEOVER.has(method) || write.id.isForCluster(clusterId)) return;
    if (write.isUnknown) {
      throw new ReplacedError(
        "the write was sent to another cluster, and this one may have its effect without its request ID; " +
          "check the state before you make the call again",
      );
    }
    write.id = RequestId.forCluster(this.#identity, clusterId);
  }

  #headers(message: Message<wire.Method>, token: string, write: Write | undefined): wire.Headers {
    const headers: wire.Headers = { ...message.headers };
    headers["grpc-metadata-strongroom-cluster-id"] = this.#router.binding.clusterId;
    if (!message.isStale) headers["grpc-metadata-hasleader"] = "true";
    if (write) headers["grpc-metadata-strongroom-request-id"] = write.id.text;
    if (token) headers.authorization = token;
    return headers;
  }

  #explainTimeout(last: Failure | undefined): TimeoutError {
    const awaited = this.#tokens ? "an identity token" : "the login";
    const phrases = [
      this.#credential.token === undefined ? `deadline exceeded while waiting for ${awaited}` : "deadline exceeded",
    ];
    if (last) phrases.push(`the last attempt: ${last.error.message}`);
    return new TimeoutError([...phrases, ...this.#router.problems()].join("; "), { cause: last?.error });
  }
}

/** Starts from the server's advice. The meaning of a few errors also depends on the call or the client. */
function retryOf(message: Message<wire.Method>, failure: Failure, tries: number): Failure["retry"] {
  const reason = failure.error.reason;
  if (reason === "OTHER_CLUSTER") return "other_node"; // the probes determine whether the cluster was replaced
  if (reason === "FUTURE_REVISION" && message.isStale && message.hasKnownRevision) return "other_node";
  if (reason === "NO_SPACE" && tries < 2) return "other_node"; // perhaps only this node is full
  return failure.retry;
}

function recordOutcome(write: Write, result: wire.Header | Failure): void {
  if (!(result instanceof Failure) || result.outcome === "applied") write.isUnknown = false;
  else if (result.outcome === "unknown") write.isUnknown = true;
  else if (result.isSettled) write.isUnknown = false;
}
