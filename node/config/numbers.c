/* SPDX-License-Identifier: Apache-2.0
 *
 * The numbers of the configuration in one table, each with its range and its default. Those of the
 * section "offsite" are in backup.c.
 */
#include <errno.h>
#include <inttypes.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "node/config/validate.h"
#include "proto/budgets.h"
#include "proto/level.h"

#define KIB UINT64_C(1024)
#define MIB (1024 * KIB)
#define GIB (1024 * MIB)
#define TIB (1024 * GIB)
#define DAY UINT64_C(86400000)

struct number {
    const char *path;
    size_t offset;
    size_t size;
    uint64_t min;
    uint64_t max;
    uint64_t fallback;
};

/* clang-format off */
#define NUMBER(member, min, max, fallback)                                                         \
    {#member, offsetof(struct sr_config, member), sizeof(((struct sr_config *)0)->member),         \
     min, max, fallback}
/* clang-format on */

static const struct number numbers[] = {
    NUMBER(memory_limit_bytes, SR_MEMORY_BYTES_MIN, 64 * TIB, 0),
    NUMBER(keys.master_age_ms, 0, 36500 * DAY, 365 * DAY),
    NUMBER(keys.master_check_ms, 0, 365 * DAY, 300000),
    NUMBER(keys.data_age_ms, 0, 36500 * DAY, 365 * DAY),
    NUMBER(keys.data_uses, 0, UINT64_C(1) << 50, UINT64_C(1) << 32),
    NUMBER(keys.archive_age_ms, 0, 36500 * DAY, 0),
    NUMBER(keys.archive_uses, 0, UINT64_C(1) << 50, 100000000),
    NUMBER(keys.reseal_bytes_per_second, 64 * KIB, 4 * GIB, 8 * MIB),
    NUMBER(cluster.zones_min, 1, 4, 1),
    NUMBER(cluster.bootstrap_delay_ms, 0, 600000, 5000),
    NUMBER(cluster.replica_check_ms, 1000, 86400000, 60000),
    NUMBER(cluster.clock_confirmed_ms, 0, 365000 * DAY, 0),
    NUMBER(cluster.feature_level, 1, SR_FEATURE_LEVEL, SR_FEATURE_LEVEL),
    NUMBER(client.loops, 0, 8, 0),
    NUMBER(client.connections_max, 1, SR_CONNECTIONS_MAX, SR_CONNECTIONS_MAX),
    NUMBER(client.request_bytes_max, 65536, SR_REQUEST_BYTES_CEILING, SR_REQUEST_BYTES_MAX),
    NUMBER(client.request_timeout_ms, 100, 600000, 0), /* its default follows the election's */
    NUMBER(client.drain_timeout_ms, 0, 600000, 10000),
    NUMBER(client.watch_progress_ms, 100, 86400000, 600000),
    NUMBER(peer.election_timeout_ms, 150, 60000, 1000),
    NUMBER(peer.rollback_timeout_ms, 0, 86400000, SR_ROLLBACK_TIMEOUT_MS),
    NUMBER(peer.commit_delay_ms, 0, 20, 1),
    NUMBER(peer.tick_ms, 5, 1000, 50),
    NUMBER(storage.map_bytes, 64 * MIB, 64 * TIB, 0), /* the store's own default */
    NUMBER(storage.memtable_entries, 16, 1000000, SR_MEMTABLE_ENTRIES_MAX),
    NUMBER(storage.unindexed_entries, 16, 10000000, SR_INDEX_BUFFER_ENTRIES_MAX),
    NUMBER(storage.memtable_bytes, 64 * KIB, 4 * GIB, (uint64_t)SR_MEMTABLE_BYTES_MAX),
    NUMBER(storage.disk_reserve_bytes, 0, TIB, 256 * MIB),
    NUMBER(storage.quota_bytes, 0, 64 * TIB, 0),
    NUMBER(storage.keep_history_ms, 0, 366 * DAY, 30 * DAY),
    NUMBER(storage.keep_history_revisions, 0, UINT64_C(1000000000000), 0),
    NUMBER(storage.log_segment_bytes, 64 * KIB, GIB, 16 * MIB),
    NUMBER(storage.log_keep_bytes, 0, TIB, GIB),
    NUMBER(storage.log_keep_entries, 0, 1000000000, 2000000),
    NUMBER(storage.start_check_bytes, 0, TIB, 64 * MIB),
    NUMBER(storage.scrub_bytes_per_second, 64 * KIB, 4 * GIB, 8 * MIB),
    NUMBER(storage.scrub_interval_ms, 100, UINT64_C(366) * 86400000, 86400000),
    NUMBER(audit.retention_ms, 1000, 3155760000000, 189388800000),
    NUMBER(audit.budget_bytes, 0, 64 * TIB, 0),
    NUMBER(login.password_length, 0, 128, 0),
    NUMBER(login.password_classes, 0, 4, 0),
    NUMBER(login.attempts_max, 0, 1000, 10),
    NUMBER(login.lockout_ms, 1000, 86400000, 900000),
    NUMBER(login.token_idle_ms, 1000, 31536000000, 900000),
    NUMBER(login.token_age_ms, 1000, 31536000000, 86400000),
    NUMBER(erasure.grace_period_ms, 0, 365 * DAY, 7 * DAY),
    NUMBER(image.bytes_per_second, 0, 4 * GIB, 64 * MIB),
};

