/* SPDX-License-Identifier: Apache-2.0
 *
 * Keeps the entries of indexes, which find records by fields of their JSON values, equal to the
 * records. An index rejects a put whose value it cannot parse, or that duplicates a value in a
 * unique index. Apply has no rollback, so a command first plans its entries, then checks them, and
 * stores them only after its puts.
 *
 * Uniqueness is checked against the state after the entire command, so a transaction can move a
 * value between records in any order. Each put claims the names of its unique entries. A claim
 * fails if another put has it too, or if a record has it that the command neither replaces nor
 * deletes.
 *
 * The name of an entry is the index's ID, a kind, and the encoded value. Names contain parts of
 * records, so their buffers are wiped.
 */
#include "storage/state/index/update.h"

#include <stdlib.h>

#include "proto/message.h"
#include "proto/rejection.h"
#include "storage/mvcc/erasure/hidden.h"
#include "storage/state/index/extract.h"
#include "storage/state/subject/erasure_state.h"

/* A unit is that of the command's budget (core/cost.h), about the work of examining one key. */
#define PARSED_BYTES_PER_UNIT 64
#define STEPS_PER_UNIT        64
/* How much of a key appears in the text of an error. */
#define SHOWN_KEY_BYTES 128
/* Each claim may be compared with each deleted range. That is cheap, but quadratic. */
#define RANGES_PER_UNIT 64

struct record {
    struct sr_bytes key; /* first, for compare_bytes */
    /* The names of its new entries, which are kept so that the value is parsed only once. */
    struct sr_index_names names;
    /* Otherwise it is a delete, which only releases values, and has nothing to commit. */
    bool is_put;
};

struct claim {
    struct sr_bytes name;
    struct sr_bytes key;
};

struct coverage {
    const Strongroom__V1__IndexStatus *indexes[SR_INDEXES_MAX];
    size_t count;
};

static const Strongroom__V1__PolicyState *state_of(const struct sr_change *change)
{
    static const Strongroom__V1__PolicyState none = STRONGROOM__V1__POLICY_STATE__INIT;
    const struct sr_system_record *record = change->store->system_records[SR_SYSTEM_POLICY];
    return record != NULL ? record->message : &none;
}

/* Finds the indexes that cover @key: those that are ready, and those whose build has reached it.
 * The build indexes later keys when it gets there. Returns whether @key matches an index of any
 * state, because a failed or dropped one may have left entries that must be removed.
 *
 * An index that lists its conflicts comes last. It then cannot use up the limits of the others, and
 * their names are complete if it cannot take the record. Only one such index has a position. */
static bool find_coverage(const Strongroom__V1__PolicyState *state, struct sr_bytes key,
                          struct coverage *ret)
{
    const Strongroom__V1__IndexStatus *listing = NULL;
    bool matches = false;
    ret->count = 0;
    for (size_t i = 0; i < state->n_indexes; i++) {
        const Strongroom__V1__IndexStatus *index = state->indexes[i];
        if (!sr_index_matches(index, key)) {
            continue;
        }
        matches = true;
        bool covers = index->state == STRONGROOM__V1__INDEX_STATUS__STATE__READY ||
                      (index->state == STRONGROOM__V1__INDEX_STATUS__STATE__BUILDING &&
                       sr_bytes_compare(key, sr_bytes_from(index->position)) <= 0);
        if (covers && sr_index_lists_conflicts(index)) {
            listing = index;
        } else if (covers) {
            ret->indexes[ret->count++] = index;
        }
    }
    if (listing != NULL) {
        ret->indexes[ret->count++] = listing;
    }
    return matches;
}

static struct sr_reader list_reader(const struct sr_buf *list)
{
    return sr_reader_of(list->data, list->size);
}

/* Decodes @value, which is as stored, and fills the names of @record. A value that
 * cannot be decoded is skipped, on all members alike. A failure would stop all of them, since they
 * have the same bytes. */
