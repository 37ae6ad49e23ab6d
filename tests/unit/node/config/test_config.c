/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests the configuration parser. A valid file yields the expected struct, and each invalid one
 * yields an error with the file, line, field, and reason.
 */
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "node/config/config.h"
#include "proto/budgets.h"
#include "storage/policy/diff.h"
#include "tests/unit/cmocka.h"

static const char good[] =
    "name: n2\n"                                                                /* line 1 */
    "data_dir: /var/lib/strongroom\n"                                           /* 2 */
    "encryption: {master_key: {file: /etc/strongroom/master.key}}\n"            /* 3 */
    "cluster:\n"                                                                /* 4 */
    "  name: records\n"                                                         /* 5 */
    "  members:\n"                                                              /* 6 */
    "    - name: n1\n"                                                          /* 7 */
    "      zone: a\n"                                                           /* 8 */
    "      peer_address: 10.0.0.1:2380\n"                                       /* 9 */
    "      client_urls: [\"https://10.0.0.1:2379\"]\n"                          /* 10 */
    "    - name: n2\n"                                                          /* 11 */
    "      zone: b\n"                                                           /* 12 */
    "      peer_address: \"[fd00::2]:2380\"\n"                                  /* 13 */
    "      client_urls:\n"                                                      /* 14 */
    "        - https://n2.zone-b:2379\n"                                        /* 15 */
    "        - \"https://[fd00::2]:2379\"\n"                                    /* 16 */
    "client:\n"                                                                 /* 17 */
    "  listen: 0.0.0.0:2379\n"                                                  /* 18 */
    "  tls:\n"                                                                  /* 19 */
    "    certificate: /t/n2.crt\n"                                              /* 20 */
    "    private_key: /t/n2.key\n"                                              /* 21 */
    "    ca: /t/ca.crt\n"                                                       /* 22 */
    "peer:\n"                                                                   /* 23 */
    "  listen: \"[::]:2380\"\n"                                                 /* 24 */
    "  tls: {certificate: /p/n2.crt, private_key: /p/n2.key, ca: /p/ca.crt}\n"; /* 25 */

/* Write @text to a file of its own; returns its path, to be freed with remove_file. */
static char *write_file(const char *text)
{
    char *path = strdup("/proc/self/cwd/config-XXXXXX");
    int fd = mkstemp(path);
    assert_true(fd >= 0);
    assert_int_equal(write(fd, text, strlen(text)), strlen(text));
    close(fd);
    return path;
}

static void remove_file(char *path)
{
    unlink(path);
    free(path);
}

/* @good with the first @find replaced by @replace (NULL: appended). */
static char *edited(const char *find, const char *replace)
{
    char *text = NULL;
    if (find == NULL) {
        assert_true(asprintf(&text, "%s%s", good, replace) > 0);
        return text;
    }
    const char *at = strstr(good, find);
    assert_non_null(at);
    assert_true(asprintf(&text, "%.*s%s%s", (int)(at - good), good, replace, at + strlen(find)) >
                0);
    return text;
}

static struct sr_config *load_text(const char *text)
{
    char *path = write_file(text);
    struct sr_err err = {0};
    struct sr_config *config = NULL;
    int status = sr_config_load(path, &config, &err);
    if (status != SR_OK) {
        fail_msg("rejected: %s", err.text);
    }
    remove_file(path);
    return config;
}

static struct sr_config *load_edited(const char *find, const char *replace)
{
    char *text = edited(find, replace);
    struct sr_config *config = load_text(text);
    free(text);
    return config;
}

/* ---- Valid files ---- */

static void test_reads_fields(void **state)
{
    (void)state;
    struct sr_config *config = load_text(good);
    assert_string_equal(config->name, "n2");
    assert_string_equal(config->data_dir, "/var/lib/strongroom");
    assert_string_equal(config->master_key_file, "/etc/strongroom/master.key");
    assert_string_equal(config->cluster.name, "records");
    assert_int_equal(config->cluster.members_count, 2);
    assert_string_equal(config->cluster.members[0].peer_address, "10.0.0.1:2380");
    assert_int_equal(config->cluster.members[1].client_urls_count, 2);
    assert_string_equal(config->cluster.members[1].client_urls[1], "https://[fd00::2]:2379");
    assert_string_equal(config->client.tls.private_key, "/t/n2.key");
    assert_string_equal(config->peer.tls.ca, "/p/ca.crt");
    assert_string_equal(sr_config_self(config)->zone, "b");
    sr_config_free(config);
}

