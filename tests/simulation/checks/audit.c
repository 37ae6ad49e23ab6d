/* SPDX-License-Identifier: Apache-2.0
 *
 * Enables auditing, and compares each member's audit log with the client history.
 */
#include "tests/simulation/checks/audit.h"

#include "base/alloc.h"
#include "node/cluster/audit.h"
#include "proto/message.h"
#include "storage/mvcc/audit/audit_table.h"
#include "storage/policy/diff.h"
#include "storage/state/policy/policy_state.h"
#include "tests/audit_search.h"
#include "tests/dictionary.h"
#include "tests/simulation/world.h"
#include "tests/wrap.h"

#define AUDITED_KEY 0 /* reads of this register are audited in some runs */

/* Short runs must have many index pages. */
WRAP(size_t, sr_audit_page_bytes, (void))
{
    return 1500;
}

void audit_init(struct world *world)
{
    static char prefix[] = "r0";
    static char *reads[] = {prefix};
    world->config.policy.audit.enabled = world_chance(world, 2);
    world->config.policy.audit.read_prefixes = reads;
    world->config.policy.audit.read_prefixes_count =
        world->config.policy.audit.enabled && world_chance(world, 3);
    /* The registers keep their history (retention.c), and so do the subjects until their erasure.
     */
    static char registers[] = "r";
    static char subjects[] = ERASURES_PREFIX;
    static struct sr_retention_rule rules[] = {{registers, 1000}, {subjects, 1000}};
    world->config.policy.storage.retention = rules;
    world->config.policy.storage.retention_count = world->options.seed % 3 != 0 ? 2 : 0;
    /* Some of the audited runs also compress the registers with a dictionary. */
    static char keys[] = "r";
    static struct sr_dictionary_rule rule = {.keys = keys, .name = keys, .version = 1};
    world->config.policy.storage.dictionaries = &rule;
    world->config.policy.storage.dictionaries_count =
        world->config.policy.audit.enabled && world->options.seed % 5 == 0;
}

uint64_t audit_next(const struct world *world)
{
    const struct sr_policy *policy = &world->config.policy;
    bool is_missing = policy->audit.enabled
                          ? world->audit.enabled_ns == 0
                          : policy->erasure.subjects_count > 0 && world->model.key_epoch == 0;
    is_missing |= policy->storage.dictionaries_count > 0 && !world->model.has_dictionary;
    return is_missing ? world->audit.at_ns : WORLD_NEVER;
}

void audit_step(struct world *world)
{
    if (audit_next(world) > world->now_ns) {
        return;
    }
    world->audit.at_ns = world->now_ns + 500 * WORLD_MS;
    size_t leader = world_leader(world);
    if (leader == WORLD_MEMBERS_MAX || !member_serves(&world->members[leader])) {
        return;
    }
    struct sr_policy_settings settings;
    uint8_t random[SR_POLICY_RANDOM_BYTES];
    Strongroom__V1__PolicyChange change = STRONGROOM__V1__POLICY_CHANGE__INIT;
    Strongroom__Command command = STRONGROOM__COMMAND__INIT;
    memset(random, 0x5a, sizeof(random));
    sr_policy_settings_open(&settings, &world->config.policy);
    change.change_case = STRONGROOM__V1__POLICY_CHANGE__CHANGE_INIT;
    change.init = &settings.request;
    Strongroom__V1__AddDictionaryRequest dictionary = STRONGROOM__V1__ADD_DICTIONARY_REQUEST__INIT;
    if (world->audit.enabled_ns != 0) {
        dictionary.name = world->config.policy.storage.dictionaries->name;
        dictionary.content = sr_binary_from(test_dictionary());
        change.change_case = STRONGROOM__V1__POLICY_CHANGE__CHANGE_ADD_DICTIONARY;
        change.add_dictionary = &dictionary;
    }
    change.random = (ProtobufCBinaryData){sizeof(random), random};
    command.operation_case = STRONGROOM__COMMAND__OPERATION_POLICY;
    command.policy = &change;
    member_propose_own(&world->members[leader], &command);
    sr_policy_settings_close(&settings);
}

/* ---- Invariant ---- */

/* The entries of one operation. */
struct tally {
    unsigned effects;
    unsigned reads;
    uint64_t revision;
};

struct tallies {
    struct tally *list; /* indexed by operation number; 0: all other clients */
    size_t count;
};

static void count_entry(void *arg, const struct sr_audit_entry *entry)
{
    struct tallies *tallies = arg;
    struct sr_bytes serial = entry->fields[SR_AUDIT_SERIAL];
    uint64_t number = serial.size == sizeof(uint64_t) ? sr_get_u64(serial.data) : 0;
    sr_check(number < tallies->count);
    struct tally *tally = &tallies->list[number];
    if (sr_bytes_equal(entry->fields[SR_AUDIT_OUTCOME], sr_bytes_of("admitted"))) {
        tally->reads++;
    } else if (sr_bytes_equal(entry->fields[SR_AUDIT_OUTCOME], sr_bytes_of("ok")) &&
               !sr_bytes_equal(entry->fields[SR_AUDIT_OPERATION], sr_bytes_of("repeated"))) {
        tally->effects++;
        tally->revision = entry->revision;
    }
}

