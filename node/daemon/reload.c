/* SPDX-License-Identifier: Apache-2.0
 *
 * Reloads the configuration in two phases. First everything that can fail is read and opened,
 * without affecting the running node. Then each component gets the new configuration. The old one
 * stays in memory, so its readers need no lock. A new version of the policy takes the same path.
 */
#include "node/daemon/reload.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/alloc.h"
#include "node/daemon/node_internal.h"
#include "node/daemon/preflight.h"
#include "node/daemon/systemd.h"
#include "node/net/descriptors.h"
#include "proto/certificate/name.h"
#include "storage/policy/diff.h"
#include "storage/state/cluster/cluster.h"
#include "storage/state/policy/policy_state.h"

#define LIST_BYTES 900

/* The configuration applied by one reload, or for one version of the policy. It borrows the rest
 * from older generations. */
struct generation {
    struct sr_config *file;
    struct sr_policy_cache policy;
    struct sr_config_merged merged;
    struct sr_config_backup *backup;
    struct sr_api_env services;
    struct generation *older;
};

/* Fields that are still set after the reload were not used. */
struct prepared {
    struct generation *generation;
    struct sr_backup_setup *backups;
    struct sr_tls_bundle *bundles[SR_PORT_COUNT];
};

static const char *config_path;
static const struct sr_config *current;
static struct generation *newest;
static struct sr_admin_reloads results;

void sr_reload_open(const char *path, const struct sr_config *config)
{
    config_path = path;
    current = config;
}

const char *sr_reload_path(void)
{
    return config_path;
}

const struct sr_config *sr_reload_config(void)
{
    return current;
}

int sr_reload_from_scratch(struct sr_config **ret, struct sr_err *err)
{
    struct sr_config *file = NULL;
    SR_TRY(sr_config_load(config_path, &file, err));
    struct generation *generation = sr_zalloc(sizeof(*generation));
    generation->file = file;
    generation->older = newest;
    newest = generation;
    if (strcmp(file->data_dir, current->data_dir) != 0) {
        return sr_err_set(err, SR_INVALID, "data_dir: cannot be changed while the node is running");
    }
    current = *ret = file;
    results.zone = sr_config_self(file)->zone;
    results.need_restart = 0;
    return SR_OK;
}

static void free_generations(struct generation *generation)
{
    while (generation != NULL) {
        struct generation *older = generation->older;
        sr_config_free(generation->file);
        sr_policy_cache_close(&generation->policy);
        sr_free(generation->backup);
        sr_free(generation);
        generation = older;
    }
}

void sr_reload_close(void)
{
    free_generations(newest);
    newest = NULL;
}

const struct sr_admin_reloads *sr_reload_results(void)
{
    return &results;
}

static void derive_backup(struct generation *generation)
{
    struct sr_config *config = &generation->merged.config;
    config->backup = generation->backup = sr_config_backup_with_access(
        config->policy.backup, config->target_access, config->target_access_count);
}

static bool has_certificate_rule(const struct sr_config *config, const char *member)
{
    char name[SR_CERTIFICATE_NAME_BYTES];
    for (size_t i = 0; i < config->peer.certificate_names_count; i++) {
        if (sr_certificate_rule_expand(config->peer.certificate_names[i], member, name)) {
            return true;
        }
    }
    return config->peer.certificate_names_count == 0;
}

/* Each node checks the rules only against its own certificate. Without this check, an operator who
 * gave each node only its own rule would end the quorum with one `cluster reload`. A rule that is
 * missing already must not prevent other changes. */
static int check_members_keep_rules(struct sr_node *node, const struct sr_config *fresh,
                                    struct sr_err *err)
{
    SR_SHARED const Strongroom__Membership *membership = sr_store_membership(node->store);
    for (size_t i = 0; i < membership->n_members; i++) {
        const char *member = membership->members[i]->name;
        if (has_certificate_rule(node->config, member) && !has_certificate_rule(fresh, member)) {
            return sr_err_set(err, SR_INVALID,
                              "peer.certificate_names: no rule applies to the member %s; list the "
                              "rules of all members on each node, or remove that member first",
                              member);
        }
    }
    return SR_OK;
}

