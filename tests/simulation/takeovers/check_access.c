/* SPDX-License-Identifier: Apache-2.0
 *
 * Checks the invariant Access (P12). For each fact, a new cluster must have the value of the
 * highest version that it was bound to get, or of a still higher one, which it may have read by
 * chance.
 */
#include "tests/simulation/takeovers/history.h"

/* ---- Exceptions ---- */

/* A hold in any source cancels a request, and prevents an erasure. An erasure ends the request. */
static bool is_unchecked(unsigned fact)
{
    if (fact < FACT_HIDDEN) {
        return false;
    }
    unsigned subject = (fact - FACT_HIDDEN) % SUBJECTS;
    return history_was_true(FACT_HELD + subject) ||
           (fact < FACT_ERASED && history_was_true(FACT_ERASED + subject));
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

/* A restore gets subject keys that can be later than every backup. A request, a cancellation, or an
 * erasure that only they show gets the lowest rank above @wanted. */
static const struct version *from_keys(const struct version *wanted, bool value)
{
    return history_add_version(wanted->cluster, wanted->fact, value, wanted->index + 1);
}

void check_access(const struct cluster *cluster, struct sr_store *store, struct snapshot *first)
{
    for (unsigned fact = 0; fact < FACTS; fact++) {
        const struct version *wanted = highest_in_sources(cluster->run, fact);
        bool value = history_read(store, fact) || (wanted->value && history_is_moot(store, fact));
        first->facts[fact] = find_version(cluster, wanted, value);
        if (first->facts[fact] == NULL) {
            if (!is_unchecked(fact)) {
                report(cluster, wanted, "readable");
            }
            first->facts[fact] = history_add_version(cluster, fact, value, first->index);
        } else if (cluster->run->kind == TAKEOVER_RESTORE && fact >= FACT_HIDDEN &&
                   value != wanted->value) {
            first->facts[fact] = from_keys(wanted, value);
        }
    }
}

/* ---- Witnessed changes ---- */

static bool has_reached_witness(const struct cluster *later, const struct cluster *earlier)
{
    const struct takeover_run *run = later->run;
    bool has_reached = run->kind == TAKEOVER_PROMOTION && run->parent == earlier;
    for (unsigned target = 0; target < TARGETS; target++) {
        has_reached = has_reached || check_must_read(run, earlier, target);
    }
    return has_reached;
}

static void check_pair(const struct cluster *later, const struct cluster *earlier)
{
    const struct snapshot *witnessed = history_at(earlier, earlier->witnessed_index);
    for (unsigned fact = 0; fact < FACTS; fact++) {
        const struct version *own = later->snapshots[0].facts[fact];
        if (!is_unchecked(fact) &&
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
