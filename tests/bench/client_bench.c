/* SPDX-License-Identifier: Apache-2.0
 *
 * Benchmarks libstrongroom for tests/bench/client, which documents the workload and the output.
 *
 *   client_bench waiting|completions put|get OUTSTANDING SECONDS
 *
 * For tests/bench/keys, SIGUSR1 prints the number of calls since the previous signal, and their p99
 * and maximum latency.
 */
#include <semaphore.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strongroom.h>
#include <time.h>

#define KEYS            1000
#define VALUE_BYTES     256
#define OUTSTANDING_MAX 1024
#define SAMPLES_MAX     (1 << 23)

/* Has one call in progress at a time. */
struct caller {
    size_t next_key;
    double began_s;
};

static struct strongroom *client;
static bool is_put;
static char keys[KEYS][32];
static char value[VALUE_BYTES];
static double end_s;
static double sorted_s; /* when the last window was reported */
static size_t calls;
static double latencies_s[SAMPLES_MAX];
static sem_t finished;
static atomic_bool window_ends;

static double seconds_of(clockid_t clock)
{
    struct timespec now;
    clock_gettime(clock, &now);
    return (double)now.tv_sec + (double)now.tv_nsec / 1e9;
}

static void expect(bool holds, const char *otherwise)
{
    if (!holds) {
        fprintf(stderr, "client_bench: %s\n", otherwise);
        _Exit(1);
    }
}

static const struct strongroom_result *call(struct caller *caller, strongroom_done *done)
{
    const struct strongroom_options options = {.done = done, .arg = caller};
    const struct strongroom_bytes key = strongroom_text(keys[caller->next_key++ % KEYS]);
    const struct strongroom_result *result;
    caller->began_s = seconds_of(CLOCK_MONOTONIC);
    enum strongroom_code code =
        is_put ? strongroom_put(client, key, (struct strongroom_bytes){value, VALUE_BYTES},
                                &options, &result)
               : strongroom_get(client, key, &options, &result);
    expect(code == STRONGROOM_OK, result != NULL ? result->message : "");
    return result;
}

static int compare(const void *a, const void *b)
{
    return (*(const double *)a > *(const double *)b) - (*(const double *)a < *(const double *)b);
}

static size_t sort_samples(void)
{
    size_t samples = calls < SAMPLES_MAX ? calls : SAMPLES_MAX;
    qsort(latencies_s, samples, sizeof(double), compare);
    return samples;
}

static void on_signal(int number)
{
    (void)number;
    window_ends = true;
}

/* Returns whether there is time for another call. */
static bool count(const struct caller *caller, const struct strongroom_result *result)
{
    double now_s = seconds_of(CLOCK_MONOTONIC);
    expect(result->code == STRONGROOM_OK, result->message);
    expect(is_put || result->records[0].value.size == VALUE_BYTES, "a wrong value");
    if (caller->began_s < sorted_s) {
        return now_s < end_s; /* this program itself delayed the call, by up to a second */
    }
    latencies_s[calls++ % SAMPLES_MAX] = now_s - caller->began_s;
    if (window_ends) {
        size_t samples = sort_samples();
        window_ends = false;
        printf("%zu %g %g\n", calls, latencies_s[samples * 99 / 100], latencies_s[samples - 1]);
        fflush(stdout);
        calls = 0;
        sorted_s = seconds_of(CLOCK_MONOTONIC);
    }
    return now_s < end_s;
}

static void on_done(void *caller, const struct strongroom_result *result)
{
    if (count(caller, result)) {
        call(caller, on_done);
    } else {
        sem_post(&finished);
    }
}

static void run_completions(size_t outstanding)
{
    static struct caller callers[OUTSTANDING_MAX];
    for (size_t i = 0; i < outstanding; i++) {
        callers[i].next_key = i * KEYS / outstanding;
        call(&callers[i], on_done);
    }
    for (size_t i = 0; i < outstanding; i++) {
        sem_wait(&finished);
    }
}

static void run_waiting(size_t outstanding)
{
    struct caller caller = {0};
    expect(outstanding == 1, "a thread that waits has one call outstanding");
    for (bool goes_on = true; goes_on;) {
        const struct strongroom_result *result = call(&caller, NULL);
        goes_on = count(&caller, result);
        strongroom_result_free(result);
    }
}

static void measure(void (*run)(size_t), size_t outstanding, double seconds)
{
    double cpu_s = seconds_of(CLOCK_PROCESS_CPUTIME_ID);
    double began_s = seconds_of(CLOCK_MONOTONIC);
    end_s = began_s + seconds;
    calls = 0;
    run(outstanding);
    seconds = seconds_of(CLOCK_MONOTONIC) - began_s;
    cpu_s = seconds_of(CLOCK_PROCESS_CPUTIME_ID) - cpu_s;
    size_t samples = sort_samples();
    printf("%zu %g %g %g\n", calls, seconds, cpu_s, latencies_s[samples / 2]);
}

int main(int argc, char **argv)
{
    expect(argc == 5, "usage: client_bench waiting|completions put|get OUTSTANDING SECONDS");
    void (*run)(size_t) = strcmp(argv[1], "waiting") == 0 ? run_waiting : run_completions;
    is_put = strcmp(argv[2], "put") == 0;
    size_t outstanding = strtoul(argv[3], NULL, 10);
    double seconds = strtod(argv[4], NULL);
    expect(outstanding >= 1 && outstanding <= OUTSTANDING_MAX, "OUTSTANDING is 1 to 1024");
    for (int i = 0; i < KEYS; i++) {
        snprintf(keys[i], sizeof(keys[i]), "/bench/key-%013d", i);
    }
    memset(value, 'v', sizeof(value));
    signal(SIGUSR1, on_signal);
    sem_init(&finished, 0, 0);

    const struct strongroom_config config = {.from_environment = true, .only_endpoints = true};
    const struct strongroom_result *result;
    strongroom_open(&config, &client, &result);
    expect(result->code == STRONGROOM_OK, result->message);
    strongroom_result_free(result);
    measure(run, outstanding, seconds / 4);
    measure(run, outstanding, seconds);
    strongroom_close(client);
    return 0;
}
