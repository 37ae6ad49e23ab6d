/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements strongroomd --check: finds problems that would prevent startup. Read-only.
 */
#include <errno.h>
#include <inttypes.h>
#include <libgen.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/file.h"
#include "base/secret.h"
#include "node/admin/port_tls.h"
#include "node/cluster/join.h"
#include "node/cluster/rejoin.h"
#include "node/daemon/bootstrap.h"
#include "node/daemon/preflight.h"
#include "node/daemon/storage.h"
#include "node/datadir/datadir.h"
#include "node/datadir/joined.h"
#include "node/datadir/lock.h"
#include "node/net/address.h"
#include "proto/file_names.h"
#include "proto/message.h"
#include "storage/target/kinds.h"

/* Logs a finding, and stores it in @first unless that is already set. */
static int report(struct sr_err *first, const char *field, const char *text)
{
    sr_log(SR_LOG_WARN, "check", field, "reason=\"%s\"", text);
    if (first->status == SR_OK) {
        sr_err_set(first, SR_INVALID, "%s: %s", field, text);
    }
    return 1;
}

static int check_tls(struct sr_err *first, const struct sr_config *config, enum sr_port port,
                     enum sr_preflight_depth depth)
{
    struct sr_tls_files files = sr_port_tls_files(config, port);
    struct sr_err err = {0};
    struct sr_tls_bundle *bundle = NULL;
    struct sr_tls_faults faults;
    const char *field = sr_port_tls_setting(port);
    if (sr_tls_bundle_load(&files, &bundle, &err) != SR_OK) {
        return report(first, field, err.text);
    }
    sr_tls_bundle_faults(bundle, &faults);
    sr_tls_bundle_free(bundle);
    if (depth < SR_PREFLIGHT_STORAGE) { /* a reload must accept a list that revokes this node */
        faults.of[SR_TLS_FAULT_REVOKED].status = SR_OK;
    }
    int found = 0;
    for (size_t i = 0; i < SR_TLS_FAULT_COUNT; i++) {
        found += faults.of[i].status == SR_OK ? 0 : report(first, field, faults.of[i].text);
    }
    return found;
}

/* It binds and does not listen, so a node that starts at this moment still gets the port. */
static int check_port(struct sr_err *first, const char *field, const char *text,
                      struct sockaddr_storage address)
{
    struct sr_err err = {0};
    int found = 0;
    int fd = socket(address.ss_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0 || setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int)) != 0 ||
        bind(fd, (struct sockaddr *)&address, sr_address_size(&address)) != 0) {
        sr_err_errno(&err, SR_NETWORK, errno, "bind %.255s", text);
        found = report(first, field, err.text);
    }
    if (fd >= 0) {
        close(fd);
    }
    return found;
}

/* A running node holds its ports, and its periodic check must not wait for the resolver. */
static int check_listeners(struct sr_err *first, const struct sr_config *config)
{
    enum { COUNT = 5 };
    static const char *const fields[COUNT] = {"client.listen", "peer.listen", "admin.listen",
                                              "admin.loopback_listen", "console.listen"};
    const char *texts[COUNT] = {config->client.listen, config->peer.listen, config->admin.listen,
                                config->admin.loopback_listen, config->console.listen};
    struct sockaddr_storage addresses[COUNT] = {0};
    bool is_running = sr_datadir_is_locked(config->data_dir);
    int found = 0;
    for (size_t i = 0; i < COUNT; i++) {
        if (texts[i] == NULL) {
            continue;
        }
        struct sr_err err = {0};
        if (is_running) {
            (void)sr_address_numeric(texts[i], &addresses[i], &err);
        } else if (sr_address_resolve(texts[i], &addresses[i], &err) == SR_OK) {
            found += check_port(first, fields[i], texts[i], addresses[i]);
        } else {
            found += report(first, fields[i], err.text);
        }
        for (size_t k = 0; k < i; k++) {
            if (texts[k] != NULL && (strcmp(texts[i], texts[k]) == 0 ||
                                     sr_addresses_conflict(&addresses[i], &addresses[k]))) {
                sr_err_set(&err, SR_INVALID, "%s uses the same port", fields[k]);
                found += report(first, fields[i], err.text);
            }
        }
    }
    return found;
}

static int check_writable(struct sr_err *first, const char *dir)
{
    char path[PATH_MAX];
    snprintf(path, sizeof(path), "%s", dir);
    bool ok = access(dir, W_OK | X_OK) == 0 ||
              (errno == ENOENT && access(dirname(path), W_OK | X_OK) == 0);
    if (!ok) {
        return report(first, "data_dir", "this user cannot write or create it");
    }
    static const char *const files[] = {SR_FILE_LOCK, SR_DIR_LOG, SR_DIR_LOG "/" SR_FILE_VOTE,
                                        SR_DIR_STATE, SR_DIR_STATE "/" SR_FILE_DATABASE};
    for (size_t i = 0; i < sizeof(files) / sizeof(files[0]); i++) {
        struct sr_err err = {0};
        sr_path_join(path, dir, files[i]);
        if (access(path, R_OK | W_OK) != 0 && errno != ENOENT) {
            sr_err_errno(&err, SR_IO, errno, "this user cannot write %s", files[i]);
            return report(first, "data_dir", err.text);
        }
    }
    return 0;
}

