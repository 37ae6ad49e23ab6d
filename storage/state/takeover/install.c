/* SPDX-License-Identifier: Apache-2.0
 *
 * Runs the steps of an install, stores its rows, and records them in the audit log.
 *
 * A takeover (a restore, a recovery, or a promotion) can start from an old state. That must not
 * bring back a deleted user or an erased person, or lose a legal hold. Each such fact is a control
 * row, with a stamp that orders its versions. A row without a value, a tombstone, is a removed
 * fact. An install changes the state to match the rows of other sources that are newer than the
 * store's own (decision 0202).
 *
 * The rules, such as users and holds, come first, because they determine which records may be
 * removed. Purges, subjects, and indexes follow. A restore gets its records, its rows, and its
 * subject keys from different points, so it can also select some of its own rows, whose effect the
 * records or the keys lack.
 *
 * Rows are sorted by kind, so the ranges of kinds below depend on the field numbers of
 * ControlValue. The lists contain password hashes and people's names, and are wiped.
 */
#include <inttypes.h>

#include "base/check.h"
#include "base/hex.h"
#include "base/log.h"
#include "base/secret.h"
#include "proto/access_change.h"
#include "storage/audit/key_list.h"
#include "storage/encryption/aead.h"
#include "storage/mvcc/control/control_table.h"
#include "storage/state/control/stamp.h"
#include "storage/state/erasure/retain_until.h"
#include "storage/state/erasure/shortenings.h"
#include "storage/state/index/build.h"
#include "storage/state/policy/policy_state.h"
#include "storage/state/takeover/install_internal.h"
#include "storage/state/takeover/later_keys.h"

/* Bounds the changes in memory in a restore or a recovery, whose store has no flush thread. A
 * promotion skips these flushes, because it must apply its log entry as a whole. */
#define ROWS_PER_FLUSH 20000

/* The steps need three sets of rows. `newer` is the work, `merged` shows which users, roles, and
 * holds exist afterward, and `own` has the names of what tombstones remove. */
void sr_control_install_index(struct sr_control_install *install)
{
    /* A second call needs drop_indexes first, or it would leak the old indexes. */
    sr_check(install->merged_list.size == 0);
    /* Growing between the two appends would leave password hashes in freed memory. */
    sr_buf_reserve(&install->merged_list, install->own_list.size + install->newer_list.size);
    sr_buf_append(&install->merged_list, install->own_list.data, install->own_list.size);
    sr_buf_append(&install->merged_list, install->newer_list.data, install->newer_list.size);
    sr_control_merge(&install->merged_list);
    install->own = sr_control_index_of(sr_buf_bytes(&install->own_list));
    install->newer = sr_control_index_of(sr_buf_bytes(&install->newer_list));
    install->merged = sr_control_index_of(sr_buf_bytes(&install->merged_list));
}

int sr_control_install_open(struct sr_store *store, struct sr_bytes rows,
                            const struct sr_audit_origin *origin, struct sr_control_install **ret,
                            struct sr_err *err)
{
    SR_AUTO_PTR(sr_control_install_close)
    struct sr_control_install *install = sr_zalloc(sizeof(*install));
    install->origin = origin;
    /* Repeating a change of a subject needs secret bytes for new keys, which are derived from this
     * seed. A promotion uses the seed in its command instead, because members with their own random
     * bytes would derive different keys. */
    sr_random_bytes(install->seed, sizeof(install->seed));
    sr_arena_init(&install->arena, SR_APPLY_UNPACK_BYTES_MAX);
    if (rows.size > 0) {
        SR_AUTO_PTR(sr_view_close) struct sr_view *view = NULL;
        SR_TRY(sr_view_open(store, &view, err));
        SR_TRY(sr_control_read(view, 0, &install->own_list, err));
        sr_control_newer(sr_buf_bytes(&install->own_list), rows, &install->newer_list);
    }
    sr_control_install_index(install);
    *ret = SR_TAKE(install);
    return SR_OK;
}

/* Must precede a change of own_list or newer_list, from which the indexes borrow. */
static void drop_indexes(struct sr_control_install *install)
{
    sr_control_index_close(&install->own);
    sr_control_index_close(&install->newer);
    sr_control_index_close(&install->merged);
    install->own = install->newer = install->merged = (struct sr_control_index){0};
    sr_buf_wipe(&install->merged_list);
}

