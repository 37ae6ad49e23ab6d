/* SPDX-License-Identifier: Apache-2.0
 *
 * libstrongroom: the C client of Strongroom, and of any other server of etcd's v3 API.
 * Build with `cc app.c $(pkg-config --cflags --libs strongroom)`.
 *
 * Calls. A function that ends in (options, ret) is a call. It copies its arguments.
 *   - Without options->done it waits, and returns the code. If @ret is not NULL, it always gets a
 *     result, which you give to strongroom_result_free.
 *   - With options->done it does not wait. OK: *ret is NULL, and `done` will run exactly once, from
 *     strongroom_dispatch. Any other code: `done` will not run, and *ret says why.
 * A call tries again, at any node, until its deadline. It ends about 10 ms after that, or later
 * while a stream unpacks many megabytes. Calls that are under way together take effect in any
 * order. Besides the codes that it names, any call may end with TIMEOUT, UNAVAILABLE, INVALID,
 * UNAUTHENTICATED, DENIED, REFUSED, LIMIT, NO_MEMORY, CANCELLED, PROTOCOL or REPLACED, and any
 * write with OUTCOME_UNKNOWN or RESPONSE_LOST. A put below a subject that is being erased ends with
 * REFUSED and has no effect.
 *
 * Threads. Any thread may call any function at any time, also from a completion, unless the
 * function says otherwise. Completions of a client run one at a time. Keep them short: leases are
 * not renewed while one runs, unless some thread waits in a call. The library has no global state
 * and touches no signal. A child of fork must open its own client.
 *
 * Exactly once. Every write carries a request id, which the cluster remembers with the answer
 * (Raft thesis, section 6.3). So it takes effect once, however often the library sends it. If the
 * deadline comes first, the call ends with OUTCOME_UNKNOWN. Then make the same call again, with
 * options->repeat pointing to a copy of result->request_id. You get the first answer, or else the
 * write takes effect now (but see "Records"). A different write under that id is INVALID. If that
 * call cannot begin (LIMIT, NO_MEMORY, CANCELLED), you know no more than before. It works for nine
 * minutes. Later, the call ends with OUTCOME_UNKNOWN at once and its request_id is all zero: only
 * reading the record can tell. An etcd knows no request ids. There, a write that may have arrived
 * is not sent again, and ends in that last way. One gap remains: a node that is frozen for more
 * than ten minutes with an attempt in its hands may apply it again when it wakes.
 *
 * Replacement. A restore, a recovery, or a new bootstrap makes a cluster with another ID, which may
 * lack writes that the old one acknowledged. When for three seconds an endpoint belongs to another
 * cluster and no node of the client's own has a leader, all calls, streams, and caches end with
 * REPLACED (a write that may have arrived, with OUTCOME_UNKNOWN), and leases and locks are no
 * longer renewed. During these seconds calls wait, even with STALE. New calls end with REPLACED
 * too, unless the old cluster returns. With config->on_replaced, new calls go to the new cluster
 * instead, if it is at one of config->endpoints. Open streams and caches again, and acquire locks
 * again.
 */
#ifndef STRONGROOM_H
#define STRONGROOM_H

#include "strongroom_types.h"

/* Semantic: a program runs with each later library of the same major version. */
#define STRONGROOM_VERSION_MAJOR 0
#define STRONGROOM_VERSION_MINOR 1
#define STRONGROOM_VERSION_PATCH 0

