/* SPDX-License-Identifier: Apache-2.0
 *
 * Declares the table of system record types (storage/mvcc/system_record.h).
 */
#ifndef SR_STORAGE_STATE_SYSTEM_RECORDS_H
#define SR_STORAGE_STATE_SYSTEM_RECORDS_H

#include "storage/mvcc/system_record.h"

extern const struct sr_system_record_type sr_system_record_types[SR_SYSTEM_RECORDS];

#endif
