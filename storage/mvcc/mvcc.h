/* SPDX-License-Identifier: Apache-2.0
 *
 * Declares how key versions are read and written. Its main user is storage/state/.
 *
 * Every put and delete creates an immutable version, identified by (key, revision, sub). A reader
 * at a revision sees the newest version at or below it. For a client, the key does not exist if
 * that version is a tombstone, if it belongs to a hidden subject (hidden.h), or if it is internal.
 *
 * A tombstone is the version that a delete creates. A subject is a person whose records share a
 * key prefix; it is hidden while its erasure is pending. Internal keys are a reserved range that
 * no request can see, for the chunks of blobs and for markers (history/marker.h).
 *
 * Apart from SR_NOT_FOUND and SR_AGAIN, an error of a read means that the store has failed.
 */
#ifndef SR_STORAGE_MVCC_MVCC_H
#define SR_STORAGE_MVCC_MVCC_H

#include "proto/internal_key.h"
#include "proto/limits.h"
#include "storage/mvcc/history/marker.h"
#include "storage/mvcc/interval.h"
#include "storage/mvcc/view.h"

/* The end of an interval that has none (interval.h). The same byte is the smallest key. As in etcd,
 * it is one zero byte, because an empty end selects a single key. */
#define SR_NO_END       ((struct sr_bytes){(const uint8_t *)"", 1})
#define SR_SMALLEST_KEY SR_NO_END

/* The metadata of a version. The first four fields have their etcd meanings. */
struct sr_version {
    int64_t create_revision;
    int64_t mod_revision;
    int64_t version; /* 1 at creation */
    int64_t lease;
    /* The position within its revision. It orders the changes of one transaction. */
    uint32_t sub;
    uint32_t value_size; /* as stored: after compression and its subject's encryption */
    uint32_t plain_size; /* before compression (compression.h); 0: the value is not compressed */
    /* If this is set, `version` is 0. So is create_revision, except in a marker, which keeps
     * its bound there. */
    bool tombstone;
    bool encrypted;       /* the value is encrypted with its subject's key (subject_value.h) */
    uint16_t author_size; /* of its packed author (version_author.h); 0: it has none */
    uint64_t time_ms;     /* the commit time of its revision, since 1970 (decision 0089) */
    uint64_t origin_ms;   /* the time that an import has stated (decision 0432); 0: none */
};

/* The time from which the retention of @version counts. Unlike commit times, these are not ordered
 * by revision, so a search by time must not use them. */
static inline uint64_t sr_version_written_ms(const struct sr_version *version)
{
    return version->origin_ms != 0 ? version->origin_ms : version->time_ms;
}

/* The size of the value in a response, plus the overhead of its subject's encryption at most.
 * Limits on memory and work use this size. The stored size would let a value that compresses well
 * evade them. */
static inline uint32_t sr_version_plain_size(const struct sr_version *version)
{
    return version->plain_size > 0 ? version->plain_size : version->value_size;
}

/* A work budget. Each key examined costs its weight, and reading a value one unit per KiB. A
 * read that exhausts its budget yields, so that it cannot monopolize its thread. Apply rejects a
 * command that exhausts it, so there the cost must be the same on all members. */
struct sr_work {
    size_t left;
};

/* Stops at 0, because the last key or value may cost more than is left. */
static inline void sr_work_spend(struct sr_work *work, size_t spent)
{
    work->left -= spent < work->left ? spent : work->left;
}

/* Returns the cost of examining @key. LMDB holds names of up to 465 bytes. A longer key has an
 * extra index row (a link) for about each 465 bytes, which takes two searches of the index
 * (decision 0086). */
static inline size_t sr_key_weight(struct sr_bytes key)
{
    return 1 + key.size / SR_COST_UNIT_BYTES + key.size / 466 * 12;
}

/* Charges for the length of a key that has been charged one unit. */
static inline void sr_work_spend_key(struct sr_work *work, struct sr_bytes key)
{
    sr_work_spend(work, sr_key_weight(key) - 1);
}

static inline void sr_work_spend_value(struct sr_work *work, const struct sr_version *version)
{
    sr_work_spend(work, sr_version_plain_size(version) / 1024);
}

/* ---- Reading, on the thread that opened the view ---- */

/* The newest version of @key at or below @revision. SR_NOT_FOUND, without setting @err, if there is
 * none, if it is a tombstone or purged, or if the key is hidden or internal. A revision beyond the
 * view's is treated as the view's. The caller must check for a compacted revision, where versions
 * may be missing without an error. */
int sr_view_get(struct sr_view *view, struct sr_bytes key, int64_t revision,
                struct sr_version *ret_version, struct sr_err *err);
/* The same, but it also finds tombstones, hidden keys, internal keys, and the purged versions that
 * this node has not removed yet. History, erasure, and the reads of blobs need those versions. The
 * caller is responsible for what it reveals to a client. */
int sr_view_get_any(struct sr_view *view, struct sr_bytes key, int64_t revision,
                    struct sr_version *ret_version, struct sr_err *err);
/* Append to @value the value of @version, which this view has returned. In another view, compaction
 * may have removed it, which would look like corruption. This is a separate call, because LMDB
 * stores values apart from their metadata, and many reads need only that. The value is as stored,
 * so it may still be compressed or encrypted with its subject's key (erasure/subject_value.h). */
