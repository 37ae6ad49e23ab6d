/* SPDX-License-Identifier: Apache-2.0
 *
 * Serves strongroom.v1.Failover with sr_failover_accept, as node/daemon/promotion.c does. A
 * simulated signature is the digest itself.
 */
#include <string.h>

#include "base/check.h"
#include "proto/message.h"
#include "storage/state/cluster/cluster.h"
#include "tests/simulation/world.h"

static void *copy(struct sr_arena *arena, const void *data, size_t size)
{
    return memcpy(sr_arena_alloc(arena, size), data, size);
}

Strongroom__Signature *acceptor_sign(const char *name, const struct sr_statement *statement,
                                     struct sr_arena *arena)
{
    Strongroom__Signature signature = STRONGROOM__SIGNATURE__INIT;
    signature.name = copy(arena, name, strlen(name) + 1);
    signature.value.len = sizeof(statement->digest);
    signature.value.data = copy(arena, statement->digest, signature.value.len);
    return copy(arena, &signature, sizeof(signature));
}

static int check_signature(void *arg, const Strongroom__Signature *signature,
                           const struct sr_statement *statement, const char *member,
                           struct sr_err *err)
{
    (void)arg;
    (void)member;
    return memcmp(signature->value.data, statement->digest, sizeof(statement->digest)) == 0
               ? SR_OK
               : sr_err_set(err, SR_REJECTED, "the signature does not match");
}

const struct sr_verifier acceptor_verifier = {.check = check_signature};

const sr_failover_status *acceptor_status(struct member *member, struct sr_arena *arena)
{
    sr_failover_status status = STRONGROOM__V1__FAILOVER_STATUS_RESPONSE__INIT;
    Etcdserverpb__ResponseHeader header = ETCDSERVERPB__RESPONSE_HEADER__INIT;
    struct sr_member_progress progress[SR_MEMBERS_MAX];
    struct sr_consensus_info info;
    uint64_t at_ms = 0;
    sr_core_info(member->core, &info);
    SR_SHARED const Strongroom__Membership *membership = sr_store_membership(member->store);
    status.membership = sr_unconst(membership);
    header.cluster_id = member->place.current_cluster_id;
    header.member_id = member->id;
    status.header = &header;
    sr_failover_describe(member->place.lineage, &info, member->store, &status);
    status.time_ms = member_wall_ms(member);
    for (size_t i = sr_core_progress(member->core, progress, &at_ms); i > 0; i--) {
        status.voters_ready += progress[i - 1].role == SR_ROLE_VOTER && progress[i - 1].caught_up;
    }
    struct sr_statement statement = sr_statement_of_status(&status);
    status.signature = acceptor_sign("", &statement, arena);
    uint8_t *packed = sr_arena_alloc(arena, protobuf_c_message_get_packed_size(&status.base));
    size_t size = protobuf_c_message_pack(&status.base, packed);
    return (const sr_failover_status *)sr_message_unpack(status.base.descriptor, arena, packed,
                                                         size, NULL);
}

void acceptor_abort(struct member *member)
{
    sr_lineage_file_free(member->next_lineage);
    member->next_lineage = NULL;
}

static bool is_position_final(struct member *member)
{
    struct sr_consensus_info info;
    sr_core_detach(member->core, true);
    sr_core_info(member->core, &info);
    bool is_durable =
        sr_store_durable_index(member->store) == sr_store_applied_index(member->store);
    if (info.is_detached && !is_durable) {
        member_state_freeze(member);
    }
    return info.is_detached && is_durable;
}

void acceptor_step(struct member *member)
{
    const Strongroom__V1__LineageFile *next = member->next_lineage;
    if (next == NULL ||
        (next->detached && !member->place.lineage->detached && !is_position_final(member))) {
        return;
    }
    if (sr_datadir_set_lineage(&member->place, next, &(struct sr_err){0}) == SR_OK &&
        next->successor != NULL) {
        member->snapshot_due = true; /* it restarts in the same way */
    }
    sr_core_detach(member->core, member->place.lineage->detached);
    acceptor_abort(member);
}

void acceptor_call(struct member *member, const struct sr_failover_call *call)
{
    struct sr_arena arena;
    struct sr_err err = {0};
    if (member->snapshot_due || member->next_lineage != NULL) {
        return;
    }
    sr_arena_init(&arena, SIZE_MAX / 2);
    (void)sr_failover_accept(member->place.lineage, acceptor_status(member, &arena),
                             &acceptor_verifier, call, &member->next_lineage, &err);
    sr_arena_close(&arena);
    world_trace(member->world, "member %zu gets step %d of a %s in round %llu: %.80s",
                member->at + 1, (int)call->method,
                call->request->decision != NULL ? "promotion" : "cancellation",
                (unsigned long long)call->request->round, err.text);
    acceptor_step(member);
}
