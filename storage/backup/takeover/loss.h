/* SPDX-License-Identifier: Apache-2.0
 *
 * The kinds of losses (decision 0391). A loss is something that a takeover would give up, or a risk
 * that it cannot rule out. The operator must accept each one.
 *
 * That consent is a digest of the texts, so a text must be the same in the next run. Whatever
 * varies, such as an error message, belongs in the detail. Any thread may call these functions.
 */
#ifndef SR_STORAGE_BACKUP_TAKEOVER_LOSS_H
#define SR_STORAGE_BACKUP_TAKEOVER_LOSS_H

#include <inttypes.h>
#include <stdbool.h>

#include "base/err.h"

/* X(kind, blocks erasures, format of the text, remedy)
 *
 * A loss blocks erasures if a target may have control rows that were not read, such as a legal
 * hold. The new cluster then erases nothing until it has surveyed its targets, and has no unread
 * remainder. Missing backups need a discard. URLs and patterns are truncated, so that the end of
 * the sentence fits.
 *
 * Scripts depend on the names. tests/docs/test_losses.py compares the guides with this table. */
#define SR_LOSSES(X)                                                                               \
    /* The old cluster might not be stopped. */                                                    \
    X(RUNNING, false,                                                                              \
      "cluster %016" PRIx64 " is running: it will stop. The writes that the source lacks are "     \
      "lost, and so are the changes that it has not backed up yet",                                \
      "stop its nodes, or use --rehearsal for an exercise")                                        \
    X(LIVE_MEMBER, false, "the old cluster may be running: %s",                                    \
      "if its nodes can run, start them instead")                                                  \
    X(PAUSED_HEARTBEATS, false,                                                                    \
      "%.300s cannot show whether a cluster is running: its heartbeats are paused",                \
      "check by other means that the old cluster is down")                                         \
    X(NO_TAKEOVER_KEY, false,                                                                      \
      "no takeover key of %s signs this, so its nodes serve again if they return",                 \
      "pass one as --takeover-key")                                                                \
    /* A target is unavailable, or may have been tampered with. */                                 \
    X(UNREACHABLE, true,                                                                           \
      "%.300s cannot be read: any later changes there are not included. A cluster that uses it "   \
      "may be running, and stops once the new one can write there",                                \
      "restore access to it")                                                                      \
    X(UNWRITABLE, true,                                                                            \
      "%.300s cannot be written. A cluster that uses it may be running, and stops once the new "   \
      "one can write there",                                                                       \
      "restore access to it")                                                                      \
    X(EMPTY, true, "%.300s has nothing of this store, although the old cluster's policy names it", \
      "check its mount, or its endpoint")                                                          \
    X(DELETE_MARKERS, true,                                                                        \
      "%.300s has later backups or a later cluster behind delete markers: their writes and "       \
      "their changes of users, the policy, holds, and erasures are not included",                  \
      "remove the markers")                                                                        \
    X(UNCHECKED_MARKERS, true,                                                                     \
      "%.300s cannot be checked for delete markers: any changes that they hide are not included",  \
      "run the command again")                                                                     \
    X(MISSING_BACKUPS, true,                                                                       \
      "%.300s has lost the last backups of cluster %016" PRIx64 ", up to revision %" PRId64        \
      ": their writes, and their changes of users, the policy, holds, and erasures, are not "      \
      "included",                                                                                  \
      "a heartbeat shows them: put them back from a copy, or repeat the last changes of access")   \
    X(UNCHECKED_END, true,                                                                         \
      "%.300s cannot be checked for missing backups: any changes that those had are not included", \
      "restore access to its heartbeats, which are with its subject keys")                         \
    X(TOO_MANY_ANNOUNCEMENTS, true,                                                                \
      "%.300s has too many announcements to find every later cluster: the changes of such a "      \
      "cluster are not included",                                                                  \
      "delete the invalid objects in generations/")                                                \
    X(TOO_MANY_CLUSTERS, false,                                                                    \
      "the targets announce too many later clusters to record: erasures do not wait until all "    \
      "of them are wiped",                                                                         \
      "delete the invalid objects in generations/")                                                \
    X(UNSIGNED_CLUSTER, false,                                                                     \
      "%s may be forged: its takeover is not signed by one of your keys, or that key may be "      \
      "retired. It is restored instead of "                                                        \
      "the other clusters at the target",                                                          \
      "select a cluster with --cluster, or pass the key that signed its takeover as "              \
      "--takeover-key")                                                                            \
    X(UNSIGNED_KEYS, false,                                                                        \
      "the subject keys are those of %s, which no known takeover key has signed: any erasures "    \
      "that they show may be forged",                                                              \
      "pass the key that signed it as --takeover-key")                                             \
    /* There is later data than the source has. */                                                 \
    X(LATER_BACKUPS, false,                                                                        \
      "%.300s has later backups, up to revision %" PRId64 ": their writes are not included",       \
      "to keep them, restore from that target")                                                    \
    X(ADVANCING_BACKUPS, false, "%.300s has later backups: their writes are not included",         \
      "to keep them, restore from that target")                                                    \
    X(LATER_CLUSTER, false,                                                                        \
      "%s has served since%s%s: its writes, its audit entries, and any changes that it has not "   \
      "backed up, are not "                                                                        \
      "included",                                                                                  \
      "to keep them, start from that cluster")                                                     \
    X(SUPERSEDED_DISKS, false,                                                                     \
      "the disks show that %s has taken over since: its writes, and any changes that it has not"   \
      " backed up, are not included",                                                              \
      "to keep them, start from that cluster")                                                     \
    X(OTHER_HISTORY, false,                                                                        \
      "%.300s has backups that are not known to be of the disks' history: their writes may not "   \
      "be included",                                                                               \
      "to keep them, restore from that target")                                                    \
    X(DIVERGED_BACKUPS, true,                                                                      \
      "%.200s has another history of cluster %016" PRIx64 " than another source: its writes and "  \
      "changes of access may be missed, and an erasure in one can defeat a legal hold in the "     \
      "other",                                                                                     \
      "disks were rolled back: see docs/operations/diverged.md, which uses --distrust")            \
    X(CONFLICT, false, "the disk and the backups disagree: this drops %s",                         \
      "if disks were rolled back, add --distrust")                                                 \
    X(UNREADABLE_BACKUPS, true,                                                                    \
      "%.300s has backups of cluster %016" PRIx64 " that cannot be read: their changes of "        \
      "users, the policy, holds, and erasures, and their audit entries, are not included",         \
      "pass the key that decrypts them, or that signed their takeover, as --takeover-key")         \
    X(LATER_SIGNER, false,                                                                         \
      "%.300s has backups by a later signer, which are skipped: the writes after revision "        \
      "%" PRId64 " are lost",                                                                      \
      "if that signer is the cluster's, pass it as --signed-by")                                   \
    X(MOVED_TOO_OFTEN, true, "the backups have moved too often: there may be later targets",       \
      "restore from the last target that was read")                                                \
    X(OVERLAPPING_PATTERN, false,                                                                  \
      "another cluster has the subject pattern %.140s, which overlaps %.140s of these records: "   \
      "that pattern and its erasures are not included",                                            \
      "to keep them, start from that cluster")                                                     \
    /* Data is missing, or an option gives something up. */                                        \
    X(SKIPPED_WRITES, false,                                                                       \
      "%.300s has corrupt or missing backups, which are skipped: the writes after revision "       \
      "%" PRId64 " are lost",                                                                      \
      "repair them, or restore from another target")                                               \
    X(SKIPPED_AUDIT_ENTRIES, false,                                                                \
      "%.300s has corrupt or missing backups, which are skipped: the others have every "           \
      "revision, but may lack entries of the audit log",                                           \
      "repair them, or restore from another target")                                               \
    X(LATER_FORMAT, false,                                                                         \
      "%.300s has backups that need a later version of this command: they are skipped, like any"   \
      " corrupt ones, and the restore ends at revision %" PRId64,                                  \
      "do not accept this: run the restore with the version that the cluster had, unless that "    \
      "is this one")                                                                               \
    X(STALE_KEYS, false,                                                                           \
      "the newest subject keys are lost, so the older %s is used. An erasure that only the lost"   \
      " keys had, and no readable backup, is not included",                                        \
      "add a location that has the keys as another --from")                                        \
    X(LOST_KEYS, false,                                                                            \
      "%s subject keys are lost. They may have shown an erasure that no backup has, which is "     \
      "then not included",                                                                         \
      "add a location that has the keys as another --from")                                        \
    X(LATER_AUDIT_ENTRIES, false,                                                                  \
      "audit entries in the backups at %s, from after the restored point, are not restored",       \
      "add the recovery keys of the later backups, or restore from another target")                \
    X(UNKNOWN_LEASES, false,                                                                       \
      "%" PRIu64 " leases have ended later, and their TTL is in no backup: their records expire"   \
      " %d s after the start, unless they are renewed",                                            \
      "to keep their records, export those as soon as the cluster has started")                    \
    X(KEYLESS_RECORDS, false,                                                                      \
      "%" PRIu64 " records or retained versions have no key, and are not restored",                \
      "if their keys are elsewhere, add that location as another --from")                          \
    X(UNENFORCED_INDEX, false,                                                                     \
      "the unique index %s is not enforced, because the records violate it, and feature level 1"   \
      " cannot suspend it",                                                                        \
      "remove cluster.max_feature_level from the configuration, or restore a later point")         \
    X(UNAUDITED_PREFIX, false,                                                                     \
      "the new policy does not audit reads of \"%s\": unless it has subjects, the role root can"   \
      " read it without a grant",                                                                  \
      "add it to audit.read_prefixes in cluster.initial_policy")                                   \
    X(DISTRUSTED, true,                                                                            \
      "cluster %016" PRIx64 " is distrusted: its later changes of users, the policy, holds, and"   \
      " erasures are not included",                                                                \
      "review them afterward with `strongroom takeover merge`")                                    \
    X(DISTRUSTED_INHERITED, false,                                                                 \
      "cluster %016" PRIx64 " has taken over after a distrusted one, so its backups and subject "  \
      "keys may pass on forged changes",                                                           \
      "pass it as another --distrust, unless you know that it has none of them")                   \
    X(DISTRUSTED_ERASURES, false,                                                                  \
      "%" PRIu64 " records are not restored, because the subject keys of the distrusted cluster"   \
      " show them as erased",                                                                      \
      "check that those erasures were requested")                                                  \
    X(UNREPEATED_ERASURES, false,                                                                  \
      "up to %" PRIu64 " erasures that only later subject keys show are not repeated, so those "   \
      "people may be readable",                                                                    \
      "copy their cluster's last backups to the target, or repeat its genuine erasures afterward") \
    /* The configuration lists other nodes than the source has. */                                 \
    X(UNKNOWN_MEMBER, false,                                                                       \
      "%s at %.200s is in cluster.members, but was not a member: it can join, and then receives "  \
      "all data",                                                                                  \
      "if that machine is retired, delete it from cluster.members")                                \
    X(OMITTED_MEMBER, false,                                                                       \
      "%s at %.200s was a member, but is not in cluster.members: the new cluster does not "        \
      "expect it",                                                                                 \
      "add it to cluster.members, unless it must not return")                                      \
    X(UNCONFIRMED_MEMBER, false,                                                                   \
      "%s at %.200s was a member, but may have been removed since: it can join, and then "         \
      "receives all data",                                                                         \
      "if that machine is retired, replace cluster.join by a list in cluster.members")             \
    /* Only a promotion has these. It announces nothing in advance, and has no recovery key. */    \
    X(STANDBY_BEHIND, false,                                                                       \
      "later writes are not included: the source's log ends at entry %" PRIu64 " of term %" PRIu64 \
      ", but a member or the backups reach %s",                                                    \
      "to keep them, recover from that member's disk, or restore from the backups")                \
    X(STANDBY_FALLING_BEHIND, false,                                                               \
      "later writes are not included: the old cluster may still accept them, and only the "        \
      "longest "                                                                                   \
      "log of %.600s is kept",                                                                     \
      "to keep them, let the standbys catch up, and use a switchover")                             \
    X(STANDBY_UNREACHABLE, true,                                                                   \
      "%.300s cannot be read: any later changes of users, the policy, holds, and erasures there"   \
      " are not included, and a takeover that is announced there stops the new cluster later",     \
      "give the standby access to it")                                                             \
    X(STANDBY_EMPTY, true,                                                                         \
      "%.300s has none of the backups of this cluster, although its policy names it",              \
      "check its mount, or its endpoint")                                                          \
    X(STANDBY_UNREADABLE, true,                                                                    \
      "%.300s has later backups that cannot be read: their changes of users, the policy, holds,"   \
      " and erasures are not included",                                                            \
      "restore with a recovery key")                                                               \
    X(STANDBY_SUPERSEDED, true,                                                                    \
      "%.300s announces a later restore or recovery: its changes of users, the policy, holds, "    \
      "and erasures are not included, and it stops the promoted cluster",                          \
      "keep that cluster, or restore from its backups")                                            \
    X(TOO_MANY_DATES, true,                                                                        \
      "the backups have too many later retain-until dates for a promotion: none is included",      \
      "restore from the backups, which also have later records")                                   \
    X(TOO_MANY_CHANGES, true,                                                                      \
      "the backups have too many later changes of users, the policy, holds, and erasures for a "   \
      "promotion: none is included",                                                               \
      "restore from the backups, which also have later records")