static void extract(struct sr_view *view, const struct coverage *coverage,
                    const struct sr_version *version, struct sr_buf *value, struct record *record,
                    struct sr_work *work)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf plain = {0};
    struct sr_err ignored;
    int status = version->encrypted ? sr_view_decrypt(view, record->key, value, &ignored) : SR_OK;
    if (status == SR_OK && version->plain_size > 0) {
        status = sr_view_decompress(view, version, sr_buf_bytes(value), &plain, &ignored);
        value = &plain;
    }
    value->size = status == SR_OK ? value->size : 0;
    sr_index_extract(coverage->indexes, coverage->count, record->key, sr_buf_bytes(value),
                     &record->names);
    sr_work_spend(work, sr_version_plain_size(version) / PARSED_BYTES_PER_UNIT +
                            record->names.steps / STEPS_PER_UNIT);
    struct sr_reader list = list_reader(&record->names.list);
    for (struct sr_bytes name; sr_entry_list_next(&list, &name);) {
        /* The lower kinds only mark the record as indexed or skipped, and have no row to pay for. A
         * name counts twice, because it is stored both in its entry and in the record's list. */
        if (name.data[1] > SR_ENTRY_SKIPPED) {
            sr_work_spend(work, 2 + (2 * name.size + record->key.size) / SR_COST_UNIT_BYTES);
        }
    }
    /* Each claim takes one seek. */
    list = list_reader(&record->names.claims);
    for (struct sr_bytes name; sr_entry_list_next(&list, &name);) {
        sr_work_spend(work, 1);
    }
}

/* Sets owner->key to the record that has the entry @name, or makes it empty. */
static int find_owner(struct sr_view *writer, struct sr_bytes name, struct sr_entry *owner,
                      struct sr_err *err)
{
    SR_TRY(sr_entries_seek(writer, name, false, owner, err));
    /* A seek may return a later name. A stale entry is one that this node has yet to delete, so it
     * must not affect the result. */
    if (owner->is_stale || !sr_bytes_equal(sr_buf_bytes(&owner->name), name)) {
        sr_buf_clear(&owner->key);
    }
    return SR_OK;
}

static void record_close(struct record *record)
{
    sr_index_names_close(&record->names);
}

static bool starts_with(const struct sr_buf *name, struct sr_bytes start)
{
    return name->size >= start.size && memcmp(name->data, start.data, start.size) == 0;
}

/* Sets owner->key to a record other than @key that has a candidate with the start @claim, or makes
 * it empty. Stale entries differ between members, so they are passed without any effect or charge.
 *
 * The search starts where the candidate of @key belongs, and goes up, and then down. Candidates are
 * ordered by hashes, so the current ones divide the stale ones evenly. A search from the first
 * would pass the same stale ones for each further duplicate. */
static int find_candidate(struct sr_view *writer, struct sr_bytes claim, struct sr_bytes key,
                          struct sr_entry *owner, struct sr_err *err)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf sought = {0};
    sr_buf_reserve(&sought, UINT8_MAX + 1);
    for (int descends = 0; descends < 2; descends++) {
        sr_buf_clear(&sought);
        sr_buf_append(&sought, claim.data, claim.size);
        sr_entry_append_hash(&sought, key);
        for (;;) {
            SR_TRY(sr_entries_seek(writer, sr_buf_bytes(&sought), descends, owner, err));
            if (!starts_with(&owner->name, claim)) {
                break;
            }
            if (!owner->is_stale && !sr_bytes_equal(sr_buf_bytes(&owner->key), key)) {
                return SR_OK;
            }
            sr_buf_clear(&sought);
            sr_buf_append(&sought, owner->name.data, owner->name.size);
            if (!descends) {
                sr_buf_append_u8(&sought, 0); /* the smallest name after it */
            }
        }
    }
    sr_buf_clear(&owner->key);
    return SR_OK;
}

/* Returns the sr_index_bit of each index in @coverage that is ready. */
static uint64_t ready_in(const struct coverage *coverage)
{
    uint64_t ready = 0;
    for (size_t i = 0; i < coverage->count; i++) {
        if (coverage->indexes[i]->state == STRONGROOM__V1__INDEX_STATUS__STATE__READY) {
            ready |= sr_index_bit(coverage->indexes[i]->id);
        }
    }
    return ready;
}

