// SPDX-License-Identifier: Apache-2.0
//
// Builds the conditions and operations of a transaction. Their messages are private, so that logging one reveals
// neither a value nor the token of an upload.

import * as encode from "./encode.js";
import { InvalidError } from "./errors.js";
import * as known from "./options.js";
import type { Data } from "./types.js";

/** The result of comparing a {@link Field}. */
export class Condition {
  readonly #message: object;

  /** @internal */
  constructor(message: object) {
    this.#message = message;
  }

  /** @internal */
  static messages(conditions: readonly Condition[]): object[] {
    if (Array.isArray(conditions) && conditions.every((each) => each instanceof Condition)) {
      return conditions.map((each) => each.#message);
    }
    throw new InvalidError("expected an array of conditions, such as txn.version(key).equals(0n)");
  }
}

/** One step of a transaction. */
export class Operation {
  readonly #message: object;

  /** @internal */
  constructor(message: object) {
    this.#message = message;
  }

  /** @internal */
  static messages(operations: readonly Operation[]): object[] {
    if (Array.isArray(operations) && operations.every((each) => each instanceof Operation)) {
      return operations.map((each) => each.#message);
    }
    throw new InvalidError("expected an array of operations, such as txn.put(key, value)");
  }
}

/** A field of a record. The numbers of a missing key are 0. */
export interface Field<T> {
  equals(other: T): Condition;
  notEquals(other: T): Condition;
  lessThan(other: T): Condition;
  greaterThan(other: T): Condition;
}

function field<T>(key: Data, target: string, name: string, convert: (other: T) => string): Field<T> {
  const compare = (result: string) => (other: T) =>
    new Condition({ key: encode.base64(key), target, result, [name]: convert(other) });
  return {
    equals: compare("EQUAL"),
    notEquals: compare("NOT_EQUAL"),
    lessThan: compare("LESS"),
    greaterThan: compare("GREATER"),
  };
}

/** A version can recur after a delete or a takeover. To detect a change, compare {@link modRevision}. */
export function version(key: Data): Field<bigint> {
  return field<bigint>(key, "VERSION", "version", encode.integer);
}

/** The revision of the put that created the key. */
export function createRevision(key: Data): Field<bigint> {
  return field<bigint>(key, "CREATE", "create_revision", encode.integer);
}

/** The revision of the key's last put. */
export function modRevision(key: Data): Field<bigint> {
  return field<bigint>(key, "MOD", "mod_revision", encode.integer);
}

/** The ID of the key's lease. */
export function lease(key: Data): Field<bigint> {
  return field<bigint>(key, "LEASE", "lease", encode.integer);
}

/** A condition on the value of a missing key never holds. */
export function value(key: Data): Field<Data> {
  return field(key, "VALUE", "value", encode.base64);
}

/** Reads a record, or up to `limit` records with a prefix. */
export function get(key: Data, options: { prefix?: boolean; limit?: number } = {}): Operation {
  known.check(options, { prefix: "flag", limit: "value" });
  const limit = encode.optionalInteger(options.limit);
  return new Operation({ request_range: { ...encode.keys(key, options.prefix), limit } });
}

/** Writes a record. With `previous`, the result has the one that it replaces. */
export function put(key: Data, value: Data, options: { lease?: bigint; previous?: boolean } = {}): Operation {
  known.check(options, { lease: "value", previous: "flag" });
  const record = { key: encode.base64(key), value: encode.base64(value), lease: encode.optionalInteger(options.lease) };
  return new Operation({ request_put: { ...record, prev_kv: options.previous } });
}

/** Deletes a record, or all with a prefix, which must not be empty. With `previous`, the result has them. */
function remove(key: Data, options: { prefix?: boolean; previous?: boolean } = {}): Operation {
  known.check(options, { prefix: "flag", previous: "flag" });
  return new Operation({
    request_delete_range: { ...encode.keysToDelete(key, options.prefix), prev_kv: options.previous },
  });
}
export { remove as delete };

/** Puts the blob that `source` had before the transaction, within one subject. No data is copied. */
export function copyBlob(source: Data, key: Data): Operation {
  return new Operation({ request_put: { key: encode.base64(key), blob: { copy: encode.base64(source) } } });
}

/** Like {@link copyBlob}, and deletes `source`. */
export function moveBlob(source: Data, key: Data): Operation {
  return new Operation({ request_txn: { success: Operation.messages([copyBlob(source, key), remove(source)]) } });
}
