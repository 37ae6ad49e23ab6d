/* SPDX-License-Identifier: Apache-2.0
 *
 * Packs and unpacks Raft log commands. A command is unpacked the same way when it is created,
 * forwarded, and applied, so nothing that cannot be applied enters the log. Thread-safe.
 */
#ifndef SR_PROTO_COMMAND_H
#define SR_PROTO_COMMAND_H

#include "base/alloc.h"
#include "base/buf.h"
#include "base/err.h"
#include "proto/api_error.h"
#include "proto/command.pb-c.h"
#include "proto/message.h"

#define SR_REQUEST_ID_BYTES 16

/* These return a message with one operation or change, such as SR_COMMAND(PUT, put, &request). It
 * borrows @value. */
#define SR_COMMAND(KIND, field, value)                                                             \
    SR_ONEOF(Strongroom__Command, STRONGROOM__COMMAND, operation, OPERATION_##KIND, field, value)
#define SR_AUDIT_CHANGE(KIND, field, value)                                                        \
    SR_ONEOF(Strongroom__V1__AuditChange, STRONGROOM__V1__AUDIT_CHANGE, change, CHANGE_##KIND,     \
             field, value)
#define SR_AUTH_CHANGE(KIND, field, value)                                                         \
    SR_ONEOF(Strongroom__AuthChange, STRONGROOM__AUTH_CHANGE, change, CHANGE_##KIND, field, value)
#define SR_BACKUP_CHANGE(KIND, field, value)                                                       \
    SR_ONEOF(Strongroom__BackupChange, STRONGROOM__BACKUP_CHANGE, change, CHANGE_##KIND, field,    \
             value)
#define SR_BLOB_CHANGE(KIND, field, value)                                                         \
    SR_ONEOF(Strongroom__BlobChange, STRONGROOM__BLOB_CHANGE, change, CHANGE_##KIND, field, value)
#define SR_CLUSTER_CHANGE(KIND, field, value)                                                      \
    SR_ONEOF(Strongroom__ClusterChange, STRONGROOM__CLUSTER_CHANGE, change, CHANGE_##KIND, field,  \
             value)
#define SR_ERASURE_CHANGE(KIND, field, value)                                                      \
    SR_ONEOF(Strongroom__ErasureChange, STRONGROOM__ERASURE_CHANGE, change, CHANGE_##KIND, field,  \
             value)
#define SR_LEASE_CHANGE(KIND, field, value)                                                        \
    SR_ONEOF(Strongroom__LeaseChange, STRONGROOM__LEASE_CHANGE, change, CHANGE_##KIND, field, value)
#define SR_POLICY_CHANGE(KIND, field, value)                                                       \
    SR_ONEOF(Strongroom__V1__PolicyChange, STRONGROOM__V1__POLICY_CHANGE, change, CHANGE_##KIND,   \
             field, value)

/* Unpack @packed into @arena, where it lives until that is reset. NULL with @err set:
 *   SR_INVALID  it is not a command in any version
 *   SR_FORMAT   it has a field that a newer version wrote
 *   SR_LIMIT    the arena is too small for it, or memory is short */
const Strongroom__Command *sr_command_unpack(struct sr_arena *arena, struct sr_bytes packed,
                                             struct sr_err *err);

/* Checks that @packed may enter the log: it must unpack within SR_UNPACK_BYTES_MAX. Errors are as
 * above. */
int sr_command_check(struct sr_bytes packed, struct sr_err *err);

/* Whether @packed passes sr_command_check, and the standby @member may propose it: it is a call of
 * an application, or a report about that member (decision 0140). */
bool sr_command_allows_standby(struct sr_bytes packed, uint64_t member);

/* Packs @command and appends it to @out. Returns SR_API_REQUEST_TOO_LARGE and leaves @out unchanged
 * if it exceeds SR_REQUEST_BYTES_CEILING or needs too much memory to unpack. */
enum sr_api_error sr_command_pack(const Strongroom__Command *command, struct sr_buf *out);

/* Returns the upload that @change creates, writes, or aborts, or NULL for any other change. */
const Strongroom__BlobUpload *sr_blob_change_upload(const Strongroom__BlobChange *change);

/* Returns the subject and the reason if @change requests, cancels, confirms, or carries out an
 * erasure, or NULL for any other change. */
const Strongroom__ErasureErase *sr_erasure_change_request(const Strongroom__ErasureChange *change);

/* Whether @command may store a value or a part of an upload. */
bool sr_command_puts(const Strongroom__Command *command);

/* Counts the puts of @command that have an origin, in all branches. */
size_t sr_command_origins(const Strongroom__Command *command);

/* Whether @command changes a subject's retain-until date. It is the only policy command that
 * applications send, so the rules for administration do not apply to it. */
static inline bool sr_command_sets_retention(const Strongroom__Command *command)
{
    return command->operation_case == STRONGROOM__COMMAND__OPERATION_POLICY &&
           command->policy->change_case == STRONGROOM__V1__POLICY_CHANGE__CHANGE_SET_RETENTION;
}

#endif
