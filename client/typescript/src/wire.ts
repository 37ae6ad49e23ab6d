// SPDX-License-Identifier: Apache-2.0
//
// Declares the responses of the JSON API, as far as the library reads them. Bytes are in base64, 64-bit integers are
// strings, and a field with its default value is omitted.

type Strings<Name extends string> = { [name in Name]?: string };

export type Header = { header: Strings<"cluster_id" | "member_id" | "revision" | "raft_term"> };
export type KeyValue = Strings<"key" | "value" | "create_revision" | "mod_revision" | "version" | "lease">;
export type Version = Strings<"time_ms" | "size" | "author" | "on_behalf_of" | "purpose"> & {
  kv?: KeyValue;
  deleted?: boolean;
  end_user_verified?: boolean;
};
export type Change = Strings<"type" | "revision" | "time_ms" | "key" | "subject" | "before_revision"> & {
  version?: Version;
};
export type ErasureEntry = Strings<"time_ms" | "due_ms" | "records">;

export interface ResponseOp {
  response_range?: Responses["kv/range"];
  response_put?: Responses["kv/put"];
  response_delete_range?: Responses["kv/deleterange"];
}

/** The response of each method, by its path below /v3/. */
interface Responses {
  "auth/authenticate": Strings<"token">;
  "cluster/member/list": { members?: { ID?: string; clientURLs?: string[]; isLearner?: boolean }[] };
  "kv/deleterange": { deleted?: string; prev_kvs?: KeyValue[] };
  "kv/put": { prev_kv?: KeyValue };
  "kv/range": { kvs?: KeyValue[]; more?: boolean; count?: string };
  "kv/txn": { succeeded?: boolean; responses?: ResponseOp[] };
  "strongroom/blob/abort": object;
  "strongroom/blob/create": Strings<"upload">;
  "strongroom/blob/read": Strings<"size" | "digest" | "mod_revision" | "data" | "media_type">;
  "strongroom/blob/write": object;
  "strongroom/cluster/member-status": {
    members?: { id?: string; client_urls?: string[]; role?: string }[];
    leader?: string;
    predecessors?: string[];
    generation?: string;
  };
  "strongroom/erasure/cancel": object;
  "strongroom/erasure/erase": { hidden?: ErasureEntry; erasure?: ErasureEntry };
  "strongroom/erasure/query": { state?: string; due_ms?: string; held?: boolean; request?: ErasureEntry };
  "strongroom/history/changes": Strings<"position" | "complete_revision"> & {
    changes?: Change[];
    more?: boolean;
    retained?: boolean;
  };
  "strongroom/history/list": { versions?: Version[]; next_page_token?: string };
  "strongroom/history/revision-at": Strings<"revision">;
  "strongroom/index/find": { kvs?: KeyValue[]; next_page_token?: string };
  "strongroom/policy/get-retention": Strings<"retain_until" | "pending_id">;
  "strongroom/policy/hold": object;
  "strongroom/policy/release-hold": Strings<"pending_id">;
  "strongroom/policy/set-retention": Strings<"pending_id">;
  "strongroom/subject/export": Strings<"lines" | "next_page_token">;
}

export type Method = keyof Responses;
export type Response<M extends Method> = Responses[M] & Header;
export type Headers = Record<string, string>;

export interface Status {
  code?: number;
  message?: string;
  details?: ({ "@type"?: string; domain?: string; reason?: string; metadata?: Record<string, string> } | null)[];
}