/* Fills @ret if another record has one of the claims of @record. The indexes in @ready are skipped,
 * because they have no duplicates, and each search reads a random page. */
static int find_stored_duplicate(struct sr_view *writer, uint64_t ready,
                                 const struct record *record, struct sr_index_conflict *ret,
                                 struct sr_err *err)
{
    SR_AUTO(sr_entry_close) struct sr_entry owner = {0};
    struct sr_reader list = list_reader(&record->names.claims);
    for (struct sr_bytes name; sr_entry_list_next(&list, &name);) {
        if ((ready & sr_index_bit(name.data[0])) != 0) {
            continue;
        }
        SR_TRY(name.data[1] == SR_ENTRY_CANDIDATE
                   ? find_candidate(writer, name, record->key, &owner, err)
                   : find_owner(writer, name, &owner, err));
        /* A record is refreshed for all of its indexes, so it may already own this entry itself. */
        if (owner.key.size > 0 && !sr_bytes_equal(sr_buf_bytes(&owner.key), record->key)) {
            *ret = (struct sr_index_conflict){.id = name.data[0],
                                              .cause = SR_INDEX_CAUSE(DUPLICATE),
                                              .is_stored = name.data[1] == SR_ENTRY_CANDIDATE,
                                              .duplicate = SR_TAKE(owner.key)};
            break;
        }
    }
    return SR_OK;
}

/* Serves the scans that build and drop indexes. The record is stored already and cannot be
 * rejected, so a conflict is returned, and the caller marks the index as failed. */
int sr_index_refresh(struct sr_view *writer, const Strongroom__V1__PolicyState *state,
                     struct sr_bytes key, const struct sr_version *version, struct sr_work *work,
                     struct sr_index_conflict *ret, struct sr_err *err)
{
    SR_AUTO(record_close) struct record record = {.key = key};
    SR_AUTO(sr_buf_wipe) struct sr_buf value = {0};
    struct coverage coverage;
    *ret = (struct sr_index_conflict){0};
    if (!find_coverage(state, key, &coverage)) {
        return SR_OK;
    }
    /* This is charged even if no value is parsed, as in a drop, because the record's entries are
     * still replaced. */
    sr_work_spend(work, 8 * sr_key_weight(key));
    if (coverage.count > 0) {
        SR_TRY(sr_view_value(writer, key, version, &value, err));
        extract(writer, &coverage, version, &value, &record, work);
    }
    /* The claims are those of the indexes before a failed one, so their conflicts come first. */
    SR_TRY(find_stored_duplicate(writer, ready_in(&coverage), &record, ret, err));
    if (ret->id == 0 && record.names.failed != NULL) {
        ret->id = record.names.failed->id;
        ret->cause = record.names.cause;
        ret->is_stored = sr_index_lists_conflicts(record.names.failed);
    }
    /* After a new conflict, nothing is stored, because the list may be incomplete, or would take
     * another record's entry. The caller tries again without the failed index. */
    return ret->id != 0 && !ret->is_stored
               ? SR_OK
               : sr_entries_set(writer, key, sr_buf_bytes(&record.names.list), &(size_t){0}, err);
}

bool sr_indexes_cover(const Strongroom__V1__PolicyState *state, struct sr_bytes key)
{
    struct coverage coverage;
    return find_coverage(state, key, &coverage) && coverage.count > 0;
}

static void remove_coverage(struct coverage *coverage, const Strongroom__V1__IndexStatus *index)
{
    size_t kept = 0;
    for (size_t i = 0; i < coverage->count; i++) {
        if (coverage->indexes[i] != index) {
            coverage->indexes[kept++] = coverage->indexes[i];
        }
    }
    coverage->count = kept;
}

