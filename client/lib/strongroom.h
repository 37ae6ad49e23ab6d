/* SPDX-License-Identifier: Apache-2.0
 *
 * libstrongroom is the C client for Strongroom and other servers of etcd's v3 API.
 * Build with `cc app.c $(pkg-config --cflags --libs strongroom)`.
 *
 * Calls. A function whose last parameters are (options, ret) is a call. It copies its arguments.
 * - Without options->done, it blocks and returns the code. If @ret is not NULL, it always receives
 *   a result, which you must free with strongroom_result_free.
 * - With options->done, it returns immediately. On OK, *ret is NULL, and `done` runs exactly once,
 *   from strongroom_dispatch. On any other code, `done` does not run, and *ret describes the error.
 *
 * A call retries on any node until its deadline. It returns about 10 ms after the deadline, or
 * later while a stream is unpacking many megabytes. Concurrent calls take effect in any order. In
 * addition to the codes that it documents, any call may fail with TIMEOUT, UNAVAILABLE, INVALID,
 * UNAUTHENTICATED, DENIED, REJECTED, LIMIT, NO_MEMORY, CANCELLED, PROTOCOL, or REPLACED, and any
 * write with OUTCOME_UNKNOWN or RESPONSE_LOST. A put under a subject that is being erased fails
 * with REJECTED and has no effect.
 *
 * Threads. All functions are thread-safe and may be called from a completion callback, unless noted
 * otherwise. A blocking call from a completion of the same client fails with INVALID, because it
 * would delay all others. A client's completions run one at a time. Keep them short: leases are not
 * renewed while one runs, unless another thread is blocked in a call. The library has no global
 * state and does not use signals. After fork, the child must open its own client.
 *
 * Exactly once. Every write carries a request ID, which the cluster stores with the response (Raft
 * thesis, section 6.3), so the write takes effect once however often the library sends it. If the
 * deadline expires first, the call fails with OUTCOME_UNKNOWN. To resolve that, make the same call
 * with options->repeat pointing to a copy of result->request_id. You get the original response, or
 * the write takes effect now (but see "Records"). A different write with that ID is INVALID. If the
 * repeat cannot start (LIMIT, NO_MEMORY, CANCELLED), the outcome is still unknown. A repeat works
 * for nine minutes. After that, it fails immediately with OUTCOME_UNKNOWN and an all-zero
 * request_id, and only reading the record reveals the outcome. etcd does not support request IDs: a
 * write that may have reached it is not resent, and fails in the same way. One gap remains: a node
 * that is frozen for more than ten minutes while holding an attempt may apply it again when it
 * resumes.
 *
 * Identity tokens. With config->token_file or config->token_provider, each call has an identity
 * token and only its rights. The library renews it in the background after two thirds of its
 * remaining lifetime, and reads a file at least every minute. If that fails, it keeps the last one.
 * A call whose token is rejected waits for one renewal, and is retried once before it fails with
 * UNAUTHENTICATED. Keep the account unchanged: it is the client's identity, also for request IDs.
 *
 * Cancellation. A canceled call is not retried, and leaves the queue of its lock. It fails with
 * CANCELLED, unless it had finished, or is a write that may have arrived: that fails with
 * OUTCOME_UNKNOWN. The library then cancels its request ID in the cluster, and holds back the
 * client's later writes until that is committed, so the canceled write cannot overwrite them. A
 * repeat returns the original response, or CANCELLED if the write had no effect. A write without a
 * request ID, such as one to etcd, may still take effect later.
 *
 * Takeovers. A promotion, a restore, or a recovery creates a cluster that has a new ID, and may
 * lack the last writes. The client recognizes it as soon as a node reports a higher generation of
 * the same store, even if the old cluster still serves. It moves there, runs config->on_promoted if
 * that is set, and never uses the old cluster again.
 * - Calls continue there, and each write still takes effect once. A blocking call may return before
 *   on_promoted has run.
 * - The exception is a write other than one of records, leases, locks, or blobs, such as an erasure
 *   or a hold. If it may have reached the old cluster, it fails with OUTCOME_UNKNOWN, and so does
 *   each repeat. Read the state before you make a new call.
 * - Streams fail with COMPACTED and revision 0.
 * - Leases are renewed and locks are verified at once. If one was among the lost writes,
 *   strongroom_lease_wait returns EXPIRED. Calls with a fence wait for the verification.
 * - An upload that may have lost a chunk fails with EXPIRED.
 * With config->no_follow, a takeover is a replacement instead, unless the client has not received
 * any result yet. A planned switchover keeps the cluster's ID, and is not a takeover.
 *
 * Replacement. A new bootstrap creates an unrelated cluster. If, for three seconds, an endpoint
 * belongs to such a cluster and no node of the client's own cluster has a leader, all calls and
 * streams fail with REPLACED (a write that may have arrived fails with OUTCOME_UNKNOWN), and leases
 * and locks are no longer renewed. During those seconds, calls wait, even with STALE. New calls
 * also fail with REPLACED, unless the old cluster returns. With config->on_replaced, new calls go
 * to the new cluster instead, if it is at one of config->endpoints. You must then reopen streams
 * and reacquire locks. A client with on_replaced treats a takeover in the same way, except for a
 * promotion if it also has on_promoted.
 */
