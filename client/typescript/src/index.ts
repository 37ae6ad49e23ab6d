// SPDX-License-Identifier: Apache-2.0
//
// Lists the public API of the package.

export { BlobReader } from "./blob.js";
export { Client, ClientView } from "./client.js";
export * from "./errors.js";
export { Listing } from "./listing.js";
export * as txn from "./txn.js";
export type * from "./types.js";
