/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads the policy, the control rows, and the audit entries of a backup's archive, which precede
 * its records. A control row is a fact about access, such as a user, a legal hold, or an erasure.
 *
 * A takeover, which replaces a cluster by a new one, must not roll those facts back, and learns of
 * further targets from the policy. So it needs them even from backups that it does not restore, and
 * those can be very large. Only the first groups of 8 MiB are therefore downloaded. The signed
 * manifest has a digest of each, so they are authentic if the caller has checked the manifest's
 * signer. Decryption alone does not show that, because any writer of the target can encrypt an
 * archive for the public recovery keys. Success shows nothing about the groups that were not read.
 *
 * The functions block, and borrow their arguments. They try each of the @count @keyrings, because
 * the keys may have changed between backups. SR_KEY: none decrypts the archive. SR_CORRUPT,
 * SR_REJECTED: it is edited, or does not belong to the manifest. SR_FORMAT: this build cannot read
 * its format. Other errors are the target's, which reports a truncated archive as SR_INVALID.
 */
#ifndef SR_STORAGE_BACKUP_RESTORE_ARCHIVE_START_H
#define SR_STORAGE_BACKUP_RESTORE_ARCHIVE_START_H

#include "storage/audit/block.h"
#include "storage/backup/manifest.h"
#include "storage/target/target.h"

/* Appends the packed PolicyState of the archive of @manifest, which may be empty, to @out. The
 * policy is in the archive's header, so this reads no rows. A failure leaves @out unchanged. */
int sr_archive_read_policy(const struct sr_manifest *manifest, struct sr_target *target,
                           const struct sr_archive_keyring *keyrings, size_t count,
                           struct sr_buf *out, struct sr_err *err);
/* Appends its control rows to the list @out (storage/mvcc/control/rows.h). After a failure, @out
 * may have some of them, all authentic. They are worth keeping, because each row is merged on its
 * own. Rows have password hashes, so the caller wipes @out. */
int sr_archive_read_control_rows(const struct sr_manifest *manifest, struct sr_target *target,
                                 const struct sr_archive_keyring *keyrings, size_t count,
                                 struct sr_buf *out, struct sr_err *err);

/* The audit log as of the end of an archive. The caller zeroes it, and wipes its buffers. */
struct sr_archive_audit {
    struct sr_audit_span log; /* what the database had; an incremental backup has only its end */
    struct sr_buf state;      /* the packed AuditState */
    struct sr_buf users;      /* the packed AuthState */
    /* Set by the caller: receives the next packed blocks. The fields above are set by then. */
    int (*put)(void *arg, struct sr_bytes blocks, struct sr_err *err);
    void *arg;
};
/* Fills @audit, and passes the blocks of the archive to it. Also fails as audit->put does. */
int sr_archive_read_audit(const struct sr_manifest *manifest, struct sr_target *target,
                          const struct sr_archive_keyring *keyrings, size_t count,
                          struct sr_archive_audit *audit, struct sr_err *err);

#endif