static void test_defaults(void **state)
{
    (void)state;
    struct sr_config *config = load_text(good);
    assert_int_equal(config->client.threads, 0);
    assert_int_equal(config->client.max_connections, SR_CONNECTIONS_MAX);
    assert_int_equal(config->client.request_timeout_ms, SR_REQUEST_TIMEOUT_MS + 2000);
    assert_int_equal(config->client.drain_timeout_ms, 10000);
    assert_int_equal(config->raft.election_timeout_ms, 1000);
    assert_int_equal(config->unstable.tick_interval_ms, 50);
    assert_string_equal(config->admin.listen, "127.0.0.1:2381");
    assert_null(config->admin.tls);
    assert_int_equal(config->unstable.max_db_bytes, 0);
    assert_int_equal(config->unstable.memtable_entries, SR_MEMTABLE_ENTRIES_MAX);
    assert_int_equal(config->unstable.memtable_bytes, SR_MEMTABLE_BYTES_MAX);
    assert_int_equal(config->unstable.index_buffer_entries, SR_INDEX_BUFFER_ENTRIES_MAX);
    assert_int_equal(config->storage.disk_reserve_bytes, 256 << 20);
    assert_int_equal(config->unstable.log_segment_bytes, 16 << 20);
    assert_int_equal(config->raft.log_retention_bytes, 1 << 30);
    assert_int_equal(config->raft.log_retention_entries, 2000000);
    assert_int_equal(config->log.level, SR_LOG_INFO);
    assert_int_equal(config->log.format, SR_LOG_LOGFMT);
    sr_config_free(config);
}

static void test_reads_overrides_of_defaults(void **state)
{
    (void)state;
    struct sr_config *config =
        load_edited(NULL, "raft: {election_timeout: 300ms}\n"
                          "unstable: {tick_interval: 25ms, max_db_bytes: 1073741824}\n"
                          "admin:\n  listen: 10.0.0.2:2381\n"
                          "  tls: {certificate: /a/c, private_key: /a/k, ca: /a/ca}\n"
                          "storage: {disk_reserve_bytes: 0}\n"
                          "log: {level: debug, format: json}\n");
    assert_int_equal(config->raft.election_timeout_ms, 300);
    assert_int_equal(config->unstable.tick_interval_ms, 25);
    assert_int_equal(config->client.request_timeout_ms, SR_REQUEST_TIMEOUT_MS + 600);
    assert_string_equal(config->admin.listen, "10.0.0.2:2381");
    assert_string_equal(config->admin.tls->private_key, "/a/k");
    assert_int_equal(config->unstable.max_db_bytes, 1 << 30);
    assert_int_equal(config->storage.disk_reserve_bytes, 0);
    assert_int_equal(config->log.level, SR_LOG_DEBUG);
    assert_int_equal(config->log.format, SR_LOG_JSON);
    sr_config_free(config);
}

static void test_loopback_admin_needs_no_tls(void **state)
{
    (void)state;
    static const char *const listens[] = {"127.0.0.1:1", "127.9.9.9:65535", "\"[::1]:2381\"",
                                          "localhost:2381"};
    for (size_t i = 0; i < sizeof(listens) / sizeof(listens[0]); i++) {
        char *more = NULL;
        assert_true(asprintf(&more, "admin:\n  listen: %s\n", listens[i]) > 0);
        sr_config_free(load_edited(NULL, more));
        free(more);
    }
}

/* Nodes and disks identify each other by these IDs, so they must never change. */
static void test_ids(void **state)
{
    (void)state;
    struct sr_config *config = load_text(good);
    /* printf 'records\0n1\0' | sha256sum, and so on */
    assert_true(config->cluster.members[0].id == UINT64_C(0xf94c7bd083d55c73));
    assert_true(config->cluster.members[1].id == UINT64_C(0x2842da1bcb940bc3));
    assert_true(config->cluster.id == UINT64_C(0xc69fe42bf3d81c94));

    struct sr_config *other = load_edited("  name: records\n", "  name: others\n");
    assert_true(other->cluster.id != config->cluster.id);
    assert_true(other->cluster.members[0].id != config->cluster.members[0].id);
    sr_config_free(other);
    sr_config_free(config);
}

/* Initial members that disagree on a role would start with different Raft configurations. */
static void test_id_covers_roles_but_not_regions(void **state)
{
    (void)state;
    char *one =
        edited("  members:\n    - name: n1\n",
               "  failover_operators: [a]\n  members:\n    - name: n1\n      region: east\n");
    const char *at = strstr(one, "      zone: b\n");
    struct sr_config *config = load_text(good);
    for (int is_standby = 0; is_standby < 2; is_standby++) {
        char *both = NULL;
        assert_true(asprintf(&both, "%.*s      region: west\n      role: %s\n%s", (int)(at - one),
                             one, is_standby ? "standby" : "voter", at) > 0);
        struct sr_config *other = load_text(both);
        assert_int_equal(other->cluster.members[1].standby, is_standby);
        assert_int_equal(other->cluster.id != config->cluster.id, is_standby);
        sr_config_free(other);
        free(both);
    }
    sr_config_free(config);
    free(one);
}

static void test_id_ignores_order(void **state)
{
    (void)state;
    static const char first[] = "    - name: n1\n      zone: a\n"
                                "      peer_address: 10.0.0.1:2380\n"
                                "      client_urls: [\"https://10.0.0.1:2379\"]\n";
    struct sr_config *config = load_text(good);
    char *without = edited(first, "");
    const char *at = strstr(without, "client:\n");
    char *swapped = NULL;
    assert_true(asprintf(&swapped, "%.*s%s%s", (int)(at - without), without, first, at) > 0);
    struct sr_config *other = load_text(swapped);
    assert_string_equal(other->cluster.members[0].name, "n2");
    assert_true(other->cluster.id == config->cluster.id);
    free(without);
    free(swapped);
    sr_config_free(other);
    sr_config_free(config);
}

