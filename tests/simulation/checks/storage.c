/* SPDX-License-Identifier: Apache-2.0
 *
 * Checks the Raft invariants of each member's log and state, across crashes and restarts.
 */
#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "tests/simulation/checks/check.h"
#include "tests/simulation/world.h"

static struct check_member *kept_of(struct member *member)
{
    return &member->world->check.members[member->at];
}

void check_storage_voted(struct member *member, uint64_t term, uint64_t voted_for)
{
    struct check_member *kept = kept_of(member);
    bool twice = term == kept->term && kept->voted_for != 0 && kept->voted_for != voted_for;
    if (term < kept->term || twice) {
        world_violate(member->world, "member %zu votes for %llu in term %llu, after %llu in %llu",
                      member->at + 1, (unsigned long long)voted_for, (unsigned long long)term,
                      (unsigned long long)kept->voted_for, (unsigned long long)kept->term);
    }
    kept->term = term;
    kept->voted_for = voted_for;
}

/* Log entries beyond the snapshot cannot have been committed. If they were, the final durability
 * check reports them as lost. */
void check_storage_installs(struct member *member)
{
    kept_of(member)->written = 0;
}

/* The data directory was replaced by an older copy. */
void check_storage_rolled_back(struct member *member)
{
    struct check_member *kept = kept_of(member);
    kept->term = 0;
    kept->voted_for = 0;
    kept->written = 0;
}

/* Entries @index .. @index + @count - 1 are durable, and the log ends there. @count 0: the log was
 * truncated from @index on. */
void check_storage_written(struct member *member, uint64_t index, unsigned count)
{
    kept_of(member)->written = index + count - 1;
}

void check_storage_truncates(struct member *member, uint64_t index)
{
    struct check_member *kept = kept_of(member);
    kept->written = kept->written < index ? kept->written : index - 1;
}

void check_storage_submitted(struct member *member, uint64_t index)
{
    if (member->posted != 0 && index != member->posted + 1) {
        world_violate(member->world, "member %zu submits entry %llu after %llu", member->at + 1,
                      (unsigned long long)index, (unsigned long long)member->posted);
    }
    if (index > kept_of(member)->written) {
        world_violate(member->world,
                      "member %zu applies entry %llu, but its log holds %llu durably",
                      member->at + 1, (unsigned long long)index,
                      (unsigned long long)kept_of(member)->written);
    }
}

/* ---- Checks at startup ---- */

static void check_entries(struct member *member, const struct sr_raftlog_state *state)
{
    struct world *world = member->world;
    struct sr_buf scratch = {0};
    struct sr_err err;
    for (uint64_t index = state->first_index; index <= state->last_index; index++) {
        struct sr_raftlog_entry entry;
        if (sr_raftlog_read(member->log, index, &scratch, &entry, &err) != SR_OK) {
            world_violate(world, "member %zu cannot read entry %llu: %.200s", member->at + 1,
                          (unsigned long long)index, err.text);
            break;
        }
        uint64_t known = check_at(&world->check, index)->entry;
        uint64_t hash = check_hash(entry.term * 8 + entry.type,
                                   entry.type == SR_ENTRY_BARRIER ? NULL : entry.data.data,
                                   entry.type == SR_ENTRY_BARRIER ? 0 : entry.data.size);
        /* Another entry was applied at this index, which this member may not have received yet. */
        bool replaced = known != 0 && hash != known;
        if (replaced && index <= sr_store_durable_index(member->store)) {
            world_violate(world, "member %zu starts with another entry at %llu", member->at + 1,
                          (unsigned long long)index);
        }
    }
    sr_buf_close(&scratch);
}

static void check_opened_state(struct member *member, const struct sr_raftlog_state *state)
{
    struct world *world = member->world;
    uint8_t hash[32];
    int64_t revision = 0;
    uint64_t index = 0;
    sr_store_state_hash(member->store, hash, &revision, &index);
    uint64_t found = check_hash((uint64_t)revision, hash, sizeof(hash));
    if (index != sr_store_durable_index(member->store) || index > state->last_index) {
        world_violate(world, "member %zu starts with a state at %llu and a log up to %llu",
                      member->at + 1, (unsigned long long)index,
                      (unsigned long long)state->last_index);
    } else if (index != 0 && check_at(&world->check, index)->state != found) {
        world_violate(world, "P5: member %zu starts with another state at %llu", member->at + 1,
                      (unsigned long long)index);
    }
}

void check_storage_opened(struct member *member, const struct sr_raftlog_state *state)
{
    struct check_member *kept = kept_of(member);
    if (state->term < kept->term || (state->term == kept->term && kept->voted_for != 0 &&
                                     state->voted_for != kept->voted_for)) {
        world_violate(member->world, "member %zu voted for %llu in term %llu, but starts with %llu",
                      member->at + 1, (unsigned long long)kept->voted_for,
                      (unsigned long long)kept->term, (unsigned long long)state->term);
    }
    /* An initial member recreates its first entry at each start until it is durable. */
    if (state->last_index < kept->written && kept->written > 1) {
        world_violate(member->world, "P1: member %zu had entries up to %llu, but starts with %llu",
                      member->at + 1, (unsigned long long)kept->written,
                      (unsigned long long)state->last_index);
    }
    kept->term = state->term;
    kept->voted_for = state->voted_for;
    /* Writes whose completion was never reported are durable too. The first log entry of an initial
     * member becomes durable once its core has started. */
    bool initial_member = member->id <= member->world->membership.initial_members;
    kept->written = initial_member && state->last_index == 0 ? 1 : state->last_index;
    if (world_forks(member->world)) {
        forks_check_state(member);
    }
    if (member_has_clients(member)) {
        check_opened_state(member, state);
        check_entries(member, state);
    }
}

/* ---- Checks while running ---- */

static void check_leader(struct member *member, uint64_t term)
{
    struct check *check = &member->world->check;
    if (term >= check->leader_count) {
        size_t count = (size_t)term + 64;
        check->leaders = sr_realloc(check->leaders, count * sizeof(*check->leaders));
        memset(check->leaders + check->leader_count, 0,
               (count - check->leader_count) * sizeof(*check->leaders));
        check->leader_count = count;
    }
    if (check->leaders[term] == 0) {
        check->leaders[term] = member->id;
        check->reigns++;
        faults_aim(member, STEP_ELECTED);
        world_trace(member->world, "member %zu leads in term %llu", member->at + 1,
                    (unsigned long long)term);
    } else if (check->leaders[term] != member->id) {
        world_violate(member->world, "term %llu has two leaders: %llu and %zu",
                      (unsigned long long)term, (unsigned long long)check->leaders[term],
                      member->at + 1);
    }
}

void check_member(struct member *member)
{
    struct sr_consensus_info info;
    sr_core_info(member->core, &info);
    if (info.is_leader) {
        (world_forks(member->world) ? forks_check_leader : check_leader)(member, info.term);
    }
    if (sr_store_durable_index(member->store) > sr_store_applied_index(member->store) ||
        sr_store_durable_index(member->store) > kept_of(member)->written) {
        world_violate(member->world, "member %zu: state durable at %llu, log at %llu",
                      member->at + 1, (unsigned long long)sr_store_durable_index(member->store),
                      (unsigned long long)kept_of(member)->written);
    }
}
