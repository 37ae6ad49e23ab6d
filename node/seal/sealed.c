/* SPDX-License-Identifier: Apache-2.0
 *
 * Runs a sealed node. Every failure is retried, because exiting would trigger a restart, and the
 * marker file that keeps a restart sealed may be what failed.
 */
#include "node/seal/sealed.h"

#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/dir.h"
#include "node/admin/port_tls.h"
#include "node/datadir/audit_spool.h"
#include "node/datadir/datadir.h"
#include "node/datadir/lock.h"
#include "node/seal/notifier.h"
#include "node/seal/seal.h"

#define TICK_MS            200
#define REQUEST_MS         2000
#define TICKS_PER_LOG_LINE 300

static struct {
    bool is_resumed;
    bool is_marked;
    char dir[PATH_MAX];
    char note[SR_SEAL_NOTE_BYTES];
    struct sr_config *config; /* what the admin port borrows */
    struct sr_admin *admin;
    struct sr_certificates *certificates; /* of that port alone */
    atomic_bool is_unsealing;
    int lock;
    int listener;
    int caller; /* waits for the outcome of its unseal */
    struct ucred peer;
} sealed = {.lock = -1, .listener = -1, .caller = -1};

/* Commands that fetch keys and credentials lead process groups of their own. The wiper does not. */
static void kill_commands(void)
{
    SR_AUTO(sr_dir_close) struct sr_dir dir = {0};
    (void)sr_dir_read(&dir, AT_FDCWD, "/proc"); /* sealing must continue after an error */
    for (const char *name; (name = sr_dir_next(&dir)) != NULL;) {
        pid_t pid = (pid_t)strtol(name, NULL, 10);
        siginfo_t info;
        if (pid > 1 && waitid(P_PID, (id_t)pid, &info, WEXITED | WNOHANG | WNOWAIT) == 0) {
            (void)kill(-pid, SIGKILL);
        }
    }
}

bool sr_sealed_resume(void)
{
    const char *dir = getenv(SR_SEAL_DIR_VARIABLE);
    const char *note = getenv(SR_SEAL_NOTE_VARIABLE);
    if (dir == NULL || note == NULL) {
        return false;
    }
    (void)snprintf(sealed.dir, sizeof(sealed.dir), "%s", dir);
    (void)snprintf(sealed.note, sizeof(sealed.note), "%s", note);
    unsetenv(SR_SEAL_DIR_VARIABLE);
    unsetenv(SR_SEAL_NOTE_VARIABLE);
    closefrom(3); /* LMDB and curl leave some open */
    kill_commands();
    sealed.is_resumed = true;
    return true;
}

bool sr_node_is_sealed(const struct sr_config *config)
{
    if (!sealed.is_resumed) {
        (void)snprintf(sealed.dir, sizeof(sealed.dir), "%s", config->data_dir);
    }
    return sealed.is_resumed || sr_seal_marker_read(sealed.dir, sealed.note);
}

/* ---- Waiting ---- */

static void open_port(const struct sr_config *config, struct sr_err *err)
{
    struct sr_tls_files tls = {0};
    struct sr_admin_options options = {.listen = config->admin.listen,
                                       .loopback_listen = config->admin.loopback_listen,
                                       .unauthenticated_probes =
                                           config->admin.unauthenticated_probes,
                                       .node_name = config->name,
                                       .zone = sr_config_self(config)->zone,
                                       .cluster_name = config->cluster.name,
                                       .is_sealed = true,
                                       .unsealing = &sealed.is_unsealing};
    if (config->admin.tls != NULL) {
        tls = sr_tls_files_of(config->admin.tls);
        struct sr_tls_bundle *bundles[SR_PORT_COUNT] = {0};
        if (sr_tls_bundle_load(&tls, &bundles[SR_PORT_ADMIN], err) != SR_OK) {
            return;
        }
        sr_certificates_free(sealed.certificates);
        sealed.certificates = sr_certificates_new(bundles);
        tls.port = sr_certificates_port(sealed.certificates, SR_PORT_ADMIN);
        options.tls = &tls;
    }
    (void)sr_datadir_identity(sealed.dir, &options.cluster_id, &options.member_id,
                              &(struct sr_err){0});
    if (sr_admin_start(&options, &sealed.admin, err) == SR_OK && sealed.certificates != NULL) {
        sr_certificates_start(sealed.certificates, &(struct sr_certificates_owner){0});
    }
}

/* Retries the setup steps that have not succeeded yet. @err gets the last failure. */
static void set_up(const char *path, struct sr_err *err)
{
    if (sealed.admin == NULL &&
        (sealed.config != NULL || sr_config_load(path, &sealed.config, err) == SR_OK)) {
        open_port(sealed.config, err);
    }
    sealed.is_marked =
        sealed.is_marked || sr_seal_marker_write(sealed.dir, sealed.note, err) == SR_OK;
    if (sealed.listener < 0 &&
        (sealed.lock >= 0 || sr_datadir_lock(sealed.dir, &sealed.lock, err) == SR_OK)) {
        sealed.listener = sr_unseal_socket(sealed.dir, true);
        if (sealed.listener < 0) {
            sr_err_errno(err, SR_IO, -sealed.listener, "listen on %s/unseal", sealed.dir);
        }
    }
}

static bool is_readable(int fd, int timeout_ms)
{
    return poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, timeout_ms) > 0;
}

static void respond(const char *text)
{
    (void)send(sealed.caller, text, strlen(text), MSG_NOSIGNAL | MSG_DONTWAIT);
    close(sealed.caller);
    sealed.caller = -1;
}