#ifndef STRONGROOM_H
#define STRONGROOM_H

#include "strongroom_types.h"

/* Semantic version: a program works with every later library of the same major version. */
#define STRONGROOM_VERSION_MAJOR 0
#define STRONGROOM_VERSION_MINOR 10
#define STRONGROOM_VERSION_PATCH 0

#ifdef __cplusplus
extern "C" {
#endif

/* Returns the version of the library at run time, such as "0.10.0". */
const char *strongroom_version(void);
/* Returns the name of @code, such as "TIMEOUT" for STRONGROOM_TIMEOUT. Never NULL. */
const char *strongroom_code_name(enum strongroom_code code);
/* Returns "not_applied", "unknown", or "applied". */
const char *strongroom_outcome_name(enum strongroom_outcome outcome);
/* Returns the value of the detail @name, which belongs to @result, or NULL if it has none. */
const char *strongroom_result_detail(const struct strongroom_result *result, const char *name);
/* Wraps @text, without its terminating NUL. Does not copy it. */
struct strongroom_bytes strongroom_text(const char *text);
/* Frees a result returned through @ret (may be NULL). A result may outlive its client. */
void strongroom_result_free(const struct strongroom_result *result);
/* In a completion, at most once: keeps @result valid until you pass it to strongroom_result_free.
 */
void strongroom_result_keep(const struct strongroom_result *result);

/* ---- The client ---- */

/* Creates a client, which connects in the background. Reads the PEM files, but does not wait for
 * the network. If @config is NULL, all settings come from the environment. @ret is as for a call.
 * The client binds to the first cluster that responds: see "Replacement". On INVALID or NO_MEMORY,
 * *ret_client is NULL. */
enum strongroom_code strongroom_open(const struct strongroom_config *config,
                                     struct strongroom **ret_client,
                                     const struct strongroom_result **ret);
/* Cancels the calls in flight whose options->cancel_id is @id, blocking or not, and returns their
 * number. They finish without waiting for the network: see "Cancellation". A canceled
 * strongroom_next loses nothing. A write that has failed with OUTCOME_UNKNOWN counts as in flight
 * until its result is freed. */
size_t strongroom_cancel(struct strongroom *client, uint64_t id);
/* Cancels all calls, including those that other threads are blocked in, and rejects new ones. They
 * fail with CANCELLED or OUTCOME_UNKNOWN. Leases and locks are left to expire. */
void strongroom_shutdown(struct strongroom *client);
/* Shuts down @client (may be NULL), runs the remaining completions on this thread, and frees it.
 * Waits up to half a second to leave the queues of locks whose acquisition was abandoned, and to
 * cancel request IDs. Do not call it from a completion or while other threads use the client: it
 * aborts if it detects that. Streams may be closed later. */
void strongroom_close(struct strongroom *client);
/* Sets the password for future logins. Without this call, a rejected password is retried only after
 * 30 seconds, with a backoff of up to eight minutes. INVALID: longer than 1,023 bytes. */
enum strongroom_code strongroom_set_password(struct strongroom *client, const char *password);

/* With config->own_loop: returns a descriptor that is readable while strongroom_dispatch has work,
 * including timers. Poll it level-triggered; do not read or close it. It never changes. */
int strongroom_fd(const struct strongroom *client);
/* With config->own_loop: sends, receives, and runs ready completions. Never blocks. */
void strongroom_dispatch(struct strongroom *client);

/* ---- Keys. PREFIX, FROM_KEY, or options->end extends @key to a range. ---- */

/* Reads a key or range, linearizably unless STALE.
 * - Options: a range, revision, limit (in records), fence, KEYS_ONLY, COUNT_ONLY, DESCENDING.
 * - Result: records, count, more, revision.
 * - Errors: NOT_FOUND (single key only), COMPACTED. */
enum strongroom_code strongroom_get(struct strongroom *client, struct strongroom_bytes key,
                                    const struct strongroom_options *options,
                                    const struct strongroom_result **ret);
/* Writes @value, which by default must be smaller than 1.5 MiB. For more, see "Blobs".
 * - Options: lease, fence, repeat, PREVIOUS.
 * - Result: revision; records with PREVIOUS.
 * - Errors: NOT_FOUND if the lease does not exist. */
enum strongroom_code strongroom_put(struct strongroom *client, struct strongroom_bytes key,
                                    struct strongroom_bytes value,
                                    const struct strongroom_options *options,
                                    const struct strongroom_result **ret);
/* Like strongroom_put, for a version that is imported with its @origin. That needs the role
 * import-history and feature level 2. With a NULL @origin, it is an ordinary put.
 * - Errors: also the reasons ORIGIN_INVALID, if its time is in the future, and ORIGIN_OUTDATED,
 *   unless its time is later than the last write of @key. */
enum strongroom_code strongroom_put_with_origin(struct strongroom *client,
                                                struct strongroom_bytes key,
                                                struct strongroom_bytes value,
                                                const struct strongroom_origin *origin,
                                                const struct strongroom_options *options,
                                                const struct strongroom_result **ret);
/* Deletes a key or range. An empty @key is INVALID, also as a prefix. To delete every record, pass
 * the lowest key, which is one zero byte, with FROM_KEY.
 * - Options: a range, fence, repeat, PREVIOUS.
 * - Result: count (may be 0), revision; records with PREVIOUS. */
enum strongroom_code strongroom_delete(struct strongroom *client, struct strongroom_bytes key,
                                       const struct strongroom_options *options,
                                       const struct strongroom_result **ret);

/* ---- History. Each revision has a commit time, which never decreases. History is retained for 30
 * days by default. etcd does not support these calls: they fail with REJECTED. ---- */

/* Finds the revision that was current at @time_ms (since 1970 UTC). Pass it as options->revision to
 * read records as they were then. For a future time, it is the current revision.
 * - Result: revision.
 * - Errors: COMPACTED, with the oldest available time in the message. */
enum strongroom_code strongroom_revision_at(struct strongroom *client, uint64_t time_ms,
                                            const struct strongroom_options *options,
                                            const struct strongroom_result **ret);
/* Reads one page of the retained changes of @key within @bounds (NULL: all), newest first. With a
 * range, it does so for each key in order, including deleted ones. Pass an empty @page_token at
 * first, and then that of the previous result while `more` is set. A page may be shorter than the
 * limit, or even empty.
 * - Options: a range, limit (default 100), KEYS_ONLY, OLDEST_FIRST.
 * - Result: changes, more, page_token, revision; in `number`, the revision up to which older
 *   changes have been compacted, or 0.
 * - Errors: COMPACTED, if that happened to the revision of the first page or, with OLDEST_FIRST, to
 *   the next change; INVALID if a lower bound exceeds its upper bound, or if @page_token is from
 *   other bounds or the other order. */
enum strongroom_code strongroom_history(struct strongroom *client, struct strongroom_bytes key,
                                        const struct strongroom_bounds *bounds,
                                        struct strongroom_bytes page_token,
                                        const struct strongroom_options *options,
                                        const struct strongroom_result **ret);
/* Reads one page of the change feed (docs/change-feed.md), and does not wait for changes. @keys is
 * a prefix or, if it has a star, a key pattern in which each star is one segment. You need the
 * permission to read all keys with the prefix before the first star.
 *
 * With an empty @position, the feed starts with a PUT for each current record, or else after
 * options->revision if that is set. Then pass the position of the previous page, and the same
 * @keys. Any page may be empty. If `more` is not set, the feed has reached the current revision.
 * - Options: revision, limit (default: as many changes as fit in about 1 MiB).
 * - Result: feed, more, revision.
 * - Errors: COMPACTED if the changes since the position are no longer retained, and REPLACED after
 *   a takeover. After both, discard your copy and start again; after REPLACED, with a new client.
 *   INVALID if the pattern is, or if @position is corrupt or belongs to other keys. */
enum strongroom_code strongroom_changes(struct strongroom *client, struct strongroom_bytes keys,
                                        struct strongroom_bytes position,
                                        const struct strongroom_options *options,
                                        const struct strongroom_result **ret);

/* ---- Transactions. A builder is not thread-safe, and copies its arguments. strongroom_commit
 * reports invalid arguments and allocation failures, so all these functions accept a NULL @txn.
 * ---- */

/* Creates an empty transaction. Returns NULL if out of memory. */
struct strongroom_txn *strongroom_txn_new(void);
/* Empties @txn for reuse. */
void strongroom_txn_reset(struct strongroom_txn *txn);
/* Frees @txn. This is safe while its commit is in flight. */
void strongroom_txn_free(struct strongroom_txn *txn);
/* Adds the condition "@field of @key is @relation @number". */
void strongroom_txn_if(struct strongroom_txn *txn, enum strongroom_field field,
                       struct strongroom_bytes key, enum strongroom_relation relation,
                       int64_t number);
/* Adds the condition "@key exists, and its value is @relation @value". */
void strongroom_txn_if_value(struct strongroom_txn *txn, struct strongroom_bytes key,
                             enum strongroom_relation relation, struct strongroom_bytes value);
/* Add an operation that runs if all conditions hold. The options are those of the call with the
 * same name, except that fence and repeat belong to the commit. */
void strongroom_txn_get(struct strongroom_txn *txn, struct strongroom_bytes key,
                        const struct strongroom_options *options);
void strongroom_txn_put(struct strongroom_txn *txn, struct strongroom_bytes key,
                        struct strongroom_bytes value, const struct strongroom_options *options);
void strongroom_txn_put_with_origin(struct strongroom_txn *txn, struct strongroom_bytes key,
                                    struct strongroom_bytes value,
                                    const struct strongroom_origin *origin,
                                    const struct strongroom_options *options);
void strongroom_txn_delete(struct strongroom_txn *txn, struct strongroom_bytes key,
                           const struct strongroom_options *options);
/* Makes subsequently added operations run if a condition does not hold. */
void strongroom_txn_else(struct strongroom_txn *txn);
/* Runs @txn atomically. Returns OK for either branch.
 * - Options: fence (counts as one operation), repeat.
 * - Result: succeeded, revision, and a response for each operation that ran.
 * - INVALID: it has more conditions, or more operations in a branch, than the cluster's
 *   client.max_txn_ops (128 by default, and 4,096 after `strongroom cluster init`). */
enum strongroom_code strongroom_commit(struct strongroom *client, const struct strongroom_txn *txn,
                                       const struct strongroom_options *options,
                                       const struct strongroom_result **ret);

/* ---- Streams. *ret_stream is set, possibly to NULL, before the call starts; close it whatever the
 * outcome. An unread stream buffers at most one message plus 1 MiB, and then the server waits. A
 * client has at most 2,048 streams; each waiting lock counts as one. ---- */

/* Starts reading a range of any size, in key order and at a single revision.
 * - Options: a range, revision, KEYS_ONLY, STALE, DESCENDING; limit is the most records in a
 *   batch (0 is fastest). A batch also ends after 1 MiB, except with etcd. With DESCENDING, the
 *   server scans all remaining keys for each batch.
 * - Result: count, and the revision being read.
 * - Errors: COMPACTED. */
enum strongroom_code strongroom_range(struct strongroom *client, struct strongroom_bytes key,
                                      struct strongroom_stream **ret_stream,
                                      const struct strongroom_options *options,
                                      const struct strongroom_result **ret);
/* Starts a watch. The stream delivers each change once and in order, even if nodes fail.
 * - Options: a range, PREVIOUS; revision is the first one to deliver.
 * - Result: the revision after which events start. */
enum strongroom_code strongroom_watch(struct strongroom *client, struct strongroom_bytes key,
                                      struct strongroom_stream **ret_stream,
                                      const struct strongroom_options *options,
                                      const struct strongroom_result **ret);
/* Waits for the next batch from @stream. Only one call may wait at a time. TIMEOUT and NO_MEMORY
 * lose nothing: call again. A range or watch whose backlog is not read for a second frees its
 * memory on the node, and later continues with a new request.
 * - Result for a range: one or more records, more, revision. END after the last batch.
 * - Result for a watch: one or more events, in complete revisions up to `revision`.
 * - Errors: COMPACTED if the stream fell behind the retained history, which for a watch starts at
 *   `revision`. Read the keys again. */
enum strongroom_code strongroom_next(struct strongroom_stream *stream,
                                     const struct strongroom_options *options,
                                     const struct strongroom_result **ret);
/* Makes the call waiting on @stream, and all later ones, fail with CANCELLED. */
void strongroom_stream_cancel(struct strongroom_stream *stream);
/* Cancels and frees @stream (may be NULL). It must not be used afterward. */
void strongroom_stream_close(struct strongroom_stream *stream);

/* ---- Leases. When a lease expires or is revoked, its keys are deleted. A client keeps up to
 * 16,384 leases alive, renewing each after a third of its TTL. ---- */

/* Grants a lease and keeps it alive unless NO_RENEWAL. A failed call may leave an empty lease,
 * which expires. Result: lease, and ttl_seconds as granted. */
enum strongroom_code strongroom_lease_grant(struct strongroom *client, int64_t ttl_seconds,
                                            const struct strongroom_options *options,
                                            const struct strongroom_result **ret);
/* Renews @lease now and keeps it alive unless NO_RENEWAL. Result: lease, ttl_seconds. Errors:
 * NOT_FOUND. */
enum strongroom_code strongroom_lease_renew(struct strongroom *client, int64_t lease,
                                            const struct strongroom_options *options,
                                            const struct strongroom_result **ret);
/* Revokes @lease. Renewal stops whatever the outcome. Options: repeat. Errors: NOT_FOUND. */
enum strongroom_code strongroom_lease_revoke(struct strongroom *client, int64_t lease,
                                             const struct strongroom_options *options,
                                             const struct strongroom_result **ret);
/* Queries the cluster for the state of @lease.
 * - Result: the remaining ttl_seconds, the granted TTL in `number`, and, unless COUNT_ONLY, its
 *   keys as records without values.
 * - Errors: NOT_FOUND. */
enum strongroom_code strongroom_lease_info(struct strongroom *client, int64_t lease,
                                           const struct strongroom_options *options,
                                           const struct strongroom_result **ret);
/* Waits until this client stops keeping @lease alive, because it was revoked or could not be
 * renewed in time, and then returns EXPIRED. Never returns OK. */
enum strongroom_code strongroom_lease_wait(struct strongroom *client, int64_t lease,
                                           const struct strongroom_options *options,
                                           const struct strongroom_result **ret);
/* Returns the milliseconds for which @lease is guaranteed not to expire, based on its last renewal
 * and the local clock, or 0 if this client does not keep it alive. Sends no request. */
int64_t strongroom_lease_left_ms(struct strongroom *client, int64_t lease);

/* ---- Locks and elections. They use the keys under "@name/" like etcd's clients, and interoperate
 * with them. Names must not nest. A holder can be paused for longer than its lease, so pass
 * options->fence with its writes, and lock->token to other systems. ---- */

/* Waits for the lock @name in FIFO order. The lock gets its own lease of @ttl_seconds.
 * - Result: lock.
 * - UNAVAILABLE (with TRY) or TIMEOUT: count is 1 if another client holds the lock, and 0 if the
 *   cluster did not respond.
 * - EXPIRED: the lease expired while waiting, for example during an outage.
 * - INVALID: a record without a lease exists under "@name/". */
enum strongroom_code strongroom_acquire(struct strongroom *client, struct strongroom_bytes name,
                                        int64_t ttl_seconds,
                                        const struct strongroom_options *options,
                                        const struct strongroom_result **ret);
/* Releases a lock or resigns leadership. If this fails, the lock expires. NOT_FOUND: it had already
 * expired or been released. It ignores options->fence, because it cannot affect a later holder. */
enum strongroom_code strongroom_release(struct strongroom *client,
                                        const struct strongroom_lock *lock,
                                        const struct strongroom_options *options,
                                        const struct strongroom_result **ret);
/* Like strongroom_acquire, but publishes @value, such as an address, while the caller leads. */
enum strongroom_code strongroom_campaign(struct strongroom *client, struct strongroom_bytes name,
                                         struct strongroom_bytes value, int64_t ttl_seconds,
                                         const struct strongroom_options *options,
                                         const struct strongroom_result **ret);
/* Replaces the published value. Options: repeat. Result: revision. EXPIRED: leadership was lost. */
enum strongroom_code strongroom_proclaim(struct strongroom *client,
                                         const struct strongroom_lock *lock,
                                         struct strongroom_bytes value,
                                         const struct strongroom_options *options,
                                         const struct strongroom_result **ret);
/* Reads the current leader of @name. Result: one record, whose create_revision is the fencing
 * token. NOT_FOUND: there is no leader. */
enum strongroom_code strongroom_leader(struct strongroom *client, struct strongroom_bytes name,
                                       const struct strongroom_options *options,
                                       const struct strongroom_result **ret);
/* Like strongroom_leader, but waits for a leader whose record's mod_revision differs from @seen.
 * Pass 0 at first. */
enum strongroom_code strongroom_observe(struct strongroom *client, struct strongroom_bytes name,
                                        int64_t seen, const struct strongroom_options *options,
                                        const struct strongroom_result **ret);

/* ---- Records. The first three functions read and then write, and retry on conflict. Options:
 * fence, repeat. Here a repeat only resolves the outcome: it returns the original response, or
 * TIMEOUT if the original call had no effect. In that case, make a new call. ---- */

/* Replaces the value of @key with the one that @modify computes; the record keeps its lease.
 * @modify may run several times, on this thread or where completions run.
 * - Result: revision; succeeded, unless @modify returned false. */
enum strongroom_code strongroom_update(struct strongroom *client, struct strongroom_bytes key,
                                       strongroom_modify *modify, void *arg,
                                       const struct strongroom_options *options,
                                       const struct strongroom_result **ret);
/* Adds @amount to the decimal number in @key, which starts at 0.
 * - Result: the new number, revision.
 * - INVALID: the value is not a number, or the sum overflows 64 bits. */
enum strongroom_code strongroom_counter_add(struct strongroom *client, struct strongroom_bytes key,
                                            int64_t amount,
                                            const struct strongroom_options *options,
                                            const struct strongroom_result **ret);
/* Appends @entry to the journal @name under the key "@name/00000000000000000001" and so on, without
 * gaps. Read or watch it with the prefix "@name/". The key @name counts the entries; do not modify
 * it.
 * - Result: number, revision.
 * - INVALID: the entry already exists, because the counter key was deleted. */
enum strongroom_code strongroom_journal_append(struct strongroom *client,
                                               struct strongroom_bytes name,
                                               struct strongroom_bytes entry,
                                               const struct strongroom_options *options,
                                               const struct strongroom_result **ret);

/* ---- Blobs: values of up to 32 GiB, which are transferred in chunks of 1 MiB
 * (docs/blobs.md). Delete one like any record. *ret_blob is set like *ret_stream. A blob buffers
 * about 6 MiB at most. Only one call may use it at a time. ---- */

/* Whether @value, as a get, a watch, or the history returns it, is the descriptor of a blob. */
bool strongroom_value_is_blob(struct strongroom_bytes value);
/* Starts an upload to @key, which changes only at the commit. @upload is copied, and may be NULL.
 * - Errors: INVALID for a malformed media type; REJECTED if the size cannot fit. */
enum strongroom_code strongroom_blob_create(struct strongroom *client, struct strongroom_bytes key,
                                            const struct strongroom_upload *upload,
                                            struct strongroom_blob **ret_blob,
                                            const struct strongroom_options *options,
                                            const struct strongroom_result **ret);
/* Appends @data, of any size. It waits only while four chunks are in flight, so a later call may
 * report its failure. After any error, the upload has failed: close it.
 * - Errors: EXPIRED; INVALID if the data does not have the declared size. */
enum strongroom_code strongroom_blob_write(struct strongroom_blob *blob,
                                           struct strongroom_bytes data,
                                           const struct strongroom_options *options,
                                           const struct strongroom_result **ret);
/* Waits for all chunks, and then replaces the key's value with the blob atomically.
 * - Options: fence, repeat (on the same @blob).
 * - Result: revision.
 * - Errors: as for strongroom_blob_write. */
enum strongroom_code strongroom_blob_commit(struct strongroom_blob *blob,
                                            const struct strongroom_options *options,
                                            const struct strongroom_result **ret);
/* Waits for all chunks, but publishes nothing. Result: data, a secret that identifies the upload.
 */
enum strongroom_code strongroom_blob_finish(struct strongroom_blob *blob,
                                            const struct strongroom_options *options,
                                            const struct strongroom_result **ret);
/* Add a put of a finished @upload to its @key, or of the blob that @source had before the
 * transaction. A move also deletes @source, and needs space for two more operations in the
 * transaction. Options: lease, PREVIOUS. The commit fails with EXPIRED or NOT_FOUND if the upload
 * or the source is gone. */
void strongroom_txn_publish_blob(struct strongroom_txn *txn, struct strongroom_bytes key,
                                 struct strongroom_bytes upload,
                                 const struct strongroom_options *options);
void strongroom_txn_copy_blob(struct strongroom_txn *txn, struct strongroom_bytes source,
                              struct strongroom_bytes key,
                              const struct strongroom_options *options);
void strongroom_txn_move_blob(struct strongroom_txn *txn, struct strongroom_bytes source,
                              struct strongroom_bytes key,
                              const struct strongroom_options *options);
/* Opens the blob at @key for reading. Later changes to the key do not affect the reader.
 * - Options: revision, STALE.
 * - Result: blob, revision.
 * - Errors: NOT_FOUND, COMPACTED; INVALID if the record is not a blob. */
enum strongroom_code strongroom_blob_open(struct strongroom *client, struct strongroom_bytes key,
                                          struct strongroom_blob **ret_blob,
                                          const struct strongroom_options *options,
                                          const struct strongroom_result **ret);
/* Reads up to @size bytes at @offset. Like pread, it may return fewer: it stops at the end
 * of a chunk. After an error, you may call it again.
 * - Options: STALE.
 * - Result: data, which is empty only if @size is 0 or @offset is at or beyond the end.
 * - Errors: CORRUPT; NOT_FOUND if its subject has been erased; COMPACTED if the blob has been
 *   replaced or deleted, and the history compacted. */
enum strongroom_code strongroom_blob_read(struct strongroom_blob *blob, int64_t offset, size_t size,
                                          const struct strongroom_options *options,
                                          const struct strongroom_result **ret);
/* Frees @blob (may be NULL), and aborts an upload that is not finished. Does not block. A call
 * that waits for its chunks fails with CANCELLED. It may be called after strongroom_close. */
void strongroom_blob_close(struct strongroom_blob *blob);

/* ---- Subject access requests ---- */

/* Reads one page of what the cluster stores about @subject, such as "person/4711/": every retained
 * version, the data of blobs, and with @with_accesses the entries of the audit log. Pass an empty
 * @page_token at first, and then that of the previous result while `more` is set.
 * - Result: data, more, page_token. The data is whole lines of JSON (docs/command.md), and may be
 *   empty. The last line is a summary: check its members `unreadable` and `audit`.
 * - Errors: DENIED without read permission for the subject or, with @with_accesses, for the audit
 *   log; REJECTED if the subject is hidden; COMPACTED. After an error, discard the earlier pages,
 *   unless a retry with the same token succeeds. */
enum strongroom_code strongroom_export_subject(struct strongroom *client,
                                               struct strongroom_bytes subject, bool with_accesses,
                                               struct strongroom_bytes page_token,
                                               const struct strongroom_options *options,
                                               const struct strongroom_result **ret);

/* ---- Indexes, which `strongroom index create` defines. The cluster updates them with every write.
 * A write that violates a unique index fails with DUPLICATE. ---- */

/* Reads one page of the matching records that the caller may read, in the order of their indexed
 * values. Each page is linearizable, and may be shorter than the limit, or even empty. While `more`
 * is set, call it again with the result's page_token, which outside a subject shows a value.
 * - Options: limit (default 100, at most 1,000), DESCENDING, KEYS_ONLY.
 * - Result: records, more, page_token, revision.
 * - Errors: NOT_FOUND if the index does not exist; REJECTED until it is built; INVALID if the
 *   query does not fit its fields. */
enum strongroom_code strongroom_find(struct strongroom *client,
                                     const struct strongroom_query *query,
                                     const struct strongroom_options *options,
                                     const struct strongroom_result **ret);

/* ---- Erasure (docs/operations/erasure.md). A subject is a prefix such as "person/4711/" that
 * matches a configured pattern. The audit log stores @reason, so it must not identify the person.
 * The caller needs the permission `erase` for the subject, or must be an administrator. etcd does
 * not support these calls: they fail with REJECTED. ---- */

/* Hides @subject at once. After the cluster's grace period, its records are deleted and its key is
 * destroyed. A second request changes nothing. If the erasure needs an approval, the request is
 * only recorded, and the call fails with the reason ERASURE_PENDING.
 * - Options: repeat.
 * - Result: erasure (HIDDEN, or DESTROYING if there is no grace period), revision. */
enum strongroom_code strongroom_erase(struct strongroom *client, struct strongroom_bytes subject,
                                      const char *reason, const struct strongroom_options *options,
                                      const struct strongroom_result **ret);
/* Makes a hidden subject visible again. It fails if the subject is not hidden.
 * - Options: repeat.
 * - Result: erasure (NONE), revision. */
enum strongroom_code strongroom_erase_cancel(struct strongroom *client,
                                             struct strongroom_bytes subject, const char *reason,
                                             const struct strongroom_options *options,
                                             const struct strongroom_result **ret);
/* Queries the last erasure of @subject. Result: erasure (only state, due_ms, and is_held),
 * revision. */
enum strongroom_code strongroom_erase_query(struct strongroom *client,
                                            struct strongroom_bytes subject,
                                            const struct strongroom_options *options,
                                            const struct strongroom_result **ret);

/* Places the legal hold of the case @case_name on @subject, which blocks its erasure, suspends a
 * pending one, and retains its history. For administrators and privacy officers.
 * STRONGROOM_REJECTED: the subject has no records.
 * - Options: repeat.
 * - Result: revision. */
enum strongroom_code strongroom_hold(struct strongroom *client, struct strongroom_bytes subject,
                                     const char *case_name, const char *reason,
                                     const struct strongroom_options *options,
                                     const struct strongroom_result **ret);
/* Requests the release of the hold, which waits for a second administrator.
 * STRONGROOM_REJECTED: the case has no hold on @subject.
 * - Options: repeat.
 * - Result: number (the ID of the pending action; 0: the hold is released), revision. */
enum strongroom_code strongroom_hold_release(struct strongroom *client,
                                             struct strongroom_bytes subject, const char *case_name,
                                             const char *reason,
                                             const struct strongroom_options *options,
                                             const struct strongroom_result **ret);

/* ---- Retain-until dates (docs/operations/retention.md). A subject that has one is due for erasure
 * after that day in UTC, whatever its retention period. The caller needs the permission to read all
 * keys of the subject, and for a change also to write them, or must be an administrator or a
 * privacy officer. STRONGROOM_REJECTED: the subject has no records, or is hidden. ---- */

/* Sets the date of @subject to @retain_until, such as "2051-03-14", or removes it with NULL. A
 * change that shortens the retention waits for a confirmation. Any other
 * applies at once, and cancels a waiting one. The audit log stores @reason, but not the date.
 * STRONGROOM_INVALID: the date is malformed, before 1970, or more than 150 years ahead.
 * - Options: repeat.
 * - Result: number (the ID of the pending action; 0: the change is in effect), revision. */
enum strongroom_code strongroom_retention_set(struct strongroom *client,
                                              struct strongroom_bytes subject,
                                              const char *retain_until, const char *reason,
                                              const struct strongroom_options *options,
                                              const struct strongroom_result **ret);
/* Reads the date of @subject.
 * - Result: retain_until, number (the ID of a pending action that would shorten the retention, or
 *   0), revision. */
enum strongroom_code strongroom_retention_get(struct strongroom *client,
                                              struct strongroom_bytes subject,
                                              const struct strongroom_options *options,
                                              const struct strongroom_result **ret);

/* ---- The cluster ---- */

/* Lists the members as one node sees them. Does not require quorum. Result: members. */
enum strongroom_code strongroom_get_members(struct strongroom *client,
                                            const struct strongroom_options *options,
                                            const struct strongroom_result **ret);
/* Queries the node that serves this client's reads. Does not require quorum. Result: status,
 * revision. */
enum strongroom_code strongroom_get_status(struct strongroom *client,
                                           const struct strongroom_options *options,
                                           const struct strongroom_result **ret);
/* Calls any other @method, such as "/etcdserverpb.Auth/UserAdd", with a packed protobuf @request.
 * With REPEATABLE, it is treated as a read. Otherwise it is a write without a request ID, and is
 * resent only if it had no effect. With FAIL_FAST, a node's rejection is also final. With STALE,
 * a standby may serve it. Result: packed. */
enum strongroom_code strongroom_call(struct strongroom *client, const char *method,
                                     struct strongroom_bytes request,
                                     const struct strongroom_options *options,
                                     const struct strongroom_result **ret);
/* Like strongroom_call, for a read-only method with a streamed response. Does not wait for the
 * server: strongroom_next returns `packed`, END, or the server's error. A broken stream fails with
 * UNAVAILABLE. */
enum strongroom_code strongroom_call_stream(struct strongroom *client, const char *method,
                                            struct strongroom_bytes request,
                                            struct strongroom_stream **ret_stream,
                                            const struct strongroom_options *options,
                                            const struct strongroom_result **ret);

#ifdef __cplusplus
}
#endif

#endif