/* Drops the indexes, so that newer_list can grow, and reads the own rows, which opening may have
 * skipped. */
static int begin_selection(struct sr_control_install *install, struct sr_store *store,
                           struct sr_err *err)
{
    SR_AUTO_PTR(sr_view_close) struct sr_view *view = NULL;
    drop_indexes(install);
    sr_buf_wipe(&install->own_list);
    SR_TRY(sr_view_open(store, &view, err));
    return sr_control_read(view, 0, &install->own_list, err);
}

/* Selects the requests, cancellations, and erasures that the cluster of @keys made after it had
 * stored those keys. These rows are the store's own, so opening has not selected them, and the old
 * keys would make a hidden or erased person readable again. A person who has returned after such an
 * erasure loses nothing by its repetition, because the new records have a later key than @keys. The
 * rows of an earlier cluster are not selected, because @keys can have the key of a person who has
 * returned since. */
int sr_control_install_select_after_keys(struct sr_control_install *install, struct sr_store *store,
                                         struct sr_keys_point keys, struct sr_err *err)
{
    SR_TRY(begin_selection(install, store, err));
    struct sr_control_index own = sr_control_index_of(sr_buf_bytes(&install->own_list));
    struct sr_control_rows rows =
        sr_control_rows_of(&own, SR_CONTROL_KIND(HIDDEN), SR_CONTROL_KIND(ERASURE));
    for (size_t i = 0; i < rows.count; i++) {
        const struct sr_control_row *row = &rows.list[i];
        if (row->stamp.cluster_id == keys.cluster_id && row->stamp.index > keys.index) {
            sr_control_row_pack(row, &install->newer_list);
        }
    }
    sr_control_index_close(&own);
    sr_control_merge(&install->newer_list);
    sr_control_install_index(install);
    return SR_OK;
}

/* Selects the requests and erasures of the subjects that the keys do not know. A value that was
 * written before its subject pattern existed is not encrypted with a subject key, so it would
 * otherwise be readable again. No other value of such a subject is left. Repeating the erasure is
 * thus safe even if the person has returned since, because all remaining values precede it. */
static void select_unknown(struct sr_control_install *install, struct sr_subjects *table,
                           const struct sr_control_index *stored)
{
    struct sr_control_rows rows =
        sr_control_rows_of(stored, SR_CONTROL_KIND(HIDDEN), SR_CONTROL_KIND(ERASURE));
    for (size_t i = 0; i < rows.count; i++) {
        /* A row's ID is one byte for its kind, followed by the subject's ID. */
        struct sr_subject_info info = sr_subjects_info(table, rows.list[i].id + 1);
        if (rows.list[i].value.size > 0 && !info.has_key && !info.is_hidden && info.erased == 0) {
            sr_control_row_pack(&rows.list[i], &install->newer_list);
        }
    }
}

/* Selects the final erasures whose subjects have a key. However the keys came to have it, no later
 * write can have created it. */
static void select_undestroyed(struct sr_control_install *install, struct sr_subjects *table,
                               const struct sr_control_index *stored)
{
    struct sr_control_rows rows =
        sr_control_rows_of(stored, SR_CONTROL_KIND(ERASURE), SR_CONTROL_KIND(ERASURE));
    for (size_t i = 0; i < rows.count; i++) {
        if (sr_subjects_info(table, rows.list[i].id + 1).has_key &&
            sr_control_is_final_erasure(&rows.list[i])) {
            sr_control_row_pack(&rows.list[i], &install->newer_list);
        }
    }
}

/* Selects the requests that were on lost pages. Such a subject can still have its key, if that is
 * derived from the current epoch key. The import then gives it a new row, which is not hidden, and
 * has no revision of creation. Without this, the person would be readable, and never be erased. */
