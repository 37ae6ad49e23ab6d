/* SPDX-License-Identifier: Apache-2.0
 *
 * Loads a configuration. The first step that fails ends the load:
 *
 *   source.c     parse the file, and record the line of each field
 *   schema.c     check each field against this table, and fill struct sr_config
 *   config.c     derive defaults and IDs, and load the initial policy
 *   validate.c   check the rules that involve several fields
 */
#include "node/config/config.h"

#include <openssl/evp.h>
#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "base/buf.h"
#include "base/check.h"
#include "base/dir.h"
#include "node/config/schema.h"
#include "node/config/validate.h"
#include "proto/budgets.h"
#include "proto/file_names.h"
#include "storage/encryption/algorithms.h"
#include "storage/encryption/archive_key.h"
#include "storage/oidc/key_set.h"
#include "storage/policy/patterns.h"

/* ---- IDs ---- */

/* Returns the first 8 bytes of the SHA-256 of @text, so that every node derives the same ID. */
static uint64_t id_of(const struct sr_buf *text)
{
    uint8_t digest[32];
    sr_check(EVP_Digest(text->data, text->size, digest, NULL, EVP_sha256(), NULL) == 1);
    return sr_get_u64(digest);
}

/* Appends @name and its terminator, so that different lists of names never give the same text. */
static void append_name(struct sr_buf *text, const char *name)
{
    sr_buf_append(text, name, strlen(name) + 1);
}

static int compare_names(const void *a, const void *b)
{
    return strcmp((*(const struct sr_config_member *const *)a)->name,
                  (*(const struct sr_config_member *const *)b)->name);
}

static void derive_ids(struct sr_config *config)
{
    const struct sr_config_member *sorted[SR_MEMBERS_MAX];
    unsigned count = config->cluster.members_count;
    sr_check(count <= SR_MEMBERS_MAX);
    SR_AUTO(sr_buf_close) struct sr_buf text = {0};
    for (unsigned i = 0; i < count; i++) {
        struct sr_config_member *member = &config->cluster.members[i];
        sorted[i] = member;
        sr_buf_clear(&text);
        append_name(&text, config->cluster.name);
        append_name(&text, member->name);
        member->id = id_of(&text);
    }
    /* Sorted, because the order in the file must not matter. */
    qsort(sorted, count, sizeof(sorted[0]), compare_names);
    sr_buf_clear(&text);
    append_name(&text, config->cluster.name);
    for (unsigned i = 0; i < count; i++) {
        append_name(&text, sorted[i]->name);
        if (sorted[i]->standby) { /* the roles determine the first entry of the Raft log */
            append_name(&text, "(standby)");
        }
    }
    config->cluster.id = id_of(&text);
}

/* ---- Loading ---- */

/* Rejects a field that @schema does not have, if it has another name or belongs in the other file.
 */
static int check_misplaced(const struct sr_config_source *source,
                           const struct sr_config_key *schema, struct sr_err *err)
{
    bool is_policy = schema == &sr_policy_schema;
    for (size_t i = 0; i < source->field_count; i++) {
        const char *path = source->fields[i].path;
        if (sr_schema_find(schema, path) != NULL) {
            continue;
        }
        if (sr_schema_find(is_policy ? &sr_config_schema : &sr_policy_schema, path) != NULL) {
            return sr_config_reject(source, err, path, "belongs in %s",
                                    is_policy ? "each node's file"
                                              : "the policy: see docs/operations/policy.md");
        }
        break; /* sr_schema_fill reports it */
    }
    return SR_OK;
}

/* Replaces each path in the list whose entries start with @list with the key in that file. */
static int read_public_keys(struct sr_config_source *source, const char *list, struct sr_err *err)
{
    for (size_t i = 0; i < source->field_count; i++) {
        struct sr_config_field *field = &source->fields[i];
        struct sr_recovery_public key;
        struct sr_err cause = {0};
        char text[SR_RECOVERY_TEXT_CHARS_MAX];
        if (strncmp(field->path, list, strlen(list)) != 0 || field->scalar == NULL ||
            field->scalar[0] != '/') {
            continue;
        }
        if (sr_recovery_public_read(field->scalar, &key, &cause) != SR_OK) {
            return sr_config_reject(source, err, field->path, "%s", cause.text);
        }
        sr_recovery_public_format(&key, text);
        sr_free(field->scalar);
        field->scalar = sr_strdup(text);
    }
    return SR_OK;
}

