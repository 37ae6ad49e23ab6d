/* SPDX-License-Identifier: Apache-2.0
 *
 * Defines the two signed documents of the audit log (storage/encryption/signed.h). A prune record
 * states up to which entry the log was pruned. A checkpoint states where a node's copy starts and
 * ends. Any thread.
 */
#ifndef SR_STORAGE_AUDIT_CHECKPOINT_H
#define SR_STORAGE_AUDIT_CHECKPOINT_H

#include "proto/audit.pb-c.h"
#include "storage/audit/block.h"
#include "storage/encryption/archive_key.h"

#define SR_AUDIT_LINK_CHARS 88
#define SR_AUDIT_LINKS_MAX  65 /* per checkpoint */

/* Write "NUMBER:HASH". Returns @out. */
const char *sr_audit_link_text(const struct sr_audit_link *link, char out[SR_AUDIT_LINK_CHARS]);
/* Parses "NUMBER:HASH". Returns false if @text is malformed. */
bool sr_audit_link_parse(const char *text, struct sr_audit_link *ret);

struct sr_audit_prune_record {
    struct sr_audit_link base;
    uint8_t signer[SR_SIGNING_BYTES];
    char detail[256]; /* of the matching "audit.prune" entry */
};

/* Appends a signed prune record for @base to @out. SR_CRYPTO. */
int sr_audit_prune_record_sign(const struct sr_audit_link *base,
                               const uint8_t seed[SR_SIGNING_BYTES], struct sr_buf *out,
                               struct sr_err *err);
/* Verifies the signature of @document. The caller must validate the signer. SR_CORRUPT. */
int sr_audit_prune_record_open(ProtobufCBinaryData document, struct sr_audit_prune_record *ret,
                               struct sr_err *err);

struct sr_audit_checkpoint {
    Strongroom__V1__AuditCheckpoint *message;
    uint8_t signer[SR_SIGNING_BYTES];
    struct sr_audit_prune_record prune_record; /* zeros: nothing was pruned */
    struct sr_audit_prune_record expiry;       /* entries from here to @prune_record were moved */
    struct sr_audit_link links[SR_AUDIT_LINKS_MAX]; /* message->n_links of them */
    struct sr_audit_link head;
};

/* Whether entries that have not expired are at the backup targets instead of in this copy. */
static inline bool sr_audit_checkpoint_omits_moved(const struct sr_audit_checkpoint *checkpoint)
{
    return checkpoint->expiry.base.number < checkpoint->prune_record.base.number;
}

/* Appends @message to @out as a signed document. SR_CRYPTO. */
int sr_audit_checkpoint_sign(const Strongroom__V1__AuditCheckpoint *message,
                             const uint8_t seed[SR_SIGNING_BYTES], struct sr_buf *out,
                             struct sr_err *err);
/* Verifies @document and its prune records. Close @ret even after SR_CORRUPT. */
int sr_audit_checkpoint_open(struct sr_bytes document, struct sr_audit_checkpoint *ret,
                             struct sr_err *err);
void sr_audit_checkpoint_close(
    struct sr_audit_checkpoint *checkpoint); /* accepts a zeroed struct */

/* Whether the key with @fingerprint signed @checkpoint, directly or through a key rotation
 * chain. */
bool sr_audit_checkpoint_is_signed_by(const struct sr_audit_checkpoint *checkpoint,
                                      const char *fingerprint);

#endif
