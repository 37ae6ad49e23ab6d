/* SPDX-License-Identifier: Apache-2.0
 *
 * Adds what the command line names to an audit log: nodes, backup targets, and manifests.
 */
#include <errno.h>
#include <fts.h>
#include <string.h>

#include "cli/audit/audit_log.h"
#include "cli/backup/source.h"
#include "cli/rpc/report_source.h"
#include "cli/util/input.h"
#include "storage/backup/manifest.h"
#include "storage/encryption/signed.h"

/* The timestamps of a manifest and a checkpoint may come from different nodes. */
#define CLOCK_SKEW_MS 5000

/* ---- Options ---- */

const struct command_option audit_moved_options[] = {
    OPTION("--from URL",
           "read moved audit entries at this backup target, instead of through a node; repeatable",
           .max_count = SR_AUDIT_SOURCES_MAX),
    OPTION("--recovery-key FILE", "a private key that decrypts moved entries; repeatable",
           .max_count = SR_AUDIT_SOURCES_MAX),
    {0}};

const struct command_option audit_scan_options[] = {
    OPTION("--full-scan",
           "read the entire audit log instead of its index, to prove that no entry is omitted"),
    {0}};

int audit_log_parse(struct audit_log *log, const struct command_context *ctx)
{
    struct sr_audit_segment_reader *moved = &log->moved;
    struct source source = {0};
    struct sr_err err = {0};
    const char *unused = option_given_of(ctx, bucket_options);
    if (unused != NULL && !option_is_set(ctx, "--from")) {
        return command_usage(ctx, "%s requires --from", unused);
    }
    const char *path = NULL;
    log->scans_all = option_is_set(ctx, "--full-scan");
    if (option_is_set(ctx, "--from") != option_is_set(ctx, "--recovery-key")) {
        return command_usage(ctx, "--from and --recovery-key require each other");
    }
    if (source_parse(ctx, &source) != EXIT_DONE) {
        return EXIT_USAGE;
    }
    source.flags.profile = NULL; /* here, --profile names the cluster */
    source.first_url = option_at(ctx, "--from", 0);
    while ((path = option_at(ctx, "--recovery-key", moved->key_count)) != NULL) {
        if (sr_recovery_private_read(path, &moved->keys[moved->key_count++], &err) != SR_OK) {
            return output_failure(ctx->command, EXIT_FAILED,
                                  "specify the file of a private recovery key", "%s", err.text);
        }
    }
    while ((source.flags.url = option_at(ctx, "--from", moved->target_count)) != NULL) {
        if (source_open_target(&source, &moved->targets[moved->target_count++], &err) != SR_OK) {
            return output_failure(ctx->command, EXIT_FAILED, "check --from, and try again", "%s",
                                  err.text);
        }
    }
    return EXIT_DONE;
}

/* ---- Nodes ---- */

int audit_log_add_node(struct audit_log *log, struct sr_remote *remote, struct sr_err *err)
{
    struct remote_source source = remote_source_of(remote);
    return audit_log_add_source(log, &source.base, err);
}

/* ---- Manifests ---- */

static int add_manifest(struct audit_log *log, const char *path, struct sr_err *err)
{
    SR_AUTO(sr_buf_close) struct sr_buf file = {0};
    SR_AUTO_PTR(sr_manifest_free) struct sr_manifest *manifest = NULL;
    SR_TRY_PREFIX(input_read(path, SR_SIGNED_BYTES_MAX, &file, err), err, "%s", path);
    SR_TRY_PREFIX(
        sr_manifest_open(sr_buf_bytes(&file), &(struct sr_manifest_expect){0}, &manifest, err), err,
        "%s", path);
    if (manifest->body->audit_until > 0) {
        struct sr_audit_anchor anchor = {.link.number = manifest->body->audit_until,
                                         .time_ms = manifest->body->finished_ms + CLOCK_SKEW_MS};
        memcpy(anchor.link.hash, manifest->body->audit_hash.data, SR_AUDIT_HASH_BYTES);
        sr_buf_append(&log->anchors, &anchor, sizeof(anchor));
        if (anchor.link.number > log->newest_anchor) {
            log->newest_anchor = anchor.link.number;
            sr_fingerprint(manifest->public_key, log->newest_signer);
        }
        if (log->signers.size == 0 || memmem(log->signers.data, log->signers.size,
                                             manifest->public_key, SR_SIGNING_BYTES) == NULL) {
            sr_buf_append(&log->signers, manifest->public_key, SR_SIGNING_BYTES);
        }
    }
    return SR_OK;
}

int audit_log_add_manifests(struct audit_log *log, char *path, struct sr_err *err)
{
    FTS *walk = fts_open((char *[]){path, NULL}, FTS_LOGICAL, NULL);
    const FTSENT *found = NULL;
    size_t before = log->anchors.size;
    if (walk == NULL) {
        return sr_err_errno(err, SR_IO, errno, "open %s", path);
    }
    int status = SR_OK;
    while (status == SR_OK && (found = fts_read(walk)) != NULL) {
        const char *end = strrchr(found->fts_name, '.');
        if (found->fts_info == FTS_DNR || found->fts_info == FTS_ERR ||
            (found->fts_info == FTS_NS && found->fts_errno != ENOENT)) {
            status = sr_err_errno(err, SR_IO, found->fts_errno, "read %s", found->fts_path);
        } else if (found->fts_info == FTS_F &&
                   (found->fts_level == 0 || (end != NULL && strcmp(end, ".srm") == 0))) {
            status = add_manifest(log, found->fts_path, err);
        }
    }
    (void)fts_close(walk);
    SR_TRY(status);
    return log->anchors.size == before
               ? sr_err_set(err, SR_INVALID, "%s: no manifest contains a head of the audit log",
                            path)
               : SR_OK;
}
