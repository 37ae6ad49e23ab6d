/* SPDX-License-Identifier: Apache-2.0
 *
 * Counts the library's allocations, including those for nghttp2, and makes each one fail in turn.
 * The linker redirects its malloc calls here. OpenSSL's allocations are not covered.
 */
#include "support.h"

static atomic_long allocations;
static atomic_long failing; /* the number of the one that fails */
static atomic_long live;
static const struct strongroom_bytes large = {(const char[20000]){0}, 20000};

#pragma GCC diagnostic ignored "-Wmissing-prototypes"
void *__real_realloc(void *memory, size_t size);
void __real_free(void *memory);

void *__wrap_realloc(void *memory, size_t size)
{
    if (++allocations == failing) {
        return NULL;
    }
    live += memory == NULL;
    return __real_realloc(memory, size);
}

void *__wrap_malloc(size_t size)
{
    return __wrap_realloc(NULL, size);
}

void *__wrap_calloc(size_t count, size_t size)
{
    void *memory = __wrap_malloc(count * size);
    return memory == NULL ? NULL : memset(memory, 0, count * size);
}

void __wrap_free(void *memory)
{
    live -= memory != NULL;
    __real_free(memory);
}

/* Retries a call after NO_MEMORY, and with its request ID after OUTCOME_UNKNOWN. The result is
 * kept, so that the next call cannot reuse its memory. */
#define RETRY(function, ...)                                                                       \
    do {                                                                                           \
        struct strongroom_options options = {.flags = flags};                                      \
        enum strongroom_code code =                                                                \
            strongroom_##function(__VA_ARGS__, &options, &kept[kept_count]);                       \
        if (code == STRONGROOM_NO_MEMORY || code == STRONGROOM_OUTCOME_UNKNOWN) {                  \
            options.repeat = code == STRONGROOM_NO_MEMORY ? NULL : &kept[kept_count]->request_id;  \
            code = strongroom_##function(__VA_ARGS__, &options, &kept[++kept_count]);              \
        }                                                                                          \
        if (code == STRONGROOM_TIMEOUT && options.repeat != NULL) { /* it had no effect */         \
            code = strongroom_##function(__VA_ARGS__, NULL, &kept[++kept_count]);                  \
        }                                                                                          \
        result = kept[kept_count++];                                                               \
        if (code != STRONGROOM_OK) {                                                               \
            fail_msg("allocation %ld: %s", (long)failing, result->message);                        \
        }                                                                                          \
    } while (0)

static const struct strongroom_result *kept[32];
static size_t kept_count;
static const struct strongroom_result *result;
static uint32_t flags;
static struct strongroom_txn *txn;
static struct strongroom_stream *stream;

static struct strongroom_stream **new_stream(void)
{
    strongroom_stream_close(stream);
    stream = NULL;
    return &stream;
}

static struct strongroom_txn *new_txn(void)
{
    strongroom_txn_free(txn);
    txn = strongroom_txn_new();
    strongroom_txn_if_value(txn, T("a"), STRONGROOM_EQUAL, large);
    strongroom_txn_put(txn, T("b"), large, NULL);
    strongroom_txn_get(txn, T("b"), WITH(.flags = STRONGROOM_KEYS_ONLY));
    strongroom_txn_delete(txn, T("a"), NULL);
    return txn;
}

static void use_cluster(struct strongroom *client)
{
    RETRY(get_members, client);
    flags = STRONGROOM_REPEATABLE;
    RETRY(call, client, "/etcdserverpb.Maintenance/Status", T(""));
    RETRY(call_stream, client, "/grpc.health.v1.Health/Watch", T(""), new_stream());
    enum strongroom_code next = strongroom_next(stream, NULL, NULL); /* it cannot resume */
    assert_true(next == STRONGROOM_OK || allocations >= failing);
}

static void use_keys(struct strongroom *client)
{
    RETRY(put, client, T("a"), large);
    RETRY(commit, client, new_txn());
    assert_true(result->succeeded && result->responses[1].records[0].version == 1);
    RETRY(get, client, T("b"));
    RETRY(delete, client, T("b"));
    assert_int_equal(result->count, 1);
}

static void use_records(struct strongroom *client)
{
    RETRY(update, client, T("r/xs"), append_x, NULL);
    int64_t revision = result->revision;
    RETRY(counter_add, client, T("r/sum"), 7);
    assert_int_equal(result->number, 7);
    RETRY(journal_append, client, T("r/visits"), large);
    assert_true(result->number == 1 && result->revision == revision + 2);
    flags = STRONGROOM_PREFIX;
    RETRY(delete, client, T("r/"));
}

static void use_streams(struct strongroom *client)
{
    RETRY(watch, client, T("s"), new_stream());
    RETRY(put, client, T("s"), large);
    int64_t revision = result->revision;
    RETRY(next, stream);
    assert_int_equal(result->events[0].record.mod_revision, revision);
    RETRY(range, client, T("s"), new_stream());
    RETRY(next, stream);
    assert_int_equal(result->records[0].mod_revision, revision);
}