void sr_index_derive(struct sr_view *view, const Strongroom__V1__PolicyState *state,
                     struct sr_bytes key, const struct sr_version *version, struct sr_bytes stored,
                     uint64_t *conflicting, struct sr_index_names *ret)
{
    struct coverage coverage;
    (void)find_coverage(state, key, &coverage);
    /* An extraction stops at the first index that fails, so the later ones need another. */
    while (coverage.count > 0) {
        SR_AUTO(record_close) struct record record = {.key = key};
        SR_AUTO(sr_buf_wipe) struct sr_buf value = {0};
        sr_buf_append(&value, stored.data, stored.size);
        extract(view, &coverage, version, &value, &record, &(struct sr_work){.left = SIZE_MAX});
        const Strongroom__V1__IndexStatus *failed = record.names.failed;
        if (failed == NULL || sr_index_lists_conflicts(failed)) {
            *ret = SR_TAKE(record.names);
            break;
        }
        *conflicting |= sr_index_bit(failed->id);
        remove_coverage(&coverage, failed);
    }
}

/* This spends none of the budget, because some deletes, such as those of an expired lease, must not
 * be rejected. The freed bytes are reported for the account of the command's caller, if the change
 * has one. */
int sr_index_remove(struct sr_change *change, struct sr_bytes key, struct sr_err *err)
{
    struct coverage coverage;
    if (!find_coverage(state_of(change), key, &coverage)) {
        return SR_OK;
    }
    return sr_entries_set(change->view, key, (struct sr_bytes){0},
                          change->cost != NULL ? &change->cost->obsolete_bytes : &(size_t){0}, err);
}

/* ---- Plans ---- */

static size_t record_count(const struct sr_index_plan *plan)
{
    return plan->records.size / sizeof(struct record);
}

static struct record *records_of(const struct sr_index_plan *plan)
{
    return (void *)plan->records.data;
}

/* Finds the unique indexes for @key that were ready, and cannot look for duplicates now. */
static void find_suspended(const Strongroom__V1__PolicyState *state, struct sr_bytes key,
                           struct coverage *ret)
{
    ret->count = 0;
    for (size_t i = 0; i < state->n_indexes; i++) {
        if (state->indexes[i]->was_ready && sr_index_matches(state->indexes[i], key)) {
            ret->indexes[ret->count++] = state->indexes[i];
        }
    }
}

static void extract_put(struct sr_change *change, const struct coverage *coverage,
                        const Etcdserverpb__PutRequest *put, const struct sr_version *version,
                        struct record *record)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf value = {0};
    /* Decryption works in place, and the put must still store its original bytes. */
    sr_buf_append(&value, put->value.data, put->value.len);
    extract(change->view, coverage, version, &value, record, &change->cost->work);
}

/* Rejects @put if it could add a conflict to a suspended index. A put without the index's fields
 * passes, because a pattern can also match many other kinds of records. */
static void check_suspended(struct sr_index_plan *plan, const Etcdserverpb__PutRequest *put,
                            const struct sr_version *version)
{
    SR_AUTO(record_close) struct record record = {.key = sr_bytes_from(put->key)};
    struct coverage suspended;
    find_suspended(state_of(plan->change), record.key, &suspended);
    if (suspended.count == 0) {
        return;
    }
    extract_put(plan->change, &suspended, put, version, &record);
    struct sr_reader claims = list_reader(&record.names.claims);
    struct sr_bytes claim;
    if (record.names.failed != NULL) {
        plan->rejected_by = record.names.failed->id;
        plan->rejected_key = record.key;
        plan->cause = record.names.cause;
    } else if (sr_entry_list_next(&claims, &claim)) {
        plan->rejected_by = claim.data[0];
        plan->rejected_key = record.key;
        plan->cause = SR_INDEX_CAUSE(NONE);
    }
}