static void select_lost_requests(struct sr_control_install *install, struct sr_subjects *table,
                                 const struct sr_control_index *stored)
{
    struct sr_control_rows rows =
        sr_control_rows_of(stored, SR_CONTROL_KIND(HIDDEN), SR_CONTROL_KIND(HIDDEN));
    for (size_t i = 0; i < rows.count; i++) {
        struct sr_subject_info info = sr_subjects_info(table, rows.list[i].id + 1);
        bool is_rebuilt = info.has_key && info.created == 0 && info.erased == 0 && !info.is_hidden;
        if (rows.list[i].value.size > 0 && is_rebuilt) {
            sr_control_row_pack(&rows.list[i], &install->newer_list);
        }
    }
}

/* Adds the row of each subject that only the keys, or only the rows, show as hidden. A subject that
 * has no row stays hidden, unless @are_distrusted. */
static void select_disputed(struct sr_control_install *install, struct sr_subjects *table,
                            const struct sr_control_index *stored, bool are_distrusted)
{
    for (uint32_t number = 0; number < sr_subjects_point(table).rows; number++) {
        struct sr_subject_info info = sr_subjects_row_info(table, number);
        struct sr_control_row absent = {.id = {SR_CONTROL_KIND(HIDDEN)}, .stamp.index = 1};
        sr_subjects_row_id(table, number, absent.id + 1);
        const struct sr_control_row *row = sr_control_index_find(stored, absent.id);
        /* A compromised member may have forged the request in the keys. A tombstone cancels it, and
         * its low stamp lets any real row replace it later. */
        row = row == NULL && are_distrusted ? &absent : row;
        /* If the keys show that the erasure was carried out, its request must not hide the subject
         * again. */
        bool is_gone = info.erased != 0 && !info.has_key && !info.is_hidden;
        if (row != NULL && (row->value.size > 0) != info.is_hidden && !is_gone) {
            sr_control_row_pack(row, &install->newer_list);
        }
    }
}

/* Normally the subject keys decide who is hidden or erased, because they are stored more often than
 * backups. Keys with lost pages can lack a subject, distrusted ones can be wrong about one, and
 * outdated ones can be both. The store's own rows then correct them. */
int sr_control_install_override_keys(struct sr_control_install *install, struct sr_store *store,
                                     struct sr_keys_doubts doubts, struct sr_err *err)
{
    SR_AUTO_PTR(sr_view_close) struct sr_view *view = NULL;
    SR_AUTO(sr_buf_wipe) struct sr_buf list = {0};
    SR_TRY(sr_view_open(store, &view, err));
    SR_TRY(sr_control_read(view, 0, &list, err));
    drop_indexes(install);
    SR_AUTO(sr_control_index_close)
    struct sr_control_index stored = sr_control_index_of(sr_buf_bytes(&list));
    select_undestroyed(install, store->subjects, &stored);
    if (doubts.are_incomplete || doubts.may_be_behind) {
        select_unknown(install, store->subjects, &stored);
    }
    if (doubts.are_incomplete) {
        select_lost_requests(install, store->subjects, &stored);
    }
    if (doubts.may_be_behind || doubts.are_distrusted) {
        select_disputed(install, store->subjects, &stored, doubts.are_distrusted);
    }
    if (doubts.may_be_behind) {
        SR_TRY(sr_legacy_select_missed_erasures(install, view, &stored, doubts, err));
    }
    /* Without other sources, the own rows may not have been read. If they were, that list must
     * stay: the rules are installed by now, so the new one lacks the names of what they removed,
     * which the audit entries need. */
    if (install->own_list.size == 0) {
        sr_buf_wipe(&install->own_list); /* an empty list can have memory too */
        install->own_list = SR_TAKE(list);
    }
    sr_control_merge(&install->newer_list);
    sr_control_install_index(install);
    return SR_OK;
}

int sr_control_install_select_later_keys(struct sr_control_install *install, struct sr_store *store,
                                         const struct sr_later_keys *later, struct sr_err *err)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf rows = {0};
    struct sr_known_rows known = {.merged = &install->merged, .newer = &install->newer};
    SR_TRY(sr_later_keys_select(store, known, later, &rows, &install->undecided_erasures, err));
    drop_indexes(install);
    sr_buf_append(&install->newer_list, rows.data, rows.size);
    sr_control_merge(&install->newer_list);
    sr_control_install_index(install);
    return SR_OK;
}

