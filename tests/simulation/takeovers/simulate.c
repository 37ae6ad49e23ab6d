/* SPDX-License-Identifier: Apache-2.0
 *
 * The command line of the takeover simulation (docs/simulation.md).
 */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/simulation/takeovers/run.h"

static const char usage[] =
    "usage: simulate_takeovers [OPTION]...\n"
    "  --seed N        the first seed (default: 1)\n"
    "  --seeds N       how many seeds to run (default: 1)\n"
    "  --with LIST     the scenarios of docs/simulation.md, such as returns,sweeps, or none\n"
    "                  (default: each seed has its own)\n"
    "  --without RULE  remove a rule of docs/models/README.md, such as \"join rows\"\n"
    "  --find TEXT     ignore the violations that do not start with TEXT\n"
    "  --trace         print each event, and the output of the commands\n"
    "  --logs          likewise, with the nodes' logs\n";

/* In place of the bits of run_options.scenarios, until --with sets those. */
#define DEFAULT_SCENARIOS (1u << SCENARIOS)

static bool parse_number(const char *text, uint64_t *ret)
{
    char *end = NULL;
    errno = 0;
    *ret = strtoull(text, &end, 10);
    return text[0] >= '0' && text[0] <= '9' && *end == 0 && errno == 0;
}

static bool parse_rule(const char *text, enum rule *ret)
{
    for (*ret = RULE_NONE; *ret < RULES && strcmp(rule_names[*ret], text) != 0;) {
        (*ret)++;
    }
    return *ret < RULES;
}

static bool parse_scenarios(char *list, unsigned *ret)
{
    *ret = 0;
    if (strcmp(list, "none") == 0) {
        return true;
    }
    for (const char *name; (name = strsep(&list, ",")) != NULL;) {
        enum scenario scenario = 0;
        while (scenario < SCENARIOS && strcmp(scenario_names[scenario], name) != 0) {
            scenario++;
        }
        if (scenario == SCENARIOS) {
            return false;
        }
        *ret |= 1u << scenario;
    }
    return true;
}

static bool parse_value(const char *name, char *value, struct run_options *options, uint64_t *seeds)
{
    if (strcmp(name, "--find") == 0) {
        options->wanted = value;
        return true;
    }
    return (strcmp(name, "--seed") == 0 && parse_number(value, &options->seed)) ||
           (strcmp(name, "--seeds") == 0 && parse_number(value, seeds)) ||
           (strcmp(name, "--with") == 0 && parse_scenarios(value, &options->scenarios)) ||
           (strcmp(name, "--without") == 0 && parse_rule(value, &options->removed));
}

static bool parse(int argc, char **argv, struct run_options *options, uint64_t *seeds)
{
    for (int i = 1; i < argc; i++) {
        if (strcmp(argv[i], "--trace") == 0) {
            options->prints_trace = true;
        } else if (strcmp(argv[i], "--logs") == 0) {
            options->prints_trace = options->prints_logs = true;
        } else if (i + 1 < argc && parse_value(argv[i], argv[i + 1], options, seeds)) {
            i++;
        } else {
            return false;
        }
    }
    return true;
}

int main(int argc, char **argv)
{
    struct run_options options = {.seed = 1, .scenarios = DEFAULT_SCENARIOS};
    struct run_result result = {0};
    uint64_t counts[COUNTERS] = {0};
    uint64_t seeds = 1;
    uint64_t failures = 0;
    if (!parse(argc, argv, &options, &seeds)) {
        (void)fputs(usage, stderr);
        return 2;
    }
    for (uint64_t done = 0; done < seeds; done++, options.seed++) {
        struct run_options own = options;
        if (own.scenarios == DEFAULT_SCENARIOS) {
            own.scenarios = run_default_scenarios(own.seed);
        }
        run_seed(&own, &result);
        for (size_t i = 0; i < COUNTERS; i++) {
            counts[i] += result.counts[i];
        }
        if (result.violation[0] != 0) {
            printf("seed %" PRIu64 ": %s\n", options.seed, result.violation);
            failures++;
        }
    }
    for (size_t i = 0; i < COUNTERS; i++) {
        printf("%8" PRIu64 " %s\n", counts[i], counter_names[i]);
    }
    printf("%" PRIu64 " of %" PRIu64 " seeds have failed; the last trace has the hash %016" PRIx64
           "\n",
           failures, seeds, result.trace_hash);
    if (failures > 0 && !options.prints_trace) {
        printf("to replay one: %s --trace --seed N, with the same options\n", argv[0]);
    }
    return failures > 0;
}
