/* SPDX-License-Identifier: Apache-2.0
 *
 * Usage: library_load SEED PAUSE_MS FLAGS
 *
 * Runs 16 libstrongroom clients that increment counters in four ways until stdin closes. They print
 * what the library reports, for test_library_chaos.py:
 *
 *   done KIND NUMBER TAG     this write produced NUMBER
 *   unknown, resolved        the outcome of a write was unknown, or became known
 *   event CLIENT KEY VALUE   a watch event from the journal
 *   wrong TEXT               a violated guarantee
 */
#include <inttypes.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "tests/harness/programs/library_caller.h"

#define CLIENTS    16
#define WATCHERS   6 /* the first clients also have a watch */
#define TIMEOUT_MS 30000
#define LOCK_TTL_S 2

enum kind { TXN, COUNTER, JOURNAL, FENCED, KINDS };
static const char *const keys[KINDS] = {"txn", "counter", "journal", "fenced"};

struct worker {
    struct caller caller;
    pthread_t thread;
    unsigned index;
    unsigned seed;
    int64_t sequence;
    char value[32];
    struct strongroom_txn *txn;
    struct strongroom_stream *watch;
    _Atomic int64_t events;
};

static const struct strongroom_options long_timeout = {.timeout_ms = TIMEOUT_MS};
static unsigned pause_ms;
static uint32_t write_flags;
static atomic_bool stopping;
static atomic_int writing = CLIENTS;
static _Atomic int64_t made[KINDS];

static unsigned draw(struct worker *worker, unsigned below)
{
    return (unsigned)rand_r(&worker->seed) % below;
}

/* Some deadlines expire in transit, some during an election, and some after it. */
static struct strongroom_options some_deadline(struct worker *worker)
{
    static const unsigned limits_ms[] = {3, 30, 500, 5000};
    return (struct strongroom_options){.timeout_ms = 1 + draw(worker, limits_ms[draw(worker, 4)])};
}

static void expect(struct caller *caller, bool good, const char *what)
{
    if (!good) {
        printf("wrong %s: %s %s\n", what, strongroom_code_name(caller->code), caller->message);
    }
}

/* Whether the last call returned OK or @also. Faults can explain only two other codes. */
static bool succeeded(struct caller *caller, enum strongroom_code also, const char *what)
{
    bool well = caller->code == STRONGROOM_OK || caller->code == also;
    expect(caller,
           well || caller->code == STRONGROOM_TIMEOUT || caller->code == STRONGROOM_REJECTED, what);
    return well;
}

static enum strongroom_code send_write(struct worker *worker, enum kind kind,
                                       const struct strongroom_request_id *repeat)
{
    struct caller *caller = &worker->caller;
    struct strongroom_bytes key = strongroom_text(keys[kind]);
    struct strongroom_bytes value = strongroom_text(worker->value);
    struct strongroom_options options = some_deadline(worker);
    options.flags = kind == TXN ? write_flags : 0;
    options.repeat = options.flags & STRONGROOM_REPEATABLE ? NULL : repeat;
    switch (kind) {
    case TXN:
        return CALL(caller, options, strongroom_commit, caller->client, worker->txn);
    case COUNTER:
        return CALL(caller, options, strongroom_counter_add, caller->client, key, 1);
    case JOURNAL:
        return CALL(caller, options, strongroom_journal_append, caller->client, key, value);
    default:
        options.fence = &caller->lock;
        return CALL(caller, options, strongroom_put, caller->client, key, value);
    }
}

/* Retries a write until its outcome is known. Returns whether it succeeded. */
static bool write_once(struct worker *worker, enum kind kind)
{
    static const struct strongroom_request_id none;
    struct caller *caller = &worker->caller;
    if (send_write(worker, kind, NULL) == STRONGROOM_OUTCOME_UNKNOWN) {
        struct strongroom_request_id id = caller->request_id;
        puts("unknown");
        do {
            if (write_flags == 0 && memcmp(&caller->request_id, &none, sizeof id) == 0) {
                expect(caller, false, "no id to repeat");
                return false;
            }
        } while (send_write(worker, kind, &id) == STRONGROOM_OUTCOME_UNKNOWN);
        puts("resolved");
    }
    succeeded(caller, kind == FENCED ? STRONGROOM_EXPIRED : STRONGROOM_OK, keys[kind]);
    return caller->code == STRONGROOM_OK;
}

static void done(enum kind kind, int64_t number, int64_t tag)
{
    made[kind]++;
    printf("done %s %" PRId64 " %" PRId64 "\n", keys[kind], number, tag);
}

/* Returns the key's value plus one, and stores it in worker->value. Returns 0 if the read
 * failed. */
static int64_t read_next(struct worker *worker, enum kind kind)
{
    struct caller *caller = &worker->caller;
    int64_t before = made[kind];
    CALL(caller, some_deadline(worker), strongroom_get, caller->client,
         strongroom_text(keys[kind]));
    if (!succeeded(caller, STRONGROOM_NOT_FOUND, "get")) {
        return 0;
    }
    expect(caller, caller->number >= before, "a stale read");
    snprintf(worker->value, sizeof worker->value, "%" PRId64, caller->number + 1);
    return caller->number + 1;
}