/* ---- Invalid files ---- */

struct wrong {
    const char *find; /* NULL: append */
    const char *replace;
    const char *text; /* what follows "<file>:" */
};

#define NAME_RULE    "must be 1 to 63 of a-z, 0-9 and '-', and not start or end with '-'"
#define ADDRESS_RULE "must be host:port or [address]:port, with a port from 1 to 65535"
#define TICK_RULE    "must be a duration from 5ms to 1s, with a unit (ms, s, m, h, d)"
#define ENTRIES_RULE "must be an integer from 16 to 1000000"

#define RECOVERY_KEY                                                                               \
    "strongroom-recovery-public-1 "                                                                \
    "N9tP5dQB0Mdz28Bg9ymzWB/PFMB8AmVdwgWJTJxkL3b/OJ5P+Rg8pcBxYzJfD+dAooqocQVQddA8rqxhQeLUbt2gvxg="
/* Lines 26 to 28 of a node's file. More keys of the target may follow. */
#define ACCESS "backup:\n  targets:\n    - name: far\n"
/* Lines 1 to 5 of a policy. More target keys or section keys may follow. */
#define BACKUP                                                                                     \
    "backup:\n"                                                                                    \
    "  recovery_keys: [" RECOVERY_KEY "]\n"                                                        \
    "  targets:\n"                                                                                 \
    "    - name: far\n"                                                                            \
    "      url: s3://bucket/prefix\n"