/* A restore that stops at @revision within an archive has the rows of that archive's later purges,
 * but still has the versions that they removed. No other source's row is newer than those, so they
 * would not be repeated otherwise. */
int sr_control_install_select_purges(struct sr_control_install *install, struct sr_store *store,
                                     int64_t revision, struct sr_err *err)
{
    SR_TRY(begin_selection(install, store, err));
    install->stopped_revision = revision; /* the archive can have later erasures too */
    struct sr_reader reader = sr_reader_of(install->own_list.data, install->own_list.size);
    for (struct sr_control_row row; sr_control_row_read(&reader, &row);) {
        if (row.id[0] == SR_CONTROL_KIND(PURGE) && row.revision > revision) {
            sr_control_row_pack(&row, &install->newer_list);
        }
    }
    sr_control_merge(&install->newer_list);
    sr_control_install_index(install);
    return SR_OK;
}

void sr_control_install_close(struct sr_control_install *install)
{
    if (install != NULL) {
        sr_control_index_close(&install->own);
        sr_control_index_close(&install->newer);
        sr_control_index_close(&install->merged);
        sr_buf_wipe(&install->own_list);
        sr_buf_wipe(&install->newer_list);
        sr_buf_wipe(&install->merged_list);
        sr_control_index_close(&install->returned);
        sr_buf_wipe(&install->returned_list);
        sr_free(install->is_erasure_held);
        sr_arena_close(&install->arena);
        sr_secret_wipe(install->seed, sizeof(install->seed));
        sr_free(install);
    }
}

/* Sets the author and the time, which apply would take from a command. The command that takes over
 * is the author of what follows from the merge. */
static void enter_store(struct sr_control_install *install, struct sr_store *store)
{
    struct sr_apply_context *context = store->apply_context;
    install->store = store;
    context->author = install->origin->actor;
    context->change_ms = install->origin->time_ms;
    store->entry_time_ms = install->origin->time_ms;
}

/* ---- Storing and auditing ---- */

static const char *kind_name(const struct sr_control_row *row)
{
    const ProtobufCFieldDescriptor *field =
        protobuf_c_message_descriptor_get_field(&strongroom__control_value__descriptor, row->id[0]);
    return field != NULL ? field->name : NULL;
}

static void describe_rule_keys(struct sr_audit_description *description,
                               const Strongroom__V1__Rule *rule)
{
    if (sr_rule_has_pattern(rule)) {
        sr_audit_detail_text(description, "pattern", rule->pattern);
    } else {
        sr_audit_keys_add(&description->keys, SR_AUDIT_ABOUT, sr_bytes_from(rule->key),
                          sr_bytes_from(rule->range_end));
    }
}

/* Adds what a live row is about. A password's hash must not reach the log. */
static void describe_value(const Strongroom__ControlValue *value,
                           struct sr_audit_description *description)
{
    switch (value->kind_case) {
    case SR_CONTROL_KIND(USER):
        sr_audit_detail_text(description, "name", value->user->user->name);
        break;
    case SR_CONTROL_KIND(PASSWORD):
        sr_audit_detail_text(description, "name", value->password->user->name);
        break;
    case SR_CONTROL_KIND(GRANT):
        sr_audit_detail_text(description, "name", value->grant->user->name);
        sr_audit_detail_text(description, "role", value->grant->role->name);
        break;
    case SR_CONTROL_KIND(ROLE):
        sr_audit_detail_text(description, "role", value->role->name);
        break;
    case SR_CONTROL_KIND(PERMISSION):
        sr_audit_detail_text(description, "role", value->permission->role->name);
        sr_audit_keys_add(&description->keys, SR_AUDIT_ABOUT,
                          sr_bytes_from(value->permission->permission->key),
                          sr_bytes_from(value->permission->permission->range_end));
        break;
    case SR_CONTROL_KIND(RULE):
        sr_audit_detail_text(description, "role", value->rule->role->name);
        describe_rule_keys(description, value->rule->rule);
        break;
    case SR_CONTROL_KIND(POLICY):
        sr_audit_detail(description, "version", "%" PRIu64, value->policy->version);
        break;
    case SR_CONTROL_KIND(HOLD):
        sr_audit_detail_text(description, "case_name", value->hold->case_name);
        sr_audit_keys_add_prefix(&description->keys, SR_AUDIT_ABOUT,
                                 sr_bytes_from(value->hold->subject));
        break;
    case SR_CONTROL_KIND(PENDING):
        sr_audit_detail(description, "action", "%" PRIu64, value->pending->id);
        break;
    case SR_CONTROL_KIND(REVOKED_IDENTITY):
        sr_audit_detail_text(description, "name", value->revoked_identity->name);
        break;
    case SR_CONTROL_KIND(INDEX):
        sr_audit_detail_text(description, "name", value->index->name);
        break;
    case SR_CONTROL_KIND(HIDDEN):
        sr_audit_keys_add_prefix(&description->keys, SR_AUDIT_ABOUT,
                                 sr_bytes_from(value->hidden->request->subject));
        break;
    default:
        break;
    }
}

