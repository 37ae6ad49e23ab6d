/* SPDX-License-Identifier: Apache-2.0
 *
 * Fuzzes the parsers of a node's small files. The first byte modulo 9 selects the file:
 *
 *   0  the configuration
 *   1  a certificate, private key, or CA, selected by the next byte
 *   2  the master key
 *   3  the keyring
 *   4  the keyring's decrypted list of keys
 *   5  DIR/format
 *   6  DIR/format, with a valid checksum added
 *   7  DIR/joined, with a valid digest added
 *   8  DIR/join-peers, with a valid digest added
 */
#include "storage/encryption/keyring.c" /* for its list of keys */

#include <openssl/evp.h>

#include "base/crc32.h"
#include "base/log.h"
#include "node/cluster/rejoin.h"
#include "node/datadir/datadir.h"
#include "node/datadir/joined.h"
#include "node/net/tls.h"
#include "scratch.h"
#include "storage/policy/diff.h"
#include "test_pki.h"

#define FORMAT_BYTES_MAX 500

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static const char node[] = "name: n1\n"
                           "data_dir: %s\n"
                           "encryption: {master_key: {file: /k}}\n"
                           "cluster:\n"
                           "  name: records\n"
                           "  members:\n"
                           "    - name: n1\n"
                           "      zone: a\n"
                           "      peer_address: a:1\n"
                           "      client_urls: [\"https://a:2\"]\n"
                           "client: {listen: \"0.0.0.0:2\", tls: {certificate: /c, private_key: "
                           "/k, ca: /a}}\n"
                           "peer: {listen: \"0.0.0.0:1\", tls: {certificate: /c, private_key: "
                           "/k, ca: /a}}\n";

/* Returns a valid configuration for the fuzzed files to be merged into. */
static struct sr_config *make_config(void)
{
    struct sr_config *config = NULL;
    struct sr_err err;
    char path[PATH_MAX];
    char text[PATH_MAX + sizeof(node)];
    int size = snprintf(text, sizeof(text), node, scratch_dir());
    scratch_write("good.yaml", text, (size_t)size);
    scratch_path("good.yaml", path);
    int status = sr_config_load(path, &config, &err);
    if (status != SR_OK) {
        sr_check_failed(err.text, __FILE__, __LINE__);
    }
    return config;
}

static void load_config(const uint8_t *data, size_t size)
{
    struct sr_config *config = NULL;
    struct sr_err err;
    char path[PATH_MAX];
    scratch_write("config.yaml", data, size);
    scratch_path("config.yaml", path);
    if (sr_config_load(path, &config, &err) == SR_OK) {
        sr_check(config->cluster.members_count >= 1 &&
                 config->cluster.members_count <= SR_MEMBERS_MAX);
        sr_check(strcmp(sr_config_self(config)->name, config->name) == 0);
        sr_config_free(config);
    }
    struct sr_policy policy;
    if (sr_config_load_policy(path, &policy, &err) == SR_OK) { /* its settings must load again */
        struct sr_policy_settings settings;
        struct sr_policy again;
        sr_policy_settings_open(&settings, &policy);
        sr_check(sr_policy_unpack(settings.request.settings, settings.request.n_settings, &again,
                                  &err) == SR_OK);
        sr_check(sr_policy_compare(&policy, &again, NULL, NULL) == SR_POLICY_SAME);
        sr_policy_close(&again);
        sr_policy_settings_close(&settings);
    }
    sr_policy_close(&policy);
}

/* The next byte selects the certificate, key, CA, or revocation list. The other files are valid. */
static void load_tls(const uint8_t *data, size_t size)
{
    static bool has_good;
    struct sr_tls *tls = NULL;
    struct sr_err err;
    char paths[4][PATH_MAX];
    if (!has_good) {
        has_good = true;
        test_pki_make_ca(scratch_dir(), "ca");
        test_pki_issue(scratch_dir(), "ca", "node", "node", "node", NULL);
    }
    if (size == 0) {
        return;
    }
    scratch_path("node.crt", paths[0]);
    scratch_path("node.key", paths[1]);
    scratch_path("ca.crt", paths[2]);
    struct sr_tls_files files = {.certificate = paths[0], .private_key = paths[1], .ca = paths[2]};
    scratch_write("pem", data + 1, size - 1);
    scratch_path("pem", paths[data[0] % 4]);
    files.crl = data[0] % 4 == 3 ? paths[3] : NULL;
    if (sr_tls_client_new(&files, NULL, &tls, &err) == SR_OK) {
        sr_tls_free(tls);
    }
}

