/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads the control rows at one backup target that a standby may lack. Private to later_rows.c.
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

/* There can be two thousand incremental backups after the last full one. */
#define SR_READER_CONNECTIONS 8

/* What the standby has. It is borrowed, and all readers share it. */
struct sr_standby_state {
    const Strongroom__BackupCatalog *catalog;
    const struct sr_backup_secret *secret; /* NULL: it has none */
    Strongroom__Generation generation;     /* of the cluster that has written the end of its log */
    uint64_t committed_index;
    uint64_t applied_index; /* can be higher */
    /* Promoted from that cluster, although this log has none of their entries. */
    uint64_t later_clusters[SR_PROMOTIONS_MAX];
    size_t later_count;
};

struct sr_target_reader {
    /* Set by the caller, whose strings are borrowed. The rest is zero at first. */
    const struct sr_standby_state *standby;
    struct sr_target_config settings;
    const char *name; /* in the catalog; NULL: only a later policy has this target */

    /* Valid after sr_target_reader_finish. */
    struct sr_buf rows;                                       /* a list, which the caller wipes */
    struct sr_fetched_backups fetched[1 + SR_PROMOTIONS_MAX]; /* that have those rows */
    size_t fetched_count;
    enum {
        SR_READER_COMPLETE,
        SR_READER_UNREACHABLE, /* it was not even listed */
        SR_READER_EMPTY,      /* it lacks the backups in the catalog, or has nothing of the store */
        SR_READER_SUPERSEDED, /* it announces a later restore or recovery, which is not read */
        SR_READER_INCOMPLETE  /* some later backups could not be read */
    } result;
    struct sr_err err; /* the cause, if it is unreachable or incomplete */

    /* Private. */
    struct sr_target *connections[SR_READER_CONNECTIONS];
    pthread_t thread;
    bool has_thread;
    uint64_t started_ms;
    atomic_bool is_listed;
    atomic_bool is_done;
};

/* Starts to read on a thread. Any thread; does not block. */
void sr_target_reader_start(struct sr_target_reader *reader);
/* Waits for the result, for up to 30 seconds after the start, or until the optional @stopping is
 * set. */
void sr_target_reader_finish(struct sr_target_reader *reader, const atomic_bool *stopping);

#endif