/* The entry of the original change is in another history's log, so this one names its author.
 * @subject is that of a retain-until date, or empty. */
static int audit_row(struct sr_control_install *install, const struct sr_control_row *row,
                     struct sr_bytes subject, struct sr_err *err)
{
    SR_AUTO(sr_audit_description_close) struct sr_audit_description description = {0};
    SR_AUTO(sr_buf_close) struct sr_buf author = {0};
    char id[2 * SR_CONTROL_ID_BYTES + 1];
    sr_buf_append(&author, row->author.data, row->author.size);
    sr_buf_append_u8(&author, 0);
    sr_audit_detail(&description, row->value.size > 0 ? "sets" : "removes", "%s", kind_name(row));
    /* A tombstone has no name, but the row that it replaces does. */
    const struct sr_control_row *named =
        row->value.size > 0 ? row : sr_control_index_find(&install->own, row->id);
    if (named != NULL && named->value.size > 0) {
        Strongroom__ControlValue *value = NULL;
        sr_arena_reset(&install->arena);
        SR_TRY(sr_control_value_unpack(named, &install->arena, &value, err));
        describe_value(value, &description);
    }
    if (subject.size > 0) {
        sr_audit_keys_add_prefix(&description.keys, SR_AUDIT_ABOUT, subject);
    }
    sr_audit_detail(&description, "row", "%s", sr_hex(row->id, sizeof(row->id), id));
    sr_audit_detail_text(&description, "author", (const char *)author.data);
    sr_audit_detail(&description, "time_ms", "%" PRIu64, row->time_ms);
    sr_audit_detail(&description, "from_cluster", "%016" PRIx64, row->stamp.cluster_id);
    return sr_audit_record_merge(install->store, install->origin, &description.detail,
                                 sr_buf_bytes(&description.keys), err);
}

/* Sets the revision from which the installed hold of @row retains history. The row has that of its
 * source, and needs that of this store, because the holds are loaded from their rows at each
 * start. */
static int set_retained_from(struct sr_control_install *install, struct sr_control_row *row,
                             struct sr_err *err)
{
    Strongroom__ControlValue *value = NULL;
    sr_arena_reset(&install->arena);
    SR_TRY(sr_control_value_unpack(row, &install->arena, &value, err));
    const Strongroom__V1__LegalHold *hold =
        sr_hold_set_get(sr_control_current_holds(install), sr_bytes_from(value->hold->subject),
                        value->hold->case_name);
    /* The holds were installed before their rows are stored, and even a promotion omits none. */
    sr_check(hold != NULL);
    row->retained_from = hold->revision;
    return SR_OK;
}

/* Installing has stamped the rows as this cluster's. The original stamps replace those, or a later
 * takeover would prefer them to what their source has changed since. */
static int store_rows(struct sr_control_install *install, struct sr_control_rows rows,
                      struct sr_err *err)
{
    for (size_t i = 0; i < rows.count; i++) {
        struct sr_control_row row = rows.list[i];
        /* The revision selects the rows of an incremental backup, so it must be one of this
         * store. */
        row.revision = install->store->apply.revision;
        if (row.id[0] == SR_CONTROL_KIND(HOLD) && row.value.size > 0) {
            SR_TRY(set_retained_from(install, &row, err));
        }
        sr_control_put(install->store, &row);
        if (i % ROWS_PER_FLUSH == ROWS_PER_FLUSH - 1) {
            SR_TRY(sr_control_install_flush(install, err));
        }
    }
    return SR_OK;
}

