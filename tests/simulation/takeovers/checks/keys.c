/* SPDX-License-Identifier: Apache-2.0
 *
 * Checks the invariant Keys (P14), for each target on its own. It decrypts the subject keys there
 * before and after each deletion. A key that a backup needs may disappear only for an erasure that
 * every witness really has, or for a discard.
 */
#include <string.h>

#include "storage/backup/key_page.h"
#include "tests/simulation/takeovers/history.h"

/* ---- The keys at a target ---- */

static int load_table(struct sr_target *connection, const struct sr_subject_keys_name *head,
                      struct sr_subjects *table, struct sr_err *err)
{
    struct sr_archive_keyring keyring = {.recovery_private = world.recovery_key};
    SR_AUTO(sr_key_pages_close) struct sr_key_pages pages = {0};
    SR_AUTO(sr_buf_close) struct sr_buf plain = {0};
    SR_TRY(
        sr_subject_keys_get(connection, head, SR_OBJECT_ANY_SIGNER, &keyring, &plain, &pages, err));
    for (uint32_t i = 0; i < pages.count; i++) {
        SR_AUTO(sr_buf_close) struct sr_buf file = {0};
        struct sr_subject_keys_name name = sr_key_page_name(head, i + 1, &pages.list[i]);
        SR_TRY(sr_key_page_get(connection, &name, &pages.list[i], &file, err));
        SR_TRY(sr_key_page_decrypt(&pages.list[i], sr_buf_bytes(&file), &plain, err));
    }
    struct sr_reader reader = sr_reader_of(plain.data, plain.size);
    (void)sr_read_bytes(&reader, sr_read_u32(&reader)); /* the erasure state */
    return sr_subjects_unpack(table, (struct sr_subjects_point){.epoch = head->point.epoch},
                              sr_read_bytes(&reader, sr_reader_left(&reader)), err);
}

/* A head that has lost a page has no keys. */
static unsigned keys_of_head(struct sr_target *connection, const struct sr_subject_keys_name *head)
{
    struct sr_subjects *table = sr_subjects_new();
    struct sr_err err = {0};
    unsigned keys = 0;
    int status = load_table(connection, head, table, &err);
    world_require(status == SR_NOT_FOUND ? SR_OK : status, &err, "read the subject keys");
    for (unsigned i = 0; status == SR_OK && i < history.life_count; i++) {
        uint8_t key[SR_KEY_BYTES] = {0};
        (void)sr_subjects_find(table, &history.lives[i].id, key);
        keys |= (unsigned)(memcmp(key, history.lives[i].key, sizeof(key)) == 0) << i;
    }
    sr_subjects_free(table);
    return keys;
}

struct listing {
    struct sr_target *connection;
    unsigned keys;
    const struct sr_subject_keys_name *deleted; /* NULL: the keys are wanted */
    bool has_older_head;                        /* of the same cluster */
};

static int visit(void *arg, const struct sr_target_object *object, struct sr_err *err)
{
    struct listing *listing = arg;
    struct sr_subject_keys_name name;
    (void)err;
    if (!sr_subject_keys_parse(object->name, &name) || name.page != SR_SUBJECT_HEAD ||
        name.cluster_id == 0) {
        return SR_OK;
    }
    if (listing->deleted == NULL) {
        listing->keys |= keys_of_head(listing->connection, &name);
    } else if (name.cluster_id == listing->deleted->cluster_id &&
               name.point.epoch < listing->deleted->point.epoch) {
        listing->has_older_head = true;
    }
    return SR_OK;
}

static struct listing list_heads(unsigned target, const struct sr_subject_keys_name *deleted)
{
    struct listing listing = {.connection = target_open_direct(target), .deleted = deleted};
    sr_check(sr_target_list(listing.connection, SR_TARGET_KEYS_PREFIX, visit, &listing,
                            &(struct sr_err){0}) == SR_OK);
    sr_target_close(listing.connection);
    return listing;
}

unsigned check_keys_at(unsigned target)
{
    return list_heads(target, NULL).keys;
}

/* ---- Deletions ---- */

/* Whether the manifest of @backup was in flight when its sender stopped, and has arrived only just
 * now. A deletion follows a listing, which cannot have shown it. */
static bool has_just_arrived(const struct backup *backup)
{
    return backup->late_arrival_ms != 0 && world.now_ms < backup->late_arrival_ms + 1000;
}

/* Returns a backup at @target with records of @life that @cluster has not given up, or NULL. */
static const struct backup *find_dependent(const struct cluster *cluster, unsigned target,
                                           unsigned life)
{
    for (size_t i = 0; i < history.backup_count; i++) {
        const struct backup *backup = &history.backups[i];
        if (backup->target == target && !backup->is_deleted && !has_just_arrived(backup) &&
            (cluster->discarded >> backup->cluster->number & 1) == 0 &&
            (backup->snapshot->writes & history.lives[life].writes) != 0) {
            return backup;
        }
    }
    return NULL;
}

/* This does not rely on the product, which could be wrong about its witnesses. */
static bool is_erasure_at_witnesses(const struct cluster *cluster, unsigned life)
{
    unsigned fact = FACT_ERASED + life;
    unsigned targets = 0;
    for (size_t i = 0; i < history.backup_count; i++) {
        const struct backup *backup = &history.backups[i];
        if (!backup->is_deleted && backup->snapshot->facts[fact]->value) {
            targets |= 1u << backup->target;
        }
    }
    const struct takeover_run *promotion = world.machines[1].run;
    uint64_t standby_index = promotion != NULL && promotion->is_decided
                                 ? promotion->disk_index
                                 : world.machines[1].last_index;
    return targets == (1u << TARGETS) - 1 &&
           (cluster->number != 0 || history_at(cluster, standby_index)->facts[fact]->value);
}

