/* SPDX-License-Identifier: Apache-2.0
 *
 * Creates, builds, and drops indexes, which find records by fields of their JSON values. Only the
 * definitions are replicated, as part of the policy record. Each node derives the entries itself
 * (decision 0173).
 *
 * Indexing all records in one command would block other writes. So each command scans some records
 * in key order, and stores its position in the definition. An index that is being built covers the
 * keys up to that position, and puts keep their entries current (update.h).
 *
 * To refresh a record is to derive its entries for the indexes that cover it. An index that is
 * being dropped covers nothing, so the same scan removes its entries.
 *
 * A build that meets a conflict cannot just continue. Two records would compete for one entry, and
 * its owner would depend on the order of past writes. A member that derives its entries from a
 * snapshot would then list other conflicts than the rest. So the build starts again, with entries
 * that cannot collide, and that second scan lists the conflicts (decision 0245).
 */
#include "storage/state/index/build.h"

#include "base/log.h"
#include "proto/level.h"
#include "proto/message.h"
#include "storage/audit/key_list.h"
#include "storage/policy/index_definition.h"
#include "storage/state/audit/audit_apply.h"
#include "storage/state/cluster/membership.h"
#include "storage/state/core/context.h"
#include "storage/state/index/conflicts.h"
#include "storage/state/index/extract.h"
#include "storage/state/index/update.h"
#include "storage/state/policy/policy_state.h"

#define BUILDING      STRONGROOM__V1__INDEX_STATUS__STATE__BUILDING
#define READY         STRONGROOM__V1__INDEX_STATUS__STATE__READY
#define FAILED        STRONGROOM__V1__INDEX_STATUS__STATE__FAILED
#define DROPPING      STRONGROOM__V1__INDEX_STATUS__STATE__DROPPING
#define FAILURE(name) STRONGROOM__V1__INDEX_STATUS__FAILURE__##name

/* Other threads read the current policy record, so the editor changes copies of the definitions.
 * `list` has them in order of creation. IDs start at 1, because 0 means no index.
 *
 * `by_id` holds the copies, so that a conflict, which has only an ID, finds its index. `conflicts`
 * and `position` hold the keys to which the definitions point, because a scan's own keys are gone
 * before the state is installed. `fields` does the same for the fields of new indexes. */
struct sr_index_editor {
    struct sr_store *store;
    Strongroom__V1__PolicyState *state;
    Strongroom__V1__IndexStatus *list[SR_INDEXES_MAX];
    Strongroom__V1__IndexStatus by_id[SR_INDEXES_MAX + 1];
    struct sr_index_fields fields[SR_INDEXES_MAX + 1];
    struct sr_conflict_list *conflicts;
    struct sr_buf position;
    size_t created;   /* the indexes at the end of `list` whose expects_records is not set yet */
    bool has_failure; /* an index has met its first conflict */
};

Strongroom__V1__IndexStatus *sr_index_named(const Strongroom__V1__PolicyState *state,
                                            const char *name)
{
    for (size_t i = 0; i < state->n_indexes; i++) {
        if (strcmp(state->indexes[i]->name, name) == 0) {
            return state->indexes[i];
        }
    }
    return NULL;
}

/* A scan that has begun continues, so that the state holds at most two positions: of one drop and
 * one build. A position can be as long as a key, and each step rewrites the record. Drops come
 * first and ignore @has_space, because they free space. */
Strongroom__V1__IndexStatus *sr_index_unfinished(const Strongroom__V1__PolicyState *state,
                                                 bool has_space)
{
    Strongroom__V1__IndexStatus *building = NULL;
    Strongroom__V1__IndexStatus *dropping = NULL;
    for (size_t i = 0; i < state->n_indexes; i++) {
        Strongroom__V1__IndexStatus *index = state->indexes[i];
        if (index->state == DROPPING && (dropping == NULL || index->position.len > 0)) {
            dropping = index;
        } else if (index->state == BUILDING && has_space &&
                   (building == NULL || index->position.len > 0)) {
            building = index;
        }
    }
    return dropping != NULL ? dropping : building;
}