/* The row of a date has only a hash of its subject, so a search of the audit log for the person
 * would miss its entry. For each such row in install->newer whose subject has records, this sets
 * the element of @subjects with the same index. They borrow from @found or from the command. */
static int name_dates(struct sr_control_install *install, struct sr_buf *found,
                      struct sr_bytes *subjects, struct sr_err *err)
{
    /* A scan would take too long in apply, so the command of a promotion has its result. */
    SR_TRY(install->command == NULL ? sr_control_find_dated(install, found, err) : SR_OK);
    struct sr_bytes list = install->command == NULL
                               ? sr_buf_bytes(found)
                               : sr_bytes_from(install->command->dated_subjects);
    struct sr_reader reader = sr_reader_of(list.data, list.size);
    while (!reader.failed && sr_reader_left(&reader) > 0) {
        struct sr_bytes subject = sr_read_bytes(&reader, sr_read_u16(&reader));
        const struct sr_control_row *row =
            sr_control_find_newer(install, SR_CONTROL_KIND(RETAIN_UNTIL), subject);
        /* Apply does not trust the command, and a longer subject cannot have a date. */
        if (row != NULL && subject.size <= SR_HOLD_NAME_BYTES_MAX) {
            subjects[row - install->newer.rows] = subject;
        }
    }
    return SR_OK;
}

/* Whether the subject keys show that the date in @row was erased with @subject. A subject whose
 * records are all older than its pattern has no key either, but is not erased. */
static bool is_date_erased(const struct sr_control_install *install,
                           const struct sr_control_row *row, struct sr_bytes subject)
{
    struct sr_subject_info info = sr_subjects_info(install->store->subjects, row->id + 1);
    const struct sr_control_row *erasure =
        sr_control_find_newer(install, SR_CONTROL_KIND(ERASURE), subject);
    bool precedes_erasure = erasure != NULL && erasure->value.size > 0 &&
                            sr_control_stamp_compare(row->stamp, erasure->stamp) < 0;
    return info.erased != 0 && (!info.has_key || precedes_erasure);
}

/* This store may lack the key of the date in the newer @row, as when two clusters have each created
 * @subject. With no date, or with the store's older one, the person could become due early, so the
 * date is marked as lost. That cannot be decided when the row is stored, because a restore has no
 * subject keys yet. */
static int check_date(struct sr_control_install *install, const struct sr_control_row *row,
                      struct sr_bytes subject, struct sr_err *err)
{
    struct sr_store *store = install->store;
    struct sr_view *view = sr_writer_view(store);
    struct sr_retain_until found = {0};
    if (row->value.size == 0) { /* a removal needs no key */
        return SR_OK;
    }
    SR_TRY(sr_retain_until_get(view, subject, &found, err));
    if (found.date_ms != 0 && found.date_ms != SR_LOST_DATE_MS) {
        SR_TRY(sr_retain_until_keep_key(view, subject, store->apply.revision, err));
        store->apply.subjects = sr_subjects_point(store->subjects); /* it may have a new row */
        return SR_OK;
    }
    if (is_date_erased(install, row, subject)) {
        return SR_OK;
    }
    SR_TRY(sr_retain_until_mark_lost(view, subject, err));
    /* A subject that is about to be erased needs no date, and so no warning. */
    install->unreadable_dates +=
        sr_control_find_newer(install, SR_CONTROL_KIND(ERASURE), subject) == NULL;
    SR_AUTO(sr_audit_description_close) struct sr_audit_description description = {0};
    sr_audit_detail(&description, "not_set", "other_key");
    sr_audit_keys_add_prefix(&description.keys, SR_AUDIT_ABOUT, subject);
    return sr_audit_record_merge(install->store, install->origin, &description.detail,
                                 sr_buf_bytes(&description.keys), err);
}

