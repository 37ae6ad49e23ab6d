// SPDX-License-Identifier: Apache-2.0
//
// Describes a failed attempt. The server states its outcome and whether to retry it (docs/reference/errors.md), so the
// tables here only choose the class of the error.

import * as errors from "./errors.js";
import type * as wire from "./wire.js";

export class Failure {
  /** The outcome also holds for all earlier attempts with this request ID. */
  isSettled = false;
  /** The client gave up waiting, so the next attempt gets more time. */
  isStall = false;

  constructor(
    readonly error: errors.StrongroomError,
    /** Of this attempt alone. */
    readonly outcome: errors.Outcome,
    readonly retry: "never" | "any_node" | "other_node",
  ) {}
}

type ErrorClass = new (message: string, fields: errors.ErrorFields) => errors.StrongroomError;

const BY_REASON = new Map<string, ErrorClass>([
  ["AUTHENTICATION_FAILED", errors.UnauthenticatedError],
  ["USER_EMPTY", errors.UnauthenticatedError],
  ["UPLOAD_NOT_FOUND", errors.ExpiredError],
  ["UPLOAD_INCOMPLETE", errors.ExpiredError],
  ["REQUEST_CANCELED", errors.AbortError],
  ["INDEX_DUPLICATE", errors.DuplicateError],
  ["POSITION_REPLACED", errors.ReplacedError],
  ["COMPACTED", errors.CompactedError],
  ["TIME_COMPACTED", errors.CompactedError],
  ["POSITION_COMPACTED", errors.CompactedError],
  ["CORRUPT", errors.RejectedError], // the alarm, as opposed to one value
]);

const BY_GRPC_CODE = new Map<number, ErrorClass>([
  [3, errors.InvalidError], // INVALID_ARGUMENT
  [4, errors.TimeoutError], // DEADLINE_EXCEEDED
  [5, errors.NotFoundError], // NOT_FOUND
  [7, errors.DeniedError], // PERMISSION_DENIED
  [11, errors.InvalidError], // OUT_OF_RANGE
  [14, errors.UnavailableError], // UNAVAILABLE
  [15, errors.CorruptError], // DATA_LOSS
  [16, errors.UnauthenticatedError], // UNAUTHENTICATED
]);

/** Returns the failure of an attempt that got no complete response. */
export function broken(endpoint: string, problem: string, wasSent: boolean): Failure {
  const error = new errors.UnavailableError(problem, { endpoint });
  return new Failure(error, wasSent ? "unknown" : "not_applied", "other_node");
}

function rejection(endpoint: string, status: wire.Status): Failure | undefined {
  const info = (Array.isArray(status.details) ? status.details : []).find(
    (detail) => detail?.["@type"] === "type.googleapis.com/google.rpc.ErrorInfo" && detail.domain === "strongroom",
  );
  if (!info) return undefined;
  const { outcome, retry, settled, ...details } = info.metadata ?? {};
  const [reason, grpcCode] = [info.reason ?? "", status.code ?? 0];
  const Class =
    outcome === "applied" ? errors.ResponseLostError : (BY_REASON.get(reason) ?? BY_GRPC_CODE.get(grpcCode));
  const failure = new Failure(
    new (Class ?? errors.RejectedError)(status.message ?? reason, { reason, details, grpcCode, endpoint }),
    outcome === "applied" || outcome === "not_applied" ? outcome : "unknown",
    retry === "any_node" || retry === "other_node" ? retry : "never",
  );
  failure.isSettled = settled === "true";
  return failure;
}

/** Parses a response. `httpStatus` is 0 if the stream ended without one. */
export function parseResponse(endpoint: string, httpStatus: number, body: Buffer): wire.Header | Failure {
  let message: Partial<wire.Header> & wire.Status;
  try {
    message = JSON.parse(body.toString()) ?? {};
  } catch {
    message = {}; // the parser's error is dropped, because it quotes the text, which may have a record or a token
  }
  if (httpStatus === 200 && message.header) return message as wire.Header;
  const rejected = rejection(endpoint, message);
  if (rejected) return rejected;
  if (httpStatus <= 200) return broken(endpoint, "the response is incomplete", true);
  // A proxy has responded, perhaps after it had forwarded the request.
  const problem = `HTTP status ${httpStatus} without an error from Strongroom`;
  const isTransient = httpStatus >= 500 || httpStatus === 408 || httpStatus === 429;
  if (isTransient) return broken(endpoint, problem, true);
  return new Failure(new errors.ProtocolError(problem, { endpoint }), "unknown", "never");
}