void sr_index_plan_put(struct sr_index_plan *plan, const Etcdserverpb__PutRequest *put,
                       uint32_t plain_size)
{
    sr_check(!plan->is_checked);
    struct sr_change *change = plan->change;
    struct record record = {.key = sr_bytes_from(put->key), .is_put = true};
    struct coverage coverage;
    /* A put that keeps its value keeps its entries. It stays out of the plan, so that it does not
     * count as releasing them. */
    if (put->ignore_value || !find_coverage(state_of(change), record.key, &coverage)) {
        return;
    }
    /* The value arrives compressed and encrypted as it will be stored, but has no version yet. This
     * one describes it for decoding. It is encrypted if its key belongs to a subject (a person who
     * can be erased) under any pattern, which UINT32_MAX selects. */
    const struct sr_version version = {
        .value_size = (uint32_t)put->value.len,
        .plain_size = plain_size,
        .encrypted = sr_subject_patterns_match(change->patterns, record.key, UINT32_MAX) > 0};
    struct sr_work *work = &change->cost->work;
    if (sr_version_plain_size(&version) / PARSED_BYTES_PER_UNIT >= work->left) {
        /* The value exceeds the budget, so the command is rejected without the work of parsing
         * it. */
        work->left = 0;
    } else if (plan->rejected_by == 0) {
        if (coverage.count > 0) {
            extract_put(change, &coverage, put, &version, &record);
        }
        if (record.names.failed != NULL && !sr_index_lists_conflicts(record.names.failed)) {
            plan->rejected_by = record.names.failed->id;
            plan->rejected_key = record.key;
            plan->cause = record.names.cause;
        } else {
            check_suspended(plan, put, &version);
        }
    }
    /* A record that no index covers is planned too. Its empty list removes the entries that a
     * failed or dropped index has left. */
    sr_buf_append(&plan->records, &record, sizeof(record));
}

/* A delete is planned only because it releases unique values. sr_index_remove removes its
 * entries. */
void sr_index_plan_delete(struct sr_index_plan *plan, const struct sr_interval *keys)
{
    sr_check(!plan->is_checked);
    if (state_of(plan->change)->n_indexes == 0) {
        return;
    }
    /* Single keys join the records, which are bisected. Ranges must be searched one by one. */
    if (keys->end.size > 0) {
        sr_buf_append(&plan->ranges, keys, sizeof(*keys));
    } else {
        sr_buf_append(&plan->records, &(struct record){.key = keys->begin}, sizeof(struct record));
    }
}

static int compare_bytes(const void *a, const void *b)
{
    return sr_bytes_compare(*(const struct sr_bytes *)a, *(const struct sr_bytes *)b);
}

/* Whether the command replaces or deletes @key. The plan's records must be sorted. A delete skips a
 * record that is hidden while it waits for an erasure. That can be canceled, so the record keeps
 * its values. */
static bool releases(const struct sr_index_plan *plan, struct sr_bytes key)
{
    if (sr_view_hides(plan->change->view, key) != NULL) {
        return false;
    }
    if (bsearch(&key, records_of(plan), record_count(plan), sizeof(struct record), compare_bytes) !=
        NULL) {
        return true;
    }
    const struct sr_interval *ranges = (const void *)plan->ranges.data;
    size_t count = plan->ranges.size / sizeof(*ranges);
    sr_work_spend(&plan->change->cost->work, count * sr_key_weight(key) / RANGES_PER_UNIT);
    for (size_t i = 0; i < count; i++) {
        if (sr_interval_contains(&ranges[i], key)) {
            return true;
        }
    }
    return false;
}

/* Makes equal claims adjacent. The key breaks ties, so that the order does not depend on qsort, and
 * all members reject the same put. */
static int compare_claims(const void *first, const void *second)
{
    const struct claim *a = first;
    const struct claim *b = second;
    int order = sr_bytes_compare(a->name, b->name);
    return order != 0 ? order : sr_bytes_compare(a->key, b->key);
}

