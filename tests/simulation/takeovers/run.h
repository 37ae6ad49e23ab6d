/* SPDX-License-Identifier: Apache-2.0
 *
 * Runs one seed of the takeover simulation (docs/simulation.md).
 */
#ifndef SR_TESTS_SIMULATION_TAKEOVERS_RUN_H
#define SR_TESTS_SIMULATION_TAKEOVERS_RUN_H

#include <stdbool.h>
#include <stdint.h>

/* The rules of docs/models/README.md, which a run can remove. */
enum rule {
    RULE_NONE,
    RULE_TOTAL_ORDER,
    RULE_READ_AT_START,
    RULE_ANNOUNCE_FIRST,
    RULE_READ_AFTER_WRITING,
    RULE_READ_EVERY_SOURCE,
    RULE_JOIN_ROWS,
    RULE_COMPARE_DIGESTS,
    RULE_WITNESS_BEFORE_DESTROYING,
    RULE_DECIDE_BEFORE_DESTROYING,
    RULES
};
extern const char *const rule_names[RULES];

/* The kinds of events that only some runs have. */
enum scenario {
    SCENARIO_RETURNS,
    SCENARIO_LEVEL_2,
    SCENARIO_DATES,
    SCENARIO_SWEEPS,
    SCENARIO_OLD_DISKS,
    SCENARIO_MARKERS,
    SCENARIO_LOST_PAGES,
    /* From here on, they find faults that the product still has, and so run only on request. */
    SCENARIO_EARLY_RETURNS,
    SCENARIO_LOST_BACKUPS,
    SCENARIOS
};
#define FIRST_OPTIONAL_SCENARIO SCENARIO_EARLY_RETURNS
extern const char *const scenario_names[SCENARIOS];

/* What has happened in a run. These show that the checks had something to check. */
enum counter {
    COUNT_RESTORES,
    COUNT_RECOVERIES,
    COUNT_PROMOTIONS,
    COUNT_FAILED_TAKEOVERS,
    COUNT_CRASHED_TAKEOVERS,
    COUNT_LOSSES,
    COUNT_RETURNS,
    COUNT_FENCES,
    COUNT_LATE_UPLOADS,
    COUNT_HOLDS,
    COUNT_ERASURES,
    COUNT_APPROVALS,
    COUNT_CERTIFICATES,
    COUNT_PURGES,
    COUNT_REVOCATIONS,
    COUNT_MERGES,
    COUNT_DISCARDS,
    COUNT_DESTROYED_KEYS,
    COUNT_HELD_IN_TAKEOVERS,
    COUNT_RETURNED_PEOPLE,
    COUNT_SECOND_ERASURES,
    COUNT_SWEPT_ERASURES,
    COUNT_DATES,
    COUNT_OLD_DISKS,
    COUNT_MARKERS,
    COUNT_LOST_PAGES,
    COUNTERS
};
extern const char *const counter_names[COUNTERS];

struct run_options {
    uint64_t seed;
    unsigned scenarios; /* a bit for each */
    enum rule removed;
    /* Only a violation that starts with this ends the run; NULL: any. The run ignores others. */
    const char *wanted;
    bool prints_trace; /* with the output of the commands */
    bool prints_logs;
};

struct run_result {
    char violation[512]; /* starts with the invariant; empty: there was none */
    uint64_t trace_hash;
    uint64_t counts[COUNTERS];
};

/* Returns the scenarios that @seed has by default. None of them is known to find a fault. */
unsigned run_default_scenarios(uint64_t seed);

/* Runs the seed in a child process, in a directory in memory if possible, and waits for it. A crash
 * of the child is a violation. The caller must have only one thread. */
void run_seed(const struct run_options *options, struct run_result *ret);

#endif
