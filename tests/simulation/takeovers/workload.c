/* SPDX-License-Identifier: Apache-2.0
 *
 * Writes records, and changes access, on every cluster that serves. That includes a superseded one
 * that does not know it yet, so histories diverge.
 */
#include <stdio.h>
#include <string.h>

#include "storage/encryption/aead.h"
#include "storage/state/policy/policy_state.h"
#include "storage/state/subject/erasure.h"
#include "storage/state/subject/subject_command.h"
#include "tests/simulation/takeovers/history.h"

#define REASON "simulated"
/* The others are never held, so their erasures are checked without exception. */
#define HOLDABLE(subject) ((subject) % 2 == 0)

static bool is_true(const struct node *node, unsigned fact)
{
    return history_latest(node->process.machine->cluster)->facts[fact]->value;
}

/* ---- Records ---- */

static void note_subject_key(struct node *node, const Etcdserverpb__PutRequest *put,
                             struct subject *subject)
{
    SR_AUTO_PTR(sr_view_close) struct sr_view *view = NULL;
    sr_check(sr_view_open(node->store, &view, NULL) == SR_OK);
    subject->id =
        sr_subject_of(sr_view_cipher(view), sr_bytes_from(put->key), sr_bytes_from(put->value));
    sr_check(sr_subjects_find(sr_store_subjects(node->store), &subject->id, subject->key) ==
             SR_SUBJECT_KNOWN);
}

/* @created is the subject that this is the first record of, or NULL. */
static bool put(struct node *node, const char *key, struct subject *created)
{
    Etcdserverpb__PutRequest request = ETCDSERVERPB__PUT_REQUEST__INIT;
    request.key = request.value = sr_binary_from(sr_bytes_of(key));
    Strongroom__Command command = SR_COMMAND(PUT, put, &request);
    bool is_done = sr_subject_command_encrypt(node->encryptor, &command, NULL, 0) == SR_API_NONE &&
                   node_commit(node, command) == SR_API_NONE;
    if (is_done && created != NULL) {
        note_subject_key(node, &request, created);
    }
    return is_done;
}

static void write_record(struct node *node, unsigned subject)
{
    if (history.write_count == WRITES_MAX) {
        return;
    }
    struct write *write = &history.writes[history.write_count];
    uint64_t bit = UINT64_C(1) << history.write_count;
    bool is_new = subject == history.subject_count && subject != NO_SUBJECT;
    write->subject = subject;
    (void)snprintf(write->key, sizeof(write->key), "%.16s%u",
                   subject == NO_SUBJECT ? "record/" : HISTORY_NAME(FACT_HELD + subject),
                   (unsigned)history.write_count);
    if (!put(node, write->key, is_new ? &history.subjects[subject] : NULL)) {
        return;
    }
    world_trace("cluster %u writes %s", node->process.machine->cluster->number, write->key);
    history.write_count++;
    history.subject_count += is_new;
    if (subject != NO_SUBJECT) {
        history.subjects[subject].writes |= bit;
    }
    history_observe(node, bit);
}

static bool has_key(const struct node *node, unsigned subject)
{
    return sr_subjects_find(sr_store_subjects(node->store), &history.subjects[subject].id, NULL) ==
           SR_SUBJECT_KNOWN;
}

/* Returns a subject whose key @node has, or NO_SUBJECT. */
static unsigned draw_subject(const struct node *node)
{
    unsigned subject = (unsigned)world_random(history.subject_count);
    return has_key(node, subject) ? subject : NO_SUBJECT;
}

/* ---- Access ---- */

enum sr_api_error workload_change_policy(struct node *node, Strongroom__V1__PolicyChange change)
{
    uint8_t random[SR_POLICY_RANDOM_BYTES];
    sr_random_bytes(random, sizeof(random));
    change.random = (ProtobufCBinaryData){sizeof(random), random};
    return node_commit(node, SR_COMMAND(POLICY, policy, &change));
}

enum sr_api_error workload_change_erasure(struct node *node, struct sr_bytes subject, bool cancels)
{
    uint8_t random[SR_KEY_BYTES];
    Strongroom__ErasureErase request = STRONGROOM__ERASURE_ERASE__INIT;
    sr_random_bytes(random, sizeof(random));
    request.subject = sr_binary_from(subject);
    request.reason = sr_unconst(REASON);
    request.requester = sr_unconst("administrator");
    request.random = (ProtobufCBinaryData){sizeof(random), random};
    Strongroom__ErasureChange change = cancels ? SR_ERASURE_CHANGE(CANCEL, cancel, &request)
                                               : SR_ERASURE_CHANGE(ERASE, erase, &request);
    return node_commit(node, SR_COMMAND(ERASURE, erasure, &change));
}