static const struct wrong wrongs[] = {
    /* Missing and unknown fields. */
    {"name: n2\n", "", "1: name: missing"},
    {"data_dir: /var/lib/strongroom\n", "", "1: data_dir: missing"},
    {"encryption: {master_key: {file: /etc/strongroom/master.key}}\n", "",
     "1: encryption.master_key: exactly one of file, command, and credential is required"},
    {"  name: records\n", "", "4: cluster.name: missing"},
    {"      zone: b\n", "", "11: cluster.members[1].zone: missing"},
    {"      peer_address: 10.0.0.1:2380\n", "", "7: cluster.members[0].peer_address: missing"},
    {"      client_urls: [\"https://10.0.0.1:2379\"]\n", "",
     "7: cluster.members[0].client_urls: missing"},
    {"  listen: 0.0.0.0:2379\n", "", "17: client.listen: missing"},
    {"    ca: /t/ca.crt\n", "", "19: client.tls.ca: missing"},
    {", ca: /p/ca.crt", "", "25: peer.tls.ca: missing"},
    {NULL, "admin:\n  tls: {certificate: /a, private_key: /b}\n", "27: admin.tls.ca: missing"},
    {NULL, "colour: red\n", "26: colour: unknown field"},
    {"      zone: a\n", "      zone: a\n      zones: a\n",
     "9: cluster.members[0].zones: unknown field"},
    {"  listen: 0.0.0.0:2379\n", "  listen: 0.0.0.0:2379\n  speed: 3\n",
     "19: client.speed: unknown field"},
    {NULL, "log: {colour: red}\n", "26: log.colour: unknown field"},
    {NULL, "name: n1\n", "26: name: duplicate field"},
    {"      zone: a\n", "      zone: a\n      zone: b\n",
     "9: cluster.members[0].zone: duplicate field"},

    /* Types. */
    {"name: n2\n", "name: [n2]\n", "1: name: must be a single value"},
    {"name: n2\n", "name: {a: n2}\n", "1: name: must be a single value"},
    {"name: n2\n", "name:\n", "1: name: must not be empty"},
    {NULL, "log: loud\n", "26: log: must be a mapping of fields"},
    {"client_urls: [\"https://10.0.0.1:2379\"]", "client_urls: https://10.0.0.1:2379",
     "10: cluster.members[0].client_urls: must be a list"},
    {"client_urls: [\"https://10.0.0.1:2379\"]", "client_urls: []",
     "10: cluster.members[0].client_urls: needs at least one entry"},
    {NULL, "log: {level: loud}\n", "26: log.level: must be one of debug, info, warn, error"},
    {NULL, "log: {level: 2}\n", "26: log.level: must be one of debug, info, warn, error"},
    {NULL, "log: {format: xml}\n", "26: log.format: must be one of logfmt, json"},

    {NULL, "log.level: debug\n",
     "26: a field name must not be empty or contain dots or brackets; nest the fields"},
    {NULL, "encryption2: 1\n", "26: encryption2: unknown field"},
    {NULL, "lo: {level: debug}\n", "26: lo: unknown field"},
    {NULL, "log: {level: {a: b}}\n", "26: log.level: must be a single value"},
    {NULL, "log: [debug]\n", "26: log: must be a mapping of fields"},

    /* Durations and times. */
    {NULL, "unstable: {tick_interval: 25}\n", "26: unstable.tick_interval: " TICK_RULE},
    {NULL, "unstable: {tick_interval: fast}\n", "26: unstable.tick_interval: " TICK_RULE},
    {NULL, "unstable: {tick_interval: -5ms}\n", "26: unstable.tick_interval: " TICK_RULE},
    {NULL, "unstable: {tick_interval: 4ms}\n", "26: unstable.tick_interval: " TICK_RULE},
    {NULL, "unstable: {tick_interval: 1s1ms}\n", "26: unstable.tick_interval: " TICK_RULE},
    {NULL, "unstable:\n  tick_interval:\n", "27: unstable.tick_interval: " TICK_RULE},
    {NULL, "unstable: {tick_interval: 4294967346ms}\n", "26: unstable.tick_interval: " TICK_RULE},
    {NULL, "raft: {election_timeout: 300ms}\nunstable:\n  tick_interval: 101ms\n",
     "28: unstable.tick_interval: 101ms is more than a third of raft.election_timeout (300ms)"},
    {"  name: records\n", "  name: records\n  clock_confirmed_at: 2030-01-31T08:00:00Z\n", NULL},
    {"  name: records\n", "  name: records\n  clock_confirmed_at: 1896076800000\n",
     "6: cluster.clock_confirmed_at: must be a time such as 2030-01-31T08:00:00Z"},

    /* Numbers. */
    {NULL, "unstable: {memtable_entries: 12k}\n", "26: unstable.memtable_entries: " ENTRIES_RULE},
    {NULL, "unstable: {memtable_entries: -50}\n", "26: unstable.memtable_entries: " ENTRIES_RULE},
    {NULL, "unstable: {memtable_entries: 0x100}\n", "26: unstable.memtable_entries: " ENTRIES_RULE},
    {NULL, "unstable: {memtable_entries: 0100}\n", "26: unstable.memtable_entries: " ENTRIES_RULE},
    {NULL, "unstable: {memtable_entries: 15}\n", "26: unstable.memtable_entries: " ENTRIES_RULE},
    {NULL, "unstable: {memtable_entries: 1000001}\n",
     "26: unstable.memtable_entries: " ENTRIES_RULE},
    {NULL, "unstable: {memtable_entries: 18446744073709551716}\n",
     "26: unstable.memtable_entries: " ENTRIES_RULE},
    {"  listen: 0.0.0.0:2379\n", "  listen: 0.0.0.0:2379\n  threads: 9\n",
     "19: client.threads: must be an integer from 0 to 8"},
    {"  listen: 0.0.0.0:2379\n", "  max_connections: 0\n  listen: 0.0.0.0:2379\n",
     "18: client.max_connections: must be an integer from 1 to 10000"},
    {NULL, "unstable:\n  max_db_bytes: 1\n",
     "27: unstable.max_db_bytes: must be an integer from 67108864 to 70368744177664"},
    {NULL, "storage:\n  disk_reserve_bytes: no\n",
     "27: storage.disk_reserve_bytes: must be an integer from 0 to 1099511627776"},
    {NULL, "raft:\n  snapshot_bytes_per_second: 1048575\n",
     "27: raft.snapshot_bytes_per_second: must be at least 1048576, or 0 for no limit"},
    {NULL, "  address_overrides:\n    - name: N2\n      peer_address: a:1\n",
     "27: peer.address_overrides[0].name: " NAME_RULE},
    {NULL, "  address_overrides:\n    - name: n2\n      peer_address: a\n",
     "28: peer.address_overrides[0].peer_address: " ADDRESS_RULE},

    /* Names. */
    {"name: n2\n", "name: N2\n", "1: name: " NAME_RULE},
    {"name: n2\n", "name: n3\n", "1: name: \"n3\" is not in cluster.members"},
    {"  name: records\n", "  name: my records\n", "5: cluster.name: " NAME_RULE},
    {"    - name: n1\n", "    - name: -n1\n", "7: cluster.members[0].name: " NAME_RULE},
    {"    - name: n1\n", "    - name: n1.example\n", "7: cluster.members[0].name: " NAME_RULE},
    {"    - name: n1\n",
     "    - name: n123456789012345678901234567890123456789012345678901234567890123\n",
     "7: cluster.members[0].name: " NAME_RULE},
    {"      zone: a\n", "      zone: a\n      region: East\n",
     "9: cluster.members[0].region: " NAME_RULE},
    {"      zone: b\n", "      zone: b\n      region: west\n      role: standby\n",
     "7: cluster.members[0].region: required when a member is a standby"},
    {"      zone: a\n", "      zone: a_b\n", "8: cluster.members[0].zone: " NAME_RULE},
    {"    - name: n1\n", "    - name: n2\n",
     "11: cluster.members[1].name: \"n2\" is already used by cluster.members[0]"},
    {"\"[fd00::2]:2380\"", "10.0.0.1:2380",
     "13: cluster.members[1].peer_address: \"10.0.0.1:2380\" is already used by "
     "cluster.members[0]"},

    /* Addresses. */
    {"10.0.0.1:2380", "10.0.0.1", "9: cluster.members[0].peer_address: " ADDRESS_RULE},
    {"10.0.0.1:2380", "10.0.0.1:0", "9: cluster.members[0].peer_address: " ADDRESS_RULE},
    {"10.0.0.1:2380", "10.0.0.1:65536", "9: cluster.members[0].peer_address: " ADDRESS_RULE},
    {"10.0.0.1:2380", ":2380", "9: cluster.members[0].peer_address: " ADDRESS_RULE},
    {"10.0.0.1:2380", "fd00::1:2380", "9: cluster.members[0].peer_address: " ADDRESS_RULE},
    {"10.0.0.1:2380", "https://n1:2380", "9: cluster.members[0].peer_address: " ADDRESS_RULE},
    {"0.0.0.0:2379", "2379", "18: client.listen: " ADDRESS_RULE},
    {"\"[::]:2380\"", "all:x", "24: peer.listen: " ADDRESS_RULE},
    {"https://n2.zone-b:2379", "http://n2.zone-b:2379",
     "15: cluster.members[1].client_urls[0]: must be https://host:port, without a path"},
    {"\"https://[fd00::2]:2379\"", "https://n2:2379/v3",
     "16: cluster.members[1].client_urls[1]: must be https://host:port, without a path"},
    {NULL, "admin:\n  loopback_listen: 0.0.0.0:2382\n",
     "27: admin.loopback_listen: \"0.0.0.0:2382\" is not a loopback address"},
    {NULL, "admin:\n  listen: nowhere\n", "27: admin.listen: " ADDRESS_RULE},
    {NULL, "admin:\n  listen: 0.0.0.0:2381\n",
     "27: admin.listen: \"0.0.0.0:2381\" is not a loopback address, so admin.tls is required"},
    {NULL, "admin:\n  listen: \"[::]:2381\"\n",
     "27: admin.listen: \"[::]:2381\" is not a loopback address, so admin.tls is required"},

    /* Files. */
    {"/var/lib/strongroom", "var", "2: data_dir: must be an absolute path"},
    {"/etc/strongroom/master.key", "./master.key",
     "3: encryption.master_key.file: must be an absolute path"},
    {"/t/n2.crt", "n2.crt", "20: client.tls.certificate: must be an absolute path"},
    {"/p/n2.key", "n2.key", "25: peer.tls.private_key: must be an absolute path"},
    {NULL, "admin:\n  tls: {certificate: /a, private_key: /b, ca: c}\n",
     "27: admin.tls.ca: must be an absolute path"},

    /* Backups and the policy. */
    {NULL, "auth: {required: true}\n",
     "26: auth: belongs in the policy: see docs/operations/policy.md"},
    {NULL, ACCESS "      url: s3://b\n",
     "29: backup.targets[0].url: belongs in the policy: see docs/operations/policy.md"},
    {NULL, ACCESS "      part_bytes: 5\n",
     "29: backup.targets[0].part_bytes: must be an integer from 5242880 to 67108864"},
    {NULL, ACCESS "      credentials_file: here\n",
     "29: backup.targets[0].credentials_file: must be an absolute path"},

    /* YAML itself. */
    {"name: n2\n", "name: &n n2\n", NULL},
    {"encryption: {master_key: {file: /etc/strongroom/master.key}}\n", "encryption: *n\n",
     "3: aliases are not supported"},
    {NULL, "---\nname: x\n", "26: a second document; one is expected"},
    {NULL, "log: [\n", "27: did not find expected node content"},
    {NULL, "log: {a: {b: {c: {d: {e: {f: {g: {h: 1}}}}}}}}\n", "26: nested too deeply"},
    {NULL, "? [a]\n: b\n", "26: the name of a field must be text"},
};

