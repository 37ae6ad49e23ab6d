/* SPDX-License-Identifier: Apache-2.0
 *
 * strongroomd --check: finds what a start would stumble over, and changes nothing.
 */
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <sys/file.h>
#include <sys/timex.h>
#include <unistd.h>

#include "base/secret.h"
#include "node/datadir/datadir.h"
#include "node/datadir/joined.h"
#include "node/net/listener.h"
#include "node/net/tls.h"
#include "node/preflight.h"

static int report(const char *field, const char *text)
{
    sr_log(SR_LOG_WARN, "check", field, "reason=\"%s\"", text);
    return 1;
}

/* @name: what the certificate must name, or NULL. */
static int check_tls(const char *field, const struct sr_config_tls *paths, const char *name)
{
    struct sr_tls_files files = {paths->certificate, paths->private_key, paths->ca};
    struct sr_err err = {0};
    struct sr_tls *tls = NULL;
    int found =
        sr_tls_server_new(&files, "h2", false, &tls, &err) == SR_OK ? 0 : report(field, err.text);
    sr_tls_free(tls);
    BIO *file = BIO_new_file(paths->certificate, "r");
    X509 *leaf = file != NULL ? PEM_read_bio_X509(file, NULL, NULL, NULL) : NULL;
    BIO_free(file);
    if (leaf == NULL) {
        return found;
    }
    if (X509_cmp_current_time(X509_get0_notAfter(leaf)) < 0 ||
        X509_cmp_current_time(X509_get0_notBefore(leaf)) > 0) {
        found += report(field, "the certificate is not valid now: renew it, or set the clock");
    }
    if (name != NULL && X509_check_host(leaf, name, 0, 0, NULL) != 1) {
        found += report(field, "the certificate does not name this node");
    }
    X509_free(leaf);
    return found;
}

static int check_port(const char *field, const char *address)
{
    struct sr_err err = {0};
    int fd = -1;
    if (sr_listen(address, false, &fd, &err) != SR_OK) {
        return report(field, err.text);
    }
    close(fd);
    return 0;
}

static bool is_running(const char *dir)
{
    char path[PATH_MAX];
    snprintf(path, sizeof(path), "%s/lock", dir);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        return false;
    }
    bool locked = flock(fd, LOCK_SH | LOCK_NB) != 0;
    close(fd);
    return locked;
}

static int check_writable(const char *dir)
{
    char path[PATH_MAX];
    snprintf(path, sizeof(path), "%s", dir);
    bool ok = access(dir, W_OK | X_OK) == 0 ||
              (errno == ENOENT && access(dirname(path), W_OK | X_OK) == 0);
    return ok ? 0 : report("data_dir", "this user cannot write or create it");
}

static int check_owner(struct sr_config *config, uint64_t cluster, uint64_t member)
{
    struct sr_err err = {0};
    Strongroom__JoinReply *joined = NULL;
    int status = sr_joined_read(config->data_dir, &joined, &err);
    if (status == SR_OK) {
        status = sr_joined_take(config, joined, &err);
        strongroom__join_reply__free_unpacked(joined, NULL);
    }
    if (status != SR_OK && status != SR_NOT_FOUND) {
        return report("data_dir", err.text);
    }
    return cluster == config->cluster.id && member == sr_config_self(config)->id
               ? 0
               : report("data_dir", "it belongs to another cluster or member: check the names");
}

static int check_data(struct sr_config *config)
{
    struct sr_err err = {0};
    uint8_t *kek = NULL;
    uint64_t cluster = 0;
    uint64_t member = 0;
    int found = 0;
    int status = sr_datadir_identity(config->data_dir, &cluster, &member, &err);
    if (status != SR_NOT_FOUND) {
        found =
            status == SR_OK ? check_owner(config, cluster, member) : report("data_dir", err.text);
    }
    if (sr_kek_read(config->kek_file, &kek, &err) != SR_OK) {
        return found + report("kek_file", err.text);
    }
    char path[PATH_MAX];
    snprintf(path, sizeof(path), "%s/keyring", config->data_dir);
    struct sr_keyring *keyring = NULL;
    if (status == SR_OK && sr_keyring_open(path, kek, cluster, member, &keyring, &err) != SR_OK) {
        found += report("kek_file", err.text);
    }
    sr_keyring_close(keyring);
    sr_secret_free(kek, SR_KEY_BYTES);
    return found;
}

int sr_preflight(struct sr_config *config)
{
    int found = check_writable(config->data_dir);
    found += check_data(config);
    found += check_tls("client.tls", &config->client.tls, NULL);
    found += check_tls("peer.tls", &config->peer.tls, config->name);
    if (config->admin.tls != NULL) {
        found += check_tls("admin.tls", config->admin.tls, NULL);
    }
    if (!is_running(config->data_dir)) {
        found += check_port("client.listen", config->client.listen);
        found += check_port("peer.listen", config->peer.listen);
        found += check_port("admin.listen", config->admin.listen);
    }
    if (adjtimex(&(struct timex){0}) == TIME_ERROR) {
        report("clock", "the clock is not synchronised: run an NTP client");
    }
    return found;
}