/* Audits each newer row, and checks each newer date. Both need the same scan for the subjects. */
static int audit_and_check_rows(struct sr_control_install *install, struct sr_err *err)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf found = {0};
    SR_AUTO_PTR(sr_free)
    struct sr_bytes *subjects = sr_calloc(install->newer.count + 1, sizeof(*subjects));
    SR_TRY(name_dates(install, &found, subjects, err));
    for (size_t i = 0; i < install->newer.count; i++) {
        /* The register is evidence itself, and what it changes about a subject has other rows. */
        if (!sr_control_is_register_kind(install->newer.rows[i].id[0])) {
            SR_TRY(audit_row(install, &install->newer.rows[i], subjects[i], err));
        }
        if (subjects[i].size > 0) {
            SR_TRY(check_date(install, &install->newer.rows[i], subjects[i], err));
        }
        if (i % ROWS_PER_FLUSH == ROWS_PER_FLUSH - 1) {
            SR_TRY(sr_control_install_flush(install, err));
        }
    }
    if (install->unreadable_dates > 0) {
        sr_log(SR_LOG_WARN, "erasure",
               "later retain-until dates cannot be decrypted, so their subjects are not due until "
               "you set them again; see the audit entries with not_set=other_key",
               "count=%" PRIu64, install->unreadable_dates);
    }
    return SR_OK;
}

/* The audit log has the merged rows, and must also show that some have had no effect. */
static int audit_dropped_actions(struct sr_control_install *install, struct sr_err *err)
{
    if (install->dropped_actions == 0) {
        return SR_OK;
    }
    SR_AUTO(sr_audit_description_close) struct sr_audit_description description = {0};
    sr_audit_detail(&description, "dropped_actions", "%" PRIu64, install->dropped_actions);
    return sr_audit_record_merge(install->store, install->origin, &description.detail,
                                 (struct sr_bytes){0}, err);
}

/* ---- The steps ---- */

/* One source can have a pending shortening, and another the erasure of its subject. Dropping it
 * loses nothing, so it does not count toward install->dropped_actions. */
static int drop_shortenings(struct sr_control_install *install, struct sr_err *err)
{
    uint64_t count = 0;
    SR_TRY(sr_shortenings_drop_erased(install->store, &count, err));
    if (count == 0) {
        return SR_OK;
    }
    SR_AUTO(sr_audit_description_close) struct sr_audit_description description = {0};
    sr_audit_detail(&description, "dropped_shortenings", "%" PRIu64, count);
    return sr_audit_record_merge(install->store, install->origin, &description.detail,
                                 (struct sr_bytes){0}, err);
}

static struct sr_control_rows newer_rows(const struct sr_control_install *install,
                                         Strongroom__ControlValue__KindCase first,
                                         Strongroom__ControlValue__KindCase last)
{
    return sr_control_rows_of(&install->newer, first, last);
}

static struct sr_control_rows register_rows(const struct sr_control_install *install)
{
    return newer_rows(install, SR_CONTROL_KIND(OPEN_REQUEST), SR_CONTROL_KIND(RETIRED_ID));
}

int sr_control_install_rules(struct sr_control_install *install, struct sr_store *store,
                             struct sr_err *err)
{
    if (install->newer.count == 0) {
        return SR_OK;
    }
    /* A row of a later version may restrict access, so it cannot be skipped. */
    for (size_t i = 0; i < install->newer.count; i++) {
        if (kind_name(&install->newer.rows[i]) == NULL) {
            return sr_err_set(err, SR_FORMAT, "this version does not know control rows of kind %u",
                              install->newer.rows[i].id[0]);
        }
    }
    enter_store(install, store);
    /* The merged users can exceed their limit. A promotion then omits and reports them, because an
     * error in apply would stop all members. */
    SR_TRY(sr_control_install_omit(install, sr_control_install_users(install, err), "users",
                                   (struct sr_bytes){0}, err));
    SR_TRY(sr_control_install_policy(install, err));
    SR_TRY(store_rows(
        install, newer_rows(install, SR_CONTROL_KIND(AUTHENTICATION), SR_CONTROL_KIND(PENDING)),
        err));
    SR_TRY(sr_control_remove_omitted_actions(install, err));
    /* Revoked identities are rules too, but their kind is not adjacent to the others. */
    SR_TRY(store_rows(
        install,
        newer_rows(install, SR_CONTROL_KIND(REVOKED_IDENTITY), SR_CONTROL_KIND(REVOKED_IDENTITY)),
        err));
    /* A retain-until date is nothing but its row. */
    SR_TRY(store_rows(install, sr_control_newer_dates(install), err));
    /* So is the register of erasures. The later steps read it. */
    SR_TRY(store_rows(install, register_rows(install), err));
    /* A merge can leave authentication enabled without the user root. Adding it is the new
     * cluster's own change. It follows store_rows, which would overwrite its rows. */
    SR_TRY(sr_control_ensure_root(install, err));
    return sr_control_install_flush(install, err);
}

