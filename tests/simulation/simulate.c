/* SPDX-License-Identifier: Apache-2.0
 *
 * Runs simulations, and prints the command that reproduces each failure. See docs/simulation.md.
 */
#include <errno.h>
#include <getopt.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "base/log.h"
#include "tests/simulation/member/files.h"
#include "tests/simulation/member/keys.h"
#include "tests/simulation/world.h"

struct run {
    struct world_options options;
    uint64_t seeds;
    bool check_twice; /* run each seed twice and compare the traces */
    double seconds;   /* 0: run the requested number of seeds */
    const char *program;
};

struct totals {
    uint64_t seeds;
    uint64_t failed;
    struct world_summary sum;
};

static const char usage[] =
    "usage: simulate --seed N [--seeds COUNT | --seconds S] [--nodes 3|5] [--ms T] [--trace]\n"
    "                [--twice] [--guards-off MASK] [--bugs MASK] [--logs] [--regions "
    "switchover|failover | --repairs]\n"
    "  --seed N        first seed (1); even seeds enable authentication\n"
    "  --seeds COUNT   number of consecutive seeds to run (1)\n"
    "  --seconds S     run seeds for this much real time\n"
    "  --nodes N       number of members (3 or 5, depending on the seed)\n"
    "  --regions WHAT  add standbys, up to 6 members in all; without --nodes, every fifth seed "
    "does\n"
    "  --repairs       also make disks fail, so that members are repaired\n"
    "  --ms T          virtual milliseconds of fault injection (30000)\n"
    "  --trace         print every event\n"
    "  --twice         run each seed twice and compare the traces\n"
    "  --guards-off M  disable safety checks of the core: bits of enum sr_core_guard\n"
    "  --bugs M        plant bugs: bits of enum world_bug\n"
    "  --logs          print the members' logs\n";

/* Printed if a product assertion aborts the process. */
static char replay[512];
static char directory[64];

static const char *const region_options[] = {"", " --regions switchover", " --regions failover"};

static void describe_replay(const struct run *run, const struct world_options *options)
{
    snprintf(replay, sizeof(replay),
             "replay: %s --seed %llu --nodes %zu --ms %u%s%.0u%s%.0u%s --trace\n", run->program,
             (unsigned long long)options->seed, options->members, options->ms,
             options->guards_off != 0 ? " --guards-off " : "", options->guards_off,
             options->bugs != 0 ? " --bugs " : "", options->bugs,
             options->repairs ? " --repairs" : region_options[options->regions]);
}

static void on_abort(int number)
{
    ssize_t written = write(STDERR_FILENO, replay, strlen(replay));
    (void)written;
    signal(number, SIG_DFL);
    raise(number);
}

static bool make_directory(void)
{
    const char *base = access("/dev/shm", W_OK) == 0 ? "/dev/shm" : "/tmp";
    snprintf(directory, sizeof(directory), "%s/simulate-XXXXXX", base);
    return mkdtemp(directory) != NULL;
}

static uint64_t number_of(const char *text)
{
    char *end = NULL;
    errno = 0;
    uint64_t number = strtoull(text, &end, 0);
    if (errno != 0 || *text == 0 || *end != 0) {
        fprintf(stderr, "simulate: not a number: %s\n%s", text, usage);
        exit(2);
    }
    return number;
}

