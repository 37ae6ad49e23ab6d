/* SPDX-License-Identifier: Apache-2.0
 *
 * Decides the erasures from below feature level 2, after which a person could return under the same
 * ID. A later erasure is final, and needs none of this (decision 0399).
 *
 * This finds the erasures that the backups of a restore have, and its subject keys lack (decision
 * 0296). If a cluster's own keys are gone, a restore uses those of a successor, which may have
 * taken over without the last erasures. Its keys then decrypt the erased person's versions in the
 * archives. The control row of such an erasure is the store's own, so no merge repeats it.
 *
 * An erased subject also has a key if the person has returned, or if a legal hold has prevented the
 * erasure in an earlier takeover. The key epochs of two clusters cannot be compared, so the
 * versions must distinguish these cases:
 *
 *    no version is readable                          repeat it only if the keys lack it
 *    the erasure follows the restored revision       repeat it: it covers all versions here
 *    a version that was not erased is readable       keep the key
 *    only erased versions are readable               repeat it
 *
 * In the first case, the key decrypts only other backups. If the keys have the erasure, those are
 * the records of a person who has returned. Not even a newer row may then destroy the key, or a
 * restore to a later point with the new cluster's keys would drop that person as erased. The keys
 * do not show which of a person's erasures they have, but their cluster's backups do. Without
 * those, the key is kept with a warning, because destroying it cannot be undone (decision 0338).
 */
#include "base/log.h"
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
    struct sr_buf list; /* the last erasure of each subject, whether stored or newer */
    struct sr_control_index erasures;
    struct readable *readable; /* for each of those */
    struct sr_buf plain;
    struct sr_control_index foreign; /* the erasures of the keys' cluster, if that is another */
};

static void search_close(struct search *search)
{
    sr_free(search->readable);
    sr_control_index_close(&search->erasures);
    sr_buf_wipe(&search->list);
    sr_control_index_close(&search->foreign);
    sr_buf_wipe(&search->plain);
}

/* Whether the subject of @erasure, which may be NULL, has a key, and may have returned. */
static bool is_doubtful(const struct search *search, const struct sr_control_row *erasure)
{
    /* A row's ID is one byte for its kind, followed by the subject's ID. */
    return erasure != NULL && erasure->value.size > 0 &&
           sr_subjects_info(search->table, erasure->id + 1).has_key &&
           !sr_control_is_final_erasure(erasure);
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
    const struct sr_control_row *erasure = sr_control_index_find(&search->erasures, id);
    if (!is_doubtful(search, erasure) || !is_readable(search, event)) {
        return SR_OK;
    }
    /* The row's revision alone would not do. An erasure that a hold has prevented has a row too,
     * but no marker. */
    int64_t bound = event->version.mod_revision;
    SR_TRY(sr_view_marker_bound(event->view, SR_MARKER_ERASE, subject, INT64_MAX, &bound, err));
    struct readable *readable = &search->readable[erasure - search->erasures.rows];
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

/* Returns the last erasure that the keys' cluster had of the subject of @erasure, or NULL if that
 * is unknown. A row without a time was derived from subject keys, and lacks its real stamp. */
static const struct sr_control_row *find_foreign(const struct search *search,
                                                 const struct sr_control_row *erasure)
{
    const struct sr_control_row *known = sr_control_index_find(&search->foreign, erasure->id);
    return known != NULL && known->time_ms != 0 ? known : NULL;
}

/* Whether the keys lack @erasure. Their cluster's backups decide that if they can, because a sweep
 * removes an old erasure from the keys, and the person may have returned since. What a cluster's
 * own keys lack also follows from their log index (sr_control_install_select_after_keys). */
static bool keys_lack(const struct search *search, const struct sr_control_row *erasure)
{
    const struct sr_control_row *known = find_foreign(search, erasure);
    if (known != NULL) {
        return sr_control_stamp_compare(known->stamp, erasure->stamp) < 0;
    }
    /* A key that was created after the erasure is that of a returned person. Another history cannot
     * have created it, because the import has dropped the subjects after the restored revision. And
     * even a row without its real stamp shows that the cluster had an erasure. */
    struct sr_subject_info info = sr_subjects_info(search->table, erasure->id + 1);
    return info.erased == 0 && info.created <= erasure->revision &&
           sr_control_index_find(&search->foreign, erasure->id) == NULL;
}

static void select_erasures(struct sr_control_install *install, const struct search *search,
                            bool are_keys_foreign)
{
    size_t undecided = 0;
    for (size_t i = 0; i < search->erasures.count; i++) {
        const struct sr_control_row *erasure = &search->erasures.rows[i];
        if (!is_doubtful(search, erasure)) {
            continue;
        }
        struct readable readable = search->readable[i];
        bool has_version = readable.has_kept_version || readable.has_erased_version;
        bool is_later =
            install->stopped_revision > 0 && erasure->revision > install->stopped_revision;
        if (has_version ? is_later || !readable.has_kept_version : keys_lack(search, erasure)) {
            sr_control_row_pack(erasure, &install->newer_list);
        } else if (!has_version && are_keys_foreign) {
            sr_control_row_pack(erasure, &install->returned_list);
            undecided += find_foreign(search, erasure) == NULL;
        }
    }
    install->returned = sr_control_index_of(sr_buf_bytes(&install->returned_list));
    if (undecided > 0) {
        sr_log(SR_LOG_WARN, "erasure",
               "the subject keys may lack a second erasure of subjects that have no records; "
               "repeat the erasure of anyone who was erased twice and has not returned since",
               "count=%zu", undecided);
    }
}

static void append_erasures(const struct sr_control_index *index, struct sr_buf *out)
{
    for (size_t i = 0; i < index->count; i++) {
        if (index->rows[i].id[0] == SR_CONTROL_KIND(ERASURE)) {
            sr_control_row_pack(&index->rows[i], out);
        }
    }
}

int sr_legacy_select_missed_erasures(struct sr_control_install *install, struct sr_view *view,
                                     const struct sr_control_index *stored,
                                     struct sr_keys_doubts doubts, struct sr_err *err)
{
    SR_AUTO(search_close) struct search search = {.table = view->store->subjects};
    if (doubts.are_foreign) {
        search.foreign = sr_control_index_of(doubts.foreign_erasures);
        SR_AUTO(sr_control_index_close)
        struct sr_control_index newer = sr_control_index_of(sr_buf_bytes(&install->newer_list));
        append_erasures(&newer, &search.list);
    }
    append_erasures(stored, &search.list);
    sr_control_merge(&search.list);
    search.erasures = sr_control_index_of(sr_buf_bytes(&search.list));
    bool has_doubts = false;
    for (size_t i = 0; !has_doubts && i < search.erasures.count; i++) {
        has_doubts = is_doubtful(&search, &search.erasures.rows[i]);
    }
    if (!has_doubts) {
        return SR_OK;
    }
    search.readable = sr_calloc(search.erasures.count, sizeof(*search.readable));
    SR_TRY(examine_versions(&search, view, err));
    select_erasures(install, &search, doubts.are_foreign);
    return SR_OK;
}

/* Trusted keys also have the erasures that their cluster has inherited. Its own erasures can be
 * later than the keys, so only their log index decides those. */
bool sr_legacy_has_returned(const struct sr_control_install *install,
                            const struct sr_control_row *erasure, struct sr_keys_point keys)
{
    return keys.cluster_id != 0 && erasure->stamp.cluster_id != keys.cluster_id &&
           sr_control_index_find(&install->returned, erasure->id) != NULL;
}
