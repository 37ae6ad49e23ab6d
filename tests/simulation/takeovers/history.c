/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads the facts from a store, and records their versions and the objects at the targets.
 */
#include "tests/simulation/takeovers/history.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/backup/witnesses.h"
#include "proto/generation.h"
#include "storage/backup/takeover/announcement.h"
#include "storage/mvcc/history/retention.h"
#include "storage/state/auth/users.h"
#include "storage/state/cluster/cluster.h"
#include "storage/state/erasure/retain_until.h"
#include "storage/state/policy/policy_state.h"
#include "storage/state/subject/erasure.h"

struct history history;

/* ---- Lives ---- */

unsigned history_person_of(unsigned fact)
{
    return fact < FACT_DATED ? (fact - FACT_HELD) % PEOPLE
                             : history.lives[(fact - FACT_DATED) % LIVES].person;
}

static bool has_key(struct sr_subjects *table, const struct life *life)
{
    uint8_t key[SR_KEY_BYTES];
    return sr_subjects_find(table, &life->id, key) == SR_SUBJECT_KNOWN &&
           memcmp(key, life->key, sizeof(key)) == 0;
}

unsigned history_life_in(struct sr_subjects *table, unsigned person)
{
    for (unsigned life = 0; life < history.life_count; life++) {
        if (history.lives[life].person == person && has_key(table, &history.lives[life])) {
            return life;
        }
    }
    return NO_LIFE;
}

unsigned history_life_at(const struct cluster *cluster, unsigned person)
{
    for (unsigned life = 0; life < history.life_count; life++) {
        if (history.lives[life].person == person && (cluster->keys >> life & 1) != 0) {
            return life;
        }
    }
    return NO_LIFE;
}

static struct sr_subject_info info_of(struct sr_store *store, unsigned person)
{
    return sr_subjects_info(sr_store_subjects(store),
                            history.lives[history.people[person].first_life].id.id);
}

/* Whether any erasure of @person ranks above the last one that @cluster has. */
static bool lacks_erasure(const struct cluster *cluster, unsigned person)
{
    const struct version *known =
        history_latest(cluster)->facts[FACT_ERASED + history.people[person].last_life];
    for (size_t i = 0; i < history.version_count; i++) {
        const struct version *version = &history.versions[i];
        if (version->fact >= FACT_ERASED && history_person_of(version->fact) == person &&
            history_compare_versions(version, known) > 0) {
            return true;
        }
    }
    return false;
}

unsigned history_add_life(struct node *node, unsigned person, struct sr_subject id)
{
    sr_check(history.life_count < LIVES);
    struct life *life = &history.lives[history.life_count];
    *life = (struct life){.person = person, .id = id};
    sr_check(sr_subjects_find(sr_store_subjects(node->store), &id, life->key) == SR_SUBJECT_KNOWN);
    if (person == history.person_count) {
        history.people[history.person_count++].first_life = history.life_count;
    } else {
        world_trace("%s returns, with life %u", HISTORY_NAME(FACT_HELD + person),
                    history.life_count);
        world_count(COUNT_RETURNED_PEOPLE);
        if (world_has(SCENARIO_LEVEL_2)) {
            world_violate("access: the ID of the erased %s is used again",
                          HISTORY_NAME(FACT_HELD + person));
        }
        life->may_be_erased = lacks_erasure(node->process.machine->cluster, person);
    }
    history.people[person].last_life = history.life_count;
    return history.life_count++;
}

/* ---- Facts ---- */

char *history_name(unsigned fact, char out[NAME_BYTES])
{
    if (fact < FACT_REVOKED) {
        (void)snprintf(out, NAME_BYTES, "user-%u", fact - FACT_USER);
    } else if (fact < FACT_PURGED) {
        (void)snprintf(out, NAME_BYTES, "certificate-%u", fact - FACT_REVOKED);
    } else if (fact < FACT_HELD) {
        (void)snprintf(out, NAME_BYTES, "document/%u", fact - FACT_PURGED);
    } else {
        (void)snprintf(out, NAME_BYTES, "person/%u/", history_person_of(fact));
    }
    return out;
}

