/* SPDX-License-Identifier: Apache-2.0
 *
 * Names the files and directories of a data directory. docs/architecture.md describes them.
 */
#ifndef SR_PROTO_FILE_NAMES_H
#define SR_PROTO_FILE_NAMES_H

#define SR_FILE_FORMAT      "format"
#define SR_FILE_LOCK        "lock"
#define SR_FILE_BOOTSTRAP   "bootstrap"
#define SR_FILE_KEYRING     "keyring"
#define SR_FILE_REWRAP      "rewrap"
#define SR_FILE_SEALED      "sealed"
#define SR_FILE_UNSEAL      "unseal"
#define SR_FILE_AUDIT_SPOOL "audit-spool"
#define SR_FILE_KEY_USES    "key-uses"
#define SR_FILE_CLOCK       "clock"
#define SR_FILE_JOINED      "joined"
#define SR_FILE_JOIN_PEERS  "join-peers"
#define SR_FILE_JOIN_TOKEN  "join-token"
#define SR_FILE_LINEAGE     "lineage"
#define SR_FILE_DIVERGED    "diverged"

/* Written by an operator, before the first start. */
#define SR_FILE_BOOTSTRAP_PERMISSION "bootstrap-permission"

#define SR_FILE_REPAIR_PEERS         "repair-peers"
#define SR_FILE_REPAIR_REQUEST       "repair-request"
#define SR_FILE_REPAIR_REPLY         "repair-reply"

#define SR_DIR_LOG                   "log"
#define SR_DIR_STATE                 "state"
#define SR_DIR_INCOMING              "incoming"
#define SR_DIR_REPLACED              "replaced"
#define SR_DIR_PREVIOUS              "previous"
#define SR_DIR_REENCRYPT             "reencrypt"
#define SR_DIR_RESTORE_TEST          "restore-test"

/* In SR_DIR_LOG. */
#define SR_FILE_VOTE     "vote"
#define SR_FILE_MANIFEST "manifest"

/* In SR_DIR_STATE. */
#define SR_FILE_DATABASE      "data.mdb"
#define SR_FILE_DATABASE_LOCK "lock.mdb"
#define SR_FILE_SUBJECTS      "subjects" /* followed by a dot and a number */
#define SR_FILE_SCRUB         "scrub"
#define SR_FILE_NEEDS_CHECK   "needs-check"

/* In SR_DIR_INCOMING, next to another SR_DIR_STATE. */
#define SR_FILE_COMPLETE "complete"

#endif
