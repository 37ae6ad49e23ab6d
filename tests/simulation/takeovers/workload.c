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
/* The others are never held, so that enough erasures are carried out. */
#define HOLDABLE(person) ((person) % 2 == 0)

static bool is_true(const struct node *node, unsigned fact)
{
    return history_latest(node->process.machine->cluster)->facts[fact]->value;
}

/* ---- Records ---- */

/* Sets @ret_subject, unless it is NULL, to the key that has encrypted the record. */
static bool put(struct node *node, const char *key, struct sr_subject *ret_subject)
{
    Etcdserverpb__PutRequest request = ETCDSERVERPB__PUT_REQUEST__INIT;
    request.key = request.value = sr_binary_from(sr_bytes_of(key));
    Strongroom__Command command = SR_COMMAND(PUT, put, &request);
    bool is_done = sr_subject_command_encrypt(node->encryptor, &command, NULL, 0) == SR_API_NONE &&
                   node_commit(node, command) == SR_API_NONE;
    if (is_done && ret_subject != NULL) {
        SR_AUTO_PTR(sr_view_close) struct sr_view *view = NULL;
        sr_check(sr_view_open(node->store, &view, NULL) == SR_OK);
        *ret_subject =
            sr_subject_of(sr_view_cipher(view), sr_bytes_of(key), sr_bytes_from(request.value));
    }
    return is_done;
}

static unsigned life_of(const struct node *node, unsigned person)
{
    return history_life_at(node->process.machine->cluster, person);
}

void workload_write(struct node *node, unsigned person)
{
    if (history.write_count == WRITES_MAX || history.life_count == LIVES) {
        return;
    }
    struct write *write = &history.writes[history.write_count];
    uint64_t bit = UINT64_C(1) << history.write_count;
    unsigned life = life_of(node, person);
    struct sr_subject subject = {0};
    (void)snprintf(write->key, sizeof(write->key), "%.16s%u",
                   person == NO_PERSON ? "record/" : HISTORY_NAME(FACT_HELD + person),
                   (unsigned)history.write_count);
    if (!put(node, write->key, person != NO_PERSON ? &subject : NULL)) {
        return;
    }
    world_trace("cluster %u writes %s", node->process.machine->cluster->number, write->key);
    history.write_count++;
    if (person != NO_PERSON) {
        life = life != NO_LIFE ? life : history_add_life(node, person, subject);
        history.lives[life].writes |= bit;
    }
    history_observe(node, bit);
}

/* Returns a person whose key @node has, or NO_PERSON. */
static unsigned draw_person(const struct node *node)
{
    unsigned person = (unsigned)world_random(history.person_count);
    return life_of(node, person) != NO_LIFE ? person : NO_PERSON;
}

/* ---- Access ---- */

enum sr_api_error workload_change_policy(struct node *node, Strongroom__V1__PolicyChange change)
{
    uint8_t random[SR_POLICY_RANDOM_BYTES];
    sr_random_bytes(random, sizeof(random));
    change.random = (ProtobufCBinaryData){sizeof(random), random};
    return node_commit(node, SR_COMMAND(POLICY, policy, &change));
}

/* An approval has no requester, like one from a voter's configuration. */
static enum sr_api_error decide_erasure(struct node *node, struct sr_bytes subject,
                                        enum decision decision)
{
    uint8_t random[SR_KEY_BYTES];
    Strongroom__ErasureErase request = STRONGROOM__ERASURE_ERASE__INIT;
    sr_random_bytes(random, sizeof(random));
    request.subject = sr_binary_from(subject);
    request.reason = sr_unconst(REASON);
    request.requester = sr_unconst(decision == DECISION_APPROVE ? "" : "administrator");
    request.random = (ProtobufCBinaryData){sizeof(random), random};
    Strongroom__ErasureChange change = SR_ERASURE_CHANGE(ERASE, erase, &request);
    if (decision == DECISION_APPROVE) {
        change = SR_ERASURE_CHANGE(APPROVE, approve, &request);
    } else if (decision == DECISION_CANCEL) {
        change = SR_ERASURE_CHANGE(CANCEL, cancel, &request);
    }
    history.decision = decision;
    enum sr_api_error error = node_commit(node, SR_COMMAND(ERASURE, erasure, &change));
    history.decision = DECISION_NONE;
    return error;
}

