// SPDX-License-Identifier: Apache-2.0
//
// Defines one error class for each error code of libstrongroom that this library can report.

/** Whether a failed write took effect, over all of its attempts. A read is always `not_applied`. */
export type Outcome = "not_applied" | "unknown" | "applied";

/** What is known about a failure besides its message. {@link StrongroomError} describes the fields. */
export interface ErrorFields {
  reason?: string;
  details?: Readonly<Record<string, string>>;
  grpcCode?: number;
  endpoint?: string;
  cause?: unknown;
}

/** The base class. An error never contains a value, a password, or a token. */
export abstract class StrongroomError extends Error {
  /** Identifies the class, such as `TIMEOUT`. */
  abstract readonly code: string;
  /** Whether the write took effect. */
  readonly outcome: Outcome = "not_applied";
  /** The server's stable name for the error, such as `SUBJECT_HELD`. Empty if it is not from the server. */
  readonly reason: string;
  /** What the server adds to the reason, such as `index` or `pending_id`. */
  readonly details: Readonly<Record<string, string>>;
  /** The server's status code, or 0. */
  readonly grpcCode: number;
  /** The node that has sent the error, or empty. */
  readonly endpoint: string;

  constructor(message: string, fields: ErrorFields = {}) {
    super(message, fields.cause === undefined ? {} : { cause: fields.cause });
    this.reason = fields.reason ?? "";
    this.details = fields.details ?? {};
    this.grpcCode = fields.grpcCode ?? 0;
    this.endpoint = fields.endpoint ?? "";
  }
}

/** The write may have taken effect. To resolve that, make the same call with `repeat: error.requestId`. */
export class OutcomeUnknownError extends StrongroomError {
  override readonly name = "OutcomeUnknownError";
  readonly code = "OUTCOME_UNKNOWN";
  override readonly outcome = "unknown";
  /** What interrupted the call, such as a {@link TimeoutError} or an {@link AbortError}. */
  declare readonly cause: StrongroomError;
  /** Valid for nine minutes from the first attempt, in any client with the same certificate name and user. */
  readonly requestId: string;

  constructor(cause: StrongroomError, requestId: string) {
    super(`the outcome of the write is unknown: ${cause.message}`, { ...cause, cause });
    this.requestId = requestId;
  }
}

/** The write took effect once, but its response was not kept. */
export class ResponseLostError extends StrongroomError {
  override readonly name = "ResponseLostError";
  readonly code = "RESPONSE_LOST";
  override readonly outcome = "applied";
}

/** The signal was aborted, or the client was closed. From a repeat: the canceled write had no effect. */
export class AbortError extends StrongroomError {
  override readonly name = "AbortError";
  readonly code = "CANCELLED";
}

/** The call's timeout has passed. The message describes the problem of each node. */
export class TimeoutError extends StrongroomError {
  override readonly name = "TimeoutError";
  readonly code = "TIMEOUT";
}

/** A node or a proxy could not serve the call. */
export class UnavailableError extends StrongroomError {
  override readonly name = "UnavailableError";
  readonly code = "UNAVAILABLE";
}

/** The index, blob, or lease does not exist. */
export class NotFoundError extends StrongroomError {
  override readonly name = "NotFoundError";
  readonly code = "NOT_FOUND";
}

/** An argument or a setting is invalid. */
export class InvalidError extends StrongroomError {
  override readonly name = "InvalidError";
  readonly code = "INVALID";
}

/** The user is unknown, the password is wrong, or the client has no valid identity token. */
export class UnauthenticatedError extends StrongroomError {
  override readonly name = "UnauthenticatedError";
  readonly code = "UNAUTHENTICATED";
}

/** The user lacks the permission. */
export class DeniedError extends StrongroomError {
  override readonly name = "DeniedError";
  readonly code = "DENIED";
}

/** The revision, the time, or the position of a change feed is no longer in the history. */
export class CompactedError extends StrongroomError {
  override readonly name = "CompactedError";
  readonly code = "COMPACTED";
}

/** The upload has expired, or has lost a chunk. */
export class ExpiredError extends StrongroomError {
  override readonly name = "ExpiredError";
  readonly code = "EXPIRED";
}

/** Another record has this value in the unique index `details.index`. */
export class DuplicateError extends StrongroomError {
  override readonly name = "DuplicateError";
  readonly code = "DUPLICATE";
}

/** The server rejected the call for another `reason`, such as a hidden subject or a full disk. */
export class RejectedError extends StrongroomError {
  override readonly name = "RejectedError";
  readonly code = "REJECTED";
}

/** Another cluster has replaced this one. Discard what you have read, and create a new client. */
export class ReplacedError extends StrongroomError {
  override readonly name = "ReplacedError";
  readonly code = "REPLACED";
}

/** A stored value or chunk cannot be decoded. */
export class CorruptError extends StrongroomError {
  override readonly name = "CorruptError";
  readonly code = "CORRUPT";
}

/** The client already has `maxCalls` calls. */
export class LimitError extends StrongroomError {
  override readonly name = "LimitError";
  readonly code = "LIMIT";
}

/** The server's response is invalid. */
export class ProtocolError extends StrongroomError {
  override readonly name = "ProtocolError";
  readonly code = "PROTOCOL";
}
