/* SPDX-License-Identifier: Apache-2.0
 *
 * Declares how storage/state/ reads and writes key versions. For use inside storage/ only.
 *
 * Every put and delete creates an immutable version, identified by (key, revision, sub). A reader
 * at a revision sees the newest version at or below it. The key does not exist if that version is a
 * tombstone, if it belongs to a hidden subject (hidden.h), or if it is internal.
 */
#ifndef SR_STORAGE_MVCC_MVCC_H
#define SR_STORAGE_MVCC_MVCC_H

#include "proto/internal_key.h"
#include "proto/limits.h"
#include "storage/mvcc/interval.h"
#include "storage/mvcc/view.h"

/* The end of an interval that has none (interval.h). The same byte is the smallest key. */
#define SR_NO_END       ((struct sr_bytes){(const uint8_t *)"", 1})
#define SR_SMALLEST_KEY SR_NO_END

struct sr_version {
    int64_t create_revision;
    int64_t mod_revision;
    int64_t version; /* 1 at creation */
    int64_t lease;
    uint32_t sub;        /* position within its revision */
    uint32_t value_size; /* as stored: after compression and its subject's encryption */
    uint32_t plain_size; /* before compression (compression.h); 0: the value is not compressed */
    bool tombstone;      /* then version is 0, as is create_revision except in a purge marker */
    bool encrypted;      /* the value is encrypted with its subject's key (subject_value.h) */
    uint64_t time_ms;    /* the commit time of its revision, since 1970 (decision 0089) */
};

/* The size of the value in a response, plus the overhead of its subject's encryption at most.
 * Limits on memory and work use this size. */
static inline uint32_t sr_version_plain_size(const struct sr_version *version)
{
    return version->plain_size > 0 ? version->plain_size : version->value_size;
}

/* A work budget. Each key examined costs its weight, and reading a value one unit per KiB. */
struct sr_work {
    size_t left;
};

static inline void sr_work_spend(struct sr_work *work, size_t spent)
{
    work->left -= spent < work->left ? spent : work->left;
}

/* A long key also has a link for about each 465 bytes, which takes two searches of the index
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
 * none or if it is a tombstone. */
int sr_view_get(struct sr_view *view, struct sr_bytes key, int64_t revision,
                struct sr_version *ret_version, struct sr_err *err);
/* The same, but it also finds tombstones, hidden keys, and internal keys. */
int sr_view_get_any(struct sr_view *view, struct sr_bytes key, int64_t revision,
                    struct sr_version *ret_version, struct sr_err *err);
/* Append to @value the value of @version, which this view has returned. */
int sr_view_value(struct sr_view *view, struct sr_bytes key, const struct sr_version *version,
                  struct sr_buf *value, struct sr_err *err);

/* Reads the live keys of an interval at one revision, in key order. */
struct sr_scan;
/* Start at the first key of @interval. If @after is not NULL, start at the first key greater than
 * *after instead: that resumes an interrupted scan. The bytes of @interval must stay valid until
 * sr_scan_close; those of @after only during this call. */
int sr_scan_open(struct sr_view *view, const struct sr_interval *interval, int64_t revision,
                 const struct sr_bytes *after, struct sr_scan **ret, struct sr_err *err);
/* The next live key. Its bytes are valid until the next call. SR_NOT_FOUND (without @err) at the
 * end. */
int sr_scan_next(struct sr_scan *scan, struct sr_bytes *ret_key, struct sr_version *ret_version,
                 struct sr_err *err);
/* Makes @scan return deleted keys too, each with its tombstone, as far as they are still stored. */
void sr_scan_include_deleted(struct sr_scan *scan);
/* The same, but the writer's view does not skip tombstones before the compact revision, which may
 * be retained. Its keys and its work then differ between members. */
void sr_scan_include_compacted(struct sr_scan *scan);
/* Makes @scan return internal keys too. */
void sr_scan_include_internal(struct sr_scan *scan);
/* As sr_scan_next, but returns SR_AGAIN when no work is left. To continue later, open another scan
 * after sr_scan_position. In the writer's view at INT64_MAX, the work is the same on all members.
 */
int sr_scan_step(struct sr_scan *scan, struct sr_work *work, struct sr_bytes *ret_key,
                 struct sr_version *ret_version, struct sr_err *err);
/* Returns the last key examined, or an empty one if there is none yet. Valid until the next
 * call. */
struct sr_bytes sr_scan_position(const struct sr_scan *scan);
void sr_scan_close(struct sr_scan *scan); /* before its view; accepts NULL */
SR_DEFINE_AUTO_PTR(sr_scan_close, struct sr_scan *);

/* ---- Writing, on the apply thread inside sr_store_apply ---- */

/* A view that sees everything applied so far, even changes of the unfinished revision. The store
 * owns it. It is valid until the current sr_store_apply returns. Pass INT64_MAX as the revision to
 * read the newest versions. */
struct sr_view *sr_writer_view(struct sr_store *store);
/* Whether @view is that one. Any thread. */
bool sr_view_is_writer(const struct sr_view *view);

/* Add a version to the active memtable. Other threads see it only once its revision is published.
 * Key and value are copied. */
void sr_writer_add(struct sr_store *store, struct sr_bytes key, struct sr_bytes value,
                   const struct sr_version *version);
/* Records that the last added version detached its key from @lease (0: none). */
void sr_writer_detach(struct sr_store *store, int64_t lease);

#endif