static void toggle_user(struct node *node, unsigned user)
{
    Etcdserverpb__AuthUserAddRequest add = ETCDSERVERPB__AUTH_USER_ADD_REQUEST__INIT;
    Etcdserverpb__AuthUserDeleteRequest delete = ETCDSERVERPB__AUTH_USER_DELETE_REQUEST__INIT;
    Authpb__UserAddOptions options = AUTHPB__USER_ADD_OPTIONS__INIT;
    options.no_password = true;
    add.options = &options;
    add.name = delete.name = HISTORY_NAME(FACT_USER + user);
    Strongroom__AuthChange change = is_true(node, FACT_USER + user)
                                        ? SR_AUTH_CHANGE(USER_DELETE, user_delete, &delete)
                                        : SR_AUTH_CHANGE(USER_ADD, user_add, &add);
    sr_check(node_commit(node, SR_COMMAND(AUTH, auth, &change)) == SR_API_NONE);
}

static void revoke_certificate(struct node *node, unsigned number)
{
    Strongroom__V1__Revocations revocations = STRONGROOM__V1__REVOCATIONS__INIT;
    revocations.ids = &(uint64_t){number + 1};
    revocations.n_ids = 1;
    (void)workload_change_policy(node, SR_POLICY_CHANGE(REVOKE, revoke, &revocations));
}

static void purge(struct node *node, unsigned document)
{
    Strongroom__V1__PurgeRequest request = STRONGROOM__V1__PURGE_REQUEST__INIT;
    request.key = sr_binary_from(sr_bytes_of(HISTORY_NAME(FACT_PURGED + document)));
    request.reason = sr_unconst(REASON);
    (void)workload_change_policy(node, SR_POLICY_CHANGE(PURGE, purge, &request));
}

static void toggle_hold(struct node *node, unsigned subject)
{
    Strongroom__V1__HoldRequest request = STRONGROOM__V1__HOLD_REQUEST__INIT;
    request.case_name = sr_unconst("claim");
    request.allow_empty = true;
    request.subject = sr_binary_from(sr_bytes_of(HISTORY_NAME(FACT_HELD + subject)));
    request.reason = sr_unconst(REASON);
    (void)workload_change_policy(node, is_true(node, FACT_HELD + subject)
                                           ? SR_POLICY_CHANGE(RELEASE_HOLD, release_hold, &request)
                                           : SR_POLICY_CHANGE(HOLD, hold, &request));
}

/* Requests the erasure of the subjects whose hold @node lacks, because another cluster has placed
 * it.
 */
static void erase_held_elsewhere(struct node *node)
{
    for (unsigned subject = 0; subject < history.subject_count; subject++) {
        bool is_held = false;
        for (size_t i = 0; i < history.cluster_count; i++) {
            is_held |= history_latest(&history.clusters[i])->facts[FACT_HELD + subject]->value;
        }
        const struct version *own =
            history_latest(node->process.machine->cluster)->facts[FACT_HELD + subject];
        if (is_held && own->cluster == NULL && has_key(node, subject)) {
            (void)workload_change_erasure(node, sr_bytes_of(HISTORY_NAME(FACT_HELD + subject)),
                                          false);
        }
    }
}

/* A command may be rejected, as the erasure of a held subject is. The history records only what has
 * changed. */
void workload_change_access(struct node *node)
{
    unsigned subject = draw_subject(node);
    uint64_t kind = world_random(20);
    if (kind < 5) {
        toggle_user(node, (unsigned)world_random(USERS));
    } else if (kind < 7) {
        revoke_certificate(node, (unsigned)world_random(REVOCATIONS));
    } else if (kind < 8) {
        purge(node, (unsigned)world_random(DOCUMENTS));
    } else if (subject != NO_SUBJECT && kind < 14 && HOLDABLE(subject)) {
        toggle_hold(node, subject);
    } else if (subject != NO_SUBJECT && kind >= 14) {
        (void)workload_change_erasure(node, sr_bytes_of(HISTORY_NAME(FACT_HIDDEN + subject)),
                                      is_true(node, FACT_HIDDEN + subject));
    }
}

/* ---- Steps ---- */

void workload_init(struct node *node)
{
    for (unsigned i = 0; i < DOCUMENTS; i++) {
        sr_check(put(node, HISTORY_NAME(FACT_PURGED + i), NULL));
        history.purgeable_revisions[i] = sr_store_revision(node->store);
        sr_check(put(node, HISTORY_NAME(FACT_PURGED + i), NULL));
    }
    for (unsigned i = 0; i < SUBJECTS / 3; i++) {
        write_record(node, i);
    }
    toggle_user(node, 0);
    toggle_user(node, 1);
}

void workload_step(struct node *node)
{
    if (sr_erasure_is_inherited(node->store, sr_store_erasure(node->store))) {
        return; /* its controller has not started yet */
    }
    if (world_chance(12)) {
        workload_change_access(node);
    }
    if (world_chance(40)) {
        erase_held_elsewhere(node);
    }
    if (world_chance(20)) {
        unsigned subject = world_chance(4) ? (unsigned)history.subject_count : draw_subject(node);
        bool is_erased = subject != NO_SUBJECT && history_was_true(FACT_ERASED + subject);
        write_record(node, is_erased || world_chance(4) ? NO_SUBJECT : subject);
    }
}