/* Returns true if an authorized user requested an unseal. @ret then has the configuration. */
static bool accept_request(const char *path, struct sr_config **ret)
{
    char request[sizeof(SR_UNSEAL_REQUEST) + 1] = "";
    struct sr_err err = {0};
    sealed.caller = accept4(sealed.listener, NULL, NULL, SOCK_CLOEXEC);
    if (sealed.caller < 0) {
        return false;
    }
    if (!is_readable(sealed.caller, REQUEST_MS) ||
        recv(sealed.caller, request, sizeof(request) - 1, MSG_DONTWAIT) <= 0 ||
        strcmp(request, SR_UNSEAL_REQUEST) != 0) {
        respond("invalid request");
    } else if (getsockopt(sealed.caller, SOL_SOCKET, SO_PEERCRED, &sealed.peer,
                          &(socklen_t){sizeof(sealed.peer)}) != 0 ||
               (sealed.peer.uid != 0 && sealed.peer.uid != geteuid())) {
        respond("only root and the user of the node may unseal it");
    } else if (sr_config_load(path, ret, &err) != SR_OK) {
        respond(err.text);
    }
    return sealed.caller >= 0;
}

static void reap_children(struct sr_notifier *notifier)
{
    int status = 0;
    for (pid_t pid; (pid = waitpid(-1, &status, WNOHANG)) > 0;) {
        sr_notifier_on_exit(notifier, pid, status);
    }
}

int sr_sealed_wait(const char *path, struct sr_config **config, const atomic_bool *stop,
                   struct sr_err *err)
{
    if (!sealed.is_resumed && sr_datadir_lock(sealed.dir, &sealed.lock, err) == SR_REJECTED) {
        return SR_REJECTED;
    }
    sealed.config = *config;
    *config = NULL;
    sr_log(SR_LOG_ERROR, "node", "sealed",
           "note=\"%s\" hint=\"when the threat is over, run strongroom node unseal here\"",
           sealed.note);
    SR_AUTO(sr_notifier_stop) struct sr_notifier notifier = {0};
    for (unsigned ticks = 0; ticks == 0 || !*stop; ticks++) {
        struct sr_err missing = {0};
        sr_notifier_tick(&notifier);
        set_up(path, &missing);
        if (missing.status != SR_OK && ticks % TICKS_PER_LOG_LINE == 2) {
            sr_log(SR_LOG_ERROR, "node", "sealed, but setup is incomplete; retrying",
                   "reason=\"%s\"", missing.text);
        }
        bool has_request = is_readable(sealed.listener, TICK_MS);
        reap_children(&notifier);
        if (has_request && accept_request(path, config)) {
            set_up(path, &missing); /* the configuration may have become valid only now */
            sr_seal_discard_signals();
            sealed.is_unsealing = true;
            close(sealed.listener);
            close(sealed.lock);
            return SR_OK;
        }
    }
    sr_sealed_close_port();
    return SR_CLOSED;
}

/* ---- Unsealing ---- */

void sr_sealed_close_port(void)
{
    sr_certificates_stop(sealed.certificates);
    sr_admin_stop(sealed.admin);
    sr_certificates_free(sealed.certificates);
    sealed.certificates = NULL;
    sr_config_free(sealed.config);
    sealed.admin = NULL;
    sealed.config = NULL;
}

/* Spools the audit event for the seal, unless it is already recorded, and then this unseal
 * attempt. */
static int audit_attempt(const struct sr_err *failure, struct sr_err *err)
{
    char text[SR_ERR_TEXT_MAX + 64];
    char now[SR_AUDIT_SPOOL_TIME_BYTES];
    if (strncmp(sealed.note, SR_SEAL_AUDITED, strlen(SR_SEAL_AUDITED)) != 0) {
        SR_TRY(sr_audit_spool_add(sealed.dir, true, "node.seal", sealed.note, err));
        (void)snprintf(text, sizeof(text), SR_SEAL_AUDITED "%s", sealed.note);
        memcpy(sealed.note, text, sizeof(sealed.note) - 1);
    }
    (void)snprintf(text, sizeof(text), "%s by uid %u%s%s", sr_audit_spool_now(now), sealed.peer.uid,
                   failure != NULL ? ": " : "", failure != NULL ? failure->text : "");
    return sr_audit_spool_add(sealed.dir, failure == NULL,
                              failure == NULL ? SR_AUDIT_SPOOL_UNSEAL : "node.unseal_failed", text,
                              err);
}

void sr_sealed_respond(const struct sr_err *failure)
{
    struct sr_err err = {0};
    if (sealed.caller < 0) {
        return;
    }
    int status = audit_attempt(failure, &err);
    if (failure == NULL && (status != SR_OK || sr_seal_marker_remove(sealed.dir, &err) != SR_OK)) {
        failure = &err;
    }
    if (failure == NULL && *sr_seal_flag()) {
        sr_seal_finish(); /* we may have just deleted its marker */
        sr_err_set(&err, SR_REJECTED, "the node was sealed again during the unseal");
        failure = &err;
    }
    if (failure != NULL) { /* startup may already have loaded keys */
        sr_log(SR_LOG_ERROR, "node", "failed to unseal", "uid=%u reason=\"%s\"", sealed.peer.uid,
               failure->text);
        respond(failure->text);
        sr_log_flush();
        sr_seal_again(sealed.note);
    }
    sr_log(SR_LOG_WARN, "node", "unsealed", "uid=%u", sealed.peer.uid);
    respond(SR_UNSEAL_DONE);
}