enum sr_api_error workload_change_erasure(struct node *node, struct sr_bytes subject, bool cancels)
{
    return decide_erasure(node, subject, cancels ? DECISION_CANCEL : DECISION_REQUEST);
}

/* From feature level 2 on, what no second person approves expires. This person is often late. */
static void act_as_second_person(struct node *node)
{
    SR_SHARED const Strongroom__V1__PolicyState *policy = sr_store_policy(node->store);
    if (policy->n_pending > 0 && world_chance(6)) {
        Strongroom__V1__PendingActionRequest request = STRONGROOM__V1__PENDING_ACTION_REQUEST__INIT;
        request.id = policy->pending[world_random(policy->n_pending)]->id;
        (void)workload_change_policy(node, SR_POLICY_CHANGE(CONFIRM, confirm, &request));
    }
    unsigned person = (unsigned)world_random(history.person_count);
    if ((history_latest(node->process.machine->cluster)->requested >> person & 1) == 0 ||
        is_true(node, FACT_HIDDEN + person) || !world_chance(3)) {
        return;
    }
    enum decision decision = world_chance(8) ? DECISION_CANCEL : DECISION_APPROVE;
    if (decide_erasure(node, PERSON_PREFIX(person), decision) == SR_API_NONE &&
        decision == DECISION_APPROVE) {
        world_count(COUNT_APPROVALS);
    }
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

static void toggle_hold(struct node *node, unsigned person)
{
    Strongroom__V1__HoldRequest request = STRONGROOM__V1__HOLD_REQUEST__INIT;
    request.case_name = sr_unconst("claim");
    request.allow_empty = true;
    request.subject = sr_binary_from(PERSON_PREFIX(person));
    request.reason = sr_unconst(REASON);
    (void)workload_change_policy(node, is_true(node, FACT_HELD + person)
                                           ? SR_POLICY_CHANGE(RELEASE_HOLD, release_hold, &request)
                                           : SR_POLICY_CHANGE(HOLD, hold, &request));
}

/* Requests the erasure of the subjects whose hold @node lacks, because another cluster has placed
 * it.
 */
static void erase_held_elsewhere(struct node *node)
{
    for (unsigned person = 0; person < history.person_count; person++) {
        bool is_held = false;
        for (size_t i = 0; i < history.cluster_count; i++) {
            is_held |= history_latest(&history.clusters[i])->facts[FACT_HELD + person]->value;
        }
        const struct version *own =
            history_latest(node->process.machine->cluster)->facts[FACT_HELD + person];
        if (is_held && own->cluster == NULL && life_of(node, person) != NO_LIFE) {
            (void)workload_change_erasure(node, PERSON_PREFIX(person), false);
        }
    }
}

/* A command may be rejected, as the erasure of a held person is. The history records only what has
 * changed. */
void workload_change_access(struct node *node)
{
    unsigned person = draw_person(node);
    uint64_t kind = world_random(20);
    if (kind < 5) {
        toggle_user(node, (unsigned)world_random(USERS));
    } else if (kind < 7) {
        revoke_certificate(node, (unsigned)world_random(REVOCATIONS));
    } else if (kind < 8) {
        purge(node, (unsigned)world_random(DOCUMENTS));
    } else if (person != NO_PERSON && kind < 14 && HOLDABLE(person)) {
        toggle_hold(node, person);
    } else if (person != NO_PERSON && kind >= 14) {
        (void)workload_change_erasure(node, PERSON_PREFIX(person),
                                      is_true(node, FACT_HIDDEN + person));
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
    for (unsigned i = 0; i < PEOPLE / 3; i++) {
        workload_write(node, i);
    }
    toggle_user(node, 0);
    toggle_user(node, 1);
}

void workload_step(struct node *node)
{
    if (sr_erasure_is_inherited(node->store, sr_store_erasure(node->store))) {
        return; /* its controller has not started yet */
    }
    people_step(node);
    if (world_has(SCENARIO_LEVEL_2)) {
        act_as_second_person(node);
    }
    if (world_chance(12)) {
        workload_change_access(node);
    }
    if (world_chance(40)) {
        erase_held_elsewhere(node);
    }
    if (world_chance(20)) {
        unsigned person = world_chance(4) ? history.person_count : draw_person(node);
        unsigned life = life_of(node, person);
        bool is_erased = life != NO_LIFE && history_was_true(FACT_ERASED + life);
        workload_write(node, is_erased || world_chance(4) ? NO_PERSON : person);
    }
}
