/* SPDX-License-Identifier: Apache-2.0
 *
 * Adds the details that the certificate of an erasure needs to its audit entries (decision 0350).
 */
#ifndef SR_STORAGE_STATE_AUDIT_AUDIT_ERASURE_H
#define SR_STORAGE_STATE_AUDIT_AUDIT_ERASURE_H

#include "proto/command.h"
#include "storage/audit/describe.h"
#include "storage/mvcc/store.h"

/* Apply thread: call it after @command has requested or carried out an erasure, and its fields are
 * in @description. Adds nothing below feature level 2. */
void sr_audit_describe_evidence(struct sr_store *store, const Strongroom__Command *command,
                                struct sr_audit_description *description);

#endif
