/* SPDX-License-Identifier: Apache-2.0
 *
 * Proposes random commands for indexes on the leader, and checks a random member.
 */
#include "tests/simulation/workload/indexes.h"

#include "proto/command.h"
#include "storage/policy/index_definition.h"
#include "storage/state/index/build.h"
#include "tests/index_check.h"
#include "tests/simulation/world.h"

void indexes_check(struct world *world, struct sr_store *store)
{
    world->indexed += sr_entries_count(store, 2, SR_ENTRY_INDEXED);
    SR_SHARED const Strongroom__V1__PolicyState *state = sr_store_policy(store);
    const Strongroom__V1__IndexStatus *compound = sr_index_named(state, "compound");
    if (compound != NULL && compound->state == STRONGROOM__V1__INDEX_STATUS__STATE__READY) {
        world->compound_indexed += sr_entries_count(store, compound->id, SR_ENTRY_INDEXED);
    }
    if (!indexes_equal_scans(store)) {
        world_violate(world, "an index differs from a scan at revision %lld",
                      (long long)sr_store_revision(store));
    }
}

static void propose(struct member *leader, Strongroom__Command command)
{
    member_propose_own(leader, &command);
}

static void write_record(struct member *leader)
{
    struct world *world = leader->world;
    char key[MODEL_KEY_BYTES];
    char text[INDEX_VALUE_BYTES];
    unsigned number = (unsigned)world_random(world, 24);
    (void)snprintf(key, sizeof(key), "i/%u/%u", number / 4, number % 4);
    if (world_chance(world, 6)) {
        Etcdserverpb__DeleteRangeRequest request = ETCDSERVERPB__DELETE_RANGE_REQUEST__INIT;
        (void)snprintf(text, sizeof(text), "i/%u/3", number / 4);
        request.key = sr_binary_from(sr_bytes_of(key));
        request.range_end = sr_binary_from(sr_bytes_of(world_chance(world, 2) ? text : ""));
        propose(leader, SR_COMMAND(DELETE_RANGE, delete_range, &request));
        return;
    }
    Etcdserverpb__PutRequest request = ETCDSERVERPB__PUT_REQUEST__INIT;
    index_write_value(text, 3 * (long)world_random(world, 6));
    request.key = sr_binary_from(sr_bytes_of(key));
    request.value = sr_binary_from(sr_bytes_of(world_chance(world, 8) ? key : text));
    propose(leader, SR_COMMAND(PUT, put, &request));
}

static void change_index(struct member *leader, const Strongroom__V1__PolicyState *state)
{
    static const char *const names[] = {"unique", "records", "subjects", "compound"};
    static const char *const patterns[] = {INDEXES_UNIQUE_PREFIX, "*/*/*", ERASURES_PREFIX "*/",
                                           "i/*/*"};
    struct world *world = leader->world;
    size_t which = state->n_indexes == 0 ? 0 : 1 + world_random(world, 3);
    Strongroom__V1__IndexCreateRequest create = STRONGROOM__V1__INDEX_CREATE_REQUEST__INIT;
    Strongroom__V1__IndexDropRequest drop = STRONGROOM__V1__INDEX_DROP_REQUEST__INIT;
    create.name = drop.name = sr_unconst(names[which]);
    create.keys = sr_unconst(patterns[which]);
    char *paths[] = {sr_unconst("$.n"), sr_unconst("$.p[*].c"), sr_unconst("$.p[*].t"),
                     sr_unconst("$.p[*].d")};
    bool is_compound = which == 3;
    struct sr_index_fields fields = {0};
    Strongroom__V1__IndexField *field = sr_index_fields_add(&fields);
    field->paths = &paths[is_compound ? 1 : 0];
    field->n_paths = 1;
    if (is_compound) {
        field = sr_index_fields_add(&fields);
        field->paths = &paths[2];
        field->n_paths = 2;
        field->type = STRONGROOM__V1__INDEX_FIELD__TYPE__TIME;
    }
    create.fields = fields.list;
    create.n_fields = fields.count;
    /* At level 1, the compound index can fail for lack of values, on which members must agree. */
    create.allow_empty = !is_compound;
    create.unique = which == 0;
    Strongroom__V1__PolicyChange change = SR_POLICY_CHANGE(CREATE_INDEX, create_index, &create);
    if (sr_index_unfinished(state, true) != NULL) {
        change = SR_POLICY_CHANGE(ADVANCE_INDEX, advance_index, (uint32_t)world_random(world, 80));
    } else if (which > 0 && world_chance(world, 4)) {
        change = SR_POLICY_CHANGE(DROP_INDEX, drop_index, &drop);
    }
    uint8_t random[SR_POLICY_RANDOM_BYTES] = {0};
    change.random = (ProtobufCBinaryData){sizeof(random), random};
    propose(leader, SR_COMMAND(POLICY, policy, &change));
}

/* These commands have no user. A search for a planted bug spends no time here. */
uint64_t indexes_next(const struct world *world)
{
    const struct sr_policy *policy = &world->config.policy;
    bool is_active = (policy->audit.enabled || policy->erasure.subjects_count > 0) &&
                     !world->options.users && world->options.bugs == 0 &&
                     world->options.guards_off == 0 && !world->clients.leaving;
    return is_active ? world->indexes_at_ns : WORLD_NEVER;
}

void indexes_step(struct world *world)
{
    if (indexes_next(world) > world->now_ns) {
        return;
    }
    world->indexes_at_ns = world->now_ns + (1 + world_random(world, 150)) * WORLD_MS;
    struct member *checked = &world->members[world_random(world, world->count)];
    if (member_serves(checked)) {
        indexes_check(world, checked->store);
    }
    size_t at = world_leader(world);
    if (at == WORLD_MEMBERS_MAX || !member_serves(&world->members[at])) {
        return;
    }
    struct member *leader = &world->members[at];
    SR_SHARED const Strongroom__V1__PolicyState *state = sr_store_policy(leader->store);
    if (state->n_indexes > 0 && !world_chance(world, 3)) {
        write_record(leader);
    } else if (state->version > 0) {
        change_index(leader, state);
    }
}
