/* SPDX-License-Identifier: Apache-2.0
 *
 * Parses the command line of strongroom-load.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/bench/load/load.h"

struct load_options load_options = {
    .clients = 1, .keys = 1, .stride = 1, .value_bytes = 256, .ttl = 60, .seed = 1};

static const char *op_name = "";
static const char *token_file;

static const struct {
    const char *name;
    const char *help;
} ops[LOAD_OPS] = {
    [LOAD_PUT] = {"put", "put random keys"},
    [LOAD_CHANGE] = {"change", "the same, but a record of a subject also gets a new \"id\""},
    [LOAD_FILL] = {"fill", "put each key once, --per-call in a transaction"},
    [LOAD_GET] = {"get", "get random keys"},
    [LOAD_FIND] = {"find", "look up random records in the index \"id\""},
    [LOAD_UPDATE] = {"update",
                     "get a random key, and put it if it is unchanged; counts as one call"},
    [LOAD_MIX] = {"mix", "90 % get and 10 % put"},
    [LOAD_SWEEP] = {"sweep", "get each key equally often, in a scattered order"},
    [LOAD_LIST] = {"list", "get all keys of a random subject"},
    [LOAD_WITHIN] = {"within",
                     "look up the last --per-call records of a random subject in the index \"id\""},
    [LOAD_RANGE] = {"range", "get the range of all keys, with the limit --per-call"},
    [LOAD_COUNT] = {"count", "count all keys"},
    [LOAD_PAGES] = {"pages", "get all keys once, in pages of --per-call, at one revision"},
    [LOAD_STREAM] = {"stream", "get all keys by RangeStream"},
    [LOAD_WATCH] = {"watch", "client i watches --per-call keys from key i; prints \"watching\""},
    [LOAD_GRANT] = {"grant", "grant the leases 1 to --keys"},
    [LOAD_RENEW] = {"renew", "renew them in turn"},
    [LOAD_COMPACT] = {"compact", "compact at --revision"},
    [LOAD_STATUS] = {"status", "report whether the node is the leader"},
    [LOAD_PRINT] = {"print", "print the records of a fill for PostgreSQL; needs no server"},
};

static const struct {
    const char *name;
    const char **text;
    uint64_t *number;
    const char *help;
} options[] = {
    {"--endpoints", &load_options.endpoints, NULL, "HOST:PORT,... (required)"},
    {"--cacert", &load_options.ca, NULL, "(required)"},
    {"--cert", &load_options.certificate, NULL, "(required)"},
    {"--key", &load_options.key, NULL, "(required)"},
    {"--token-file", &token_file, NULL, "has an identity token to send with each call"},
    {"--of-end-user", NULL, &load_options.is_end_user_token,
     "1: that token is the end user's; needs --end-users"},
    {"--op", &op_name, NULL, "one of the operations below (required)"},
    {"--clients", NULL, &load_options.clients, "concurrent calls"},
    {"--connections", NULL, &load_options.connections, "default: one per client, up to 16"},
    {"--keys", NULL, &load_options.keys, "the number of keys"},
    {"--first-key", NULL, &load_options.first_key, "key i has the number first-key + i * stride"},
    {"--stride", NULL, &load_options.stride, "default: 1"},
    {"--per-subject", NULL, &load_options.per_subject,
     "put this many keys under each person/UUID/"},
    {"--end-users", NULL, &load_options.end_users, "send one of this many, and request IDs"},
    {"--value-bytes", NULL, &load_options.value_bytes, "the size of each value, written or read"},
    {"--per-call", NULL, &load_options.per_call, "see the operations"},
    {"--events", NULL, &load_options.events, "a watcher ends after this many events"},
    {"--revision", NULL, &load_options.revision, "of a watcher or a compaction"},
    {"--ttl", NULL, &load_options.ttl, "of a lease, in seconds"},
    {"--calls", NULL, &load_options.calls, "stop after this many calls"},
    {"--milliseconds", NULL, &load_options.milliseconds, "stop after this time"},
    {"--rate", NULL, &load_options.rate, "calls per second, each timed from when it was due"},
    {"--reconnect", NULL, &load_options.reconnect, "1: use a new connection for each call"},
    {"--resume", NULL, &load_options.resume, "1: offer the previous TLS session on it"},
    {"--seed", NULL, &load_options.seed, "of the keys and records"},
};
#define OPTION_COUNT (sizeof(options) / sizeof(options[0]))

void load_die(const char *what, const char *detail)
{
    fprintf(stderr, "strongroom-load: %s: %s\n", what, detail == NULL ? "failed" : detail);
    _Exit(1);
}

static _Noreturn void usage(const char *problem)
{
    fputs("usage: strongroom-load OPTION VALUE...\n"
          "After SIGTERM, it stops as soon as a call that starts later has succeeded.\n",
          stderr);
    for (size_t i = 0; i < OPTION_COUNT; i++) {
        fprintf(stderr, "  %-16s %s\n", options[i].name, options[i].help);
    }
    for (size_t i = 0; i < LOAD_OPS; i++) {
        fprintf(stderr, "  --op %-11s %s\n", ops[i].name, ops[i].help);
    }
    load_die("invalid arguments", problem);
}

static void set(const char *name, const char *value)
{
    size_t i = 0;
    while (i < OPTION_COUNT && strcmp(options[i].name, name) != 0) {
        i++;
    }
    if (i == OPTION_COUNT || value == NULL) {
        usage(name);
    }
    if (options[i].text != NULL) {
        *options[i].text = value;
        return;
    }
    char *end = NULL;
    *options[i].number = strtoull(value, &end, 10);
    if (*end != 0) {
        usage(name);
    }
}

static void read_token(void)
{
    FILE *file = fopen(token_file, "r");
    if (file == NULL || fgets(load_options.token, sizeof(load_options.token), file) == NULL) {
        load_die(token_file, "cannot read a token");
    }
    load_options.token[strcspn(load_options.token, "\n")] = 0;
    fclose(file);
}

void load_parse(int argc, char **argv)
{
    struct load_options *all = &load_options;
    for (int i = 1; i < argc; i += 2) {
        set(argv[i], argv[i + 1]);
    }
    if (token_file != NULL) {
        read_token();
    }
    while (all->op < LOAD_OPS && strcmp(ops[all->op].name, op_name) != 0) {
        all->op++;
    }
    bool has_server =
        all->endpoints != NULL && all->ca != NULL && all->certificate != NULL && all->key != NULL;
    if (all->op == LOAD_OPS || (all->op != LOAD_PRINT && !has_server)) {
        usage("a required option is missing");
    }
    if (all->connections == 0) {
        all->connections = all->clients < 16 || all->reconnect ? all->clients : 16;
    }
    if (all->keys == 0 || all->connections == 0 || all->connections > LOAD_CONNECTIONS_MAX ||
        all->value_bytes < LOAD_RECORD_BYTES_MIN ||
        ((all->op == LOAD_LIST || all->op == LOAD_PRINT) && all->per_subject == 0) ||
        (all->reconnect && (all->connections != all->clients || all->rate > 0))) {
        usage("a number is out of range");
    }
}
