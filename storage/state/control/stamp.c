/* SPDX-License-Identifier: Apache-2.0
 *
 * Writes control rows with the stamp of the entry that is being applied. A control row is one fact
 * that a takeover from an old backup or disk must not roll back, such as a grant, a legal hold, or
 * an erasure. A takeover keeps the version with the highest stamp (decision 0202). The stamp starts
 * with the cluster's generation, its rank among the clusters that have held this store, because the
 * log indexes of different clusters cannot be compared.
 *
 * A removed fact leaves a tombstone, a row without a value. Otherwise an older source would bring
 * the fact back. Buffers are wiped if their rows can contain password hashes or people's names.
 */
#include "storage/state/control/stamp.h"

#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "proto/generation.h"
#include "proto/level.h"
#include "storage/mvcc/control/control_table.h"
#include "storage/state/control/values.h"
#include "storage/state/core/context.h"

/* When the leader carries out a delayed action, this makes the rows name its requester instead.
 * Apply resets the author after each command. The text is copied, because the command can free its
 * owner, such as the request for an erasure. */
void sr_control_set_author(struct sr_store *store, const char *author)
{
    struct sr_apply_context *context = store->apply_context;
    (void)snprintf(context->author_text, sizeof(context->author_text), "%s", author);
    context->author = context->author_text;
}

/* The generation comes from the replicated membership, so all members compute the same stamp. */
static void put_row(struct sr_store *store, struct sr_control_row row)
{
    SR_SHARED const Strongroom__Membership *membership =
        sr_system_record_current(store, SR_SYSTEM_MEMBERSHIP);
    Strongroom__Generation generation =
        sr_generation_of(membership, membership->lineage, store->options.cluster_id);
    const struct sr_apply_context *context = store->apply_context;
    /* applied_index advances only after the entry, so the current entry has the next index. The
     * start time and the cluster ID order two generations with the same number, such as two
     * restores of one backup. */
    row.stamp = (struct sr_control_stamp){generation.number, generation.start_ms,
                                          generation.cluster_id, store->apply.applied_index + 1};
    /* The revision plays no part in a merge. It selects the rows of an incremental backup. */
    row.revision = store->apply.revision;
    /* The time and the author show the operator who reviews a merge when a change was made, and by
     * whom. The time comes from the command, so that all members store the same. */
    row.time_ms = context->change_ms;
    /* There is no author outside a command or a takeover. A longer one is cut, because it can come
     * straight from a command, and packing a row aborts if its size exceeds 16 bits. */
    if (context->author != NULL) {
        row.author = (struct sr_bytes){(const uint8_t *)context->author,
                                       strnlen(context->author, SR_ACTOR_BYTES_MAX)};
    }
    sr_control_put(store, &row);
}

static void put_stamped(struct sr_store *store, const uint8_t id[SR_CONTROL_ID_BYTES],
                        struct sr_bytes value)
{
    struct sr_control_row row = {.value = value};
    memcpy(row.id, id, sizeof(row.id));
    put_row(store, row);
}

/* Stamps and stores the one packed row in @list. Unlike put_stamped, this keeps what values.c has
 * derived: the ID and, for a hold, the revision from which it retains history. */
static void put_listed(struct sr_store *store, const struct sr_buf *list)
{
    struct sr_control_row row;
    struct sr_reader reader = sr_reader_of(list->data, list->size);
    sr_check(sr_control_row_read(&reader, &row));
    put_row(store, row);
}

void sr_control_stamp_removal(struct sr_store *store, const uint8_t id[SR_CONTROL_ID_BYTES])
{
    put_stamped(store, id, (struct sr_bytes){0});
}

/* ---- System records ---- */

/* Stamps the rows that were removed, added, or changed. An unchanged row must keep its stamp, or a
 * new cluster that merely writes its state again would override its predecessor's later changes. */
static void stamp_differences(struct sr_store *store, struct sr_buf *before_rows,
                              struct sr_buf *after_rows)
{
    /* Merging sorts the lists by ID, as the indexes require. */
    sr_control_merge(before_rows);
    sr_control_merge(after_rows);
    SR_AUTO(sr_control_index_close)
    struct sr_control_index before = sr_control_index_of(sr_buf_bytes(before_rows));
    SR_AUTO(sr_control_index_close)
    struct sr_control_index after = sr_control_index_of(sr_buf_bytes(after_rows));
    for (size_t i = 0; i < before.count; i++) {
        if (sr_control_index_find(&after, before.rows[i].id) == NULL) {
            put_stamped(store, before.rows[i].id, (struct sr_bytes){0});
        }
    }
    for (size_t i = 0; i < after.count; i++) {
        const struct sr_control_row *old = sr_control_index_find(&before, after.rows[i].id);
        if (old == NULL || !sr_bytes_equal(old->value, after.rows[i].value)) {
            put_stamped(store, after.rows[i].id, after.rows[i].value);
        }
    }
}

void sr_control_stamp_users(struct sr_store *store, const Strongroom__AuthState *before,
                            const Strongroom__AuthState *after)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf before_rows = {0};
    SR_AUTO(sr_buf_wipe) struct sr_buf after_rows = {0};
    sr_control_list_users(before, after, &before_rows, &after_rows);
    stamp_differences(store, &before_rows, &after_rows);
}