/* Loads config->policy from @path, and derives config->backup. */
static int load_policy(const char *path, bool is_literal, struct sr_config *config,
                       struct sr_err *err)
{
    SR_AUTO(sr_config_source_close) struct sr_config_source source = {0};
    SR_TRY(sr_config_source_open(&source, path, err));
    source.is_literal = is_literal;
    SR_TRY(check_misplaced(&source, &sr_policy_schema, err));
    SR_TRY(read_public_keys(&source, "backup.recovery_keys[", err));
    SR_TRY(read_public_keys(&source, "cluster.takeover_keys[", err));
    SR_TRY(sr_policy_load(&source, &config->policy, err));
    SR_TRY(sr_static_keys_check(&source, &config->policy, err));
    config->backup = sr_config_backup_with_access(config->policy.backup, config->target_access,
                                                  config->target_access_count);
    return sr_config_check_targets(&source, config->backup, err);
}

int sr_config_load_policy(const char *path, struct sr_policy *ret, struct sr_err *err)
{
    struct sr_config config = {0};
    int status = load_policy(path, false, &config, err);
    sr_free(config.backup);
    *ret = config.policy;
    return status;
}

/* Sets the defaults that depend on other keys, or that the table cannot express. */
static void derive_defaults(struct sr_config *config)
{
    if (config->client.request_timeout_ms == 0) {
        config->client.request_timeout_ms =
            SR_REQUEST_TIMEOUT_MS + 2 * config->raft.election_timeout_ms;
    }
    config->policy = sr_policy_defaults();
}

static int fill(const struct sr_config_source *source, struct sr_config *config, struct sr_err *err)
{
    if (check_misplaced(source, &sr_config_schema, err) != SR_OK ||
        sr_schema_fill(&sr_config_schema, source, config, err) != SR_OK) {
        return SR_INVALID;
    }
    derive_defaults(config);
    if (config->admin.listen == NULL) {
        config->admin.listen = sr_strdup("127.0.0.1:2381");
    }
    return sr_algorithms_check(SR_ALGORITHMS_NODE, err);
}

/* Loads the initial policy with all rules. One that a release adds to the file belongs here, or
 * must depend on sr_config_source.is_literal. */
static int load_policy_for_new_cluster(const struct sr_config_source *source, const char *path,
                                       struct sr_config *config, struct sr_err *err)
{
    SR_TRY(load_policy(path, false, config, err));
    if (sr_policy_check_claims(&config->policy, &(struct sr_policy){0}, err) != SR_OK) {
        (void)sr_err_prefix(err, "%s", path);
        return SR_INVALID;
    }
    return sr_config_validate_policy_level(source, config, err);
}

/* Whether the node has a cluster, or will join one. A repair or a rebuild sets the data aside, and
 * then leaves only one of the last three files. */
static bool belongs_to_cluster(const struct sr_config *config)
{
    static const char *const names[] = {SR_FILE_FORMAT, SR_FILE_JOINED, SR_FILE_JOIN_TOKEN,
                                        SR_FILE_REPAIR_REPLY};
    bool belongs = config->cluster.join != NULL;
    for (size_t i = 0; !belongs && i < sizeof(names) / sizeof(names[0]); i++) {
        belongs = sr_dir_may_have(config->data_dir, names[i]);
    }
    return belongs;
}

/* The file may be as old as the cluster, and operators have no reason to maintain it. So a rule
 * that is newer than 0.9.0 must not stop a node that gets its policy from the cluster. The defaults
 * cannot replace such a file, because they would admit any client until the node has that policy.
 */
static int load_initial_policy(const struct sr_config_source *source, const char *path,
                               struct sr_config *config, struct sr_err *err)
{
    int status = load_policy_for_new_cluster(source, path, config, err);
    if (status != SR_INVALID || !belongs_to_cluster(config)) {
        return status;
    }
    config->initial_policy_error = sr_strdup(err->text);
    sr_free(SR_TAKE(config->backup));
    sr_policy_close(&config->policy);
    return load_policy(path, true, config, err);
}