const char *history_kind(unsigned fact)
{
    return fact < FACT_REVOKED  ? "present"
           : fact < FACT_PURGED ? "revoked"
           : fact < FACT_HELD   ? "purged"
           : fact < FACT_HIDDEN ? "held"
           : fact < FACT_DATED  ? "hidden"
           : fact < FACT_ERASED ? "dated"
                                : "erased";
}

static bool has_user(struct sr_store *store, const char *name)
{
    struct sr_access *access = sr_access_new();
    sr_access_refresh(access, store);
    bool is_found = sr_access_user(access, name) != NULL;
    sr_access_free(access);
    return is_found;
}

static bool is_revoked(struct sr_store *store, uint64_t id)
{
    SR_SHARED const Strongroom__V1__PolicyState *policy = sr_store_policy(store);
    bool is_found = false;
    for (size_t i = 0; i < policy->n_revoked; i++) {
        is_found = is_found || policy->revoked[i] == id;
    }
    return is_found;
}

static bool has_version(struct sr_store *store, const char *key, int64_t revision)
{
    SR_AUTO_PTR(sr_view_close) struct sr_view *view = NULL;
    struct sr_version version;
    struct sr_err err = {0};
    world_require(sr_view_open(store, &view, &err), &err, "open a view");
    return sr_view_get_any(view, sr_bytes_of(key), revision, &version, &err) == SR_OK &&
           !version.tombstone &&
           sr_view_check_retained(view, sr_bytes_of(key), &version, &err) == SR_OK;
}

static bool is_purged(struct sr_store *store, const char *key, int64_t revision)
{
    return revision != 0 && !has_version(store, key, revision) &&
           has_version(store, key, INT64_MAX);
}

static bool is_held(struct sr_store *store, const char *subject)
{
    SR_AUTO(sr_retention_close) struct sr_retention retention = sr_store_retention(store);
    return sr_hold_set_first(retention.holds, sr_bytes_of(subject)) != NULL;
}

static bool has_date(struct sr_store *store, const struct life *life)
{
    SR_AUTO_PTR(sr_view_close) struct sr_view *view = NULL;
    struct sr_retain_until date = {0};
    struct sr_err err = {0};
    if (life->date_ms == 0) {
        return false;
    }
    world_require(sr_view_open(store, &view, &err), &err, "open a view");
    world_require(sr_retain_until_get(view, PERSON_PREFIX(life->person), &date, &err), &err,
                  "read a date");
    return date.date_ms == life->date_ms;
}

/* Any erasure of a person covers the first life. For a later one, the epoch may be that of another
 * history, and so counts only if some cluster has erased that life. */
static bool is_erased(struct sr_store *store, unsigned number)
{
    const struct life *life = &history.lives[number];
    if (number >= history.life_count || has_key(sr_store_subjects(store), life)) {
        return false;
    }
    uint32_t epoch = info_of(store, life->person).erased;
    return number == history.people[life->person].first_life
               ? epoch != 0
               : epoch > life->id.epoch && history_was_true(FACT_ERASED + number);
}

bool history_read(struct sr_store *store, unsigned fact)
{
    static char names[FACT_DATED][NAME_BYTES];
    if (fact >= FACT_DATED) {
        return fact < FACT_ERASED ? has_date(store, &history.lives[fact - FACT_DATED])
                                  : is_erased(store, fact - FACT_ERASED);
    }
    const char *name = names[fact][0] != 0 ? names[fact] : history_name(fact, names[fact]);
    if (fact < FACT_REVOKED) {
        return has_user(store, name);
    }
    if (fact < FACT_PURGED) {
        return is_revoked(store, fact - FACT_REVOKED + 1);
    }
    if (fact < FACT_HELD) {
        return is_purged(store, name, history.purgeable_revisions[fact - FACT_PURGED]);
    }
    if (fact < FACT_HIDDEN) {
        return is_held(store, name);
    }
    return fact - FACT_HIDDEN < history.person_count &&
           info_of(store, fact - FACT_HIDDEN).is_hidden;
}