static int prepare(struct sr_node *node, struct prepared *prepared,
                   struct sr_config_changes *changes, struct sr_err *err)
{
    struct generation *generation = prepared->generation = sr_zalloc(sizeof(*generation));
    SR_TRY(sr_config_load(config_path, &generation->file, err));
    sr_config_merge(node->config, generation->file, &generation->merged, changes);
    derive_backup(generation);
    if (sr_settings_have(&changes->need_restart, "data_dir")) {
        return sr_err_set(err, SR_INVALID, "data_dir: cannot be changed while the node is running");
    }
    /* The master key need not be available while the node runs. */
    bool has_new_source = sr_settings_have(&changes->applied, "encryption.master_key.file") ||
                          sr_settings_have(&changes->applied, "encryption.master_key.command") ||
                          sr_settings_have(&changes->applied, "encryption.master_key.credential");
    if (sr_preflight_reload(generation->file,
                            has_new_source ? SR_PREFLIGHT_MASTER_KEY : SR_PREFLIGHT_FILES,
                            err) > 0) {
        return SR_INVALID;
    }
    const struct sr_config *config = &generation->merged.config;
    SR_TRY(check_members_keep_rules(node, config, err));
    SR_TRY(sr_port_tls_load(config, prepared->bundles, err));
    int status = sr_backup_manager_prepare(node->backups, config, &prepared->backups, err);
    /* No change of the file can add an algorithm that the policy needs. */
    return status == SR_CRYPTO && node->are_backups_rejected ? SR_OK : status;
}

static const struct sr_config *install(struct sr_node *node, struct generation *generation)
{
    const struct sr_config *config = node->config = &generation->merged.config;
    atomic_store(&node->shared_config, config);
    generation->older = newest;
    newest = generation;
    current = config;
    return config;
}

/* Passes the installed @generation to all components except backups. */
static void configure(struct sr_node *node, struct generation *generation)
{
    const struct sr_config *config = node->config;
    results.zone = sr_config_self(config)->zone;
    sr_log_set(config->log.level, config->log.format);
    sr_descriptors_raise(config->client.max_connections);
    sr_rpc_set_connections_max(node->rpc, sr_descriptors_for(config->client.max_connections));
    sr_rpc_set_trusted_proxies(node->rpc, config->client.trusted_proxies,
                               config->client.trusted_proxies_count);
    sr_rpc_set_request_bytes_max(node->rpc, config->policy.client.max_request_bytes);
    sr_store_set_quota(node->store, config->policy.storage.quota_bytes);
    sr_node_configure_tls(node);
    sr_node_configure_services(node, &generation->services);
    sr_controller_loop_configure(node->controller, config);
    sr_snapshots_configure(node->snapshots, config);
    sr_clock_guard_configure(node->clock_guard, config);
    sr_scrubber_configure(node->scrubber, config);
    sr_rotation_configure(node->rotation, config);
}

/* Only the first step can fail. */
static int commit(struct sr_node *node, struct prepared *prepared, struct sr_settings *applied,
                  struct sr_err *err)
{
    bool renewed[SR_PORT_COUNT] = {false};
    SR_TRY(sr_certificates_replace(node->certificates, prepared->bundles, renewed, err));
    bool switches_backups = prepared->backups != NULL &&
                            (sr_settings_have(applied, "backup") || node->are_backups_rejected);
    if (applied->count > 0 || switches_backups) {
        (void)install(node, prepared->generation);
        configure(node, prepared->generation);
        prepared->generation = NULL;
    }
    if (switches_backups) {
        node->are_backups_rejected = false;
        sr_backup_manager_switch(node->backups, prepared->backups);
        prepared->backups = NULL;
    }
    for (enum sr_port i = 0; i < SR_PORT_COUNT; i++) {
        const char *name = sr_port_tls_setting(i);
        if (renewed[i] && !sr_settings_have(applied, name)) {
            sr_settings_add(applied, name);
        }
    }
    return SR_OK;
}

static const char *join_names(const struct sr_settings *settings, char out[LIST_BYTES])
{
    out[0] = '\0';
    for (size_t i = 0; i < settings->count; i++) {
        size_t used = strlen(out);
        (void)snprintf(out + used, LIST_BYTES - used, "%s%.63s", i > 0 ? " " : "",
                       settings->names[i]);
    }
    return out;
}

static void report_result(int status, const struct sr_config_changes *changes,
                          const struct sr_err *err)
{
    char applied[LIST_BYTES];
    char deferred[LIST_BYTES];
    if (status != SR_OK) {
        sr_log(SR_LOG_ERROR, "node", "reload rejected; configuration unchanged", "reason=\"%s\"",
               err->text);
        sr_systemd_notify("STATUS=running; the last reload was rejected");
        return;
    }
    results.need_restart = (unsigned)changes->need_restart.count;
    sr_log(changes->need_restart.count > 0 ? SR_LOG_WARN : SR_LOG_INFO, "node", "reloaded",
           "changed=\"%s\" needs_restart=\"%s\"", join_names(&changes->applied, applied),
           join_names(&changes->need_restart, deferred));
    sr_systemd_notify("STATUS=running");
}

static int prepare_and_commit(struct sr_node *node, struct sr_config_changes *changes,
                              struct prepared *prepared, struct sr_err *err)
{
    if (node->stopping) {
        return sr_err_set(err, SR_CLOSED, "the node is stopping");
    }
    SR_TRY(prepare(node, prepared, changes, err));
    return commit(node, prepared, &changes->applied, err);
}