static int find_duplicate(struct sr_index_plan *plan, struct sr_err *err)
{
    SR_AUTO(sr_buf_close) struct sr_buf claimed = {0};
    SR_AUTO(sr_entry_close) struct sr_entry owner = {0};
    struct record *records = records_of(plan);
    for (size_t i = 0; i < record_count(plan); i++) {
        struct sr_reader list = list_reader(&records[i].names.claims);
        for (struct claim one = {.key = records[i].key}; sr_entry_list_next(&list, &one.name);) {
            /* An index that only lists its conflicts has failed already, and rejects nothing. */
            if (one.name.data[1] != SR_ENTRY_CANDIDATE) {
                sr_buf_append(&claimed, &one, sizeof(one));
            }
        }
    }
    struct claim *claims = (void *)claimed.data;
    size_t count = claimed.size / sizeof(*claims);
    if (count == 0) {
        return SR_OK;
    }
    qsort(claims, count, sizeof(*claims), compare_claims);
    qsort(records, record_count(plan), sizeof(*records), compare_bytes);
    /* Stopping at the end of the budget is safe, because the command is then rejected for its
     * cost. */
    for (size_t i = 0; i < count && plan->change->cost->work.left > 0; i++) {
        SR_TRY(find_owner(plan->change->view, claims[i].name, &owner, err));
        /* A record with both 1 and "1" makes each claim twice, which is no conflict. Neither is an
         * owner that the command puts again: if it keeps the value, it has a claim of its own,
         * which any other claim then meets. */
        if ((i > 0 && sr_bytes_equal(claims[i - 1].name, claims[i].name) &&
             !sr_bytes_equal(claims[i - 1].key, claims[i].key)) ||
            (owner.key.size > 0 && !releases(plan, sr_buf_bytes(&owner.key)))) {
            plan->rejected_by = claims[i].name.data[0];
            plan->rejected_key = claims[i].key;
            plan->cause = SR_INDEX_CAUSE(DUPLICATE);
            break;
        }
    }
    return SR_OK;
}

/* Names the index, and the key that the command puts, in printable characters. It never names the
 * other record of a duplicate, because the caller may have no permission for that. */
static void describe_rejection(const struct sr_index_plan *plan, struct sr_buf *out)
{
    const Strongroom__V1__PolicyState *state = state_of(plan->change);
    const struct sr_bytes key = plan->rejected_key;
    const char *name = "";
    for (size_t i = 0; i < state->n_indexes; i++) {
        if (state->indexes[i]->id == plan->rejected_by) {
            name = state->indexes[i]->name;
        }
    }
    sr_buf_append(out, name, strlen(name) + 1); /* the detail (sr_api_error_has_body) */
    sr_buf_append_text(out, ": index ");
    sr_buf_append_text(out, name);
    sr_buf_append_text(out, " rejects ");
    for (size_t i = 0; i < key.size && i < SHOWN_KEY_BYTES; i++) {
        sr_buf_append_u8(out, key.data[i] > ' ' && key.data[i] <= '~' ? key.data[i] : '?');
    }
}

int sr_index_plan_check(struct sr_index_plan *plan, struct sr_buf *detail, struct sr_err *err)
{
    static const enum sr_api_error errors[] = {[SR_INDEX_CAUSE(NONE)] = SR_API_INDEX_SUSPENDED,
                                               [SR_INDEX_CAUSE(DUPLICATE)] = SR_API_INDEX_DUPLICATE,
                                               [SR_INDEX_CAUSE(INVALID_JSON)] = SR_API_INDEX_VALUE,
                                               [SR_INDEX_CAUSE(TOO_MANY_VALUES)] =
                                                   SR_API_INDEX_LIMIT,
                                               [SR_INDEX_CAUSE(INVALID_TIME)] = SR_API_INDEX_TIME};
    if (record_count(plan) > 0 && plan->rejected_by == 0) {
        SR_TRY(find_duplicate(plan, err));
    }
    if (plan->rejected_by != 0) {
        describe_rejection(plan, detail);
        return sr_reject(err, errors[plan->cause]);
    }
    SR_TRY(sr_reject(err, sr_cost_error(plan->change->cost)));
    plan->is_checked = true;
    return SR_OK;
}

int sr_index_plan_commit(struct sr_index_plan *plan, struct sr_err *err)
{
    /* Nothing below looks for duplicates, so an unchecked plan would break a unique index silently.
     */
    sr_check(plan->is_checked && plan->rejected_by == 0);
    for (size_t i = 0; i < record_count(plan); i++) {
        const struct record *record = &records_of(plan)[i];
        if (record->is_put) {
            SR_TRY(sr_entries_set(plan->change->view, record->key,
                                  sr_buf_bytes(&record->names.list),
                                  &plan->change->cost->obsolete_bytes, err));
        }
    }
    return SR_OK;
}

void sr_index_plan_close(struct sr_index_plan *plan)
{
    for (size_t i = 0; i < record_count(plan); i++) {
        record_close(&records_of(plan)[i]);
    }
    sr_buf_close(&plan->records);
    sr_buf_close(&plan->ranges);
}
