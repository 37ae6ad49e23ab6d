/* SPDX-License-Identifier: Apache-2.0
 *
 * Makes the changes after which a takeover cannot determine from a key alone whether its person is
 * erased. A person who returns has both an erasure and a key. A sweep removes the erasure from the
 * subject keys, and a deletion removes the versions that would show how old the key is. A
 * retain-until date is a control row that only that key decrypts.
 */
#include "base/clock.h"
#include "base/duration.h"
#include "storage/state/erasure/retain_until.h"
#include "tests/simulation/takeovers/history.h"

/* Whether no takeover can get the subject keys with @erasure, but without its row. One that does
 * must guess the stamp, and takes the real row for a second erasure (docs/simulation.md). */
static bool is_settled(const struct cluster *cluster, const struct version *erasure)
{
    return erasure->cluster == cluster && erasure->index <= cluster->witnessed_index &&
           operator_is_idle();
}

bool people_return(struct node *node, unsigned person)
{
    const struct cluster *cluster = node->process.machine->cluster;
    const struct version *const *erasures = &history_latest(cluster)->facts[FACT_ERASED];
    for (unsigned life = 0; life < history.life_count; life++) {
        if (history.lives[life].person == person && !erasures[life]->value) {
            return false;
        }
    }
    if (!world_has(SCENARIO_EARLY_RETURNS) &&
        !is_settled(cluster, erasures[history.people[person].last_life])) {
        return false;
    }
    workload_write(node, person);
    return history_life_at(cluster, person) != NO_LIFE;
}

/* ---- Deletions ---- */

void people_compact(struct node *node)
{
    Etcdserverpb__CompactionRequest request = ETCDSERVERPB__COMPACTION_REQUEST__INIT;
    workload_write(node, NO_PERSON); /* a compaction keeps the deletions of its own revision */
    request.revision = sr_store_revision(node->store);
    (void)node_commit(node, SR_COMMAND(COMPACTION, compaction, &request));
}

void people_delete_records(struct node *node, unsigned person)
{
    const struct cluster *cluster = node->process.machine->cluster;
    unsigned life = history_life_at(cluster, person);
    if (life == NO_LIFE || history_latest(cluster)->facts[FACT_HIDDEN + person]->value) {
        return;
    }
    uint64_t writes = history.lives[life].writes & history_latest(cluster)->writes;
    for (size_t i = 0; i < history.write_count; i++) {
        uint64_t bit = UINT64_C(1) << i;
        Etcdserverpb__DeleteRangeRequest request = ETCDSERVERPB__DELETE_RANGE_REQUEST__INIT;
        request.key = sr_binary_from(sr_bytes_of(history.writes[i].key));
        if ((writes & bit) != 0 &&
            node_commit(node, SR_COMMAND(DELETE_RANGE, delete_range, &request)) == SR_API_NONE) {
            world_trace("cluster %u deletes %s", cluster->number, history.writes[i].key);
            history.deleted_writes |= bit;
            history_observe(node, bit);
        }
    }
    people_compact(node);
}

/* ---- Retain-until dates ---- */

void people_set_date(struct node *node, struct sr_bytes subject, uint64_t date_ms)
{
    uint8_t encrypted[SR_ENCRYPTED_DATE_BYTES];
    struct sr_view *view = NULL;
    sr_check(sr_view_open(node->store, &view, NULL) == SR_OK);
    sr_retain_until_encrypt(view, subject, date_ms, encrypted);
    sr_view_close(view);
    Strongroom__V1__RetentionChange request = STRONGROOM__V1__RETENTION_CHANGE__INIT;
    request.subject = sr_binary_from(subject);
    request.reason = sr_unconst("simulated");
    request.encrypted_date = (ProtobufCBinaryData){sizeof(encrypted), encrypted};
    (void)workload_change_policy(node, SR_POLICY_CHANGE(SET_RETENTION, set_retention, &request));
}

/* Each life has another date, so that none passes for that of an earlier one. */
static void toggle_date(struct node *node, unsigned person)
{
    const struct cluster *cluster = node->process.machine->cluster;
    unsigned number = history_life_at(cluster, person);
    if (number == NO_LIFE) {
        return;
    }
    struct life *life = &history.lives[number];
    bool is_dated = history_latest(cluster)->facts[FACT_DATED + number]->value;
    life->date_ms = (sr_clock_wall_ms() / SR_DAY_MS + 1000 + number) * SR_DAY_MS - 1;
    people_set_date(node, PERSON_PREFIX(person), is_dated ? 0 : life->date_ms);
}

/* ---- Steps ---- */

void people_step(struct node *node)
{
    if (world_has(SCENARIO_RETURNS) && world_chance(10)) {
        (void)people_return(node, (unsigned)world_random(history.person_count));
    }
    if (world_has(SCENARIO_SWEEPS) && world_chance(200)) {
        people_delete_records(node, (unsigned)world_random(history.person_count));
    }
    if (world_has(SCENARIO_DATES) && world_chance(50)) {
        toggle_date(node, (unsigned)world_random(history.person_count));
    }
}