static struct sr_control_installed count_rows(const struct sr_control_install *install)
{
    struct sr_control_installed counts = {
        .users = newer_rows(install, SR_CONTROL_KIND(AUTHENTICATION), SR_CONTROL_KIND(RULE)).count,
        .holds = newer_rows(install, SR_CONTROL_KIND(HOLD), SR_CONTROL_KIND(HOLD)).count,
        .revocations =
            newer_rows(install, SR_CONTROL_KIND(REVOCATION), SR_CONTROL_KIND(REVOCATION)).count +
            newer_rows(install, SR_CONTROL_KIND(REVOKED_IDENTITY),
                       SR_CONTROL_KIND(REVOKED_IDENTITY))
                .count,
        .erasures = newer_rows(install, SR_CONTROL_KIND(HIDDEN), SR_CONTROL_KIND(ERASURE)).count,
        .held_erasures = install->held_erasures,
        .undecided_erasures = install->undecided_erasures,
        .conflicting_erasures = install->conflicting_erasures,
        .purges = newer_rows(install, SR_CONTROL_KIND(PURGE), SR_CONTROL_KIND(PURGE)).count,
        .held_purges = install->held_purges,
        .dates = sr_control_newer_dates(install).count};
    counts.policy = install->newer.count - counts.users - counts.holds - counts.revocations -
                    counts.erasures - counts.purges - counts.dates - register_rows(install).count;
    return counts;
}

int sr_control_install_finish(struct sr_control_install *install, struct sr_store *store,
                              struct sr_keys_point keys, struct sr_control_installed *ret,
                              struct sr_err *err)
{
    /* There can be work without newer rows: the records, the rows, and the subject keys of a
     * restore are from different points. */
    *ret = (struct sr_control_installed){0};
    enter_store(install, store);
    /* The rules are audited only now, with the other rows. A restore can select more rows after
     * installing them, and in a promotion the installed policy can enable the audit log. */
    SR_TRY(audit_and_check_rows(install, err));
    SR_TRY(audit_dropped_actions(install, err));
    /* Purges precede subjects, both the finished ones and those that are only decided. Hiding or
     * showing a subject writes its values again, which would move them out of the scope of a
     * purge. */
    SR_TRY(sr_control_install_purges(install, err));
    SR_TRY(sr_control_delete_decided(install, err));
    SR_TRY(sr_control_install_subjects(install, keys, err));
    /* The conflicts of a failed index can be older than the erasures that the store now has. A
     * takeover can learn of those from a subject's key or ID alone, without its prefix. */
    SR_TRY(sr_indexes_forget(store, sr_conflicts_of_erased(store), err));
    SR_TRY(sr_control_install_indexes(install, err));
    SR_TRY(store_rows(install, newer_rows(install, SR_CONTROL_KIND(INDEX), SR_CONTROL_KIND(PURGE)),
                      err));
    /* These cancellations are the new cluster's own, so store_rows must not overwrite their
     * rows. */
    SR_TRY(sr_control_settle_held_erasures(install, err));
    SR_TRY(sr_control_show_held_subjects(install, err));
    SR_TRY(sr_control_keep_own_erasures(install, err));
    SR_TRY(drop_shortenings(install, err));
    SR_TRY(sr_policy_state_keep_gaps(store, 0, err));
    *ret = count_rows(install);
    SR_TRY(sr_control_find_unenforced(install, &ret->unenforced, err));
    return sr_control_install_flush(install, err);
}
