/* SPDX-License-Identifier: Apache-2.0
 *
 * Defines the revision-to-time index: samples of the revision that the cluster had reached at a
 * given time (decision 0089). The leader proposes them, and they are a system record
 * (system_record.h), so they survive restarts and reach new members. Backups do not contain them.
 *
 *    record: epoch u64, then for each sample: time u64 (ms since 1970), revision u64; big-endian
 *
 * Times and revisions both ascend strictly. Samples of compacted revisions are dropped. When the
 * record is full, it is thinned so that the gaps between samples are proportional to their age.
 */
#ifndef SR_STORAGE_STATE_KV_REVISION_TIMES_H
#define SR_STORAGE_STATE_KV_REVISION_TIMES_H

#include "proto/command.pb-c.h"
#include "storage/mvcc/system_record.h"

#define SR_REVISION_TIMES_MAX 1024

/* The revision of the last sample at or before @time_ms; 0: there is none. The cluster had reached
 * that revision at @time_ms, and may have been further, up to the next sample. Any thread. */
int64_t sr_revision_at_time(struct sr_store *store, uint64_t time_ms);

/* Apply thread: add @sample. It is ignored unless its time and its revision are later than those of
 * the last sample, and its revision exists. SR_CRYPTO. */
int sr_revision_times_apply(struct sr_store *store, struct sr_statehash *hash,
                            const Strongroom__RevisionTime *sample, struct sr_err *err);

/* See struct sr_system_record_type. */
int sr_revision_times_check(const struct sr_store *store, struct sr_system_record *record,
                            struct sr_err *err);

#endif
