/* SPDX-License-Identifier: Apache-2.0
 *
 * Writes the files that an operator would: keys, the policy, and each machine's configuration. The
 * intervals are seconds, so that a run has many backups and grace periods.
 */
#include <stdio.h>
#include <string.h>

#include "base/file.h"
#include "node/datadir/joined.h"
#include "proto/file_names.h"
#include "storage/encryption/aead.h"
#include "storage/state/state.h"
#include "tests/simulation/takeovers/world.h"

#define MAP_BYTES     ((size_t)64 * 1024 * 1024)
#define SEGMENT_BYTES ((size_t)64 * 1024)

const char *machines_file(const char *name, char out[PATH_BYTES])
{
    (void)snprintf(out, PATH_BYTES, "%s/%s", world.dir, name);
    return out;
}

static void write_text(const char *path, const char *text)
{
    sr_check(sr_file_write(path, text, strlen(text), NULL) == SR_OK);
}

/* ---- Shared files ---- */

static struct sr_recovery_private *write_recovery_key(const char *name,
                                                      char ret_public[SR_RECOVERY_TEXT_CHARS_MAX])
{
    struct sr_recovery_private *key = NULL;
    char text[SR_RECOVERY_TEXT_CHARS_MAX];
    sr_check(sr_recovery_generate(false, &key, NULL) == SR_OK);
    sr_recovery_private_format(key, text);
    write_text(MACHINES_FILE(name), text);
    sr_recovery_public_format(&key->public_half, ret_public);
    ret_public[strcspn(ret_public, "\n")] = 0;
    return key;
}

void machines_init(void)
{
    char keys[2][SR_RECOVERY_TEXT_CHARS_MAX];
    char text[3 * SR_RECOVERY_TEXT_CHARS_MAX];
    write_text(MACHINES_FILE("master.key"), "the master key of simulations 32");
    world.recovery_key = write_recovery_key("recovery-1.key", keys[0]);
    (void)write_recovery_key("recovery-2.key", keys[1]);
    unsigned grace_period_ms = (unsigned)world_between(500, 3000);
    unsigned full_interval_s = (unsigned)world_between(15, 90);
    unsigned incremental_interval_ms = (unsigned)world_between(1000, 4000);
    bool tests_restores = world_chance(8); /* which is slow */
    /* A sweep keeps each subject that a backup may have. */
    const char *retention =
        world_has(SCENARIO_SWEEPS)
            ? "  retention: {last: 2, daily: 0, monthly: 0, yearly: 0, incremental_days: 0}\n"
            : "";
    (void)snprintf(text, sizeof(text),
                   "storage: {retention: [{keys: document/, period: 365d}]}\n"
                   "erasure: {subjects: [\"person/*/\"], grace_period: %ums}\n"
                   "backup:\n"
                   "  targets: [{name: %s, url: \"%s\"}, {name: %s, url: \"%s\"}]\n"
                   "  recovery_keys: [\"%s\", \"%s\"]\n"
                   "  full_interval: %us\n"
                   "  jitter: 0\n"
                   "  incremental_interval: %ums\n"
                   "  claim_timeout: %ums\n"
                   "  restore_test: {enabled: %s}\n%s",
                   grace_period_ms, target_names[0], target_urls[0], target_names[1],
                   target_urls[1], keys[0], keys[1], full_interval_s, incremental_interval_ms,
                   HEARTBEAT_TIMEOUT_MS, tests_restores ? "true" : "false", retention);
    write_text(MACHINES_FILE("policy.yaml"), text);
}

/* ---- Machines ---- */

/* Nothing reads the certificates, or listens on the addresses. */
static void write_config(const struct machine *machine)
{
    static const char tls[] = "{certificate: /unused, private_key: /unused, ca: /unused}";
    unsigned number = machine->number;
    char text[1024];
    (void)snprintf(text, sizeof(text),
                   "name: m%u\n"
                   "data_dir: %s\n"
                   "encryption: {master_key: {file: %s}}\n"
                   "cluster:\n"
                   "  name: simulated\n"
                   "  initial_policy: %s\n"
                   "  members: [{name: m%u, zone: z%u, peer_address: \"m%u:2380\",\n"
                   "             client_urls: [\"https://m%u:2379\"]}]\n"
                   "client: {listen: \"0.0.0.0:2379\", tls: %s}\n"
                   "peer: {listen: \"0.0.0.0:2380\", tls: %s}\n"
                   "storage: {disk_reserve_bytes: 0}\n%s",
                   number, machine->data_dir, MACHINES_FILE("master.key"),
                   MACHINES_FILE("policy.yaml"), number, number, number, number, tls, tls,
                   world_has(SCENARIO_SWEEPS) ? "unstable: {sweep_min_subjects: 1}\n" : "");
    write_text(machine->config_path, text);
}

struct machine *machine_add(void)
{
    sr_check(world.machine_count < MACHINES_MAX);
    struct machine *machine = &world.machines[world.machine_count];
    machine->number = world.machine_count++;
    machine->skew_ms = world.has_skew ? world_random(3000) : 0;
    (void)snprintf(machine->data_dir, PATH_BYTES, "%s/m%u", world.dir, machine->number);
    (void)snprintf(machine->config_path, PATH_BYTES, "%s/m%u.yaml", world.dir, machine->number);
    write_config(machine);
    return machine;
}

bool machine_has_data(const struct machine *machine)
{
    return machine->cluster != NULL || sr_file_exists(machine->data_dir, SR_FILE_JOINED);
}

/* Both get their identities as from a join, which needs no exchange between them. */
void machines_bootstrap(void)
{
    static char names[2][8] = {"m0", "m1"};
    static char regions[2][8] = {"east", "west"};
    static char addresses[2][8] = {"m0:2380", "m1:2380"};
    Strongroom__MemberInfo members[2];
    Strongroom__Membership membership = STRONGROOM__MEMBERSHIP__INIT;
    Strongroom__JoinReply joined = STRONGROOM__JOIN_REPLY__INIT;
    for (size_t i = 0; i < 2; i++) {
        strongroom__member_info__init(&members[i]);
        members[i].id = i + 1;
        members[i].name = names[i];
        members[i].zone = members[i].region = regions[i];
        members[i].peer_address = addresses[i];
        members[i].voter = i == 0;
        members[i].standby = i == 1;
        members[i].feature_level = world_has(SCENARIO_LEVEL_2) ? 2 : 1;
    }
    membership.members = (Strongroom__MemberInfo *[]){&members[0], &members[1]};
    membership.n_members = 2;
    joined.cluster_id = sr_random_id();
    joined.membership = &membership;
    for (size_t i = 0; i < 2; i++) {
        joined.member_id = members[i].id;
        sr_check(sr_joined_write(machine_add()->data_dir, &joined, NULL) == SR_OK);
    }
}

/* ---- Sizes ---- */

/* The default maps of abandoned stores would exhaust the address space. */
WRAP_CHECKED(int, sr_store_open,
             (const struct sr_store_options *options, struct sr_store **ret, struct sr_err *err))
{
    struct sr_store_options small = *options;
    small.map_bytes = MAP_BYTES;
    return __real_sr_store_open(&small, ret, err);
}

/* Filling segments of the default size would take most of a run's time. */
WRAP_CHECKED(int, sr_raftlog_open,
             (const struct sr_raftlog_options *options, struct sr_raftlog **ret,
              struct sr_raftlog_state *ret_state, struct sr_err *err))
{
    struct sr_raftlog_options small = *options;
    small.segment_bytes = SEGMENT_BYTES;
    small.is_buffered = true;
    return __real_sr_raftlog_open(&small, ret, ret_state, err);
}
