/* SPDX-License-Identifier: Apache-2.0
 *
 * Encrypts, reads, and writes the retain-until dates of subjects.
 *
 *    encrypted date: the date u64, encrypted like a value of the record SUBJECT + DATE_KEY
 *    lost date: as many zero bytes, and the key epoch u32 of the subject's last erasure
 *    internal key "D": the subject's ID and the encrypted date, of the last change of any date
 */
#include "storage/state/erasure/retain_until.h"

#include <string.h>

#include "base/check.h"
#include "proto/internal_key.h"
#include "proto/message.h"
#include "storage/mvcc/control/control_table.h"
#include "storage/mvcc/erasure/subject_value.h"
#include "storage/state/audit/audit_apply.h"
#include "storage/state/control/stamp.h"
#include "storage/state/control/values.h"
#include "storage/state/kv/revision.h"

#define DATE_KEY SR_INTERNAL_PREFIX "D"

_Static_assert(SR_CONTROL_DATE_KIND == SR_CONTROL_KIND(RETAIN_UNTIL), "the kind of a date");

/* The name is authenticated, so a record's value or a page token cannot pass as a date. */
static struct sr_bytes name_date(struct sr_bytes subject, struct sr_buf *out)
{
    sr_buf_reserve(out, subject.size + sizeof(DATE_KEY));
    sr_buf_append(out, subject.data, subject.size);
    sr_buf_append_text(out, DATE_KEY);
    return sr_buf_bytes(out);
}

void sr_retain_until_encrypt(struct sr_view *view, struct sr_bytes subject, uint64_t date_ms,
                             uint8_t out[SR_ENCRYPTED_DATE_BYTES])
{
    SR_AUTO(sr_buf_wipe) struct sr_buf name = {0};
    uint8_t plain[sizeof(date_ms)];
    sr_put_u64(plain, date_ms);
    (void)sr_subject_encrypt(sr_view_cipher(view), name_date(subject, &name), subject.size,
                             (struct sr_bytes){plain, sizeof(plain)}, out);
}

bool sr_retain_until_decrypt(struct sr_view *view, struct sr_bytes subject,
                             struct sr_bytes encrypted, uint64_t *ret_ms)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf name = {0};
    uint8_t plain[sizeof(*ret_ms)] = {0};
    struct sr_err ignored;
    bool is_valid = encrypted.size == SR_ENCRYPTED_DATE_BYTES &&
                    sr_subject_decrypt(sr_view_cipher(view), name_date(subject, &name), encrypted,
                                       plain, &ignored) == SR_OK;
    *ret_ms = is_valid ? sr_get_u64(plain) : 0;
    return is_valid;
}

static uint32_t erased_epoch(struct sr_view *view, struct sr_bytes subject)
{
    return sr_subject_info_of(sr_store_subjects(view->store), subject).erased;
}

/* The marker is longer than an encrypted date, so that it loses a merge with one of the same stamp.
 * Its epoch lets the next erasure end it without changing the row. */
static struct sr_bytes pack_lost(struct sr_view *view, struct sr_bytes subject,
                                 uint8_t out[SR_LOST_DATE_BYTES])
{
    memset(out, 0, SR_ENCRYPTED_DATE_BYTES);
    sr_put_u32(out + SR_ENCRYPTED_DATE_BYTES, erased_epoch(view, subject));
    return (struct sr_bytes){out, SR_LOST_DATE_BYTES};
}

static bool is_lost(struct sr_view *view, struct sr_bytes subject, struct sr_bytes stored)
{
    return stored.size == SR_LOST_DATE_BYTES &&
           erased_epoch(view, subject) <= sr_get_u32(stored.data + SR_ENCRYPTED_DATE_BYTES);
}

/* Sets @ret to the row of @subject, which borrows from @packed, or to zeros if there is none. */
static int read_row(struct sr_view *view, struct sr_bytes subject, struct sr_buf *packed,
                    struct sr_control_row *ret, struct sr_err *err)
{
    uint8_t id[SR_CONTROL_ID_BYTES];
    sr_control_id(SR_CONTROL_KIND(RETAIN_UNTIL), subject, id);
    SR_TRY(sr_control_get(view, id, packed, err));
    struct sr_reader reader = sr_reader_of(packed->data, packed->size);
    if (!sr_control_row_read(&reader, ret)) {
        *ret = (struct sr_control_row){0};
    }
    return SR_OK;
}

/* As sr_retain_until_get. If it decrypts a date, it also sets @ret_key (may be NULL) to identify
 * the key. */