/* For a directory that is not initialized. SR_NOT_FOUND: a start can join or bootstrap. */
static int check_bootstrap(struct sr_config *config, struct sr_err *err)
{
    struct sr_bootstrap_state state = {0};
    SR_TRY(sr_rejoin_load(config, err));
    if (config->cluster.join != NULL && !config->cluster.joined) {
        /* A missing token file must not read as a new directory. */
        return sr_join_check_token(config->cluster.join, err) == SR_OK ? SR_NOT_FOUND : SR_INVALID;
    }
    if (config->cluster.joined) {
        return SR_NOT_FOUND;
    }
    SR_TRY(sr_bootstrap_file_read(config->data_dir, &state, err));
    if (state.cluster_id != 0 &&
        state.cluster_id != sr_bootstrap_cluster_id(config->cluster.id, &state.initial)) {
        return sr_err_set(err, SR_REJECTED,
                          "it is empty, but cluster %016" PRIx64 " exists: " SR_BOOTSTRAP_HINT,
                          state.cluster_id);
    }
    return SR_NOT_FOUND;
}

static int check_directory(struct sr_config *config, struct sr_datadir *ret_dir, struct sr_err *err)
{
    SR_AUTO_PTR(sr_message_free) Strongroom__JoinReply *joined = NULL;
    int status = sr_joined_read(config->data_dir, &joined, err);
    if (status != SR_NOT_FOUND) {
        SR_TRY(status);
        SR_TRY(sr_joined_apply(config, joined, err));
    }
    status = sr_datadir_check(config, ret_dir, err);
    if (status == SR_NOT_FOUND) {
        return check_bootstrap(config, err);
    }
    SR_TRY(status);
    return sr_datadir_read_lineage(ret_dir, err); /* a running node replaces it atomically */
}

static int check_data(struct sr_err *first, struct sr_config *config, enum sr_preflight_depth depth,
                      const atomic_bool *canceled)
{
    struct sr_err err = {0};
    struct sr_master_key_source source = sr_config_master_key(config);
    struct sr_master_keys *master_keys = NULL;
    SR_AUTO(sr_datadir_close) struct sr_datadir dir = {.lock_fd = -1};
    int status = check_directory(config, &dir, &err);
    int found = status == SR_OK || status == SR_NOT_FOUND ? 0 : report(first, "data_dir", err.text);
    if (depth < SR_PREFLIGHT_MASTER_KEY) {
        return found;
    }
    if (sr_master_keys_load(&source, canceled, &master_keys, &err) != SR_OK) {
        return canceled != NULL && *canceled ? found
                                             : found + report(first, "master key", err.text);
    }
    const char *path = SR_PATH(config->data_dir, SR_FILE_KEYRING);
    if (status == SR_OK && sr_keyring_unlock(path, master_keys, dir.cluster_id, dir.member_id,
                                             &dir.keyring, &err) != SR_OK) {
        found += report(first, sr_master_key_setting(&source), err.text);
    }
    sr_master_keys_free(master_keys);
    if (dir.keyring != NULL && depth == SR_PREFLIGHT_STORAGE && !sr_datadir_is_locked(dir.path) &&
        sr_storage_check(config, &dir, &err) != SR_OK) {
        found += report(first, "data_dir", err.text);
    }
    return found;
}

/* Checks files only: it contacts no target, and runs no credentials command. */
static int check_backup(struct sr_err *first, const struct sr_config *config)
{
    struct sr_err err = {0};
    int found = 0;
    for (unsigned i = 0; i < config->target_access_count; i++) {
        const struct sr_target_config *target = &config->target_access[i].settings;
        if (sr_target_check_credentials_file(target, &err) != SR_OK) {
            found += report(first, "backup.targets", err.text);
        }
        if (target->ca_file != NULL && access(target->ca_file, R_OK) != 0) {
            sr_err_errno(&err, SR_IO, errno, "ca_file %s", target->ca_file);
            found += report(first, "backup.targets", err.text);
        }
    }
    return found;
}

int sr_preflight_master_key(struct sr_config *config, const atomic_bool *canceled,
                            struct sr_err *first)
{
    return check_data(first, config, SR_PREFLIGHT_MASTER_KEY, canceled);
}

int sr_preflight_reload(struct sr_config *config, enum sr_preflight_depth depth,
                        struct sr_err *first)
{
    int found = check_writable(first, config->data_dir);
    found += check_data(first, config, depth, NULL);
    for (enum sr_port i = 0; i < SR_PORT_COUNT; i++) {
        if (i != SR_PORT_CONSOLE && sr_port_has_tls_files(config, i)) {
            found += check_tls(first, config, i, depth);
        }
    }
    found += check_backup(first, config);
    return found + check_listeners(first, config);
}

int sr_preflight(struct sr_config *config, enum sr_preflight_depth depth, struct sr_err *first)
{
    int found = sr_preflight_reload(config, depth, first);
    if (sr_port_has_tls_files(config, SR_PORT_CONSOLE)) {
        found += check_tls(first, config, SR_PORT_CONSOLE, depth);
    }
    return found;
}
