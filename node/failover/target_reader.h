/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads the control rows at one backup target that a standby may lack when it is promoted. Those
 * are the facts that must not go back in time, such as users and legal holds. The standby's catalog
 * lists the backups that it knows of. Private to later_rows.c.
 *
 * A standby is usually ahead of all backups, and a failover must take seconds. So a reader first
 * lists only the newest names, and compares them with the standby's catalog. It opens manifests and
 * archives only if there is a backup that the catalog lacks.
 */
#ifndef SR_NODE_FAILOVER_TARGET_READER_H
#define SR_NODE_FAILOVER_TARGET_READER_H

#include <pthread.h>

#include "proto/backup.pb-c.h"
#include "storage/backup/takeover/control_fetch.h"

/* There can be two thousand incremental backups after the last scheduled one. With this many
 * connections, their manifests take four seconds at 60 ms each. */
#define SR_READER_CONNECTIONS 32

/* What the standby has. It is borrowed, and all readers share it. */
struct sr_standby_state {
    const Strongroom__BackupCatalog *catalog;
    /* Its signing key identifies the genuine backups, and its wrapping key decrypts them. */
    const struct sr_backup_secret *secret; /* NULL: it has none */
    /* Selects the backups to list, and determines which announcements are of later clusters. */
    Strongroom__Generation generation; /* of the cluster that has written the end of its log */
    /* Backups up to this log index are skipped, because the standby has their rows. */
    uint64_t committed_index;
    /* This can be higher. The entries in between may never have been committed, so their backups
     * are read if possible. */
    uint64_t applied_index;
    /* The clusters that were promoted from that one, although this log has none of their entries.
     * All of their backups count as later. */
    uint64_t later_clusters[SR_PROMOTIONS_MAX];
    size_t later_count;
};

struct sr_target_reader {
    /* Set by the caller, whose strings are borrowed. The rest is zero at first. */
    const struct sr_standby_state *standby;
    struct sr_target_config settings;
    /* Selects this target's known backups in the catalog. It is NULL for a target of a later
     * policy, where the same name can stand for another location. Every backup then counts as
     * later. */
    const char *name;

    /* Valid after sr_target_reader_finish. Even after a failure, the rows that were read are
     * authentic and worth merging. They have password hashes. */
    struct sr_buf rows; /* a list, which the caller wipes */
    /* There is at most one for the standby's cluster, and one for each later cluster. The new
     * cluster records these backups as read. It would otherwise have to assume that it lacks their
     * rows. */
    struct sr_fetched_backups fetched[1 + SR_PROMOTIONS_MAX]; /* that have those rows */
    size_t fetched_count;
    /* Any result but the first is a loss, to which the operator must consent. It is no error,
     * because a target may have been lost with the primary region. An empty target counts, because
     * it may be the wrong place, such as an empty mount point. A listing keeps only the highest
     * announcements, so a flood of forged ones can hide a genuine restore. */
    enum {
        SR_READER_COMPLETE,
        SR_READER_UNREACHABLE, /* opening, listing, or reading an announcement has failed */
        SR_READER_EMPTY,       /* it has no full backup, and is not just new */
        SR_READER_SUPERSEDED,  /* it announces a later restore or recovery, which is not read */
        SR_READER_FLOODED,     /* it has too many announcements to rule that out */
        SR_READER_INCOMPLETE /* later backups are unreadable, or may be hidden by delete markers */
    } result;
    struct sr_err err; /* the cause, if it is unreachable or incomplete */

    /* Private. */
    struct sr_target *connections[SR_READER_CONNECTIONS];
    pthread_t thread;
    /* False if a connection could not be opened, which leaves no thread to join. */
    bool has_thread;
    uint64_t started_ms;
    /* The target has responded, so it gets the longer of two timeouts. */
    atomic_bool is_listed;
    /* The caller polls this, because joining the thread could block beyond the timeout. */
    atomic_bool is_done;
};

/* Starts to read on a thread. Any thread; does not block. Always call sr_target_reader_finish
 * afterward, which also reports a failure to start. The two are separate so that the caller can
 * read several targets at once. */
void sr_target_reader_start(struct sr_target_reader *reader);
/* Waits for the result, for up to 30 seconds after the start, or until the optional @stopping is
 * set. A target that has not been listed gets only 5 seconds, because one that was lost with its
 * region never responds. Then cancels any unfinished read, and closes the connections. */
void sr_target_reader_finish(struct sr_target_reader *reader, const atomic_bool *stopping);

#endif
