/* SPDX-License-Identifier: Apache-2.0
 *
 * Loads a configuration. The first step that fails ends the load:
 *
 *   source.c     parse the file, and record the line of each field
 *   load.c       check each field against schema.c, and fill struct sr_config
 *   config.c     derive the cluster and member IDs
 *   validate.c   check the rules that involve several fields
 */
#include "node/config/config.h"

#include <openssl/evp.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/buf.h"
#include "base/check.h"
#include "node/config/load.h"
#include "node/config/validate.h"
#include "storage/encryption/algorithms.h"
#include "storage/encryption/name_cipher.h"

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
    struct sr_buf text = {0};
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
    sr_buf_close(&text);
}

/* ---- Loading ---- */

static int check_backup_algorithms(const struct sr_config_backup *backup, struct sr_err *err)
{
    int status = sr_algorithms_check(SR_ALGORITHMS_BACKUP, err);
    for (unsigned i = 0; status == SR_OK && i < backup->targets_count; i++) {
        const char *keys_url = backup->targets[i].subject_keys_url;
        if (strncmp(backup->targets[i].url, "s3:", 3) == 0 ||
            (keys_url != NULL && strncmp(keys_url, "s3:", 3) == 0)) {
            status = sr_algorithms_check(SR_ALGORITHMS_S3, err);
        }
    }
    return status;
}

static int load_source(const struct sr_config_source *source, struct sr_config **ret,
                       struct sr_err *err)
{
    struct sr_config *config = sr_zalloc(sizeof(*config));
    int status = sr_config_fill(source, config, err);
    status = status == SR_OK ? sr_algorithms_check(SR_ALGORITHMS_NODE, err) : status;
    if (status == SR_OK) {
        derive_ids(config);
        status = sr_config_validate(source, config, err);
    }
    if (status == SR_OK && config->backup != NULL) {
        status = check_backup_algorithms(config->backup, err);
    }
    if (status != SR_OK) {
        sr_config_free(config);
        return status;
    }
    *ret = config;
    return SR_OK;
}

int sr_config_load(const char *path, struct sr_config **ret, struct sr_err *err)
{
    struct sr_config_source source;
    int status = sr_config_source_open(&source, path, err);
    if (status == SR_OK) {
        status = load_source(&source, ret, err);
    }
    sr_config_source_close(&source);
    if (status == SR_OK && (*ret)->encryption.openssl_only) {
        sr_name_cipher_use_only_openssl(); /* here, so that offline commands obey it too */
    }
    return status;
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

unsigned sr_config_client_threads(const struct sr_config *config, unsigned max)
{
    long cores = sysconf(_SC_NPROCESSORS_ONLN);
    unsigned count = config->client.threads != 0 ? config->client.threads : (unsigned)cores / 2;
    return count < 1 ? 1 : count > max ? max : count;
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

bool sr_config_allows_region(const struct sr_config *config, const char *region)
{
    unsigned count = config->backup == NULL ? 0 : config->backup->allowed_regions_count;
    for (unsigned i = 0; i < count; i++) {
        if (strcmp(region, config->backup->allowed_regions[i]) == 0) {
            return true;
        }
    }
    return count == 0;
}

struct sr_master_key_source sr_config_master_key(const struct sr_config *config)
{
    return (struct sr_master_key_source){config->master_key_file, config->master_key_command,
                                         config->master_key_credential};
}