static struct run run_of(int argc, char **argv)
{
    static const struct option known[] = {
        {"seed", required_argument, NULL, 's'},
        {"seeds", required_argument, NULL, 'c'},
        {"seconds", required_argument, NULL, 'w'},
        {"nodes", required_argument, NULL, 'n'},
        {"ms", required_argument, NULL, 'm'},
        {"trace", no_argument, NULL, 't'},
        {"twice", no_argument, NULL, '2'},
        {"logs", no_argument, NULL, 'l'},
        {"guards-off", required_argument, NULL, 'g'},
        {"bugs", required_argument, NULL, 'b'},
        {"regions", required_argument, NULL, 'r'},
        {"repairs", no_argument, NULL, 'p'},
        {"help", no_argument, NULL, 'h'},
        {NULL, 0, NULL, 0},
    };
    struct run run = {.options = {.seed = 1, .ms = WORLD_RUN_MS}, .seeds = 1, .program = argv[0]};
    int option = 0;
    while ((option = getopt_long(argc, argv, "", known, NULL)) != -1) {
        switch (option) {
        case 's':
            run.options.seed = number_of(optarg);
            break;
        case 'c':
            run.seeds = number_of(optarg);
            break;
        case 'w':
            run.seconds = (double)number_of(optarg);
            break;
        case 'n':
            run.options.members = number_of(optarg);
            break;
        case 'm':
            run.options.ms = (unsigned)number_of(optarg);
            break;
        case 'r':
            run.options.regions =
                strcmp(optarg, "failover") == 0 ? WORLD_FAILOVER : WORLD_SWITCHOVER;
            break;
        case 'p':
            run.options.repairs = true;
            break;
        case 't':
            run.options.trace = true;
            break;
        case '2':
            run.check_twice = true;
            break;
        case 'l':
            sr_log_init(SR_LOG_DEBUG, SR_LOG_LOGFMT, NULL);
            break;
        case 'g':
            run.options.guards_off = (uint32_t)number_of(optarg);
            break;
        case 'b':
            run.options.bugs = (uint32_t)number_of(optarg);
            break;
        default:
            fputs(usage, option == 'h' ? stdout : stderr);
            exit(option == 'h' ? 0 : 2);
        }
    }
    if (optind != argc || run.options.members > WORLD_MEMBERS_MAX ||
        (run.options.repairs && run.options.regions != WORLD_ONE_REGION)) {
        fputs(usage, stderr);
        exit(2);
    }
    return run;
}

static double now(void)
{
    struct timespec time;
    clock_gettime(CLOCK_MONOTONIC, &time);
    return (double)time.tv_sec + (double)time.tv_nsec / 1e9;
}

static void add(struct totals *totals, const struct world_summary *summary)
{
    totals->seeds++;
    totals->sum.virtual_ms += summary->virtual_ms;
    totals->sum.acknowledged += summary->acknowledged;
    totals->sum.reads += summary->reads;
    totals->sum.unknown += summary->unknown;
    totals->sum.entries += summary->entries;
    totals->sum.starts += summary->starts;
    totals->sum.leaders += summary->leaders;
    totals->sum.faults += summary->faults;
    totals->sum.aimed += summary->aimed;
    totals->sum.preemptions += summary->preemptions;
    totals->sum.late_renewals += summary->late_renewals;
    totals->sum.audited += summary->audited;
    totals->sum.locks.acquired += summary->locks.acquired;
    totals->sum.locks.retried += summary->locks.retried;
    totals->sum.snapshots += summary->snapshots;
    totals->sum.rollbacks += summary->rollbacks;
    totals->sum.rollback_timeouts += summary->rollback_timeouts;
    totals->sum.excused += summary->excused;
    totals->sum.changes += summary->changes;
    totals->sum.switchovers += summary->switchovers;
    totals->sum.repairs.failures += summary->repairs.failures;
    totals->sum.repairs.admitted += summary->repairs.admitted;
    totals->sum.repairs.repeated += summary->repairs.repeated;
    totals->sum.repairs.resumed += summary->repairs.resumed;
    totals->sum.repairs.returned += summary->repairs.returned;
    totals->sum.repairs.helped += summary->repairs.helped;
    totals->sum.repairs.recoveries += summary->repairs.recoveries;
    totals->sum.failover.promotions += summary->failover.promotions;
    totals->sum.failover.interrupted += summary->failover.interrupted;
    totals->sum.failover.followed += summary->failover.followed;
    totals->sum.failover.fenced += summary->failover.fenced;
    totals->sum.failover.lost += summary->failover.lost;
    totals->sum.failover.rehearsals += summary->failover.rehearsals;
    totals->sum.backup.uploads += summary->backup.uploads;
    totals->sum.backup.takeovers += summary->backup.takeovers;
    totals->sum.backup.late_writes += summary->backup.late_writes;
    totals->sum.backup.erasures += summary->backup.erasures;
    totals->sum.backup.restores += summary->backup.restores;
    totals->sum.renewals += summary->renewals;
    totals->sum.leases += summary->leases;
    totals->sum.watched.events += summary->watched.events;
    totals->sum.watched.by_leases += summary->watched.by_leases;
    totals->sum.watched.resumed += summary->watched.resumed;
    totals->sum.watched.compacted += summary->watched.compacted;
    totals->sum.calls.changes += summary->calls.changes;
    totals->sum.calls.permitted += summary->calls.permitted;
    totals->sum.calls.rejected += summary->calls.rejected;
    totals->sum.calls.overtaken += summary->calls.overtaken;
    totals->sum.calls.withheld += summary->calls.withheld;
}