bool sr_index_seems_misspelled(const struct sr_store *store,
                               const Strongroom__V1__IndexStatus *index)
{
    return !index->allow_empty && sr_entries_count(store, index->id, SR_ENTRY_INDEXED) == 0 &&
           (index->expects_records || sr_entries_count(store, index->id, SR_ENTRY_SKIPPED) > 0);
}

/* ---- Definitions ---- */

static bool has_repairs(const struct sr_store *store)
{
    return sr_apply_feature_level(store) >= SR_LEVEL_INDEX_REPAIRS;
}

/* Clears the position, because a drop that interrupts a build must scan from the first key to find
 * all entries. */
static void enter_state(Strongroom__V1__IndexStatus *index,
                        Strongroom__V1__IndexStatus__State state)
{
    index->state = state;
    index->position = (ProtobufCBinaryData){0};
    index->was_ready = index->was_ready && (state == BUILDING || state == FAILED);
}

static void clear_failure(Strongroom__V1__IndexStatus *index)
{
    index->failure = FAILURE(NONE);
    index->n_conflicts = 0;
    index->conflict_count = 0;
}

bool sr_index_can_restart(const struct sr_store *store, const Strongroom__V1__IndexStatus *index)
{
    /* The listing has replaced all entries of a failed index by candidates, with which the new
     * build cannot collide. Before the listing ends, some members still have other entries. */
    return index->state == FAILED && has_repairs(store);
}

static void remove_index(Strongroom__V1__PolicyState *state,
                         const Strongroom__V1__IndexStatus *index)
{
    size_t kept = 0;
    for (size_t i = 0; i < state->n_indexes; i++) {
        if (state->indexes[i] != index) {
            state->indexes[kept++] = state->indexes[i];
        }
    }
    state->n_indexes = kept;
}

/* Applies a @request that repeats the definition of @index. */
static void repeat_definition(struct sr_index_editor *editor, Strongroom__V1__IndexStatus *index,
                              const Strongroom__V1__IndexCreateRequest *request)
{
    if (sr_index_can_restart(editor->store, index)) {
        enter_state(index, BUILDING);
        clear_failure(index);
        /* It becomes the newest. All indexes share the limits on a record's entries, in their
         * order, so its build could otherwise make a later index fail that is ready. */
        remove_index(editor->state, index);
        editor->list[editor->state->n_indexes++] = index;
        editor->created++;
    }
    /* At level 1, allow_empty matters only until the build ends. */
    if (request->allow_empty && (index->state == BUILDING || has_repairs(editor->store))) {
        index->allow_empty = true;
    }
}

struct sr_index_editor *sr_index_editor_new(struct sr_store *store,
                                            Strongroom__V1__PolicyState *state)
{
    struct sr_index_editor *editor = sr_zalloc(sizeof(*editor));
    editor->store = store;
    editor->state = state;
    for (size_t i = 0; i < state->n_indexes; i++) {
        editor->list[i] = &editor->by_id[state->indexes[i]->id];
        *editor->list[i] = *state->indexes[i];
    }
    state->indexes = editor->list;
    return editor;
}

void sr_index_editor_free(struct sr_index_editor *editor)
{
    if (editor != NULL) {
        sr_buf_wipe(&editor->position);
        sr_conflict_list_free(editor->conflicts);
        sr_free(editor);
    }
}