static bool is_purge(unsigned fact)
{
    return fact >= FACT_PURGED && fact < FACT_HELD;
}

bool history_is_moot(struct sr_store *store, unsigned fact)
{
    if (is_purge(fact)) {
        return !has_version(store, HISTORY_NAME(fact), INT64_MAX);
    }
    return fact >= FACT_DATED &&
           !has_key(sr_store_subjects(store), &history.lives[(fact - FACT_DATED) % LIVES]);
}

bool history_was_true(unsigned fact)
{
    for (size_t i = 0; i < history.version_count; i++) {
        if (history.versions[i].fact == fact && history.versions[i].value) {
            return true;
        }
    }
    return false;
}

/* ---- Order ---- */

static int compare_numbers(uint64_t a, uint64_t b)
{
    return (a > b) - (a < b);
}

int history_compare_generations(const Strongroom__Generation *a, const Strongroom__Generation *b)
{
    int order = compare_numbers(a->number, b->number);
    order = order != 0 ? order : compare_numbers(a->start_ms, b->start_ms);
    return order != 0 ? order : compare_numbers(a->cluster_id, b->cluster_id);
}

int history_compare_versions(const struct version *a, const struct version *b)
{
    if (a->cluster == NULL || b->cluster == NULL) {
        return (a->cluster != NULL) - (b->cluster != NULL);
    }
    int order = history_compare_generations(&a->cluster->generation, &b->cluster->generation);
    return order != 0 ? order : compare_numbers(a->index, b->index);
}

/* ---- Clusters ---- */

struct cluster *history_find(uint64_t cluster_id)
{
    for (size_t i = 0; i < history.cluster_count; i++) {
        if (history.clusters[i].generation.cluster_id == cluster_id) {
            return &history.clusters[i];
        }
    }
    return NULL;
}

const struct snapshot *history_at(const struct cluster *cluster, uint64_t index)
{
    const struct snapshot *snapshot = history_latest(cluster);
    while (snapshot > cluster->snapshots && snapshot->index > index) {
        snapshot--;
    }
    return snapshot;
}

const struct snapshot *history_latest(const struct cluster *cluster)
{
    return &cluster->snapshots[cluster->snapshot_count - 1];
}

struct version *history_add_version(const struct cluster *cluster, unsigned fact, bool value,
                                    uint64_t index)
{
    sr_check(history.version_count < VERSIONS_MAX);
    history.versions[history.version_count] =
        (struct version){.fact = fact, .value = value, .cluster = cluster, .index = index};
    return &history.versions[history.version_count++];
}

static void note_keys(struct cluster *cluster, struct sr_store *store)
{
    cluster->keys = 0;
    for (unsigned life = 0; life < history.life_count; life++) {
        cluster->keys |= (unsigned)has_key(sr_store_subjects(store), &history.lives[life]) << life;
    }
    for (unsigned person = 0; person < history.person_count; person++) {
        uint32_t epoch = info_of(store, person).erased;
        if (epoch == 0 && cluster->erased_epochs[person] != 0) {
            world_trace("cluster %u sweeps %s", cluster->number, HISTORY_NAME(FACT_HELD + person));
            world_count(COUNT_SWEPT_ERASURES);
        }
        cluster->erased_epochs[person] = epoch;
    }
}