/* Each replacement is an entire policy. */
static const struct wrong wrong_policies[] = {
    {NULL, "audit: {read_prefixes: [[a]]}\n", "1: audit.read_prefixes[0]: must be a single value"},
    {NULL, "audit: {enabled: true, read_prefixes: ['']}\n", NULL},
    {NULL, "storage: {history_retention: 1s, history_retention_revisions: 1}\n",
     "1: storage.history_retention_revisions: cannot be combined with storage.history_retention"},
    {NULL, "backup:\n  full_interval: 1s\n", "1: backup.targets: missing"},
    {NULL, BACKUP "  full_interval: 999ms\n",
     "6: backup.full_interval: must be a duration from 1s to 7d, with a unit (ms, s, m, h, d)"},
    {NULL, BACKUP "  restore_test: {min_interval: 7d1ms}\n",
     "6: backup.restore_test.min_interval: must be a duration from 0 to 7d, with a unit (ms, s, "
     "m, h, d)"},
    {NULL, BACKUP "  full_times: [\"00:00\", \"24:00\"]\n",
     "6: backup.full_times[1]: must be HH:MM, from 00:00 to 23:59"},
    {NULL, BACKUP "  full_times: [\"07:00\", \"07:00\"]\n",
     "6: backup.full_times[1]: must be later than the previous entry"},
    {NULL, BACKUP "  full_interval: 5s\n  full_times: [\"07:00\"]\n",
     "6: backup.full_interval: cannot be combined with backup.full_times"},
    {NULL, BACKUP "  allowed_regions: [eu-west-1]\n",
     "4: backup.targets[0].region: required when backup.allowed_regions is set"},
    {NULL, BACKUP "      region: us-east-1\n  allowed_regions: [eu-west-1, eu-west-3]\n",
     "6: backup.targets[0].region: \"us-east-1\" is not in backup.allowed_regions"},
    {NULL, BACKUP "      region: eu-west-3\n  allowed_regions: [eu-west-1, eu-west-3]\n", NULL},
    {NULL, BACKUP "      object_lock_mode: forever\n",
     "6: backup.targets[0].object_lock_mode: must be one of none, governance, compliance"},
    {NULL, BACKUP "      object_lock_mode: compliance\n",
     "4: backup.targets[0].object_lock_days: must be set together with object_lock_mode"},
    {NULL,
     BACKUP "      object_lock_mode: compliance\n      object_lock_days: 90\n  subject_keys: "
            "{lock: 24d}\n",
     "8: backup.subject_keys.lock: erasure.grace_period and backup.subject_keys.lock add up to "
     "more than erasure.deadline (30d)"},
    {NULL, BACKUP "  restore_test: {enabled: nope}\n",
     "6: backup.restore_test.enabled: must be true or false"},
    {NULL, BACKUP "  restore_test: {enabled: }\n",
     "6: backup.restore_test.enabled: must be true or false"},
    {NULL, BACKUP "      virtual_host: flase\n",
     "6: backup.targets[0].virtual_host: must be true or false"},
    {NULL, BACKUP "      checksum_sha256: 2\n",
     "6: backup.targets[0].checksum_sha256: must be true or false"},
    {NULL, BACKUP "      sse: rot13\n",
     "6: backup.targets[0].sse: must be one of none, aes256, kms"},
    {NULL, BACKUP "    - {name: far, url: \"s3://b\"}\n",
     "6: backup.targets[1].name: \"far\" is already used by backup.targets[0]"},
    {NULL, BACKUP "    - {name: near, url: \"s3://bucket/prefix/\"}\n",
     "6: backup.targets[1].url: same location as backup.targets[0]; their backups would get the "
     "same sequence numbers"},
    {NULL, BACKUP "  retention: {last: 500, daily: 400, monthly: 120}\n",
     "6: backup.retention.last: last, daily, monthly, and yearly add up to more than the limit of "
     "1015 backups for each target"},
    {NULL, BACKUP "    - {name: near, url: \"https://b\"}\n",
     "6: backup.targets[1].url: must be " SR_TARGET_URL_FORMS},
    {NULL, BACKUP "      endpoint: s3.example\n",
     "4: backup.targets[0]: s3://bucket/prefix: endpoint must be https://HOST or "
     "https://HOST:PORT"},
    {NULL, BACKUP "      storage_class: very cold\n",
     "4: backup.targets[0]: s3://bucket/prefix: storage_class: invalid name"},
    {NULL, BACKUP "    - {name: near, url: \"file:///tmp\", endpoint: \"https://h\"}\n",
     "6: backup.targets[1]: file:///tmp: it has settings that only a bucket can have"},
    {NULL, BACKUP "    - {name: near, url: \"file:///not/mounted\"}\n", NULL},
    {NULL, BACKUP "  retention: {last: 0}\n",
     "6: backup.retention.last: must be an integer from 1 to 500"},
    {NULL, BACKUP "  retention: {weekly: 1}\n", "6: backup.retention.weekly: unknown field"},
    {NULL, BACKUP "      credentials_command: cat /c\n",
     "6: backup.targets[0].credentials_command: belongs in each node's file"},
    {NULL, "backup: {targets: [{name: a, url: 'file:///a'}], recovery_keys: [key]}\n",
     "1: backup.recovery_keys[0]: must be a public recovery key, or the absolute path of a file "
     "with one"},
    {NULL, "client: {max_txn_ops: 127}\n",
     "1: client.max_txn_ops: must be an integer from 128 to 4096"},
};