void sr_control_stamp_policy(struct sr_store *store, const Strongroom__V1__PolicyState *before,
                             const Strongroom__V1__PolicyState *after)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf before_rows = {0};
    SR_AUTO(sr_buf_wipe) struct sr_buf after_rows = {0};
    sr_control_list_policy(before, after, &before_rows, &after_rows);
    stamp_differences(store, &before_rows, &after_rows);
}

/* ---- Legal holds ---- */

struct hold_change {
    struct sr_store *store;
    const struct sr_hold_set *after;
};

static void stamp_released(void *arg, const Strongroom__V1__LegalHold *hold)
{
    const struct hold_change *change = arg;
    uint8_t id[SR_CONTROL_ID_BYTES];
    /* A hold that was only replaced gets its new row from stamp_placed, and no tombstone. */
    if (sr_hold_set_get(change->after, sr_bytes_from(hold->subject), hold->case_name) == NULL) {
        sr_control_hold_id(hold->subject, hold->case_name, id);
        put_stamped(change->store, id, (struct sr_bytes){0});
    }
}

static void stamp_placed(void *store, const Strongroom__V1__LegalHold *hold)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf list = {0};
    sr_control_list_hold(hold, &list);
    put_listed(store, &list);
}

/* There can be 100,000 holds, so the two sets are subtracted directly, and only the holds that
 * differ are packed as rows. */
void sr_control_stamp_holds(struct sr_store *store, const struct sr_hold_set *before,
                            const struct sr_hold_set *after)
{
    sr_hold_set_subtract(before, after, stamp_released, &(struct hold_change){store, after});
    sr_hold_set_subtract(after, before, stamp_placed, store);
}

/* ---- Subjects ---- */

void sr_control_stamp_subject(struct sr_store *store, Strongroom__ControlValue__KindCase kind,
                              const uint8_t subject_id[SR_SUBJECT_ID_BYTES],
                              const Strongroom__ControlValue *value)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf packed = {0};
    /* A subject's ID is already the hash of its name. It is used as it is, so that a takeover can
     * find the subject's key from the row's ID alone. */
    uint8_t id[SR_CONTROL_ID_BYTES] = {(uint8_t)kind};
    memcpy(id + 1, subject_id, SR_SUBJECT_ID_BYTES);
    if (value != NULL) {
        sr_message_append(&packed, &value->base);
    }
    put_stamped(store, id, sr_buf_bytes(&packed));
}

/* A subject, one person's records, is hidden while its erasure can still be canceled. This row and
 * that of an erasure name the pattern that defines the subject, because a takeover's older state
 * may lack it. */
void sr_control_stamp_hidden(struct sr_store *store, const uint8_t id[SR_SUBJECT_ID_BYTES],
                             const char *pattern, const struct sr_hidden_subject *hidden)
{
    Strongroom__HiddenSubject request;
    Strongroom__ControlHidden row = STRONGROOM__CONTROL_HIDDEN__INIT;
    Strongroom__ControlValue value = SR_CONTROL_VALUE(HIDDEN, hidden, &row);
    if (hidden != NULL) {
        row.pattern = sr_unconst(pattern);
        row.request = &request;
        request = sr_control_request_of(hidden);
    }
    sr_control_stamp_subject(store, SR_CONTROL_KIND(HIDDEN), id, hidden != NULL ? &value : NULL);
}

/* The row is kept forever, so it must not name the person. */
void sr_control_stamp_erasure(struct sr_store *store, const uint8_t id[SR_SUBJECT_ID_BYTES],
                              const char *pattern)
{
    Strongroom__ControlErasure row = STRONGROOM__CONTROL_ERASURE__INIT;
    Strongroom__ControlValue value = SR_CONTROL_VALUE(ERASURE, erasure, &row);
    row.pattern = sr_unconst(pattern);
    row.is_final = sr_apply_feature_level(store) >= SR_LEVEL_FINAL_ERASURES;
    sr_control_stamp_subject(store, SR_CONTROL_KIND(ERASURE), id, &value);
}

void sr_control_stamp_date(struct sr_store *store, const uint8_t id[SR_SUBJECT_ID_BYTES],
                           struct sr_bytes encrypted)
{
    Strongroom__ControlValue value =
        SR_CONTROL_VALUE(RETAIN_UNTIL, retain_until, sr_binary_from(encrypted));
    sr_control_stamp_subject(store, SR_CONTROL_KIND(RETAIN_UNTIL), id,
                             encrypted.size > 0 ? &value : NULL);
}

/* ---- Purges ---- */

/* A purge removes versions of one record from the history. Its row is kept forever too, so it has
 * only a hash of @key, and the buffer needs no wiping. The scope lets a takeover select the same
 * versions in another history. */
void sr_control_stamp_purge(struct sr_store *store, struct sr_bytes key,
                            const Strongroom__V1__PurgeScope *scope)
{
    SR_AUTO(sr_buf_close) struct sr_buf list = {0};
    uint8_t key_id[SR_CONTROL_KEY_ID_BYTES];
    sr_control_key_id(key, key_id);
    Strongroom__ControlPurge row = STRONGROOM__CONTROL_PURGE__INIT;
    row.key_id = (ProtobufCBinaryData){sizeof(key_id), key_id};
    row.scope = sr_unconst(scope);
    Strongroom__ControlValue value = SR_CONTROL_VALUE(PURGE, purge, &row);
    sr_control_list_value(&value, &list);
    put_listed(store, &list);
}