static void load_master_key(const uint8_t *data, size_t size)
{
    struct sr_master_keys *master_key = NULL;
    struct sr_err err;
    char path[PATH_MAX];
    scratch_write("master-key", data, size);
    scratch_path("master-key", path);
    if (sr_master_keys_load(&(struct sr_master_key_source){.file = path}, NULL, &master_key,
                            &err) == SR_OK) {
        sr_check(size == SR_KEY_BYTES || size / 2 >= master_key->count * SR_KEY_BYTES);
        sr_master_keys_free(master_key);
    }
}

static void load_keyring(const uint8_t *data, size_t size)
{
    struct sr_keyring *keyring = NULL;
    struct sr_err err;
    char path[PATH_MAX];
    scratch_write("corrupt", data, size);
    scratch_path("corrupt", path);
    if (sr_keyring_open(path, scratch_master_key, SCRATCH_CLUSTER, SCRATCH_MEMBER, &keyring,
                        &err) == SR_OK) {
        sr_keyring_close(keyring);
    }
}

static void load_list(const uint8_t *data, size_t size)
{
    uint8_t key[SR_KEY_BYTES];
    uint8_t *again = sr_secret_alloc(LIST_BYTES);
    struct sr_keyring *keyring = sr_secret_alloc(sizeof(*keyring));
    if (unpack_list(data, size, keyring)) {
        struct sr_err err;
        sr_check(pack_list(keyring, again) == size && memcmp(again, data, size) == 0);
        sr_check(sr_keyring_derive(keyring, sr_keyring_active_id(keyring), "label", data, size, key,
                                   &err) == SR_OK);
    }
    sr_secret_free(again, LIST_BYTES);
    sr_keyring_close(keyring);
}

static void load_format(const uint8_t *data, size_t size, bool is_whole)
{
    char text[FORMAT_BYTES_MAX + 32];
    uint64_t cluster = 0;
    uint64_t member = 0;
    struct sr_err err;
    size = size < FORMAT_BYTES_MAX ? size : FORMAT_BYTES_MAX;
    memcpy(text, data, size);
    if (is_whole) {
        size += (size_t)snprintf(text + size, sizeof(text) - size, "crc32=%08x\n",
                                 sr_crc32(text, size));
    }
    scratch_write("format", text, size);
    (void)sr_datadir_identity(scratch_dir(), &cluster, &member, &err);
}

static void write_message_file(const char *name, const uint8_t *data, size_t size)
{
    struct sr_buf file = {0};
    sr_buf_append(&file, data, size);
    sr_check(EVP_Q_digest(NULL, "SHA256", NULL, data, size, sr_buf_extend(&file, 32), NULL) == 1);
    scratch_write(name, file.data, file.size);
    sr_buf_close(&file);
}

static void load_joined(const uint8_t *data, size_t size)
{
    Strongroom__JoinReply *joined = NULL;
    struct sr_err err;
    write_message_file("joined", data, size);
    if (sr_joined_read(scratch_dir(), &joined, &err) != SR_OK) {
        return;
    }
    struct sr_config *config = make_config();
    if (sr_joined_apply(config, joined, &err) == SR_OK) {
        sr_check(sr_config_self(config)->id == joined->member_id);
        sr_check(config->cluster.members_count <= SR_MEMBERS_MAX);
    }
    sr_config_free(config);
    strongroom__join_reply__free_unpacked(joined, NULL);
}

static void load_peers(const uint8_t *data, size_t size)
{
    struct sr_err err;
    struct sr_config *config = make_config();
    write_message_file("join-peers", data, size);
    if (sr_rejoin_load(config, &err) == SR_OK) {
        sr_check(config->cluster.join != NULL && config->cluster.join->peers_count >= 1 &&
                 config->cluster.join->peers_count <= SR_MEMBERS_MAX);
    }
    sr_config_free(config);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static bool is_set_up;
    if (!is_set_up) {
        is_set_up = true;
        sr_log_init(SR_LOG_FATAL, SR_LOG_LOGFMT, NULL);
    }
    if (size == 0) {
        return 0;
    }
    unsigned which = data[0] % 9;
    data++;
    size--;
    switch (which) {
    case 0:
        load_config(data, size);
        break;
    case 1:
        load_tls(data, size);
        break;
    case 2:
        load_master_key(data, size);
        break;
    case 3:
        load_keyring(data, size);
        break;
    case 4:
        load_list(data, size);
        break;
    case 5:
    case 6:
        load_format(data, size, which == 6);
        break;
    case 7:
        load_joined(data, size);
        break;
    default:
        load_peers(data, size);
        break;
    }
    return 0;
}
