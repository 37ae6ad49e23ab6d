/* SPDX-License-Identifier: Apache-2.0
 *
 * Writes and reads the size-prefixed chunks of an audit export.
 *
 * An export leaves the cluster, and anyone who has the file can edit it. This reader checks only
 * the framing, and presents the file as a copy of the log, which verify.c checks like that of a
 * node. It reads the file once from start to end, and has one chunk in memory.
 */
#include "storage/audit/export.h"

#include <errno.h>
#include <inttypes.h>

#include "base/list.h"

int sr_audit_export_write(FILE *file, struct sr_bytes chunk, struct sr_err *err)
{
    uint8_t size[4];
    sr_put_u32(size, (uint32_t)chunk.size);
    return fwrite(size, sizeof(size), 1, file) == 1 && fwrite(chunk.data, chunk.size, 1, file) == 1
               ? SR_OK
               : sr_err_errno(err, SR_IO, errno, "write the export");
}

static int read_chunk(struct sr_audit_export *export, struct sr_bytes *ret, struct sr_err *err)
{
    uint8_t packed[4];
    if (fread(packed, sizeof(packed), 1, export->file) == 1) {
        size_t size = sr_get_u32(packed);
        /* An edited size could otherwise allocate 4 GiB. */
        if (size == 0 || size > SR_AUDIT_BLOCK_BYTES_MAX) {
            return sr_err_set(err, SR_CORRUPT, "edited: invalid chunk size %zu", size);
        }
        sr_buf_clear(&export->chunk);
        if (fread(sr_buf_extend(&export->chunk, size), size, 1, export->file) == 1) {
            *ret = (struct sr_bytes){export->chunk.data, size};
            return SR_OK;
        }
    }
    return ferror(export->file) ? sr_err_errno(err, SR_IO, errno, "read")
                                : sr_err_set(err, SR_CORRUPT, "truncated: unexpected end of file");
}

static int next_block(struct sr_audit_copy *copy, struct sr_audit_block *ret, struct sr_err *err)
{
    struct sr_audit_export *export = sr_container(copy, struct sr_audit_export, copy);
    struct sr_bytes chunk = export->first;
    uint64_t number = copy->at.number + 1;
    export->first.size = 0;
    if (chunk.size == 0 && read_chunk(export, &chunk, err) != SR_OK) {
        return sr_err_prefix(err, "at entry %" PRIu64, number);
    }
    if (!sr_audit_block_open(chunk, ret)) {
        return sr_audit_corrupt(err, number, "edited: invalid block");
    }
    /* The verification ends at the head, and would never notice what has been appended. */
    if (ret->first == number && sr_audit_link_equal(&ret->end, &copy->checkpoint.head) &&
        fgetc(export->file) != EOF) {
        return sr_audit_corrupt(err, ret->end.number + 1, "replayed: trailing data after the head");
    }
    return SR_OK;
}

/* The first block shows whether the file includes the moved entries. */
static int find_start(struct sr_audit_export *export, struct sr_err *err)
{
    struct sr_audit_checkpoint *checkpoint = &export->copy.checkpoint;
    struct sr_audit_block block;
    if (!sr_audit_checkpoint_omits_moved(checkpoint)) {
        return SR_OK;
    }
    SR_TRY(read_chunk(export, &export->first, err));
    if (sr_audit_block_open(export->first, &block) &&
        block.first <= checkpoint->prune_record.base.number) {
        /* The chain then starts after the expired entries, and not after the moved ones. */
        checkpoint->prune_record = checkpoint->expiry;
    }
    return SR_OK;
}

int sr_audit_export_open(FILE *file, const char *name, struct sr_audit_export *ret,
                         struct sr_err *err)
{
    struct sr_bytes chunk = {0};
    *ret = (struct sr_audit_export){.copy = {.name = name, .next = next_block}, .file = file};
    if (read_chunk(ret, &chunk, err) != SR_OK) {
        return sr_err_prefix(err, "%s: in the checkpoint", name);
    }
    return sr_audit_checkpoint_open(chunk, &ret->copy.checkpoint, err) == SR_OK &&
                   find_start(ret, err) == SR_OK
               ? SR_OK
               : sr_err_prefix(err, "%s", name);
}

void sr_audit_export_close(struct sr_audit_export *export)
{
    if (export->file != NULL) {
        (void)fclose(export->file);
    }
    sr_audit_checkpoint_close(&export->copy.checkpoint);
    sr_buf_wipe(&export->chunk);
}