static void check_wrong(const struct wrong *wrong)
{
    char *text = edited(wrong->find, wrong->replace);
    char *path = write_file(text);
    struct sr_config *config = NULL;
    struct sr_err err = {0};
    int status = sr_config_load(path, &config, &err);
    if (wrong->text == NULL) {
        assert_int_equal(status, SR_OK);
        sr_config_free(config);
    } else {
        char *expected = NULL;
        assert_true(asprintf(&expected, "%s:%s", path, wrong->text) > 0);
        assert_string_equal(err.text, expected);
        assert_int_equal(status, SR_INVALID);
        assert_null(config);
        free(expected);
    }
    remove_file(path);
    free(text);
}

static void test_invalid_files(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof(wrongs) / sizeof(wrongs[0]); i++) {
        check_wrong(&wrongs[i]);
    }
}

static void test_long_data_dir(void **state)
{
    char dir[PATH_MAX] = "";
    (void)state;
    memset(dir, '/', PATH_MAX - NAME_MAX);
    check_wrong(&(struct wrong){"/var/lib/strongroom", dir, "2: data_dir: path is too long"});
}

static void test_invalid_policies(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof(wrong_policies) / sizeof(wrong_policies[0]); i++) {
        const struct wrong *wrong = &wrong_policies[i];
        char *path = write_file(wrong->replace);
        struct sr_policy policy;
        struct sr_err err = {0};
        int status = sr_config_load_policy(path, &policy, &err);
        assert_string_equal(status == SR_OK ? "" : err.text + strlen(path) + 1,
                            wrong->text != NULL ? wrong->text : "");
        sr_policy_close(&policy);
        remove_file(path);
    }
}

