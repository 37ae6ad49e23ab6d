/* SPDX-License-Identifier: Apache-2.0
 *
 * strongroomd --check: finds what a start would stumble over, and changes nothing.
 */
#include <errno.h>
#include <libgen.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/timex.h>
#include <unistd.h>

#include "base/secret.h"
#include "node/datadir/datadir.h"
#include "node/datadir/joined.h"
#include "node/net/address.h"
#include "node/net/tls.h"
#include "node/preflight.h"
#include "storage/keys/archive_key.h"
#include "storage/target/credentials.h"

static int report(const char *field, const char *text)
{
    sr_log(SR_LOG_WARN, "check", field, "reason=\"%s\"", text);
    return 1;
}

/* @name: what the certificate must name, on the port for peers; otherwise NULL. Only there the CA
 * must be the node's own. */
static int check_tls(const char *field, const struct sr_config_tls *paths, const char *name)
{
    struct sr_tls_files files = {paths->certificate, paths->private_key, paths->ca};
    struct sr_err err = {0};
    struct sr_tls *tls = NULL;
    int found =
        sr_tls_server_new(&files, "h2", false, &tls, &err) == SR_OK ? 0 : report(field, err.text);
    const char *fault = found == 0 && name != NULL ? sr_tls_chain_fault(tls) : NULL;
    if (fault != NULL) {
        sr_err_set(&err, SR_REFUSED, "the CA refuses the certificate: %s", fault);
        found += report(field, err.text);
    }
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

/* It binds and does not listen, so a node that starts at this moment still gets the port. */
static int check_port(const char *field, const char *text)
{
    struct sr_err err = {0};
    struct sockaddr_storage address;
    if (sr_address_resolve(text, &address, &err) != SR_OK) {
        return report(field, err.text);
    }
    int found = 0;
    int fd = socket(address.ss_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0 || setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int)) != 0 ||
        bind(fd, (struct sockaddr *)&address, sr_address_size(&address)) != 0) {
        sr_err_errno(&err, SR_NETWORK, errno, "bind %.255s", text);
        found = report(field, err.text);
    }
    if (fd >= 0) {
        close(fd);
    }
    return found;
}

/* Trying the lock could fail a start, so this reads the kernel's list. It compares only the inode:
 * on btrfs, the list and stat name different devices. */
static bool is_running(const char *dir)
{
    char path[PATH_MAX];
    snprintf(path, sizeof(path), "%s/lock", dir);
    struct stat info;
    FILE *locks = stat(path, &info) == 0 ? fopen("/proc/locks", "re") : NULL;
    if (locks == NULL) {
        return false;
    }
    char inode[32];
    char line[256];
    snprintf(inode, sizeof(inode), ":%ju ", (uintmax_t)info.st_ino);
    bool locked = false;
    while (!locked && fgets(line, sizeof(line), locks) != NULL) {
        locked = strstr(line, "FLOCK") != NULL && strstr(line, inode) != NULL;
    }
    (void)fclose(locks);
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

/* Files only: it calls no target, and runs no command for credentials. */
static int check_offsite(const struct sr_config_offsite *offsite)
{
    struct sr_err err = {0};
    int found = 0;
    for (unsigned i = 0; i < offsite->recovery_keys_count; i++) {
        struct sr_recovery_public key;
        if (sr_recovery_public_read(offsite->recovery_keys[i], &key, &err) != SR_OK) {
            found += report("offsite.recovery_keys", err.text);
        }
    }
    struct sr_credentials *credentials = sr_secret_alloc(sizeof(*credentials));
    for (unsigned i = 0; i < offsite->targets_count; i++) {
        const struct sr_config_target *target = &offsite->targets[i];
        struct sr_credentials_source source = {.file = target->credentials_file,
                                               .profile = target->profile};
        if (source.file != NULL && sr_credentials_load(&source, credentials, &err) != SR_OK) {
            found += report("offsite.targets", err.text);
        }
        if (target->ca_file != NULL && access(target->ca_file, R_OK) != 0) {
            sr_err_errno(&err, SR_IO, errno, "ca_file %s", target->ca_file);
            found += report("offsite.targets", err.text);
        }
    }
    sr_secret_free(credentials, sizeof(*credentials));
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
    if (config->offsite != NULL) {
        found += check_offsite(config->offsite);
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
