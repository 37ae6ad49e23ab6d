/* SPDX-License-Identifier: Apache-2.0
 *
 * Checks the invariant Access (P12). For each fact, a new cluster must have the value of the
 * highest version that it was bound to get, or of a still higher one, which it may have read by
 * chance.
 */
#include "storage/mvcc/control/control_table.h"
#include "storage/state/control/values.h"
#include "storage/state/takeover/install.h"
#include "tests/simulation/takeovers/history.h"

/* ---- Exceptions ---- */

/* A restore or a recovery installs rows before and after its announcement. The first step follows
 * the holds that it has, even if the second one places or releases one. */
WRAP_CHECKED(int, sr_control_install_finish,
             (struct sr_control_install * install, struct sr_store *store,
              struct sr_keys_point keys, struct sr_control_installed *ret, struct sr_err *err))
{
    struct takeover_run *run = process_current()->run;
    SR_TRY(__real_sr_control_install_finish(install, store, keys, ret, err));
    for (unsigned person = 0; run != NULL && person < history.person_count; person++) {
        bool is_held = history_read(store, FACT_HELD + person);
        run->held_people |= (unsigned)is_held << person;
        run->unheld_people |= (unsigned)!is_held << person;
    }
    return SR_OK;
}

/* Whether the new @cluster may have @value for @fact, although a higher version differs. Its holds
 * must be set. */
static bool is_excused(const struct cluster *cluster, unsigned fact, bool value)
{
    if (fact < FACT_HIDDEN) {
        return false;
    }
    unsigned number = history_person_of(fact);
    const struct person *person = &history.people[number];
    bool is_held = cluster->snapshots[0].facts[FACT_HELD + number]->value ||
                   (cluster->run->held_people >> number & 1) != 0;
    if (fact < FACT_DATED) { /* a hold cancels a request, and an erasure ends it */
        return (is_held && !value) || history.lives[person->first_life].may_be_erased;
    }
    if (fact < FACT_ERASED) { /* all lives share one date, and each can decrypt only its own */
        return !value && person->first_life != person->last_life;
    }
    /* A hold prevents an erasure, but cannot undo one that the source has carried out. */
    return value ? history_was_true(fact) : is_held;
}

/* ---- Versions ---- */

/* Returns the lowest version with @value that @cluster can have read, and that is at least @wanted.
 * NULL: there is none. */
static const struct version *find_version(const struct cluster *cluster,
                                          const struct version *wanted, bool value)
{
    const struct version *found = NULL;
    for (size_t i = 0; i < cluster->versions_before; i++) {
        const struct version *version = &history.versions[i];
        if (version->fact == wanted->fact && version->value == value &&
            history_compare_versions(version, wanted) >= 0 &&
            (found == NULL || history_compare_versions(version, found) < 0)) {
            found = version;
        }
    }
    return found;
}

static void report(const struct cluster *cluster, const struct version *lacking, const char *cause)
{
    world_violate("access: a %s change is missing: cluster %u lacks that of cluster %u: %s is %s%s",
                  cause, cluster->number, lacking->cluster != NULL ? lacking->cluster->number : 0,
                  HISTORY_NAME(lacking->fact), lacking->value ? "" : "not ",
                  history_kind(lacking->fact));
}

/* ---- The sources ---- */

static const struct version *highest_in_sources(const struct takeover_run *run, unsigned fact)
{
    const struct version *highest = run->disk != NULL
                                        ? history_at(run->parent, run->disk_index)->facts[fact]
                                        : &history.versions[fact];
    for (size_t i = 0; i < history.backup_count; i++) {
        const struct version *version = history.backups[i].snapshot->facts[fact];
        if (history_compare_versions(version, highest) > 0 &&
            check_is_source(run, &history.backups[i])) {
            highest = version;
        }
    }
    return highest;
}

static bool is_in_keys(unsigned fact)
{
    return (fact >= FACT_HIDDEN && fact < FACT_DATED) || fact >= FACT_ERASED;
}

/* A restore gets subject keys that can be later than every backup. A request, a cancellation, or an
 * erasure that only they show gets the lowest rank above @wanted. */
static const struct version *from_keys(const struct cluster *cluster, const struct version *wanted,
                                       bool value)
{
    struct version *version =
        history_add_version(wanted->cluster, wanted->fact, value, wanted->index + 1);
    version->is_unrecorded =
        !value && history_life_at(cluster, history_person_of(wanted->fact)) == NO_LIFE;
    return version;
}