int sr_node_reload(struct sr_node *node, struct sr_config_changes *changes, struct sr_err *err)
{
    struct prepared prepared = {0};
    pthread_mutex_lock(&node->reload_mutex);
    int status = prepare_and_commit(node, changes, &prepared, err);
    if (status != SR_OK) {
        changes->applied.count = changes->need_restart.count = 0;
    }
    results.is_rejected = status != SR_OK || node->are_backups_rejected;
    report_result(status, changes, err);
    if (changes->applied.count > 0) {
        char names[LIST_BYTES];
        sr_node_audit(node, "node.reload", join_names(&changes->applied, names));
    }
    sr_port_tls_unload(prepared.bundles);
    sr_backup_setup_free(prepared.backups);
    free_generations(prepared.generation);
    pthread_mutex_unlock(&node->reload_mutex);
    return status;
}

/* ---- The policy ---- */

/* Returns the node's configuration with the policy of its state, or NULL if it has that already. */
static struct generation *with_policy(struct sr_node *node)
{
    uint64_t version = sr_store_policy_version(node->store);
    if (version == 0 || version == node->config->policy_version) {
        return NULL;
    }
    struct generation *generation = sr_zalloc(sizeof(*generation));
    sr_policy_cache_refresh(&generation->policy, node->store);
    generation->merged.config = *node->config;
    generation->merged.config.policy = generation->policy.policy;
    generation->merged.config.policy_version = generation->policy.version;
    derive_backup(generation);
    return generation;
}

static void log_policy(const struct sr_config *config)
{
    sr_log(SR_LOG_INFO, "node", "following the cluster's policy", "version=%" PRIu64,
           config->policy_version);
    if (config->policy.cluster.administrators_count == 0) {
        sr_log(SR_LOG_WARN, "node", "any client may remove members and drain nodes",
               "hint=\"list the administrators in cluster.administrators\"");
    }
}

void sr_node_load_policy(struct sr_node *node)
{
    /* A restart may have interrupted the replay of the cluster's past. */
    bool is_replaying = node->config->cluster.joined && !sr_store_has_applied_join(node->store);
    struct generation *generation = is_replaying ? NULL : with_policy(node);
    if (generation != NULL) {
        log_policy(install(node, generation));
    }
    results.policy_version = node->config->policy_version;
    sr_store_set_quota(node->store, node->config->policy.storage.quota_bytes);
    sr_store_refresh(node->store);
}

static void note_backup(void *arg, const struct sr_policy_difference *difference)
{
    *(bool *)arg |= strncmp(difference->path, "backup.", strlen("backup.")) == 0;
}

/* A policy cannot be rejected any more. If this node cannot use its targets, it makes no backups,
 * rather than follow the previous policy. */
static void switch_backups(struct sr_node *node)
{
    struct sr_backup_setup *setup = NULL;
    struct sr_err err = {0};
    bool were_rejected = node->are_backups_rejected;
    node->are_backups_rejected =
        sr_backup_manager_prepare(node->backups, node->config, &setup, &err) != SR_OK;
    if (were_rejected != node->are_backups_rejected) {
        results.is_rejected = node->are_backups_rejected; /* for the alert */
    }
    if (node->are_backups_rejected) {
        sr_log(SR_LOG_ERROR, "node", "this node makes no backups",
               "reason=\"%s\" hint=\"correct the policy, or backup.targets and reload\"", err.text);
    }
    sr_backup_manager_switch(node->backups, setup);
}

void sr_node_start_backups(struct sr_node *node)
{
    sr_backup_manager_start(node->backups, node->consensus);
    if (node->config->backup != NULL) {
        switch_backups(node);
    }
}

/* Whether the state has a later policy, and no target that it drops still needs the present one. */
static bool is_policy_due(struct sr_node *node)
{
    return !node->stopping &&
           sr_store_policy_version(node->store) != node->config->policy_version &&
           !sr_last_backup_is_awaited(&node->last_backup_wait, node->store, node->config->backup);
}

void sr_node_follow_policy(void *arg)
{
    struct sr_node *node = arg;
    sr_node_sync_revocations(node);
    if (pthread_mutex_trylock(&node->reload_mutex) != 0) {
        return; /* a reload may wait for a key service */
    }
    struct generation *generation = is_policy_due(node) ? with_policy(node) : NULL;
    if (generation != NULL) {
        bool changes_backup = false;
        (void)sr_policy_compare(&node->config->policy, &generation->policy.policy, note_backup,
                                &changes_backup);
        /* After a crash, the node must not start with an older policy. */
        sr_consensus_flush(node->consensus, sr_store_applied_index(node->store));
        (void)install(node, generation);
        if (changes_backup) {
            switch_backups(node);
        }
        configure(node, generation); /* last: clients then see this version as active */
        results.policy_version = node->config->policy_version;
        log_policy(node->config);
    }
    pthread_mutex_unlock(&node->reload_mutex);
}