static enum sr_api_error define_index(struct sr_index_editor *editor,
                                      const Strongroom__V1__IndexCreateRequest *request)
{
    if (sr_index_definition_check(request, NULL) != SR_OK) {
        return SR_API_INDEX_INVALID;
    }
    Strongroom__V1__IndexStatus *old = sr_index_named(editor->state, request->name);
    /* Repeating a definition succeeds, so that a policy file can be applied again. That excludes an
     * index that is being dropped, because the client would rely on one that is about to
     * disappear. */
    if (old != NULL) {
        const Strongroom__V1__IndexCreateRequest existing = sr_index_definition_of(old);
        if (!sr_index_definitions_equal(&existing, request) || old->state == DROPPING) {
            return SR_API_INDEX_EXISTS;
        }
        repeat_definition(editor, old, request);
        return SR_API_NONE;
    }
    if (editor->state->n_indexes == SR_INDEXES_MAX) {
        return SR_API_TOO_MANY_INDEXES;
    }
    /* The ID is one byte of each entry's name, so IDs are reused. A drop frees its ID only after it
     * has removed the entries. The limit above ensures that one is free. */
    Strongroom__V1__IndexStatus *index = &editor->by_id[1];
    while (index->id != 0) {
        index++;
    }
    /* The default state is BUILDING, with an empty position, so the index covers no key yet. */
    *index = sr_index_defined(request);
    index->id = (uint32_t)(index - editor->by_id);
    struct sr_index_fields *fields = &editor->fields[index->id];
    for (size_t i = 0; i < request->n_fields; i++) {
        *sr_index_fields_add(fields) = *request->fields[i];
    }
    index->fields = fields->list;
    editor->list[editor->state->n_indexes++] = index;
    editor->created++;
    return SR_API_NONE;
}

enum sr_api_error sr_index_create(struct sr_index_editor *editor,
                                  const Strongroom__V1__IndexCreateRequest *request)
{
    bool is_new = sr_index_named(editor->state, request->name) == NULL;
    enum sr_api_error error = define_index(editor, request);
    if (error == SR_API_NONE && is_new) {
        /* Its counts and duplicates reveal facts about its records, as a compare does. */
        struct sr_bytes fixed = {(const uint8_t *)request->keys, strcspn(request->keys, "*")};
        sr_audit_keys_add_prefix(&editor->store->apply_context->audit->description.keys,
                                 SR_AUDIT_COMPARE, fixed);
    }
    return error;
}

/* Tries the definitions on a copy, so that a command can be rejected before its first change, which
 * apply could not undo. They share one copy, because they must fit together. */
enum sr_api_error sr_indexes_check(struct sr_store *store, const Strongroom__V1__PolicyState *state,
                                   const Strongroom__V1__IndexCreateRequest *requests, size_t count)
{
    Strongroom__V1__PolicyState copy = *state;
    SR_AUTO_PTR(sr_index_editor_free)
    struct sr_index_editor *editor = sr_index_editor_new(store, &copy);
    enum sr_api_error error = SR_API_NONE;
    for (size_t i = 0; error == SR_API_NONE && i < count; i++) {
        error = define_index(editor, &requests[i]);
    }
    return error;
}

void sr_index_inherit(struct sr_index_editor *editor, const Strongroom__V1__IndexStatus *earlier)
{
    Strongroom__V1__IndexStatus *index = sr_index_named(editor->state, earlier->name);
    if (index->state != READY && sr_index_guarantees_uniqueness(earlier) &&
        has_repairs(editor->store)) {
        index->was_ready = true;
    }
}

enum sr_api_error sr_index_drop(struct sr_index_editor *editor, const char *name)
{
    Strongroom__V1__IndexStatus *index = sr_index_named(editor->state, name);
    /* A repeated drop must not reset the position of the scan that is removing the entries. */
    if (index != NULL && index->state != DROPPING) {
        enter_state(index, DROPPING);
        clear_failure(index);
    }
    return index != NULL ? SR_API_NONE : SR_API_INDEX_NOT_FOUND;
}

void sr_index_editor_forget(struct sr_index_editor *editor, struct sr_conflict_filter filter)
{
    for (size_t i = 0; i < editor->state->n_indexes; i++) {
        sr_conflicts_forget(editor->list[i], filter);
    }
}

int sr_indexes_forget(struct sr_store *store, struct sr_conflict_filter filter, struct sr_err *err)
{
    SR_SHARED const Strongroom__V1__PolicyState *old =
        sr_system_record_current(store, SR_SYSTEM_POLICY);
    bool is_named = false;
    for (size_t i = 0; i < old->n_indexes; i++) {
        is_named = is_named || sr_conflicts_name(old->indexes[i], filter);
    }
    if (!is_named) {
        return SR_OK;
    }
    SR_SHARED Strongroom__V1__PolicyState *copy = sr_shared_copy(&old->base);
    Strongroom__V1__PolicyState next = *copy;
    SR_AUTO_PTR(sr_index_editor_free)
    struct sr_index_editor *editor = sr_index_editor_new(store, &next);
    sr_index_editor_forget(editor, filter);
    return sr_policy_state_install(store, next, err);
}