int sr_view_value(struct sr_view *view, struct sr_bytes key, const struct sr_version *version,
                  struct sr_buf *value, struct sr_err *err);
/* The same for the packed author of @version (version_author.h). LMDB has it in one ciphertext with
 * the value, so this costs as much as reading that. */
int sr_view_author(struct sr_view *view, struct sr_bytes key, const struct sr_version *version,
                   struct sr_buf *author, struct sr_err *err);

/* Raises *@bound to that of each marker of @kind for @name, up to @revision. An empty name, such as
 * the subject of a key that has none, has no markers. */
int sr_view_marker_bound(struct sr_view *view, enum sr_marker_kind kind, struct sr_bytes name,
                         int64_t revision, int64_t *bound, struct sr_err *err);
/* Raises *@bound to that of each purge of @key. It needs no lookup if the store has had no purge
 * after *@bound. */
int sr_view_purge_bound(struct sr_view *view, struct sr_bytes key, int64_t *bound,
                        struct sr_err *err);
/* SR_NOT_FOUND, without @err: a purge up to @revision has removed @version of @key. It must then be
 * omitted even if this node still stores it. A tombstone is never omitted: it has no value, and a
 * watcher that missed it would keep its copy of the record. */
int sr_view_check_purged(struct sr_view *view, int64_t revision, struct sr_bytes key,
                         const struct sr_version *version, struct sr_err *err);

/* Reads the live keys of an interval at one revision, in key order. */
struct sr_scan;
/* Start at the first key of @interval. If @after is not NULL, start at the first key greater than
 * *after instead: that resumes an interrupted scan. @interval and its bytes must stay valid until
 * sr_scan_close, and those of @after only during this call. In the writer's view, @revision must
 * not be before the compact revision, because members have removed different versions there. */
int sr_scan_open(struct sr_view *view, const struct sr_interval *interval, int64_t revision,
                 const struct sr_bytes *after, struct sr_scan **ret, struct sr_err *err);
/* The next live key. Its bytes are valid until the next call. SR_NOT_FOUND (without @err) at the
 * end. */
int sr_scan_next(struct sr_scan *scan, struct sr_bytes *ret_key, struct sr_version *ret_version,
                 struct sr_err *err);
/* Makes @scan return deleted keys too, each with its tombstone, as far as they are still stored. A
 * deleted record still has a history, which may have to be listed or erased. A key that was created
 * after the scan's revision may also be returned, with a placeholder tombstone whose mod_revision
 * is above that revision. These placeholders let a scan yield among many such keys. */
void sr_scan_include_deleted(struct sr_scan *scan);
/* The same, but the writer's view does not skip tombstones before the compact revision, which may
 * be retained. Its keys and its work then differ between members, because each member removes
 * compacted versions at its own pace. Erasure needs this to find retained history. A command must
 * not let those differences affect its result. */
void sr_scan_include_compacted(struct sr_scan *scan);
/* Makes @scan return the keys of hidden subjects too, without affecting the view's other reads. */
void sr_scan_include_hidden(struct sr_scan *scan);
/* Makes @scan return internal keys too. The code that manages blobs needs this to list their parts
 * and references. */
void sr_scan_include_internal(struct sr_scan *scan);
/* As sr_scan_next, but returns SR_AGAIN when no work is left. To continue later, open another scan
 * after sr_scan_position. In the writer's view at INT64_MAX, the work is the same on all members.
 */
int sr_scan_step(struct sr_scan *scan, struct sr_work *work, struct sr_bytes *ret_key,
                 struct sr_version *ret_version, struct sr_err *err);
/* Returns the last key examined, or an empty one if there is none yet. It may be a deleted key, so
 * that a resumed scan does not examine the same tombstones again. Valid until the next call. */
struct sr_bytes sr_scan_position(const struct sr_scan *scan);
void sr_scan_close(struct sr_scan *scan); /* before its view; accepts NULL */
SR_DEFINE_AUTO_PTR(sr_scan_close, struct sr_scan *);

/* ---- Writing, on the apply thread inside sr_store_apply ---- */

/* A view that sees everything applied so far, even changes of the unfinished revision. The store
 * owns it. It is valid until the current sr_store_apply returns. If it could not be opened, its
 * reads return that error. Pass INT64_MAX as the revision to read the newest versions. */
struct sr_view *sr_writer_view(struct sr_store *store);
/* Whether @view is that one. Any thread. Code that serves both reads and commands must avoid this
 * node's cached key counts in that view, or members would charge different work. */
bool sr_view_is_writer(const struct sr_view *view);

/* Add a version to the active memtable. Other threads see it only once its revision is
 * published. The key, the value, and the packed author are copied. Versions must be added in
 * ascending order of (revision, sub), and a revision may change a key only once. The flush appends
 * them in that order, and the index has one row for each key and revision. */
void sr_writer_add(struct sr_store *store, struct sr_bytes key, struct sr_bytes value,
                   struct sr_bytes author, const struct sr_version *version);
/* Records that the last added version detached its key from @lease (0: none). Call it directly
 * after sr_writer_add. The flush needs it to delete the key's row for that lease. */
void sr_writer_detach(struct sr_store *store, int64_t lease);

#endif