#define NUMBER_COUNT (sizeof(numbers) / sizeof(numbers[0]))

/* Only decimal digits and no leading zero, so that nobody can read the number in another way. */
static bool parse_number(const char *text, uint64_t *ret_value)
{
    size_t digits = strspn(text, "0123456789");
    if (digits == 0 || text[digits] != 0 || (text[0] == '0' && digits > 1)) {
        return false;
    }
    errno = 0;
    unsigned long long value = strtoull(text, NULL, 10);
    if (errno != 0) {
        return false;
    }
    *ret_value = value;
    return true;
}

int sr_config_check_number(const struct sr_config_source *source, const char *path, uint64_t min,
                           uint64_t max, struct sr_err *err)
{
    sr_check(min <= max);
    const struct sr_config_field *field = sr_config_source_find(source, path);
    if (field == NULL) {
        return SR_OK;
    }
    uint64_t value = 0;
    if (field->scalar == NULL || !parse_number(field->scalar, &value) || value < min ||
        value > max) {
        return sr_config_reject(source, err, path,
                                "must be a whole number from %" PRIu64 " to %" PRIu64, min, max);
    }
    return SR_OK;
}

int sr_config_check_numbers(const struct sr_config_source *source, struct sr_err *err)
{
    for (size_t i = 0; i < NUMBER_COUNT; i++) {
        const struct number *number = &numbers[i];
        if (sr_config_check_number(source, number->path, number->min, number->max, err) != SR_OK) {
            return SR_INVALID;
        }
    }
    return sr_config_check_backup_numbers(source, err);
}

/* The fields are uint64_t or unsigned. */
static void set_number(struct sr_config *config, const struct number *number, uint64_t value)
{
    char *at = (char *)config + number->offset;
    if (number->size == sizeof(uint64_t)) {
        memcpy(at, &value, sizeof(value));
        return;
    }
    unsigned narrow = (unsigned)value;
    sr_check(number->size == sizeof(narrow) && narrow == value);
    memcpy(at, &narrow, sizeof(narrow));
}

void sr_config_apply_defaults(const struct sr_config_source *source, struct sr_config *config)
{
    for (size_t i = 0; i < NUMBER_COUNT; i++) {
        if (sr_config_source_find(source, numbers[i].path) == NULL) {
            set_number(config, &numbers[i], numbers[i].fallback);
        }
    }
    if (config->storage.keep_history_revisions > 0 &&
        sr_config_source_find(source, "storage.keep_history_ms") == NULL) {
        config->storage.keep_history_ms = 0;
    }
    /* Lets tests of rolling upgrades run this binary as if it were the next version. */
    if (getenv("STRONGROOM_UNSAFE_TEST_NEXT_FEATURE_LEVEL") != NULL &&
        sr_config_source_find(source, "cluster.feature_level") == NULL) {
        config->cluster.feature_level = SR_FEATURE_LEVEL + 1;
    }
    if (config->client.request_timeout_ms == 0) {
        config->client.request_timeout_ms =
            SR_REQUEST_TIMEOUT_MS + 2 * config->peer.election_timeout_ms;
    }
    if (sr_config_source_find(source, "log.level") == NULL) {
        config->log.level = SR_LOG_INFO;
    }
    if (config->offsite != NULL) {
        sr_config_apply_backup_defaults(source, config->offsite);
    }
    if (config->admin.listen == NULL) {
        config->admin.listen = sr_strdup("127.0.0.1:2381");
    }
}