#define SR_LOSS_ENUMERATOR(kind, blocks_erasures, format, remedy) SR_LOSS_##kind,
enum sr_loss_kind { SR_LOSSES(SR_LOSS_ENUMERATOR) };

/* The formats are defined here, so that the compiler checks the arguments of SR_LOSS. */
#define SR_LOSS_FORMAT(kind, blocks_erasures, format, remedy)                                      \
    static const char sr_loss_format_##kind[] = format; /* NOLINT: a literal */
SR_LOSSES(SR_LOSS_FORMAT)

struct sr_loss {
    enum sr_loss_kind kind;
    char text[2 * SR_ERR_TEXT_MAX];
    char detail[2 * SR_ERR_TEXT_MAX]; /* the cause, or the remedy */
};

/* SR_LOSS(KIND, detail, arguments of the format...) returns a pointer to a loss, which is valid
 * until the end of the enclosing block. A NULL detail stands for the remedy of the kind. */
#define SR_LOSS(kind, ...)                                                                         \
    sr_loss_init(&(struct sr_loss){0}, SR_LOSS_##kind, sr_loss_format_##kind, __VA_ARGS__)
const struct sr_loss *sr_loss_init(struct sr_loss *loss, enum sr_loss_kind kind, const char *format,
                                   const char *detail, ...) __attribute__((format(printf, 3, 5)));

/* Receives a loss, which is borrowed for the call. */
typedef void (*sr_loss_cb)(void *arg, const struct sr_loss *loss);

struct sr_loss_info {
    const char *name; /* "LATER_BACKUPS" */
    bool blocks_erasures;
    const char *remedy;
};
/* Returns the static row of @kind. */
const struct sr_loss_info *sr_loss_info(enum sr_loss_kind kind);

#endif
