/* SPDX-License-Identifier: Apache-2.0
 *
 * Finds the erasures that the backups of a restore have, and its subject keys lack (decision 0296).
 * If a cluster's own keys are gone, a restore uses those of a successor, which may have taken over
 * without the last erasures. Its keys then decrypt the erased person's versions in the archives.
 * The control row of such an erasure is the store's own, so no merge repeats it.
 *
 * An erased subject also has a key if the person has returned, or if a legal hold has prevented the
 * erasure in an earlier takeover. The key epochs of two clusters cannot be compared, so the
 * versions must distinguish these cases:
 *
 *    the erasure follows the restored revision       repeat it: it covers all versions here
 *    a version that was not erased is readable       keep the key
 *    an erased version is readable                   repeat it
 *    none is readable                                repeat it, unless the keys have this erasure
 *
 * In the last case, the versions were compacted, but the key would still decrypt older backups. If
 * the keys have the erasure, the key is that of a person who has returned, and whose records are
 * only in other backups. The keys do not show which of a person's erasures they have, so their
 * cluster's backups must have its row (decision 0338).
 */
#include "storage/mvcc/erasure/subject_value.h"
#include "storage/mvcc/events.h"
#include "storage/mvcc/history/retention.h"
#include "storage/state/takeover/install_internal.h"

/* What the keys make readable of one subject. */
struct readable {
    bool has_erased_version;
    bool has_kept_version;
};

struct search {
    struct sr_subjects *table;
    const struct sr_control_index *stored;
    struct sr_control_rows erasures; /* in stored */
    struct readable *readable;       /* for each of those */
    struct sr_buf plain;
    bool are_keys_foreign;
    struct sr_control_index foreign; /* the erasures of the keys' cluster */
};

static void search_close(struct search *search)
{
    sr_free(search->readable);
    sr_control_index_close(&search->foreign);
    sr_buf_wipe(&search->plain);
}

/* Whether the subject of @erasure, which may be NULL, still has a key. */
static bool is_doubtful(const struct search *search, const struct sr_control_row *erasure)
{
    /* A row's ID is one byte for its kind, followed by the subject's ID. */
    return erasure != NULL && erasure->value.size > 0 &&
           sr_subjects_info(search->table, erasure->id + 1).has_key;
}

static bool is_readable(struct search *search, const struct sr_events *event)
{
    if (!event->version.encrypted) { /* it is older than its subject pattern */
        return true;
    }
    sr_buf_wipe(&search->plain); /* growing would leave the previous value in freed memory */
    return sr_subject_decrypt(sr_view_cipher(event->view), event->key, event->value,
                              sr_buf_extend(&search->plain, event->value.size), NULL) == SR_OK;
}

static int examine_version(struct search *search, const struct sr_events *event, struct sr_err *err)
{
    if (event->version.tombstone || sr_key_is_internal(event->key)) {
        return SR_OK;
    }
    struct sr_bytes subject = sr_view_subject(event->view, event->key);
    if (subject.size == 0) {
        return SR_OK;
    }
    uint8_t id[SR_CONTROL_ID_BYTES];
    sr_control_id(SR_CONTROL_KIND(ERASURE), subject, id);
    const struct sr_control_row *erasure = sr_control_index_find(search->stored, id);
    if (!is_doubtful(search, erasure) || !is_readable(search, event)) {
        return SR_OK;
    }
    /* The row's revision alone would not do. An erasure that a hold has prevented has a row too,
     * but no marker. */
    int64_t bound = event->version.mod_revision;
    SR_TRY(sr_view_marker_bound(event->view, SR_MARKER_ERASE, subject, INT64_MAX, &bound, err));
    struct readable *readable = &search->readable[erasure - search->erasures.list];
    if (bound > event->version.mod_revision && erasure->revision >= event->version.mod_revision) {
        readable->has_erased_version = true;
    } else {
        readable->has_kept_version = true;
    }
    return SR_OK;
}

/* A row has only a hash of its subject, so all versions must be read. */
static int examine_versions(struct search *search, struct sr_view *view, struct sr_err *err)
{
    SR_AUTO(sr_events_close) struct sr_events events = {0};
    struct sr_work work = {.left = SIZE_MAX};
    int status = SR_OK;
    sr_events_open(&events, view, 0, 0, NULL);
    while ((status = sr_events_next(&events, &work, err)) == SR_OK) {
        SR_TRY(examine_version(search, &events, err));
    }
    return status == SR_NOT_FOUND ? SR_OK : status;
}

/* What a cluster's own keys lack follows from their log index, and is selected by
 * sr_control_install_select_after_keys. */
static bool keys_have(const struct search *search, const struct sr_control_row *erasure)
{
    const struct sr_control_row *known = sr_control_index_find(&search->foreign, erasure->id);
    return sr_subjects_info(search->table, erasure->id + 1).erased != 0 &&
           (!search->are_keys_foreign ||
            (known != NULL && sr_control_stamp_compare(known->stamp, erasure->stamp) >= 0));
}

static bool is_missed(const struct search *search, size_t at, int64_t stopped_revision)
{
    const struct sr_control_row *erasure = &search->erasures.list[at];
    struct readable readable = search->readable[at];
    if (!is_doubtful(search, erasure)) {
        return false;
    }
    if (stopped_revision > 0 && erasure->revision > stopped_revision) {
        return true;
    }
    return !readable.has_kept_version &&
           (readable.has_erased_version || !keys_have(search, erasure));
}

int sr_control_select_missed_erasures(struct sr_control_install *install, struct sr_view *view,
                                      const struct sr_control_index *stored,
                                      struct sr_keys_doubts doubts, struct sr_err *err)
{
    SR_AUTO(search_close)
    struct search search = {
        .table = view->store->subjects,
        .stored = stored,
        .are_keys_foreign = doubts.are_foreign,
        .foreign = sr_control_index_of(doubts.foreign_erasures),
        .erasures = sr_control_rows_of(stored, SR_CONTROL_KIND(ERASURE), SR_CONTROL_KIND(ERASURE))};
    bool has_doubts = false;
    for (size_t i = 0; !has_doubts && i < search.erasures.count; i++) {
        has_doubts = is_doubtful(&search, &search.erasures.list[i]);
    }
    if (!has_doubts) {
        return SR_OK;
    }
    search.readable = sr_calloc(search.erasures.count, sizeof(*search.readable));
    SR_TRY(examine_versions(&search, view, err));
    for (size_t i = 0; i < search.erasures.count; i++) {
        if (is_missed(&search, i, install->stopped_revision)) {
            sr_control_row_pack(&search.erasures.list[i], &install->newer_list);
        }
    }
    return SR_OK;
}