/* Loads the node's file @text with the policy @policy. */
static int load_both(const char *text, const char *policy, struct sr_config **ret,
                     struct sr_err *err)
{
    char *path = write_file(text);
    char *policy_path = write_file(policy);
    int status = sr_config_load_with_policy(path, policy_path, ret, err);
    remove_file(policy_path);
    remove_file(path);
    return status;
}

static void expect_text(const char *text, const char *expected)
{
    char *path = write_file(text);
    struct sr_config *config = NULL;
    struct sr_err err = {0};
    assert_int_equal(sr_config_load(path, &config, &err), SR_INVALID);
    assert_string_equal(err.text + strlen(path), expected);
    remove_file(path);
}

static void test_not_a_mapping(void **state)
{
    (void)state;
    expect_text("", ":1: the file has no fields");
    expect_text("# nothing\n", ":1: the file has no fields");
    expect_text("{}\n", ":1: the file has no fields");
    expect_text("- a\n", ":1: expected a mapping of fields");
    expect_text("\n\nhello\n", ":3: expected a mapping of fields");
}

static void test_too_many(void **state)
{
    (void)state;
    char *urls = NULL;
    size_t size = 0;
    FILE *out = open_memstream(&urls, &size);
    fputs("client_urls: [", out);
    for (int i = 0; i < 17; i++) {
        fprintf(out, "%s\"https://n:%d\"", i == 0 ? "" : ", ", i + 1);
    }
    fputs("]", out);
    fclose(out);
    struct wrong wrong = {"client_urls: [\"https://10.0.0.1:2379\"]", urls,
                          "10: cluster.members[0].client_urls: at most 16 entries"};
    check_wrong(&wrong);
    free(urls);

    char *members = NULL;
    out = open_memstream(&members, &size);
    fputs("  members:\n", out);
    for (int i = 0; i < 8; i++) {
        fprintf(out,
                "    - {name: m%d, zone: c, peer_address: \"m:%d\", client_urls: "
                "[\"https://m:1\"]}\n",
                i, i + 1);
    }
    fclose(out);
    wrong = (struct wrong){"  members:\n", members, "6: cluster.members: at most 9 entries"};
    check_wrong(&wrong);
    free(members);
}

static void test_missing_file(void **state)
{
    (void)state;
    char *path = write_file("");
    unlink(path);
    struct sr_config *config = NULL;
    struct sr_err err = {0};
    assert_int_equal(sr_config_load(path, &config, &err), SR_NOT_FOUND);
    assert_non_null(strstr(err.text, path));
    free(path);
    assert_int_equal(sr_config_load("/", &config, &err), SR_INVALID);
    assert_string_equal(err.text, "/: not a regular file of at most 1 MiB");
}

static void test_backup(void **state)
{
    (void)state;
    char *text = edited(NULL, ACCESS "      upload_concurrency: 2\n");
    struct sr_config *config = NULL;
    struct sr_err err = {0};
    assert_int_equal(load_both(text,
                               BACKUP "      region: eu-west-3\n"
                                      "      object_lock_mode: governance\n"
                                      "      object_lock_days: 30\n"
                                      "  allowed_regions: [eu-west-3]\n"
                                      "  full_times: [\"00:10\", \"12:00\"]\n"
                                      "  restore_test: {enabled: off}\n"
                                      "  retention: {daily: 3}\n",
                               &config, &err),
                     SR_OK);
    const struct sr_config_backup *backup = config->backup;
    assert_int_equal(backup->targets_count, 1);
    assert_string_equal(backup->targets[0].name, "far");
    assert_string_equal(backup->targets[0].settings.region, "eu-west-3");
    assert_int_equal(backup->targets[0].settings.object_lock_mode, SR_TARGET_LOCK_GOVERNANCE);
    assert_int_equal(backup->targets[0].object_lock_days, 30);
    assert_int_equal(backup->targets[0].settings.upload_concurrency, 2);
    assert_null(backup->targets[0].settings.endpoint);
    assert_int_equal(backup->targets[0].settings.allowed_regions_count, 1);
    assert_string_equal(backup->targets[0].settings.allowed_regions[0], "eu-west-3");
    assert_int_equal(backup->full_interval_ms, 0);
    assert_int_equal(sr_config_time_of_day(backup->full_times[1]), 12 * 3600);
    assert_int_equal(backup->incremental_interval_ms, 10000);
    assert_int_equal(backup->claim_timeout_ms, 30000);
    assert_false(backup->restore_test_enabled);
    assert_int_equal(backup->restore_test_min_interval_ms, 0);
    assert_int_equal(backup->retention.last, 10);
    assert_int_equal(backup->retention.daily, 3);
    sr_config_free(config);
    free(text);
    text = edited(NULL, ACCESS "      credentials_file: /c\n      credentials_command: cat /c\n");
    assert_int_equal(load_both(text, BACKUP, &config, &err), SR_INVALID);
    assert_non_null(strstr(err.text, "credentials must come from a file or from a command"));
    assert_int_equal(load_both(good, BACKUP, &config, &err), SR_OK);
    assert_int_equal(config->backup->full_interval_ms, 86400000 / 5);
    assert_true(config->backup->restore_test_enabled);
    sr_config_free(config);
    free(text);
    config = load_text(good);
    assert_null(config->backup);
    sr_config_free(config);
}