#ifdef __cplusplus
extern "C" {
#endif

/* "0.1.0": the version of the library that runs. */
const char *strongroom_version(void);
/* "TIMEOUT" for STRONGROOM_TIMEOUT. Never NULL. */
const char *strongroom_code_name(enum strongroom_code code);
/* The bytes of @text, without its zero. They are not copied. */
struct strongroom_bytes strongroom_text(const char *text);
/* Free a result that came through @ret. It may outlive its client. NULL is fine. */
void strongroom_result_free(const struct strongroom_result *result);

/* ---- The client ---- */

/* Make a client, which connects in the background. This reads the PEM files, and does not wait for
 * the network. @config NULL: all is from the environment. @ret is as in a call. The client stays
 * with the cluster that answers first: see "Replacement".
 * INVALID, NO_MEMORY: *ret_client is NULL. */
enum strongroom_code strongroom_open(const struct strongroom_config *config,
                                     struct strongroom **ret_client,
                                     const struct strongroom_result **ret);
/* End all calls, also those that other threads wait in, and refuse new ones: CANCELLED, or
 * OUTCOME_UNKNOWN. Leases and locks are left to expire. */
void strongroom_shutdown(struct strongroom *client);
/* Shut down, run the last completions on this thread, and free the client. It waits up to half a
 * second to leave the queues of locks that were given up. Not from a completion, and only when
 * your other threads no longer use it. Streams and caches may be closed later. NULL is fine. */
void strongroom_close(struct strongroom *client);
/* Use @password for the logins from now on. Without this, a refused one is tried again only after
 * half a minute, and then after up to eight. INVALID: it has more than 1,023 bytes. */
enum strongroom_code strongroom_set_password(struct strongroom *client, const char *password);

/* With config->own_loop: a descriptor that is readable while strongroom_dispatch has work, timers
 * included. Poll it level-triggered; do not read or close it. It never changes. */
int strongroom_fd(const struct strongroom *client);
/* With config->own_loop: send, receive, and run the completions that are due. It never waits. */
void strongroom_dispatch(struct strongroom *client);

/* ---- Keys. PREFIX, FROM_KEY or options->end make a range of @key. ---- */

/* Read, linearizably unless STALE.
 * Options: a range, revision, limit (in records), fence, KEYS_ONLY, COUNT_ONLY, DESCENDING.
 * Result: records, count, more, revision. NOT_FOUND, for a single key only. COMPACTED. */
enum strongroom_code strongroom_get(struct strongroom *client, struct strongroom_bytes key,
                                    const struct strongroom_options *options,
                                    const struct strongroom_result **ret);
/* Write @value, by default below 1.5 MiB. Options: lease, fence, repeat, PREVIOUS.
 * Result: revision; records with PREVIOUS. NOT_FOUND: the lease. */
enum strongroom_code strongroom_put(struct strongroom *client, struct strongroom_bytes key,
                                    struct strongroom_bytes value,
                                    const struct strongroom_options *options,
                                    const struct strongroom_result **ret);
/* Delete. Options: a range, fence, repeat, PREVIOUS.
 * Result: count, which may be 0; revision; records with PREVIOUS. */
enum strongroom_code strongroom_delete(struct strongroom *client, struct strongroom_bytes key,
                                       const struct strongroom_options *options,
                                       const struct strongroom_result **ret);

/* ---- Transactions. One thread at a time builds one. It copies what it is given. A mistake or a
 * lack of memory is told by strongroom_commit, so all these functions take a NULL @txn. ---- */

/* An empty transaction, for up to 128 conditions and 128 operations a branch. NULL: no memory. */
struct strongroom_txn *strongroom_txn_new(void);
/* Make it empty again. */
void strongroom_txn_reset(struct strongroom_txn *txn);
/* Free it. A commit that is under way does not need it. */
void strongroom_txn_free(struct strongroom_txn *txn);
/* Add the condition "@field of @key is @relation @number". */
void strongroom_txn_if(struct strongroom_txn *txn, enum strongroom_field field,
                       struct strongroom_bytes key, enum strongroom_relation relation,
                       int64_t number);
/* Add the condition "@key exists, and its value is @relation @value". */
void strongroom_txn_if_value(struct strongroom_txn *txn, struct strongroom_bytes key,
                             enum strongroom_relation relation, struct strongroom_bytes value);
/* Add an operation, with the options of the call of that name; fence and repeat are for the commit.
 * It runs if all conditions hold. */
void strongroom_txn_get(struct strongroom_txn *txn, struct strongroom_bytes key,
                        const struct strongroom_options *options);
void strongroom_txn_put(struct strongroom_txn *txn, struct strongroom_bytes key,
                        struct strongroom_bytes value, const struct strongroom_options *options);
void strongroom_txn_delete(struct strongroom_txn *txn, struct strongroom_bytes key,
                           const struct strongroom_options *options);
/* The operations that are added from now on run if a condition does not hold. */
void strongroom_txn_else(struct strongroom_txn *txn);
/* Run @txn as one step. Options: fence (it counts as one of the 128), repeat.
 * Result: succeeded, revision, a response for each operation that ran. OK for either branch. */
enum strongroom_code strongroom_commit(struct strongroom *client, const struct strongroom_txn *txn,
                                       const struct strongroom_options *options,
                                       const struct strongroom_result **ret);

/* ---- Streams. *ret_stream is set before the call begins, maybe to NULL: close it however the call
 * ends. A stream that you do not read holds one message and 1 MiB at most, and the server waits.
 * A client has at most 2,048; a cache and a lock that waits count as one each. ---- */

/* Begin to read a range of any size, in the order of its keys, all of one revision.
 * Options: a range, revision, KEYS_ONLY, STALE; limit is the size of a page, and 0 is fastest.
 * Result: count, and the revision that is read. COMPACTED. */
enum strongroom_code strongroom_range(struct strongroom *client, struct strongroom_bytes key,
                                      struct strongroom_stream **ret_stream,
                                      const struct strongroom_options *options,
                                      const struct strongroom_result **ret);
/* Begin to watch. The stream has each change once and in order, whichever nodes fail.
 * Options: a range, PREVIOUS; revision is the first to tell of.
 * Result: the revision after which the events begin. */
enum strongroom_code strongroom_watch(struct strongroom *client, struct strongroom_bytes key,
                                      struct strongroom_stream **ret_stream,
                                      const struct strongroom_options *options,
                                      const struct strongroom_result **ret);
/* Wait for the next part of @stream; one call at a time. After TIMEOUT or NO_MEMORY nothing is
 * lost: call again. Of a range: at least one of records, more, revision; END after the last. Of a
 * watch: at least one of events, whole revisions only, up to `revision`. COMPACTED: the stream has
 * fallen behind the history, which for a watch begins at `revision`: read the keys anew. */
enum strongroom_code strongroom_next(struct strongroom_stream *stream,
                                     const struct strongroom_options *options,
                                     const struct strongroom_result **ret);
/* Make the call that waits for @stream, and all later ones, end with CANCELLED. */
void strongroom_stream_cancel(struct strongroom_stream *stream);
/* Cancel and free it. Nobody may pass it to a function from now on. NULL is fine. */
void strongroom_stream_close(struct strongroom_stream *stream);

/* ---- Leases. When one ends, the keys that were put with it are deleted. A client keeps up to
 * 16,384 alive, and renews each after a third of its time. ---- */

/* Make a lease, and keep it alive unless NO_RENEWAL. Result: lease, ttl_seconds as granted.
 * A call that fails may leave an empty lease, which expires. */
enum strongroom_code strongroom_lease_grant(struct strongroom *client, int64_t ttl_seconds,
                                            const struct strongroom_options *options,
                                            const struct strongroom_result **ret);
/* Renew @lease now, and keep it alive unless NO_RENEWAL. Result: lease, ttl_seconds. NOT_FOUND. */
enum strongroom_code strongroom_lease_renew(struct strongroom *client, int64_t lease,
                                            const struct strongroom_options *options,
                                            const struct strongroom_result **ret);
/* End @lease now. It is no longer kept alive, whatever the code. Options: repeat. NOT_FOUND. */
enum strongroom_code strongroom_lease_revoke(struct strongroom *client, int64_t lease,
                                             const struct strongroom_options *options,
                                             const struct strongroom_result **ret);
/* Ask the cluster. Result: the ttl_seconds that are left, `number` as granted, and records that
 * have only its keys, unless COUNT_ONLY. NOT_FOUND. */
enum strongroom_code strongroom_lease_info(struct strongroom *client, int64_t lease,
                                           const struct strongroom_options *options,
                                           const struct strongroom_result **ret);
/* Wait until this client no longer keeps @lease alive: it was revoked, or could not be renewed in
 * time. That is EXPIRED; the call never ends with OK. */
enum strongroom_code strongroom_lease_wait(struct strongroom *client, int64_t lease,
                                           const struct strongroom_options *options,
                                           const struct strongroom_result **ret);
/* For how many milliseconds @lease cannot expire, by its last renewal and this machine's clock.
 * 0: this client does not keep it alive. It asks nobody. */
int64_t strongroom_lease_left_ms(struct strongroom *client, int64_t lease);

/* ---- Locks and elections. They use the keys below "@name/", as etcd's own clients do, so both
 * exclude each other. No name may lie below another. A holder can be paused for longer than its
 * lease lives: so pass options->fence with its writes, and lock->token to other systems. ---- */

/* Wait for the lock @name, first come, first served. It gets a lease of its own, of @ttl_seconds.
 * Result: lock. UNAVAILABLE with TRY, or TIMEOUT: count is 1 if another client holds the lock, and
 * 0 if the cluster did not respond. EXPIRED: the lease expired meanwhile, as in an outage.
 * INVALID: there is a record without a lease below "@name/". */
enum strongroom_code strongroom_acquire(struct strongroom *client, struct strongroom_bytes name,
                                        int64_t ttl_seconds,
                                        const struct strongroom_options *options,
                                        const struct strongroom_result **ret);
/* Give up a lock, or resign. If this fails, the lock expires. NOT_FOUND: it had ended before. */
enum strongroom_code strongroom_release(struct strongroom *client,
                                        const struct strongroom_lock *lock,
                                        const struct strongroom_options *options,
                                        const struct strongroom_result **ret);
/* As strongroom_acquire; while we lead, others can read @value, such as our address. */
enum strongroom_code strongroom_campaign(struct strongroom *client, struct strongroom_bytes name,
                                         struct strongroom_bytes value, int64_t ttl_seconds,
                                         const struct strongroom_options *options,
                                         const struct strongroom_result **ret);
/* Replace that value. Options: repeat. Result: revision. EXPIRED: we no longer lead. */
enum strongroom_code strongroom_proclaim(struct strongroom *client,
                                         const struct strongroom_lock *lock,
                                         struct strongroom_bytes value,
                                         const struct strongroom_options *options,
                                         const struct strongroom_result **ret);
/* Who leads @name. Result: one of records, whose create_revision is the token. NOT_FOUND. */
enum strongroom_code strongroom_leader(struct strongroom *client, struct strongroom_bytes name,
                                       const struct strongroom_options *options,
                                       const struct strongroom_result **ret);
/* The same, but wait for a leader whose record's mod_revision is not @seen. Begin with 0. */
enum strongroom_code strongroom_observe(struct strongroom *client, struct strongroom_bytes name,
                                        int64_t seen, const struct strongroom_options *options,
                                        const struct strongroom_result **ret);

/* ---- Records. The first three read and then write, and begin again if somebody else was faster.
 * Options: fence, repeat. Here a repeat only finds out: it gives the first answer, or TIMEOUT if
 * that call had no effect. Then make a new one. ---- */

/* Replace the value of @key by what @modify makes of it; the record keeps its lease. @modify may
 * run several times: on this thread, or where completions run.
 * Result: revision; succeeded, unless @modify said no. */
enum strongroom_code strongroom_update(struct strongroom *client, struct strongroom_bytes key,
                                       strongroom_modify *modify, void *arg,
                                       const struct strongroom_options *options,
                                       const struct strongroom_result **ret);
/* Add @amount to the decimal number in @key, which begins at 0. Result: the new number, revision.
 * INVALID: the value is no number, or the sum does not fit into 64 bits. */
enum strongroom_code strongroom_counter_add(struct strongroom *client, struct strongroom_bytes key,
                                            int64_t amount,
                                            const struct strongroom_options *options,
                                            const struct strongroom_result **ret);
/* Add @entry to the journal @name, as the key "@name/00000000000000000001" and so on, without gaps.
 * Read or watch it by the prefix "@name/". The key @name itself counts the entries: leave it alone.
 * Result: number, revision. INVALID: the entry exists, as somebody has deleted that key. */
enum strongroom_code strongroom_journal_append(struct strongroom *client,
                                               struct strongroom_bytes name,
                                               struct strongroom_bytes entry,
                                               const struct strongroom_options *options,
                                               const struct strongroom_result **ret);

/* Read all records below @prefix into memory, and follow their changes. After a compaction it reads
 * them anew. *ret_cache is set as *ret_stream is. Options: limit, in bytes; default 64 MiB.
 * Result: count, revision. LIMIT. */
enum strongroom_code strongroom_cache_open(struct strongroom *client,
                                           struct strongroom_bytes prefix,
                                           struct strongroom_cache **ret_cache,
                                           const struct strongroom_options *options,
                                           const struct strongroom_result **ret);
/* Read one key from the copy, which lags as a watch does. While the watch has no node, this waits,
 * unless STALE. To read your own write, pass its revision in the options, if it changed a key below
 * the prefix. Result: one of records, revision. NOT_FOUND. LIMIT, DENIED, UNAUTHENTICATED,
 * REPLACED: the cache is closed permanently. */
enum strongroom_code strongroom_cache_get(struct strongroom_cache *cache,
                                          struct strongroom_bytes key,
                                          const struct strongroom_options *options,
                                          const struct strongroom_result **ret);
/* End the calls that wait for it with CANCELLED, and free it. NULL is fine. */
void strongroom_cache_close(struct strongroom_cache *cache);

/* ---- The cluster ---- */

/* Result: members, as one node knows them. It needs no majority. */
enum strongroom_code strongroom_get_members(struct strongroom *client,
                                            const struct strongroom_options *options,
                                            const struct strongroom_result **ret);
/* Result: status and revision of the node that serves our reads. It needs no majority. */
enum strongroom_code strongroom_get_status(struct strongroom *client,
                                           const struct strongroom_options *options,
                                           const struct strongroom_result **ret);
/* Call any other @method, such as "/etcdserverpb.Auth/UserAdd", with a @request that you have
 * packed. With REPEATABLE it counts as a read. Otherwise it is a write without a request id, which
 * is sent again only if it had no effect. With FAIL_FAST, a node's refusal is final, too. Result:
 * packed. */
enum strongroom_code strongroom_call(struct strongroom *client, const char *method,
                                     struct strongroom_bytes request,
                                     const struct strongroom_options *options,
                                     const struct strongroom_result **ret);
/* The same for a method that reads, and answers with a stream. This does not wait for the server:
 * strongroom_next gives `packed`, END, or its refusal. A stream that breaks ends UNAVAILABLE. */
enum strongroom_code strongroom_call_stream(struct strongroom *client, const char *method,
                                            struct strongroom_bytes request,
                                            struct strongroom_stream **ret_stream,
                                            const struct strongroom_options *options,
                                            const struct strongroom_result **ret);

#ifdef __cplusplus
}
#endif

#endif
