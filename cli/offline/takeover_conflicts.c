/* SPDX-License-Identifier: Apache-2.0
 *
 * Of two versions of a control row, a recovery takes the one with the higher log index. But a
 * cluster whose disks were rolled back reuses its indexes. The winner may then have been written
 * without knowledge of the loser, as when it releases a hold that the other history has renewed.
 *
 * A row does not record its earlier versions, so this cannot always be distinguished from an
 * outdated disk. The operator therefore decides wherever all of the following are true:
 *
 * 1. The old cluster itself has stamped both versions. What it has inherited is in both histories.
 * 2. The loser may restrict something that the winner does not.
 * 3. The backups do not contain the disk's version, which would prove that they have seen it.
 */
#include "cli/offline/takeover_conflicts.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/alloc.h"
#include "base/hex.h"
#include "cli/access/row_text.h"
#include "proto/limits.h"
#include "storage/policy/diff.h"
#include "storage/state/control/values.h"

/* Further conflicts are only counted, because a disk that is years old can have very many. */
#define NAMED_MAX 100

struct conflict {
    const struct sr_control_row *winner, *loser;
    const struct sr_control_index *winning_rows; /* all rows of the winner's source */
};

/* A request for an erasure also leaves a tombstone when it is carried out. */
static bool is_removed_by_erasure(const struct conflict *conflict)
{
    uint8_t id[SR_CONTROL_ID_BYTES];
    memcpy(id, conflict->winner->id, sizeof(id));
    id[0] = SR_CONTROL_KIND(ERASURE);
    const struct sr_control_row *erasure = sr_control_index_find(conflict->winning_rows, id);
    return erasure != NULL &&
           sr_control_stamp_compare(erasure->stamp, conflict->winner->stamp) >= 0;
}

static bool unpack_policy(const struct sr_control_row *row, struct sr_policy *ret)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf list = {0};
    sr_control_row_pack(row, &list);
    return sr_control_later_policy(sr_buf_bytes(&list), &(struct sr_control_stamp){0}, ret);
}

/* The removal of an entire issuer has the path without the last dot, and only narrows access. */
static void note_issuer_change(void *has_change, const struct sr_policy_difference *difference)
{
    static const char path[] = "auth.issuers.";
    *(bool *)has_change |= strncmp(difference->path, path, strlen(path)) == 0;
}

/* The rules of issuers are grants, like those of users. A missing rule counts too, because its role
 * may restrict the other roles of a token. */
static bool has_other_issuers(const struct conflict *conflict)
{
    SR_AUTO(sr_policy_close) struct sr_policy winner = {0};
    SR_AUTO(sr_policy_close) struct sr_policy loser = {0};
    bool has_change = false;
    if (unpack_policy(conflict->winner, &winner) && unpack_policy(conflict->loser, &loser)) {
        (void)sr_policy_compare(&loser, &winner, note_issuer_change, &has_change);
    }
    return has_change;
}

/* The two values differ. */
static bool may_drop_restriction(const struct conflict *conflict)
{
    bool winner_exists = conflict->winner->value.size > 0;
    bool loser_exists = conflict->loser->value.size > 0;
    switch (conflict->winner->id[0]) {
    case SR_CONTROL_KIND(AUTHENTICATION):
    case SR_CONTROL_KIND(HOLD):
    case SR_CONTROL_KIND(REVOCATION):
    case SR_CONTROL_KIND(REVOKED_IDENTITY):
        return !winner_exists;
    case SR_CONTROL_KIND(HIDDEN):
        return !winner_exists && !is_removed_by_erasure(conflict);
    case SR_CONTROL_KIND(USER):
    case SR_CONTROL_KIND(PASSWORD):
    case SR_CONTROL_KIND(GRANT):
    case SR_CONTROL_KIND(ROLE):
        return !loser_exists;
    case SR_CONTROL_KIND(PERMISSION):
        return winner_exists;
    case SR_CONTROL_KIND(RULE):
        return true; /* some rules permit, and others restrict */
    case SR_CONTROL_KIND(POLICY):
        return has_other_issuers(conflict);
    case SR_CONTROL_KIND(RETAIN_UNTIL):
        return loser_exists; /* dates are encrypted, so either may be the later one */
    default:
        return false;
    }
}