/* Sets @ret to whether the store has a record. Keys with leases do not count, so that an
 * application can hold a lock while it creates its first indexes. A store with too many of those,
 * or of deleted keys, for one short scan is in use too. */
static int has_records(struct sr_store *store, bool *ret, struct sr_err *err)
{
    const struct sr_interval all = {SR_SMALLEST_KEY, SR_NO_END};
    struct sr_work work = {.left = SR_READ_BATCH_KEYS};
    struct sr_bytes key;
    struct sr_version version = {0};
    SR_AUTO_PTR(sr_scan_close) struct sr_scan *scan = NULL;
    SR_TRY(sr_scan_open(sr_writer_view(store), &all, INT64_MAX, NULL, &scan, err));
    int status = SR_OK;
    do {
        status = sr_scan_step(scan, &work, &key, &version, err);
    } while (status == SR_OK && version.lease != 0);
    *ret = status != SR_NOT_FOUND;
    return status == SR_NOT_FOUND || status == SR_AGAIN ? SR_OK : status;
}

/* This is decided at the creation. Later, an index that was declared for an empty store would seem
 * misspelled as soon as records of other kinds had arrived. */
int sr_index_editor_note_records(struct sr_index_editor *editor, struct sr_err *err)
{
    bool expects_records = false;
    SR_TRY(editor->created > 0 ? has_records(editor->store, &expects_records, err) : SR_OK);
    for (; editor->created > 0; editor->created--) {
        editor->list[editor->state->n_indexes - editor->created]->expects_records = expects_records;
    }
    return SR_OK;
}

/* ---- Scanning the records ---- */

void sr_index_start_listing(struct sr_index_editor *editor, unsigned id)
{
    Strongroom__V1__IndexStatus *index = &editor->by_id[id];
    /* Only a restore finds conflicts in an index that is ready. */
    index->was_ready = sr_index_guarantees_uniqueness(index) && has_repairs(editor->store);
    enter_state(index, BUILDING);
    index->failure = FAILURE(CONFLICTS);
    editor->has_failure = true;
}

static void conflict_close(struct sr_index_conflict *conflict)
{
    sr_buf_wipe(&conflict->duplicate);
}

/* Refreshes a record for the scan of @scanned.
 *
 * An index that meets its first conflict returns to the start, and so no longer covers the record.
 * All indexes share the limits on a record's entries. But they are built from the oldest, and
 * extracted in that order, so a build that exceeds them fails only its own index. The loop then
 * tries again, because the record still needs its entries in the others. A failed index's entries
 * stay until their records change or it is dropped. */
static int refresh(struct sr_index_editor *editor, const Strongroom__V1__IndexStatus *scanned,
                   struct sr_bytes key, const struct sr_version *version, struct sr_work *work,
                   struct sr_err *err)
{
    for (;;) {
        SR_AUTO(conflict_close) struct sr_index_conflict conflict = {0};
        SR_TRY(sr_index_refresh(editor->store->writer, editor->state, key, version, work, &conflict,
                                err));
        Strongroom__V1__IndexStatus *index = &editor->by_id[conflict.id];
        /* A drop also passes records whose conflicts have been counted already. */
        if (conflict.is_stored && index == scanned) {
            sr_conflicts_add(&editor->conflicts, editor->state, index, key, conflict.cause,
                             sr_buf_bytes(&conflict.duplicate));
        }
        if (conflict.id == 0 || conflict.is_stored) {
            return SR_OK;
        }
        sr_index_start_listing(editor, conflict.id);
    }
}

static int refresh_some(struct sr_index_editor *editor, struct sr_scan *scan,
                        Strongroom__V1__IndexStatus *index, size_t cost, struct sr_err *err)
{
    /* Starting a scan has a fixed cost, which could otherwise use up a small step. */
    struct sr_work work = {.left = SR_SCAN_COST + cost};
    /* A step ends at a first conflict. */
    while (!editor->has_failure) {
        struct sr_bytes key;
        struct sr_version version;
        SR_TRY(sr_scan_step(scan, &work, &key, &version, err));
        index->position = sr_binary_from(key); /* so that a build covers it */
        if (sr_index_matches(index, key)) {
            SR_TRY(refresh(editor, index, key, &version, &work, err));
        }
    }
    return SR_OK;
}