/* The stated limit: only the oldest head waits for the witnesses, and it can lack a later subject.
 */
static bool is_newer_than_kept_head(const struct cluster *cluster, unsigned target,
                                    const char *name)
{
    struct sr_subject_keys_name deleted;
    return sr_subject_keys_parse(name, &deleted) &&
           deleted.cluster_id == cluster->generation.cluster_id &&
           list_heads(target, &deleted).has_older_head;
}

void check_key_deletion(const struct node *node, unsigned target, const char *name, unsigned before)
{
    const struct cluster *cluster = node->process.machine->cluster;
    unsigned destroyed = before & ~check_keys_at(target);
    for (unsigned life = 0; life < history.life_count; life++) {
        if ((destroyed >> life & 1) == 0) {
            continue;
        }
        const struct backup *backup = find_dependent(cluster, target, life);
        world_count(COUNT_DESTROYED_KEYS);
        /* A node cannot know that the keys which replace these have just lost a page. */
        if (backup == NULL || world.has_lost_page[target] ||
            is_erasure_at_witnesses(cluster, life)) {
            continue;
        }
        if (!history_latest(cluster)->facts[FACT_ERASED + life]->value) {
            world_violate(
                "keys: a backup has lost a key: cluster %u deletes that of %s, which %s/%s "
                "needs",
                cluster->number, HISTORY_NAME(FACT_ERASED + life), target_names[target],
                backup->name);
        } else if (!is_newer_than_kept_head(cluster, target, name)) {
            world_violate(
                "keys: an erasure is not witnessed: cluster %u deletes the key of %s at %s",
                cluster->number, HISTORY_NAME(FACT_ERASED + life), target_names[target]);
        }
    }
}

/* ---- Erasures ---- */

static bool is_released(const struct version *hold)
{
    for (size_t i = 0; i < history.version_count; i++) {
        const struct version *version = &history.versions[i];
        if (version->fact == hold->fact && !version->value &&
            history_compare_versions(version, hold) > 0) {
            return true;
        }
    }
    return false;
}

/* A takeover can miss a witnessed hold if it reaches no witness. The hold is then in a remainder.
 */
void check_erasure(const struct cluster *cluster, unsigned person)
{
    for (size_t i = 0; i < history.cluster_count; i++) {
        const struct cluster *old = &history.clusters[i];
        const struct version *hold =
            history_at(old, old->witnessed_index)->facts[FACT_HELD + person];
        if (old->witnessed_index != 0 && hold->value && !is_released(hold) &&
            history_compare_generations(&old->generation, &cluster->generation) <= 0 &&
            (cluster->discarded >> old->number & 1) == 0) {
            world_violate(
                "keys: a hold is ignored: cluster %u erases %s, whose hold cluster %u has "
                "had witnessed",
                cluster->number, HISTORY_NAME(FACT_HELD + person), old->number);
        }
    }
}

/* ---- Erasures in a takeover ---- */

/* The new cluster does not show whether its source lacked a key, or the takeover has erased it. */
WRAP_CHECKED(bool, sr_subjects_erase,
             (struct sr_subjects * table, const uint8_t id[SR_SUBJECT_ID_BYTES],
              const uint8_t random[SR_KEY_BYTES], int64_t revision))
{
    struct takeover_run *run = process_current() != NULL ? process_current()->machine->run : NULL;
    for (unsigned i = 0; run != NULL && i < history.life_count; i++) {
        if (memcmp(history.lives[i].id.id, id, SR_SUBJECT_ID_BYTES) == 0 &&
            history_life_in(table, history.lives[i].person) == i) {
            run->destroyed_keys |= 1u << i;
        }
    }
    return __real_sr_subjects_erase(table, id, random, revision);
}

/* Whether the new @cluster has a hold that protects @life. One that was placed after its erasure
 * does not, and the history cannot determine which of several holds the cluster has read. */
static bool is_protected(const struct cluster *cluster, unsigned life)
{
    unsigned fact = FACT_HELD + history.lives[life].person;
    for (size_t i = 0; i < history.version_count; i++) {
        const struct version *hold = &history.versions[i];
        if (hold->fact == fact && hold->value &&
            history_at(hold->cluster, hold->index)->facts[FACT_ERASED + life]->value) {
            return false;
        }
    }
    return cluster->snapshots[0].facts[fact]->value &&
           (cluster->run->unheld_people >> history.lives[life].person & 1) == 0;
}

/* Even a key without records here matters: a further restore to another point may use the new
 * cluster's keys, and would then drop the person as erased, without listing a loss. */
void check_destroyed_keys(const struct cluster *cluster)
{
    const struct takeover_run *run = cluster->run;
    for (unsigned life = 0; life < history.life_count; life++) {
        unsigned fact = FACT_ERASED + life;
        bool is_replayed =
            run->disk != NULL && history_at(run->parent, run->disk_index)->facts[fact]->value;
        if ((run->destroyed_keys >> life & 1) == 0 || is_replayed) {
            continue;
        }
        if (!history.lives[life].may_be_erased) {
            world_violate("keys: a takeover erases the wrong key: cluster %u ends life %u of %s",
                          cluster->number, life, HISTORY_NAME(fact));
        } else if (is_protected(cluster, life)) {
            world_violate("keys: a takeover erases a held person: cluster %u ends life %u of %s",
                          cluster->number, life, HISTORY_NAME(fact));
        }
    }
}