void history_add_cluster(struct node *node)
{
    SR_SHARED const Strongroom__Membership *membership = sr_store_membership(node->store);
    const struct takeover_run *run = node->process.machine->run;
    sr_check(history.cluster_count < CLUSTERS_MAX);
    struct cluster *cluster = &history.clusters[history.cluster_count];
    struct snapshot *first = &cluster->snapshots[cluster->snapshot_count++];
    cluster->number = (unsigned)history.cluster_count++;
    cluster->generation =
        sr_generation_of(membership, membership->lineage, node->dir.current_cluster_id);
    cluster->run = run;
    cluster->versions_before = history.version_count;
    first->index = sr_store_applied_index(node->store);
    first->revision = sr_store_revision(node->store);
    world_trace("cluster %u is %016" PRIx64 ", of generation %" PRIu64 ", on machine %u",
                cluster->number, cluster->generation.cluster_id, cluster->generation.number,
                node->process.machine->number);
    if (run == NULL) {
        for (unsigned fact = 0; fact < FACTS; fact++) {
            first->facts[fact] = history_add_version(NULL, fact, false, 0);
        }
        return;
    }
    world_count((enum counter)(COUNT_RESTORES + run->kind));
    if (run->losses.size > 0) {
        world_count(COUNT_LOSSES);
    }
    cluster->discarded = run->parent->discarded;
    note_keys(cluster, node->store);
    check_generation(cluster);
    check_access(cluster, node->store, first);
    check_destroyed_keys(cluster);
    check_register(cluster, node->store, first);
    first->writes = check_loss(cluster, node->store);
    check_witnessed();
}

static void note_change(const struct cluster *cluster, unsigned fact, bool value)
{
    world_trace("cluster %u: %s is %s%s", cluster->number, HISTORY_NAME(fact), value ? "" : "not ",
                history_kind(fact));
    if (value && fact >= FACT_ERASED) {
        world_count(COUNT_ERASURES);
        check_erasure(cluster, history_person_of(fact));
    } else if (value && fact >= FACT_DATED) {
        world_count(COUNT_DATES);
    } else if (value && fact >= FACT_REVOKED && fact < FACT_HIDDEN) {
        world_count(fact < FACT_PURGED ? COUNT_REVOCATIONS
                    : fact < FACT_HELD ? COUNT_PURGES
                                       : COUNT_HOLDS);
    }
}

/* A cluster can inherit a request without the key. It then erases the first life that it does not
 * have as erased, or the last one again. */
static unsigned erased_life(const struct cluster *cluster, unsigned person)
{
    unsigned found = history_life_at(cluster, person);
    for (unsigned life = 0; found == NO_LIFE && life < history.life_count; life++) {
        if (history.lives[life].person == person &&
            !history_latest(cluster)->facts[FACT_ERASED + life]->value) {
            found = life;
        }
    }
    return found != NO_LIFE ? found : history.people[person].last_life;
}

static void add_erasure(const struct cluster *cluster, unsigned person, struct snapshot *next)
{
    unsigned life = erased_life(cluster, person);
    note_change(cluster, FACT_ERASED + life, true);
    next->facts[FACT_ERASED + life] =
        history_add_version(cluster, FACT_ERASED + life, true, next->index);
    if (life != history.people[person].first_life) {
        world_count(COUNT_SECOND_ERASURES);
    }
    for (unsigned i = 0; i < history.life_count; i++) {
        history.lives[i].may_be_erased |= history.lives[i].person == person;
    }
}

void history_observe(struct node *node, uint64_t writes)
{
    struct cluster *cluster = node->process.machine->cluster;
    struct snapshot next = *history_latest(cluster);
    bool has_changed = writes != 0;
    next.index = sr_store_applied_index(node->store);
    next.revision = sr_store_revision(node->store);
    next.writes ^= writes;
    for (unsigned fact = 0; fact < FACT_DATED + history.life_count; fact++) {
        /* The state does not show a purge that was moot in the takeover, nor a date without its
         * key. */
        bool stays =
            next.facts[fact]->value && (is_purge(fact) || history_is_moot(node->store, fact));
        bool value = stays || history_read(node->store, fact);
        if (value != next.facts[fact]->value) {
            note_change(cluster, fact, value);
            next.facts[fact] = history_add_version(cluster, fact, value, next.index);
            has_changed = true;
        }
    }
    for (unsigned person = 0; person < history.person_count; person++) {
        if (info_of(node->store, person).erased > cluster->erased_epochs[person]) {
            add_erasure(cluster, person, &next);
            has_changed = true;
        }
    }
    note_keys(cluster, node->store);
    check_register(cluster, node->store, &next);
    if (has_changed || next.requested != history_latest(cluster)->requested ||
        next.certified != history_latest(cluster)->certified) {
        sr_check(cluster->snapshot_count < SNAPSHOTS_MAX);
        cluster->snapshots[cluster->snapshot_count++] = next;
    }
    history_observe_witnesses(node);
}

