/* SPDX-License-Identifier: Apache-2.0
 *
 * Usage: sign_again CONFIG MANIFEST SEQUENCE REVISION
 *
 * Forges a manifest with the disk and master key of a stopped member: signs the contents of
 * MANIFEST again as a different archive, and writes the result next to it.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/config/config.h"
#include "node/datadir/datadir.h"
#include "proto/level.h"
#include "storage/backup/manifest.h"
#include "storage/state/backup/backups.h"
#include "storage/state/state.h"

static void must(int status, const struct sr_err *err)
{
    if (status != SR_OK) {
        (void)fprintf(stderr, "%s\n", err->text);
        exit(1);
    }
}

static struct sr_backup_secret *steal(const char *config_path)
{
    struct sr_config *config = NULL;
    struct sr_datadir dir;
    struct sr_store *store = NULL;
    struct sr_backup_secret *secret = NULL;
    struct sr_err err = {0};
    must(sr_config_load(config_path, &config, &err), &err);
    must(sr_datadir_open(config, &dir, &err), &err);
    struct sr_store_options options = {.dir = dir.state_path,
                                       .keyring = dir.keyring,
                                       .cluster_id = dir.cluster_id,
                                       .member_id = dir.member_id,
                                       .feature_level = SR_FEATURE_LEVEL};
    must(sr_store_open(&options, &store, &err), &err);
    must(sr_store_backup_secret(store, &secret, &err), &err);
    sr_store_close(store);
    sr_datadir_close(&dir);
    sr_config_free(config);
    return secret;
}

static struct sr_manifest *read_manifest(const char *path)
{
    static uint8_t data[1 << 20];
    const struct sr_manifest_expect anything = {0};
    struct sr_manifest *manifest = NULL;
    struct sr_err err = {0};
    FILE *file = fopen(path, "re");
    if (file == NULL) {
        must(sr_err_set(&err, SR_IO, "cannot open %s", path), &err);
        return NULL;
    }
    size_t size = fread(data, 1, sizeof(data), file);
    (void)fclose(file);
    must(sr_manifest_open((struct sr_bytes){data, size}, &anything, &manifest, &err), &err);
    return manifest;
}

/* Writes the manifest as @name in the directory of @path. */
static void write_manifest(const char *path, const char *name, const struct sr_buf *content)
{
    char beside[4096];
    const char *end = strrchr(path, '/');
    (void)snprintf(beside, sizeof(beside), "%.*s%s", end == NULL ? 0 : (int)(end - path), path,
                   strrchr(name, '/'));
    FILE *file = fopen(beside, "we");
    if (file == NULL || fwrite(content->data, 1, content->size, file) != content->size ||
        fclose(file) != 0) {
        perror(beside);
        exit(1);
    }
    puts(beside);
}

int main(int argc, char **argv)
{
    char object[SR_OBJECT_NAME_BYTES_MAX];
    char name[SR_OBJECT_NAME_BYTES_MAX];
    uint8_t sha256[SR_MANIFEST_HASH_BYTES];
    struct sr_buf content = {0};
    struct sr_err err = {0};
    if (argc != 5) {
        return 2;
    }
    struct sr_backup_secret *secret = steal(argv[1]);
    struct sr_manifest *manifest = read_manifest(argv[2]);
    Strongroom__Manifest *sent = manifest->body;
    sent->sequence = strtoull(argv[3], NULL, 10);
    sent->until_revision = strtoll(argv[4], NULL, 10);
    sr_object_name(sent->cluster_id, (enum sr_archive_kind)sent->kind, sent->sequence,
                   sent->until_revision, SR_OBJECT_ARCHIVE, object);
    sr_object_name(sent->cluster_id, (enum sr_archive_kind)sent->kind, sent->sequence,
                   sent->until_revision, SR_OBJECT_MANIFEST, name);
    sent->object = object;
    must(sr_manifest_sign(sent, secret->signing_seed, &content, sha256, &err), &err);
    write_manifest(argv[2], name, &content);
    sr_buf_close(&content);
    sr_manifest_free(manifest);
    sr_backup_secret_free(secret);
    return 0;
}
