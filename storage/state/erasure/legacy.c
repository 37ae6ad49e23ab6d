/* SPDX-License-Identifier: Apache-2.0
 *
 * Searches the history for legacy values (decision 0080). A subject pattern gives each person below
 * it an encryption key, which an erasure destroys. Values that were written before the pattern are
 * not encrypted with that key, so an erasure must compact them away. That removes the history of
 * other records too, so it is done only if the subject may have such a value.
 *
 * The results become replicated state. Nodes remove compacted versions at different times, so the
 * results depend only on versions that can still be read. Where that leaves a doubt, they assume a
 * legacy value.
 */
#include "storage/state/erasure/legacy.h"

#include <string.h>

#include "proto/subject.h"
#include "storage/state/subject/erasure_state.h"

/* Whether @key has a legacy value at @revision, or was deleted between its compact revision and
 * @revision. If @revision is compacted, the oldest readable state counts instead.
 *
 * One version decides for the entire history. If an earlier legacy value is readable, this version
 * is a legacy value too, or its deletion. A later legacy value can only be a copy of it, from a put
 * with ignore_value. The lookup includes hidden records, because a subject is usually hidden before
 * its erasure. */
static int is_legacy(const struct sr_change *change, struct sr_bytes key, int64_t revision,
                     bool *ret, struct sr_err *err)
{
    SR_AUTO(sr_retention_close) struct sr_retention retention = sr_view_retention(change->view);
    int64_t compacted = change->compact_revision;
    struct sr_version version;
    /* A retention rule or a legal hold keeps a key's history before the store's compact
     * revision. */
    SR_TRY(sr_key_compact_revision(change->view, retention, key, &compacted, err));
    /* Only a purge takes a key beyond the store's compact revision. What it has removed is unknown,
     * and may still be in the Raft log and in backups. */
    if (compacted > change->compact_revision && revision > change->compact_revision) {
        *ret = true;
        return SR_OK;
    }
    int status = sr_view_get_any(change->view, key, revision > compacted ? revision : compacted,
                                 &version, err);
    if (status == SR_NOT_FOUND && compacted < change->compact_revision) {
        /* A purge of the record's old versions may have kept only a later copy of the legacy value.
         * The purge's marker raises `compacted` to that copy, but this member may have removed the
         * marker already. Taking the oldest remaining version gives it the same result as the
         * others. Only some members search, so the work is charged to no budget. If there is no
         * version, mod_revision is 0. */
        status = sr_view_get_oldest(change->view, key, revision + 1, &(struct sr_work){0}, &version,
                                    err);
    }
    /* A tombstone after the compaction has a value before it that can still be read. An earlier
     * tombstone must not count, because other members may have removed it. */
    *ret = status == SR_OK && version.mod_revision != 0 &&
           (version.tombstone ? version.mod_revision > compacted : !version.encrypted);
    return status == SR_NOT_FOUND ? SR_OK : status;
}

/* Whether is_legacy holds for any key of @interval. The scan only supplies the keys. It runs at the
 * newest revision, because @revision may be compacted. */
static int has_legacy(const struct sr_change *change, const struct sr_interval *interval,
                      int64_t revision, bool *ret, struct sr_err *err)
{
    SR_AUTO_PTR(sr_scan_close) struct sr_scan *scan = NULL;
    SR_TRY(sr_scan_open(change->view, interval, INT64_MAX, NULL, &scan, err));
    *ret = false;
    /* A deleted key can have retained values. is_legacy ignores the keys that only some members
     * have. */
    sr_scan_include_compacted(scan);
    int status = SR_OK;
    while (status == SR_OK && !*ret) {
        struct sr_bytes key;
        struct sr_version version;
        status = sr_scan_next(scan, &key, &version, err);
        if (status == SR_OK) {
            SR_TRY(is_legacy(change, key, revision, ret, err));
        }
    }
    return status == SR_NOT_FOUND ? SR_OK : status;
}

int sr_legacy_pattern_is_late(const struct sr_change *change, const char *text, bool *ret,
                              struct sr_err *err)
{
    /* The interval has all keys that begin with the text before the first star. That text ends with
     * a slash, which can be incremented without a carry, or it is empty. The end is then one zero
     * byte, which means "no end". */
    uint8_t end[SR_SUBJECT_PATTERN_BYTES_MAX] = {0};
    size_t size = strcspn(text, "*");
    struct sr_interval interval = {{(const uint8_t *)text, size}, {end, size > 0 ? size : 1}};
    if (size > 0) {
        memcpy(end, text, size);
        end[size - 1]++;
    }
    /* After a compaction, a scan cannot prove that there was no record, and backups may have
     * one. */
    *ret = change->compact_revision > 0;
    /* The pattern is being added now, so the newest state is the one to search. The interval may
     * include keys that the pattern does not match, which errs toward assuming legacy values. */
    return *ret ? SR_OK : has_legacy(change, &interval, INT64_MAX, ret, err);
}

int sr_legacy_find_values(const struct sr_change *change, struct sr_bytes subject, bool *ret,
                          struct sr_err *err)
{
    SR_SHARED const Strongroom__ErasureState *state =
        sr_system_record_current(change->store, SR_SYSTEM_ERASURE);
    const Strongroom__SubjectPattern *pattern = sr_erasure_pattern_of(state, subject);
    *ret = false;
    if (pattern == NULL || !pattern->is_late) {
        return SR_OK;
    }
    SR_AUTO(sr_buf_wipe) struct sr_buf end = {0};
    sr_buf_append(&end, subject.data, subject.size - 1);
    sr_buf_append_u8(&end, '/' + 1); /* a subject ends with a slash */
    const struct sr_interval keys = {subject, sr_buf_bytes(&end)};
    return has_legacy(change, &keys, pattern->revision, ret, err);
}

int sr_legacy_describe_erasure(const struct sr_change *change,
                               const Strongroom__ErasureState *state,
                               const struct sr_interval *interval, Strongroom__ErasureEntry *entry,
                               struct sr_err *err)
{
    const Strongroom__SubjectPattern *pattern = sr_erasure_pattern_of(state, interval->begin);
    /* A pattern that is not late has preceded all of its records, so all are encrypted. */
    if (pattern == NULL || !pattern->is_late) {
        return SR_OK;
    }
    int64_t compacted = change->compact_revision;
    bool is_found = false;
    /* The search is at the revision at which the pattern was added. At the newest one, an encrypted
     * value would hide the legacy value that it has replaced. */
    int status = has_legacy(change, interval, pattern->revision, &is_found, err);
    /* `compacted` makes the erasure compact the history. `has_copies` records that backups may have
     * legacy values. */
    entry->compacted = is_found;
    entry->has_copies = is_found || compacted > 0; /* what compaction removed is not known */
    return status;
}