void history_observe_witnesses(struct node *node)
{
    struct cluster *cluster = node->process.machine->cluster;
    struct sr_member_progress progress[SR_MEMBERS_MAX];
    struct sr_witnesses witnesses;
    uint64_t index = UINT64_MAX;
    size_t count = standby_progress(node, progress);
    sr_witnesses_collect(node->store, node->config->backup, progress, count, &witnesses);
    for (size_t i = 0; i < witnesses.count; i++) {
        index = witnesses.list[i].index < index ? witnesses.list[i].index : index;
    }
    if (index > cluster->witnessed_index && index >= cluster->snapshots[0].index) {
        world_trace("cluster %u is witnessed up to %" PRIu64, cluster->number, index);
        cluster->witnessed_index = index;
        check_witnessed();
    }
}

/* ---- Objects ---- */

static void add_announcement(unsigned target, const struct process *sender, const char *name)
{
    uint64_t fields[4];
    char *at = sr_unconst(name + strlen(SR_ANNOUNCEMENT_PREFIX) - 1);
    for (size_t i = 0; i < 4; i++) {
        fields[i] = strtoull(at + 1, &at, 16);
    }
    if (*at != 0) {
        return; /* a mirror, which follows its primary */
    }
    sr_check(history.announcement_count < ANNOUNCEMENTS_MAX);
    history.announcements[history.announcement_count++] = (struct announcement){
        .generation = {.number = fields[1], .start_ms = fields[2], .cluster_id = fields[3]},
        .target = target,
        .event = world.events,
        .time_ms = world.now_ms};
    if (sender->run != NULL) {
        sender->run->announcement_events[target] = world.events;
    }
}

static void add_backup(unsigned target, const struct process *sender, const char *name,
                       struct sr_bytes content)
{
    SR_AUTO_PTR(sr_manifest_free) struct sr_manifest *manifest = NULL;
    struct sr_err err = {0};
    world_require(sr_manifest_open(content, &(struct sr_manifest_expect){0}, &manifest, &err), &err,
                  "open a manifest");
    sr_check(history.backup_count < BACKUPS_MAX);
    struct backup *backup = &history.backups[history.backup_count++];
    (void)snprintf(backup->name, sizeof(backup->name), "%s", name);
    backup->target = target;
    backup->cluster = history_find(manifest->body->cluster_id);
    backup->snapshot = history_at(backup->cluster, manifest->body->index);
    backup->revision = manifest->body->until_revision;
    backup->event = world.events;
    backup->late_arrival_ms = sender->is_dead ? world.now_ms : 0;
}

void history_add_object(unsigned target, const struct process *sender, const char *name,
                        struct sr_bytes content)
{
    struct sr_object_parts parts;
    world_trace("machine %u stores %s/%s", sender->machine->number, target_names[target], name);
    if (strncmp(name, SR_ANNOUNCEMENT_PREFIX, strlen(SR_ANNOUNCEMENT_PREFIX)) == 0) {
        add_announcement(target, sender, name);
    } else if (sr_object_parse(name, &parts) && parts.type == SR_OBJECT_MANIFEST) {
        add_backup(target, sender, name, content);
    }
}

void history_delete_object(unsigned target, const char *name)
{
    for (size_t i = 0; i < history.backup_count; i++) {
        struct backup *backup = &history.backups[i];
        backup->is_deleted |= backup->target == target && strcmp(backup->name, name) == 0;
    }
}

bool history_has_expired(const struct cluster *cluster, unsigned target)
{
    for (size_t i = 0; i < history.backup_count; i++) {
        const struct backup *backup = &history.backups[i];
        if (backup->cluster == cluster && backup->target == target && backup->is_deleted) {
            return true;
        }
    }
    return false;
}