static void add_once(struct losses *losses, uint64_t cluster_id, const char *what)
{
    char detail[SR_ERR_TEXT_MAX];
    (void)snprintf(detail, sizeof(detail),
                   "if disks were rolled back, add --distrust %016" PRIx64
                   ", and then run `strongroom takeover merge`",
                   cluster_id);
    losses_list(losses, SR_LOSS(CONFLICT, detail, what));
}

static void add_named(struct losses *losses, const struct conflict *conflict)
{
    const struct sr_control_row *loser = conflict->loser;
    bool is_removal = loser->value.size == 0; /* a tombstone has no name */
    Strongroom__ControlValue *value = NULL;
    char id[2 * SR_CONTROL_ID_BYTES + 1];
    SR_AUTO(sr_buf_close) struct sr_buf what = {0};
    SR_AUTO(sr_arena_close) struct sr_arena arena;
    sr_arena_init(&arena, SR_UNPACK_BYTES_MAX);
    sr_buf_append_text(&what, is_removal ? "the removal of the " : "the ");
    if (sr_control_value_unpack(is_removal ? conflict->winner : loser, &arena, &value,
                                &(struct sr_err){0}) != SR_OK) {
        sr_buf_append_text(&what, "invalid row");
    } else {
        row_text_describe(value, &what);
    }
    if (loser->id[0] == SR_CONTROL_KIND(POLICY)) {
        sr_buf_append_text(&what, " that has different auth.issuers");
    }
    /* The row of a date has only a hash of its subject. */
    if (loser->id[0] == SR_CONTROL_KIND(RETAIN_UNTIL)) {
        sr_buf_append_text(&what, " in row ");
        sr_buf_append_text(&what, sr_hex(loser->id, sizeof(loser->id), id));
    }
    sr_buf_append_u8(&what, 0);
    add_once(losses, loser->stamp.cluster_id, (const char *)what.data);
}

/* Returns for each row of @disk whether @backups has exactly that version. The caller frees it. */
static bool *find_seen(const struct sr_control_index *disk, struct sr_bytes backups)
{
    bool *is_seen = sr_calloc(disk->count + 1, sizeof(*is_seen));
    struct sr_reader reader = sr_reader_of(backups.data, backups.size);
    for (struct sr_control_row row; sr_control_row_read(&reader, &row);) {
        const struct sr_control_row *own = sr_control_index_find(disk, row.id);
        if (own != NULL && sr_control_stamp_compare(own->stamp, row.stamp) == 0 &&
            own->time_ms == row.time_ms && sr_bytes_equal(own->value, row.value)) {
            is_seen[own - disk->rows] = true;
        }
    }
    return is_seen;
}

void takeover_list_conflicts(struct losses *losses, const struct takeover_histories *histories)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf merged = {0};
    SR_AUTO(sr_buf_wipe) struct sr_buf newer_list = {0};
    sr_buf_append(&merged, histories->backups.data, histories->backups.size);
    sr_control_merge(&merged);
    sr_control_newer(histories->disk, sr_buf_bytes(&merged), &newer_list);
    SR_AUTO(sr_control_index_close)
    struct sr_control_index disk = sr_control_index_of(histories->disk);
    SR_AUTO(sr_control_index_close)
    struct sr_control_index backups = sr_control_index_of(sr_buf_bytes(&merged));
    SR_AUTO(sr_control_index_close)
    struct sr_control_index newer = sr_control_index_of(sr_buf_bytes(&newer_list));
    SR_AUTO_PTR(sr_free) bool *is_seen = find_seen(&disk, histories->backups);
    size_t count = 0;
    for (size_t i = 0; i < disk.count; i++) {
        const struct sr_control_row *own = &disk.rows[i];
        const struct sr_control_row *other = sr_control_index_find(&backups, own->id);
        if (is_seen[i] || other == NULL || own->stamp.cluster_id != histories->cluster_id ||
            other->stamp.cluster_id != histories->cluster_id ||
            sr_bytes_equal(own->value, other->value)) {
            continue;
        }
        struct conflict conflict = sr_control_index_find(&newer, own->id) != NULL
                                       ? (struct conflict){other, own, &backups}
                                       : (struct conflict){own, other, &disk};
        if (may_drop_restriction(&conflict) && count++ < NAMED_MAX) {
            add_named(losses, &conflict);
        }
    }
    if (count > NAMED_MAX) {
        char what[64];
        (void)snprintf(what, sizeof(what), "%zu further restrictions", count - NAMED_MAX);
        add_once(losses, histories->cluster_id, what);
    }
}
