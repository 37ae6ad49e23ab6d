/* SPDX-License-Identifier: Apache-2.0
 *
 * Defines the feature level, which makes rolling upgrades safe (decision 0097). Each node publishes
 * the highest level that it supports, and the cluster's feature level is the lowest of its members.
 * 0 stands for a member that has never started, or for a cluster whose level is not known yet.
 *
 * A released level never changes. A new command, field, or peer message gets a new level, and is
 * used only once the cluster has reached that level.
 */
#ifndef SR_PROTO_LEVEL_H
#define SR_PROTO_LEVEL_H

/* The highest level that this binary supports. */
#define SR_FEATURE_LEVEL 2

/* Release 0.10.0 added issuers, their key sets, and verified end users. */
#define SR_LEVEL_IDENTITY_TOKENS 2
/* It also added the targets azure:// and gs://, and warnings about the settings of a bucket. */
#define SR_LEVEL_CLOUD_TARGETS 2
/* It also added repairs, and lets writes continue while a minority has a CORRUPT alarm. */
#define SR_LEVEL_REPAIRS 2
/* It also mirrors and locks the subject keys at the targets, and renews the locks of all objects.
 */
#define SR_LEVEL_PROTECTED_KEYS 2
/* It also states in a full backup where the later incremental ones begin. */
#define SR_LEVEL_LISTING_HINTS 2
/* It also added consolidated backups. */
#define SR_LEVEL_CONSOLIDATION 2
/* It also makes an empty index ready, builds a failed one again, and added IndexStatus.was_ready.
 */
#define SR_LEVEL_INDEX_REPAIRS 2
/* IndexField.ignore_case. */
#define SR_LEVEL_IGNORE_CASE 2
/* PutRequest.origin, the origins of versions, and the role import-history. */
#define SR_LEVEL_ORIGINS 2
/* It also lets the first incremental backups of a new cluster continue its predecessor's. */
#define SR_LEVEL_CONTINUED_BACKUPS 2
/* It also lets erasures wait until backups that a takeover has found missing are discarded. */
#define SR_LEVEL_MISSING_BACKUPS 2
/* It also records which inherited backups a takeover has trusted. */
#define SR_LEVEL_TRUSTED_BACKUPS 2
/* It also rejects writes to erased subjects, and keeps each request for an erasure as a row. */
#define SR_LEVEL_FINAL_ERASURES 2
/* It also lets pending actions expire, limits them by kind, and added the section `approval`. */
#define SR_LEVEL_APPROVALS 2
/* Command.response_is_audited. */
#define SR_LEVEL_AUDITED_RESPONSES 2
/* The section `attestations` of the policy. */
#define SR_LEVEL_ATTESTATIONS 2
/* The salts of audit blocks also derive from the backup secret (decision 0511). */
#define SR_LEVEL_RENEWED_SALTS 2
/* AuditState.segment_keys, and the checks of a prune (decision 0406). */
#define SR_LEVEL_MOVED_ENTRIES 2
/* AuditState.master_keys. */
#define SR_LEVEL_MASTER_KEY_AGES 2
/* Patterns in roles and in audit.read_prefixes, and the permissions of end users. */
#define SR_LEVEL_PATTERNS 2
/* The store ID and the term in the position of a change feed, with which it survives a restore,
 * and the last term of a gap. */
#define SR_LEVEL_CONTINUED_FEEDS 2
/* AlarmInfo.has_space_for_reads. */
#define SR_LEVEL_SPACE_FOR_READS 2
/* Manifests list the members (decision 0500). */
#define SR_LEVEL_MANIFEST_MEMBERS 2
/* A dropped target that the policy adds again is still expected to have its backups (decision
 * 0512). */
#define SR_LEVEL_RETURNING_TARGETS 2

/* Ends the error for a data directory or backup in a format from before the first release. */
#define SR_OLD_FORMAT_HINT                                                                         \
    "written by an earlier build; run `etcdctl snapshot save` against a cluster of that build, "   \
    "then `strongroom cluster import-etcd`"

#endif
