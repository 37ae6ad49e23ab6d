/* SPDX-License-Identifier: Apache-2.0
 *
 * The rate of the current phase can be measured, but that of later ones cannot. So each phase has a
 * nominal duration, which follows from the sizes in the manifests. Later phases are assumed to
 * deviate from theirs by the same factor as the work so far. The download does not count toward
 * that factor, because it measures the network and not this machine.
 */
#include "cli/backup/restore_estimate.h"

/* A measured rate starts as if this share of the work had run at the expected rate. Otherwise a
 * short stall at the start would be extrapolated to hours. */
#define PRIOR_SHARE 0.02

/* Measured on two cores of a Xeon without SHA instructions. Once records are being stored, only the
 * ratios matter. */
static const struct cost {
    double ns_per_byte;
    double ns_per_version;
} costs[SR_STAGING_PHASES] = {
    [SR_STAGING_DOWNLOAD] = {4, 0},     [SR_STAGING_RECORDS] = {4, 3000},
    [SR_STAGING_KEY_INDEX] = {0, 1800}, [SR_STAGING_VERIFY] = {1, 1500},
    [SR_STAGING_SUBJECTS] = {0, 300},   [SR_STAGING_INDEXES] = {0, 7000},
};
/* What the verification takes in addition, because it also decrypts values and derives entries. */
static const struct cost subjects_cost = {1, 500};
static const struct cost indexes_cost = {3, 7000};

static double seconds_of(struct cost cost, struct restore_work work)
{
    return (cost.ns_per_byte * (double)work.bytes + cost.ns_per_version * (double)work.versions) /
           1e9;
}

struct restore_estimate restore_estimate_of(struct restore_work work)
{
    struct restore_estimate estimate = {.phase = SR_STAGING_PHASES};
    for (int phase = 0; phase < SR_STAGING_PHASES; phase++) {
        if ((phase != SR_STAGING_SUBJECTS || work.has_subjects) &&
            (phase != SR_STAGING_INDEXES || work.has_indexes)) {
            estimate.nominal_s[phase] = seconds_of(costs[phase], work);
        }
    }
    estimate.nominal_s[SR_STAGING_VERIFY] +=
        (work.has_subjects ? seconds_of(subjects_cost, work) : 0) +
        (work.has_indexes ? seconds_of(indexes_cost, work) : 0);
    return estimate;
}

static void begin_phase(struct restore_estimate *estimate, enum sr_staging_phase phase,
                        double fraction, double now_s)
{
    if (estimate->phase != SR_STAGING_PHASES && estimate->phase != SR_STAGING_DOWNLOAD) {
        estimate->finished_s += now_s - estimate->phase_started_s;
        estimate->finished_nominal_s += estimate->nominal_s[estimate->phase];
    }
    estimate->phase = phase;
    estimate->phase_started_s = now_s;
    estimate->first_fraction = fraction;
}

/* Returns how many times its nominal duration the work so far has taken, including the share @done
 * of the current phase. */
static double slowdown(const struct restore_estimate *estimate, double done, double elapsed_s)
{
    double prior_s = PRIOR_SHARE * estimate->nominal_s[SR_STAGING_RECORDS];
    double nominal_s =
        prior_s + estimate->finished_nominal_s + done * estimate->nominal_s[estimate->phase];
    return estimate->phase == SR_STAGING_DOWNLOAD || nominal_s <= 0
               ? 1
               : (prior_s + estimate->finished_s + elapsed_s) / nominal_s;
}

double restore_estimate_update(struct restore_estimate *estimate, enum sr_staging_phase phase,
                               double fraction, double now_s)
{
    if (phase != estimate->phase) {
        begin_phase(estimate, phase, fraction, now_s);
    }
    /* A download goes back when it repeats a corrupt part. */
    double done = fraction > estimate->first_fraction ? fraction - estimate->first_fraction : 0;
    double elapsed_s = now_s - estimate->phase_started_s;
    double factor = slowdown(estimate, done, elapsed_s);
    double phase_s =
        (PRIOR_SHARE * factor * estimate->nominal_s[phase] + elapsed_s) / (PRIOR_SHARE + done);
    double remaining_s = (1 - fraction) * phase_s;

    for (int later = (int)phase + 1; later < SR_STAGING_PHASES; later++) {
        remaining_s += factor * estimate->nominal_s[later];
    }
    return remaining_s;
}
