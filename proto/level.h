/* SPDX-License-Identifier: Apache-2.0
 *
 * Feature levels. Each node publishes the highest one that it knows. The cluster acts at the lowest
 * of its members' levels, so that no member gets a command that it would have to refuse. Once a
 * level is released it never changes: a new command or field gets a new level.
 *
 *   1  put, delete, transaction, compaction
 *   2  the cluster record: members, alarms, replica check (proto/cluster.proto)
 *   3  the backup catalogue and the archive secret (proto/backup.proto)
 *   4  what members and backups need when one of them forgets, lies or is replaced
 *   5  leases, users and roles; times of full backups as a restore sees them
 *   6  versions are stored in a shorter form (storage/mvcc/lmdb/record.h)
 *   7  the audit log, changes of the archive secret on request, subjects that can be erased
 */
#ifndef SR_PROTO_LEVEL_H
#define SR_PROTO_LEVEL_H

#define SR_FEATURE_LEVEL_CLUSTER 2
#define SR_FEATURE_LEVEL_BACKUP  3
#define SR_FEATURE_LEVEL_TRUST   4
#define SR_FEATURE_LEVEL_LEASES  5
#define SR_FEATURE_LEVEL_SHORT   6
#define SR_FEATURE_LEVEL_AUDIT   7

/* What this program knows. */
#define SR_FEATURE_LEVEL 7

#endif