/* Refreshes the records of @index after editor->position, and advances that.
 * SR_AGAIN: there are more. SR_NOT_FOUND: these were the last. SR_OK: an index has met its first
 * conflict. */
static int run_step(struct sr_index_editor *editor, Strongroom__V1__IndexStatus *index, size_t cost,
                    struct sr_err *err)
{
    struct sr_view *view = sr_writer_view(editor->store);
    SR_AUTO(sr_buf_close) struct sr_buf end = {0};
    const struct sr_interval keys = sr_index_interval(index, (struct sr_bytes){0}, &end);
    struct sr_bytes after = sr_buf_bytes(&editor->position);
    SR_AUTO_PTR(sr_scan_close) struct sr_scan *scan = NULL;
    SR_TRY(sr_scan_open(view, &keys, INT64_MAX, after.size > 0 ? &after : NULL, &scan, err));
    /* Records that wait for an erasure are hidden. That can be canceled, so they need entries
     * too. */
    view->shows_hidden = true;
    int status = refresh_some(editor, scan, index, cost, err);
    view->shows_hidden = false;
    after = sr_scan_position(scan);
    /* The scan's position includes the deleted keys that it has skipped, so a long run of those
     * cannot stall it. It is empty if this step examined no key. */
    if (after.size > 0) {
        sr_buf_clear(&editor->position);
        sr_buf_append(&editor->position, after.data, after.size);
    }
    return status;
}

static void finish_build(const struct sr_store *store, Strongroom__V1__IndexStatus *index)
{
    /* Release 0.9.0 fails such an index, and its members must reach the same state. The counts are
     * the same on all members, because the index now covers all of its keys. */
    if (!has_repairs(store) && index->failure == FAILURE(NONE) &&
        sr_index_seems_misspelled(store, index)) {
        bool has_match = sr_entries_count(store, index->id, SR_ENTRY_SKIPPED) > 0;
        index->failure = has_match ? FAILURE(EMPTY) : FAILURE(NO_MATCH);
    }
    if (index->failure == FAILURE(NONE)) {
        enter_state(index, READY);
        return;
    }
    enter_state(index, FAILED);
    /* The keys are not logged, because they can name people, and an erasure does not reach the
     * log. */
    sr_log(SR_LOG_WARN, "index", "an index has failed; `strongroom index list` shows why",
           "index=%s", index->name);
}

int sr_index_advance(struct sr_index_editor *editor, size_t cost, struct sr_err *err)
{
    const struct sr_system_record *cluster = editor->store->system_records[SR_SYSTEM_MEMBERSHIP];
    SR_TRY(sr_index_editor_note_records(editor, err)); /* this step may end a new build */
    /* This uses the replicated alarm, and not this node's disk, so that all members take the same
     * step. */
    Strongroom__V1__IndexStatus *index = sr_index_unfinished(
        editor->state, cluster == NULL || (cluster->cached.alarms & SR_ALARM_NO_PUTS) == 0);
    if (index == NULL) {
        return SR_OK;
    }
    sr_buf_append(&editor->position, index->position.data, index->position.len);
    int status = run_step(editor, index, cost, err);
    /* The position still points into the closed scan, and must be replaced by the copy. An index
     * that starts again has none. Neither has one whose first step passed only deleted keys, but
     * with SR_AGAIN that progress must be kept. */
    if (index->position.len > 0 || status == SR_AGAIN) {
        index->position = sr_binary_from(sr_buf_bytes(&editor->position));
    }
    if (status == SR_NOT_FOUND && index->state == BUILDING) {
        finish_build(editor->store, index);
    } else if (status == SR_NOT_FOUND) {
        remove_index(editor->state, index);
    }
    return status == SR_AGAIN || status == SR_NOT_FOUND ? SR_OK : status;
}