static void read_log(struct member *member, sr_audit_each *each, void *arg)
{
    struct sr_view *view = NULL;
    struct sr_err err = {0};
    sr_check(sr_view_open(member->store, &view, &err) == SR_OK);
    struct sr_audit_cursor cursor = sr_audit_cursor_of(view, NULL);
    int status = SR_OK;
    while (status == SR_OK && cursor.at.number < cursor.span.head.number) {
        struct sr_audit_block block;
        status = sr_audit_next(&cursor, &block, &err);
        status = status == SR_OK ? sr_audit_block_each(&block, each, arg, &err) : status;
    }
    if (status != SR_OK) {
        world_violate(member->world, "member %zu cannot read its audit log: %.200s", member->at + 1,
                      err.text);
    }
    sr_audit_cursor_close(&cursor);
    sr_view_close(view);
}

static bool fits(const struct world *world, const struct op *op, const struct tally *tally)
{
    if (!op_writes(op)) {
        bool is_audited = op->kind >= OP_READ && op->key == AUDITED_KEY &&
                          world->config.policy.audit.read_prefixes_count > 0 &&
                          op->state == OP_DONE;
        return !is_audited || tally->reads > 0;
    }
    if (op->state == OP_DONE && op->invoked_ns > world->audit.enabled_ns) {
        return tally->effects == 1 && tally->revision == (uint64_t)op->revision;
    }
    return tally->effects <= (op->state == OP_NEVER ? 0 : 1);
}

static void check_log(struct member *member)
{
    struct world *world = member->world;
    struct tallies tallies = {.count = world->history.op_count + 1};
    tallies.list = sr_calloc(tallies.count, sizeof(*tallies.list));
    read_log(member, count_entry, &tallies);
    for (size_t i = 0; i < world->history.op_count; i++) {
        const struct op *op = &world->history.ops[i];
        const struct tally *tally = &tallies.list[op->number];
        world->audit.checked += tally->effects + tally->reads > 0;
        if (!fits(world, op, tally)) {
            world_violate(world,
                          "the audit log of member %zu has %u entries for operation %llu (kind %d, "
                          "state %d, revision %lld), the last at revision %llu",
                          member->at + 1, tally->effects + tally->reads,
                          (unsigned long long)op->number, (int)op->kind, (int)op->state,
                          (long long)op->revision, (unsigned long long)tally->revision);
        }
    }
    sr_free(tallies.list);
}

static void compare_search(struct member *member, Strongroom__V1__AuditFilter filter)
{
    struct audit_result indexed = {.filter = &filter};
    struct audit_result scanned = indexed;
    struct sr_err err = {0};
    if (audit_search(member->store, true, &indexed, &err) != SR_OK ||
        audit_search(member->store, false, &scanned, &err) != SR_OK ||
        indexed.digest != scanned.digest) {
        world_violate(
            member->world,
            "member %zu finds %llu audit entries with its index, and %llu without. %.200s",
            member->at + 1, (unsigned long long)indexed.matches,
            (unsigned long long)scanned.matches, err.text);
    }
}

/* Searches for the key, the user, and the time of one entry, which differs between members. */
static void search_like(void *arg, const struct sr_audit_entry *entry)
{
    struct member *member = arg;
    const struct sr_bytes *fields = entry->fields;
    uint64_t count = sr_store_audit_span(member->store).head.number;
    if (entry->number != (member->world->options.seed * 7919 + member->at * 101) % count + 1) {
        return;
    }
    struct sr_reader keys = sr_reader_of(fields[SR_AUDIT_KEYS].data, fields[SR_AUDIT_KEYS].size);
    struct sr_audit_key key;
    if (sr_audit_keys_next(&keys, &key)) {
        compare_search(member, (Strongroom__V1__AuditFilter){.record = sr_binary_from(key.begin)});
    }
    compare_search(member, (Strongroom__V1__AuditFilter){
                               .user = sr_binary_from(fields[SR_AUDIT_ACTOR]),
                               .operations = sr_binary_from(fields[SR_AUDIT_OPERATION]),
                               .only_denied = sr_audit_entry_is_denial(entry)});
    compare_search(member, (Strongroom__V1__AuditFilter){.since_ms = entry->time_ms,
                                                         .until_ms = entry->time_ms + 1000});
}

void audit_check(struct world *world)
{
    for (size_t i = 0; i < world->count && world->audit.enabled_ns != 0; i++) {
        if (world_has_member(world, i)) {
            check_log(&world->members[i]);
            read_log(&world->members[i], search_like, &world->members[i]);
        }
    }
}