static void count_by_txn(struct worker *worker)
{
    struct strongroom_bytes key = strongroom_text(keys[TXN]);
    int64_t next = read_next(worker, TXN);
    strongroom_txn_reset(worker->txn);
    strongroom_txn_if(worker->txn, STRONGROOM_MOD_REVISION_OF, key, STRONGROOM_EQUAL,
                      worker->caller.mod_revision);
    strongroom_txn_put(worker->txn, key, strongroom_text(worker->value), NULL);
    if (next > 0 && write_once(worker, TXN) && worker->caller.succeeded) {
        done(TXN, next, 0);
    }
}

/* Only the lock and its fencing keep two clients from writing the same number. */
static void count_under_lock(struct worker *worker)
{
    struct caller *caller = &worker->caller;
    if (CALL(caller, some_deadline(worker), strongroom_acquire, caller->client,
             strongroom_text("lock"), LOCK_TTL_S) != STRONGROOM_OK) {
        succeeded(caller, STRONGROOM_EXPIRED, "acquire");
        return;
    }
    int64_t next = read_next(worker, FENCED);
    if (next > 0 && write_once(worker, FENCED)) {
        done(FENCED, next, caller->lock.token);
    }
    if (CALL(caller, long_timeout, strongroom_release, caller->client, &caller->lock) ==
            STRONGROOM_OK &&
        draw(worker, 4) == 0) {
        expect(caller, !write_once(worker, FENCED), "a write of a former holder");
    }
}

static void count(struct worker *worker)
{
    /* Only some clients use the lock; otherwise all would spend most of their time waiting for
     * it. */
    enum kind kind = draw(worker, worker->index % 4 == 0 ? KINDS : FENCED);
    int64_t tag = ++worker->sequence * CLIENTS + worker->index;
    snprintf(worker->value, sizeof worker->value, "%" PRId64, tag);
    if (kind == TXN) {
        count_by_txn(worker);
    } else if (kind == FENCED) {
        count_under_lock(worker);
    } else if (write_once(worker, kind)) {
        done(kind, worker->caller.number, tag);
    }
}

static void on_events(void *arg, const struct strongroom_result *result);

static void request_events(struct worker *worker)
{
    struct strongroom_options options = {.timeout_ms = 200, .done = on_events, .arg = worker};
    enum strongroom_code code = strongroom_next(worker->watch, &options, NULL);
    sr_check(code == STRONGROOM_OK || code == STRONGROOM_CANCELLED);
}

static void on_events(void *arg, const struct strongroom_result *result)
{
    struct worker *worker = arg;
    for (size_t i = 0; i < result->event_count; i++) {
        const struct strongroom_record *record = &result->events[i].record;
        printf("event %u %.*s %.*s\n", worker->index, (int)record->key.size, record->key.data,
               (int)record->value.size, record->value.data);
        worker->events++;
    }
    if (result->code == STRONGROOM_OK || result->code == STRONGROOM_TIMEOUT) {
        request_events(worker);
    } else if (result->code != STRONGROOM_CANCELLED) {
        printf("wrong watch: %s %s\n", strongroom_code_name(result->code), result->message);
    }
}

static void begin_watching(struct worker *worker)
{
    struct caller *caller = &worker->caller;
    struct strongroom_options all = {
        .timeout_ms = TIMEOUT_MS, .flags = STRONGROOM_PREFIX, .revision = 1};
    sr_check(CALL(caller, all, strongroom_watch, caller->client, strongroom_text("journal/"),
                  &worker->watch) == STRONGROOM_OK);
    request_events(worker);
}

static void catch_up(struct worker *worker)
{
    for (unsigned ms = 0; ms < TIMEOUT_MS && (writing > 0 || worker->events < made[JOURNAL]);
         ms += 20) {
        caller_pause(&worker->caller, 20);
    }
}

static void *work(void *arg)
{
    static const char *const zones[] = {"a", "b", "c", NULL};
    struct worker *worker = arg;
    bool watches = worker->index < WATCHERS;
    caller_open(&worker->caller, worker->index % CALLER_STYLES, zones[worker->index % 4]);
    worker->txn = strongroom_txn_new();
    if (watches) {
        begin_watching(worker);
    }
    while (!stopping) {
        count(worker);
        caller_pause(&worker->caller, draw(worker, 2 * pause_ms + 1));
    }
    writing--;
    if (watches) {
        catch_up(worker);
    }
    strongroom_close(worker->caller.client);
    strongroom_stream_close(worker->watch);
    strongroom_txn_free(worker->txn);
    return NULL;
}

int main(int argc, char **argv)
{
    struct worker workers[CLIENTS] = {0};
    sr_check(argc == 4);
    pause_ms = (unsigned)atoi(argv[2]);
    write_flags = (uint32_t)atoi(argv[3]);
    setvbuf(stdout, NULL, _IOLBF, 0);
    for (unsigned i = 0; i < CLIENTS; i++) {
        workers[i].index = i;
        workers[i].seed = (unsigned)atoi(argv[1]) + i;
        sr_check(pthread_create(&workers[i].thread, NULL, work, &workers[i]) == 0);
    }
    while (getchar() != EOF) {
    }
    stopping = true;
    for (unsigned i = 0; i < CLIENTS; i++) {
        pthread_join(workers[i].thread, NULL);
    }
    return 0;
}