static void use_leases(struct strongroom *client)
{
    RETRY(lease_grant, client, 600);
    RETRY(campaign, client, T("chair"), large, 600);
    struct strongroom_lock lock = *result->lock;
    RETRY(lease_renew, client, lock.lease);
    RETRY(lease_info, client, lock.lease);
    RETRY(proclaim, client, &lock, T("v"));
    RETRY(observe, client, T("chair"), 0);
    RETRY(release, client, &lock);
}

static void use_indexes(struct strongroom *client)
{
    const struct strongroom_query query = {
        .index = "n", .values = (const char *const[]){"1"}, .value_count = 1};
    RETRY(put, client, T("p/1"), T("{\"n\":1}"));
    RETRY(find, client, &query);
    assert_int_equal(result->record_count, 1);
}

/* A failed upload cannot continue, so this returns false. */
static bool try_upload(struct strongroom *client)
{
    struct strongroom_blob *blob = NULL;
    (void)strongroom_blob_create(client, T("blob"), NULL, &blob, NULL, NULL);
    (void)strongroom_blob_write(blob, large, NULL, NULL);
    enum strongroom_code code = strongroom_blob_commit(blob, NULL, &kept[kept_count++]);
    if (code == STRONGROOM_OUTCOME_UNKNOWN) {
        code =
            strongroom_blob_commit(blob, WITH(.repeat = &kept[kept_count - 1]->request_id), NULL);
        assert_int_equal(code, STRONGROOM_OK);
    }
    strongroom_blob_close(blob);
    return code == STRONGROOM_OK;
}

static void use_blobs(struct strongroom *client)
{
    struct strongroom_blob *blob = NULL;
    assert_true(try_upload(client) || (allocations >= failing && try_upload(client)));
    if (strongroom_blob_open(client, T("blob"), &blob, NULL, NULL) == STRONGROOM_NO_MEMORY) {
        strongroom_blob_close(blob);
        RETRY(blob_open, client, T("blob"), &blob);
    }
    for (int64_t offset = 1; offset <= 2; offset++) {
        RETRY(blob_read, blob, offset, SIZE_MAX);
        assert_int_equal(result->data.size, large.size - (size_t)offset);
    }
    strongroom_blob_close(blob);
    RETRY(delete, client, T("blob"));
    assert_int_equal(result->count, 1);
}

/* Returns whether an allocation failed. Without @use, the failure is in opening or connecting. */
static bool run_with_failure(void (*use)(struct strongroom *), long number)
{
    /* With on_promoted, a lock allocates more. */
    const struct strongroom_config config = {.from_environment = true,
                                             .only_endpoints = true,
                                             .timeout_ms = TIMEOUT_MS,
                                             .on_promoted = note_outcome};
    struct strongroom *client = NULL;
    failing = use == NULL ? allocations + number : 0;
    flags = 0;
    if (strongroom_open(&config, &client, NULL) != STRONGROOM_NO_MEMORY) {
        RETRY(get_status, client);
    }
    if (use != NULL) {
        failing = allocations + number;
        use(client);
    }
    strongroom_close(client);
    strongroom_txn_free(txn);
    txn = NULL;
    new_stream();
    while (kept_count > 0) {
        strongroom_result_free(kept[--kept_count]);
    }
    WAIT_UNTIL(live == 0); /* a DNS lookup thread frees its own memory */
    return allocations >= atomic_exchange(&failing, 0);
}

TEST(any_allocation_may_fail)
{
    void (*const uses[])(struct strongroom *) = {NULL,        use_cluster, use_keys,    use_records,
                                                 use_streams, use_leases,  use_indexes, use_blobs};
    open_db(NULL);
    close_db(NULL);
    for (size_t i = 0; i < sizeof(uses) / sizeof(uses[0]); i++) {
        long number = 1;
        while (run_with_failure(uses[i], number)) {
            number++;
        }
        print_message("%ld allocations\n", number - 1);
        assert_true(number > 5);
    }
}

TEST(gets_and_puts_allocate_nothing)
{
#ifdef __SANITIZE_ADDRESS__
    skip(); /* the pool is off */
#endif
    long least = 1;
    for (int round = 0; round < 10 && least > 0; round++) { /* the first ones fill the pools */
        long before = allocations;
        for (int i = 0; i < 100; i++) {
            EXPECT(OK, put, db, T("a"), (struct strongroom_bytes){large.data, 2000}, NULL);
            EXPECT(OK, get, db, T("a"), NULL);
        }
        least = allocations - before;
    }
    assert_int_equal(least, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(any_allocation_may_fail),
        RUN(gets_and_puts_allocate_nothing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