/* A request that outlived a hold would erase the person at its release. */
static void check_held(const struct cluster *cluster, const struct snapshot *first)
{
    for (unsigned person = 0; person < history.person_count; person++) {
        if (!first->facts[FACT_HELD + person]->value) {
            continue;
        }
        world_count(COUNT_HELD_IN_TAKEOVERS);
        if (first->facts[FACT_HIDDEN + person]->value) {
            world_violate("access: cluster %u hides the held %s", cluster->number,
                          HISTORY_NAME(FACT_HELD + person));
        }
    }
}

/* Whether the takeover of @cluster has itself stamped the request of the held person in @fact as
 * over. It does so even if another source has done that too, and then outranks that source. */
static bool has_suspended(const struct cluster *cluster, struct sr_store *store, unsigned fact)
{
    if (fact < FACT_HIDDEN || fact >= FACT_DATED ||
        (cluster->run->held_people >> history_person_of(fact) & 1) == 0) {
        return false;
    }
    SR_AUTO_PTR(sr_view_close) struct sr_view *view = NULL;
    SR_AUTO(sr_buf_close) struct sr_buf packed = {0};
    struct sr_err err = {0};
    uint8_t id[SR_CONTROL_ID_BYTES];
    sr_control_id(SR_CONTROL_KIND(HIDDEN), sr_bytes_of(HISTORY_NAME(fact)), id);
    sr_check(sr_view_open(store, &view, &err) == SR_OK &&
             sr_control_read_without_dates(view, &packed, &err) == SR_OK);
    SR_AUTO(sr_control_index_close)
    struct sr_control_index rows = sr_control_index_of(sr_buf_bytes(&packed));
    const struct sr_control_row *row = sr_control_index_find(&rows, id);
    return row != NULL && row->stamp.cluster_id == cluster->generation.cluster_id;
}

void check_access(const struct cluster *cluster, struct sr_store *store, struct snapshot *first)
{
    for (unsigned fact = 0; fact < FACTS; fact++) {
        const struct version *wanted = highest_in_sources(cluster->run, fact);
        bool value = history_read(store, fact) || (wanted->value && history_is_moot(store, fact));
        first->facts[fact] = find_version(cluster, wanted, value);
        if (first->facts[fact] == NULL) {
            if (!wanted->is_unrecorded && !is_excused(cluster, fact, value)) {
                report(cluster, wanted, "readable");
            }
            first->facts[fact] = history_add_version(cluster, fact, value, first->index);
        } else if (has_suspended(cluster, store, fact)) {
            first->facts[fact] = history_add_version(cluster, fact, value, first->index);
        } else if (cluster->run->kind == TAKEOVER_RESTORE && is_in_keys(fact) &&
                   value != wanted->value) {
            first->facts[fact] = from_keys(cluster, wanted, value);
        }
    }
    check_held(cluster, first);
}

/* ---- Witnessed changes ---- */

/* Whether backups of @cluster at @target have expired, and its remainder was given up. */
static bool is_discarded_at(const struct cluster *cluster, unsigned target)
{
    unsigned discarded = 0;
    for (size_t i = 0; i < history.cluster_count; i++) {
        discarded |= history.clusters[i].discarded;
    }
    return (discarded >> cluster->number & 1) != 0 && history_has_expired(cluster, target);
}

static bool has_reached_witness(const struct cluster *later, const struct cluster *earlier)
{
    const struct takeover_run *run = later->run;
    bool has_reached = run->kind == TAKEOVER_PROMOTION && run->parent == earlier;
    for (unsigned target = 0; target < TARGETS; target++) {
        has_reached = has_reached ||
                      (check_must_read(run, earlier, target) && !is_discarded_at(earlier, target));
    }
    return has_reached;
}

static void check_pair(const struct cluster *later, const struct cluster *earlier)
{
    const struct snapshot *witnessed = history_at(earlier, earlier->witnessed_index);
    for (unsigned fact = 0; fact < FACTS; fact++) {
        const struct version *own = later->snapshots[0].facts[fact];
        if (own != witnessed->facts[fact] && !witnessed->facts[fact]->is_unrecorded &&
            !is_excused(later, fact, own->value) &&
            find_version(later, witnessed->facts[fact], own->value) == NULL) {
            report(later, witnessed->facts[fact], "witnessed");
        }
    }
}

void check_witnessed(void)
{
    for (size_t i = 1; i < history.cluster_count; i++) {
        for (size_t k = 0; k < history.cluster_count; k++) {
            const struct cluster *later = &history.clusters[i];
            const struct cluster *earlier = &history.clusters[k];
            if (earlier->witnessed_index != 0 &&
                history_compare_generations(&later->generation, &earlier->generation) > 0 &&
                has_reached_witness(later, earlier)) {
                check_pair(later, earlier);
            }
        }
    }
}