static bool run_seed(const struct run *run, uint64_t seed, struct totals *totals)
{
    struct world_options options = run->options;
    struct world_summary summary;
    struct world_summary again;
    options.seed = seed;
    options.users = seed % 2 == 0;
    options.dir = directory;
    options.has_early_first_election = true;
    options.skips_trace =
        !options.trace && !run->check_twice && (run->seeds > 1 || run->seconds > 0);
    if (options.members == 0 && options.regions == WORLD_ONE_REGION && !options.repairs &&
        seed % 5 == 0) {
        options.regions = seed % 20 < 10 ? WORLD_SWITCHOVER : WORLD_FAILOVER;
    }
    if (options.members == 0 && options.regions != WORLD_ONE_REGION) {
        options.members = seed / 20 % 4 < 2 ? 6 : 2 + seed / 20 % 4;
    } else if (options.members == 0) {
        options.members = seed % 3 == 0 ? 5 : 3;
    }
    describe_replay(run, &options);
    bool good = world_run(&options, &summary);
    if (good && run->check_twice) {
        world_run(&options, &again);
        good = again.trace_hash == summary.trace_hash && again.trace_lines == summary.trace_lines;
        if (!good) {
            snprintf(summary.violation, sizeof(summary.violation),
                     "P5: the same seed gives %016llx, then %016llx",
                     (unsigned long long)summary.trace_hash, (unsigned long long)again.trace_hash);
        }
    }
    add(totals, &summary);
    if (summary.excused != 0) {
        printf("seed %llu: permitted loss after a rollback timeout\n", (unsigned long long)seed);
        fflush(stdout);
    }
    if (!good) {
        totals->failed++;
        printf("seed %llu: %s\n%s", (unsigned long long)seed, summary.violation, replay);
        fflush(stdout);
    } else if (run->seeds == 1 && run->seconds == 0) {
        printf("seed %llu: trace %016llx of %llu lines\n", (unsigned long long)seed,
               (unsigned long long)summary.trace_hash, (unsigned long long)summary.trace_lines);
    }
    return good;
}