static int read_date(struct sr_view *view, struct sr_bytes subject, struct sr_retain_until *ret,
                     struct sr_subject *ret_key, struct sr_err *err)
{
    SR_AUTO(sr_buf_close) struct sr_buf packed = {0};
    struct sr_control_row row = {0};
    *ret = (struct sr_retain_until){0};
    if (subject.size == 0) {
        return SR_OK;
    }
    SR_TRY(read_row(view, subject, &packed, &row, err));
    ret->revision = row.revision;
    SR_AUTO(sr_arena_close) struct sr_arena arena;
    sr_arena_init(&arena, SR_UNPACK_BYTES_MAX);
    Strongroom__ControlValue *value = NULL;
    struct sr_err ignored;
    /* A date that cannot be decrypted belongs to records that are gone with their key. All members
     * have the same row, so failing for a malformed one would stop the entire cluster. */
    if (row.value.size > 0 && sr_control_value_unpack(&row, &arena, &value, &ignored) == SR_OK) {
        struct sr_bytes encrypted = sr_bytes_from(value->retain_until);
        if (is_lost(view, subject, encrypted)) {
            ret->date_ms = SR_LOST_DATE_MS;
        } else if (sr_retain_until_decrypt(view, subject, encrypted, &ret->date_ms) &&
                   ret_key != NULL) {
            SR_AUTO(sr_buf_wipe) struct sr_buf name = {0};
            *ret_key = sr_subject_of(sr_view_cipher(view), name_date(subject, &name), encrypted);
        }
    }
    return SR_OK;
}

int sr_retain_until_get(struct sr_view *view, struct sr_bytes subject, struct sr_retain_until *ret,
                        struct sr_err *err)
{
    return read_date(view, subject, ret, NULL, err);
}

int sr_retain_until_mark_lost(struct sr_view *view, struct sr_bytes subject, struct sr_err *err)
{
    SR_AUTO(sr_buf_close) struct sr_buf old = {0};
    SR_AUTO(sr_buf_close) struct sr_buf packed = {0};
    struct sr_control_row row = {0};
    SR_TRY(read_row(view, subject, &old, &row, err));
    if (row.value.size == 0) {
        return SR_OK;
    }
    uint8_t marker[SR_LOST_DATE_BYTES];
    struct sr_bytes lost = pack_lost(view, subject, marker);
    Strongroom__ControlValue value =
        SR_CONTROL_VALUE(RETAIN_UNTIL, retain_until, sr_binary_from(lost));
    row.value = sr_message_append(&packed, &value.base);
    sr_control_put(view->store, &row);
    return SR_OK;
}

int sr_retain_until_keep_key(struct sr_view *view, struct sr_bytes subject, int64_t revision,
                             struct sr_err *err)
{
    struct sr_subjects *table = sr_store_subjects(view->store);
    struct sr_subject key = sr_subject_named(sr_view_cipher(view), subject);
    struct sr_subject_info info = sr_subjects_info(table, key.id);
    /* An erasure has removed all records that were older than the pattern. */
    if (info.erased != 0) {
        return SR_OK;
    }
    struct sr_retain_until found = {0};
    SR_TRY(read_date(view, subject, &found, &key, err));
    if (found.date_ms == 0) {
        return found.revision > 0 ? sr_retain_until_mark_lost(view, subject, err) : SR_OK;
    }
    if (found.date_ms != SR_LOST_DATE_MS && !(info.has_key && info.created <= revision) &&
        sr_subjects_has_space(table, key.id)) {
        sr_subjects_use(table, &key, revision);
    }
    return SR_OK;
}

/* Nothing reads the internal key. Writing it puts the date into the state hash, and gives the row a
 * revision of its own. An erasure compares that with the revision of its listing. And incremental
 * backups, which select rows by revision, would otherwise repeat all dates since the last put. */
int sr_retain_until_set(const struct sr_change *change, struct sr_bytes subject,
                        struct sr_bytes encrypted, struct sr_err *err)
{
    sr_check(change->events == 0);
    struct sr_change own = *change;
    struct sr_subject named = sr_subject_named(sr_view_cipher(own.view), subject);
    SR_AUTO(sr_buf_close) struct sr_buf value = {0};
    sr_buf_append(&value, named.id, sizeof(named.id));
    sr_buf_append(&value, encrypted.data, encrypted.size);
    own.touched = NULL; /* the audit entry names the subject */
    SR_TRY(sr_change_set_internal(&own, sr_bytes_of(DATE_KEY), sr_buf_bytes(&value), err));
    SR_TRY(sr_change_end(&own, err));
    sr_control_stamp_date(own.store, named.id, encrypted);
    return SR_OK;
}

int sr_retain_until_set_lost(const struct sr_change *change, struct sr_bytes subject,
                             struct sr_err *err)
{
    uint8_t marker[SR_LOST_DATE_BYTES];
    return sr_retain_until_set(change, subject, pack_lost(change->view, subject, marker), err);
}

void sr_retain_until_audit(uint64_t date_ms, struct sr_audit_destruction *destruction)
{
    if (date_ms == SR_LOST_DATE_MS) {
        destruction->retained_until_ms = date_ms;
        destruction->is_retention_unknown = true;
    } else {
        destruction->own_date_ms = date_ms;
    }
}
