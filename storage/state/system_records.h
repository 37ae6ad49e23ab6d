/* SPDX-License-Identifier: Apache-2.0
 *
 * Declares the table of system record types. A system record is replicated state other than keys,
 * such as the membership or the users. storage/mvcc loads, flushes, and hashes all of them with the
 * same code (storage/mvcc/system_record.h), but must not depend on the features that define them.
 * So the table is defined in this layer, and sr_store_open gives the store a pointer to it.
 */
#ifndef SR_STORAGE_STATE_SYSTEM_RECORDS_H
#define SR_STORAGE_STATE_SYSTEM_RECORDS_H

#include "storage/mvcc/system_record.h"

/* Indexed by enum sr_system_record_id. Every ID needs a row, because the store iterates over all of
 * them. The table is constant, so any thread may read it. */
extern const struct sr_system_record_type sr_system_record_types[SR_SYSTEM_RECORDS];

#endif