static void report(const struct totals *totals, double seconds)
{
    const struct world_summary *sum = &totals->sum;
    printf("%llu seeds, %llu failed: %llu operations acknowledged (%llu reads), %llu unknown, %llu "
           "entries applied, %llu starts, %llu leaders, %llu faults, %llu membership changes, %llu "
           "snapshots, %llu rollbacks, ",
           (unsigned long long)totals->seeds, (unsigned long long)totals->failed,
           (unsigned long long)sum->acknowledged, (unsigned long long)sum->reads,
           (unsigned long long)sum->unknown, (unsigned long long)sum->entries,
           (unsigned long long)sum->starts, (unsigned long long)sum->leaders,
           (unsigned long long)sum->faults, (unsigned long long)sum->changes,
           (unsigned long long)sum->snapshots, (unsigned long long)sum->rollbacks);
    printf("%llu rollback timeouts, %llu runs with a permitted loss, ",
           (unsigned long long)sum->rollback_timeouts, (unsigned long long)sum->excused);
    printf("%llu disk failures (%llu old disks), %llu repairs (%llu requests repeated, %llu given "
           "up), %llu runs that needed an operator (%llu a recovery), ",
           (unsigned long long)sum->repairs.failures, (unsigned long long)sum->repairs.returned,
           (unsigned long long)sum->repairs.admitted, (unsigned long long)sum->repairs.repeated,
           (unsigned long long)sum->repairs.resumed, (unsigned long long)sum->repairs.helped,
           (unsigned long long)sum->repairs.recoveries);
    printf("%llu switchovers, %llu promotions (%llu interruptions, %llu members followed, %llu "
           "fenced), ",
           (unsigned long long)sum->switchovers, (unsigned long long)sum->failover.promotions,
           (unsigned long long)sum->failover.interrupted,
           (unsigned long long)sum->failover.followed, (unsigned long long)sum->failover.fenced);
    printf("%llu writes lost with a region, %llu rehearsals, %llu uploads, %llu takeovers (%llu "
           "writes in flight), %llu erasures, %llu restores, ",
           (unsigned long long)sum->failover.lost, (unsigned long long)sum->failover.rehearsals,
           (unsigned long long)sum->backup.uploads, (unsigned long long)sum->backup.takeovers,
           (unsigned long long)sum->backup.late_writes, (unsigned long long)sum->backup.erasures,
           (unsigned long long)sum->backup.restores);
    printf("%llu renewals, %llu leases ended, ", (unsigned long long)sum->renewals,
           (unsigned long long)sum->leases);
    printf("%llu renewals during an expiry, %llu locks acquired, %llu lock calls retried, %llu "
           "audit entries checked, %llu targeted faults, %llu preemptions, ",
           (unsigned long long)sum->late_renewals, (unsigned long long)sum->locks.acquired,
           (unsigned long long)sum->locks.retried, (unsigned long long)sum->audited,
           (unsigned long long)sum->aimed, (unsigned long long)sum->preemptions);
    printf("%llu events watched (%llu by leases), %llu watches resumed, %llu compacted, ",
           (unsigned long long)sum->watched.events, (unsigned long long)sum->watched.by_leases,
           (unsigned long long)sum->watched.resumed, (unsigned long long)sum->watched.compacted);
    printf("%llu permission changes, %llu calls permitted, %llu denied (%llu in a race, %llu after "
           "a first success), ",
           (unsigned long long)sum->calls.changes, (unsigned long long)sum->calls.permitted,
           (unsigned long long)sum->calls.rejected, (unsigned long long)sum->calls.overtaken,
           (unsigned long long)sum->calls.withheld);
    printf("%.0f simulated seconds in %.1f (%.0f a second)\n", (double)sum->virtual_ms / 1000,
           seconds, (double)sum->virtual_ms / 1000 / seconds);
}

int main(int argc, char **argv)
{
    sr_log_init(SR_LOG_FATAL, SR_LOG_LOGFMT, NULL);
    struct run run = run_of(argc, argv);
    struct totals totals = {0};
    if (!make_directory()) {
        fprintf(stderr, "simulate: failed to create %s: %s\n", directory, strerror(errno));
        return 2;
    }
    signal(SIGABRT, on_abort);
    signal(SIGSEGV, on_abort);
    signal(SIGBUS, on_abort);
    double start = now();
    for (uint64_t i = 0; run.seconds > 0 ? now() - start < run.seconds : i < run.seeds; i++) {
        run_seed(&run, run.options.seed + i, &totals);
    }
    report(&totals, now() - start);
    keys_close();
    rmdir(directory);
    return totals.failed == 0 && totals.seeds > 0 ? 0 : 1;
}