/* The file that documents every field is itself a configuration. */
static void test_documented_file(void **state)
{
    (void)state;
    struct sr_config *config = NULL;
    struct sr_err err = {0};
    int status = sr_config_load_with_policy(DOCUMENTED_FILE, DOCUMENTED_POLICY, &config, &err);
    if (status != SR_OK) {
        fail_msg("%s", err.text);
    }
    struct sr_config *defaults = load_text(good);
    assert_memory_equal(&config->storage, &defaults->storage, sizeof(config->storage));
    assert_int_equal(config->raft.election_timeout_ms, defaults->raft.election_timeout_ms);
    assert_int_equal(config->client.threads, defaults->client.threads);
    assert_int_equal(config->client.max_connections, defaults->client.max_connections);
    assert_int_equal(config->client.request_timeout_ms, defaults->client.request_timeout_ms);
    assert_int_equal(config->client.drain_timeout_ms, defaults->client.drain_timeout_ms);
    assert_memory_equal(&config->raft, &defaults->raft, sizeof(config->raft));
    assert_memory_equal(&config->encryption, &defaults->encryption, sizeof(config->encryption));
    assert_int_equal(sr_policy_compare(&config->policy, &defaults->policy, NULL, NULL),
                     SR_POLICY_SAME);
    assert_memory_equal(&config->log, &defaults->log, sizeof(config->log));
    sr_config_free(defaults);
    sr_config_free(config);
}

/* Returns the file @path with the sections backup and unstable, which are commented out. */
static char *with_all_sections(const char *path)
{
    char line[256];
    char *text = NULL;
    size_t size = 0;
    bool in_section = false;
    FILE *in = fopen(path, "r");
    FILE *out = open_memstream(&text, &size);
    assert_non_null(in);
    while (fgets(line, sizeof(line), in) != NULL) {
        in_section = (in_section && *line != '\n') || strcmp(line, "# backup:\n") == 0 ||
                     strcmp(line, "# unstable:\n") == 0;
        if (strstr(line, "- /etc/strongroom/recovery.pub") != NULL) {
            fputs("    - " RECOVERY_KEY "\n", out);
        } else {
            fputs(in_section && strncmp(line, "# ", 2) == 0 ? line + 2 : line, out);
        }
    }
    fclose(in);
    fclose(out);
    return text;
}

static void test_documented_backup(void **state)
{
    (void)state;
    char *text = with_all_sections(DOCUMENTED_FILE);
    char *policy = with_all_sections(DOCUMENTED_POLICY);
    struct sr_config *config = NULL;
    struct sr_err err = {0};
    if (load_both(text, policy, &config, &err) != SR_OK) {
        fail_msg("%s", err.text);
    }
    free(policy);
    assert_non_null(config->backup);
    assert_int_equal(config->backup->targets_count, 2);
    assert_int_equal(config->backup->full_times_count, 5);
    assert_int_equal(config->backup->retention.incremental_days, 35);
    assert_int_equal(config->backup->targets[0].settings.max_attempts, 6);
    struct sr_config *defaults = load_text(good);
    assert_memory_equal(&config->unstable, &defaults->unstable, sizeof(config->unstable));
    sr_config_free(defaults);
    sr_config_free(config);
    free(text);
}

/* With eight loops, ordinary load took a container of 256 MiB above its limit. */
static void test_default_threads_fit_the_memory(void **state)
{
    static const struct {
        uint64_t memory_mib; /* 0: not limited */
        long cores;
        unsigned setting;
        unsigned threads;
    } cases[] = {
        {0, -1, 0, 1},   {0, 1, 0, 1},    {0, 6, 0, 3},     {0, 64, 0, 8},    {128, 64, 0, 1},
        {256, 64, 0, 1}, {1024, 4, 0, 2}, {1024, 64, 0, 4}, {2048, 64, 0, 8}, {256, 2, 8, 8},
    };
    (void)state;
    struct sr_config *config = load_text(good);
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        sr_budgets_set_memory(cases[i].memory_mib << 20);
        config->client.threads = cases[i].setting;
        assert_int_equal(sr_config_client_threads(config, cases[i].cores), cases[i].threads);
    }
    sr_budgets_set_memory(0);
    sr_config_free(config);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_reads_fields),
        cmocka_unit_test(test_defaults),
        cmocka_unit_test(test_default_threads_fit_the_memory),
        cmocka_unit_test(test_reads_overrides_of_defaults),
        cmocka_unit_test(test_loopback_admin_needs_no_tls),
        cmocka_unit_test(test_backup),
        cmocka_unit_test(test_invalid_policies),
        cmocka_unit_test(test_documented_backup),
        cmocka_unit_test(test_ids),
        cmocka_unit_test(test_id_covers_roles_but_not_regions),
        cmocka_unit_test(test_id_ignores_order),
        cmocka_unit_test(test_invalid_files),
        cmocka_unit_test(test_long_data_dir),
        cmocka_unit_test(test_not_a_mapping),
        cmocka_unit_test(test_too_many),
        cmocka_unit_test(test_missing_file),
        cmocka_unit_test(test_documented_file),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