static int load_source(const struct sr_config_source *source, const char *policy_path,
                       struct sr_config **ret, struct sr_err *err)
{
    SR_AUTO_PTR(sr_config_free) struct sr_config *config = sr_zalloc(sizeof(*config));
    SR_TRY(fill(source, config, err));
    policy_path = policy_path != NULL ? policy_path : config->cluster.initial_policy;
    if (policy_path != NULL) {
        SR_TRY(load_initial_policy(source, policy_path, config, err));
    }
    derive_ids(config);
    SR_TRY(sr_config_validate(source, config, err));
    SR_TRY(sr_config_check_algorithms(config->backup, err));
    *ret = SR_TAKE(config);
    return SR_OK;
}

void sr_config_set_defaults(struct sr_config *config)
{
    sr_schema_set_defaults(&sr_config_schema, config);
    derive_defaults(config);
}

void sr_config_free(struct sr_config *config)
{
    if (config != NULL) {
        sr_schema_free(&sr_config_schema, config);
        sr_policy_close(&config->policy);
        sr_free(config->initial_policy_error);
        sr_free(config->backup);
        sr_free(config);
    }
}

int sr_config_load(const char *path, struct sr_config **ret, struct sr_err *err)
{
    return sr_config_load_with_policy(path, NULL, ret, err);
}

int sr_config_load_with_policy(const char *path, const char *policy_path, struct sr_config **ret,
                               struct sr_err *err)
{
    SR_AUTO(sr_config_source_close) struct sr_config_source source = {0};
    SR_TRY(sr_config_source_open(&source, path, err));
    return load_source(&source, policy_path, ret, err);
}

static void free_member(struct sr_config_member *member)
{
    for (unsigned i = 0; i < member->client_urls_count; i++) {
        sr_free(member->client_urls[i]);
    }
    sr_free(member->client_urls);
    sr_free(member->name);
    sr_free(member->zone);
    sr_free(member->region);
    sr_free(member->peer_address);
}

void sr_config_set_members(struct sr_config *config, struct sr_config_member *members,
                           unsigned count)
{
    const struct sr_config_member *own = sr_config_self(config);
    const char *own_name = own->name;
    for (unsigned i = 0; i < config->cluster.members_count; i++) {
        if (&config->cluster.members[i] != own) {
            free_member(&config->cluster.members[i]);
        }
    }
    sr_free(config->cluster.members);
    config->cluster.members = members;
    config->cluster.members_count = count;
    sr_check(sr_config_self(config)->name == own_name);
}

unsigned sr_config_client_threads(const struct sr_config *config, long cores)
{
    if (config->client.threads != 0) {
        return config->client.threads;
    }
    /* A small container sees all cores of a large host, and has no memory for so many loops. */
    long affordable = (long)sr_budget(SR_BUDGET_CLIENT_LOOPS);
    long count = cores / 2 < affordable ? cores / 2 : affordable;
    return count < 1 ? 1 : (unsigned)count;
}

const struct sr_config_member *sr_config_self(const struct sr_config *config)
{
    for (unsigned i = 0; i < config->cluster.members_count; i++) {
        if (strcmp(config->cluster.members[i].name, config->name) == 0) {
            return &config->cluster.members[i];
        }
    }
    sr_check_failed("a valid configuration has its own node", __FILE__, __LINE__);
}

char *sr_config_region(const struct sr_config_member *member)
{
    static char none[] = "";
    return member->region != NULL ? member->region : none;
}

struct sr_master_key_source sr_config_master_key(const struct sr_config *config)
{
    return (struct sr_master_key_source){config->master_key_file, config->master_key_command,
                                         config->master_key_credential};
}

const char *sr_config_peer_address(const struct sr_config *config, const char *name,
                                   const char *address)
{
    for (unsigned i = 0; i < config->peer.address_overrides_count; i++) {
        if (strcmp(config->peer.address_overrides[i].name, name) == 0) {
            address = config->peer.address_overrides[i].peer_address;
        }
    }
    return address;
}
