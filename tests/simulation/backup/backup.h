/* SPDX-License-Identifier: Apache-2.0
 *
 * Simulates the backup target of a failover run, and checks what the clusters store there.
 *
 *   target.c    the target, with delays and outages. At most one cluster writes to it
 *   erasures.c  writes and erases subjects. An erased key never returns to the target
 *   restores.c  a restore to a time has the records that a read at that time had
 *   backup.c    configuration, scheduling, and the end of a run
 */
#ifndef SR_TESTS_SIMULATION_BACKUP_H
#define SR_TESTS_SIMULATION_BACKUP_H

#include "node/config/backup.h"
#include "proto/cluster.pb-c.h"
#include "storage/encryption/archive_key.h"

#define ERASURES_PREFIX       "~/" /* outside the ranges of the other clients */
#define ERASURES_SUBJECTS_MAX 64
#define ERASURES_VALUE_BYTES  24
#define RESTORES_READS_MAX    256

struct world;
struct member;

/* The result of a read of all records at a time. */
struct timed_read {
    uint64_t cluster_id;
    uint64_t time_ms;
    int64_t revision;
    uint64_t hash;
};

struct backup_counts {
    uint64_t uploads;
    uint64_t takeovers;
    uint64_t late_writes; /* that were in flight during a takeover */
    uint64_t late_keys;   /* of these, uploads of keys that arrived after the last erasure */
    uint64_t erasures;    /* confirmed for the target */
    uint64_t restores;
};

struct backup {
    struct sr_config_backup config;
    struct sr_config_target target;
    struct sr_recovery_private *key;
    char *key_text;
    uint64_t at_ns;

    struct memory_bucket *bucket;
    uint64_t delay_max_ns; /* of a request */
    uint64_t outage_until_ns;
    unsigned key_uploads;             /* in flight */
    Strongroom__Generation announced; /* the highest so far; zero: none */
    uint64_t announced_ns;
    struct sr_buf delayed; /* an upload of subject keys that the disaster has interrupted */
    char delayed_name[SR_TARGET_NAME_MAX];
    uint64_t
        late_until_ns; /* by then, keys that arrived after a takeover must be gone; 0: they are */

    struct sr_buf page_keys; /* the struct sr_key_page of all heads so far */
    struct rpc *call;
    unsigned subjects;  /* written so far */
    uint64_t destroyed; /* bit set of the subjects whose erasure is confirmed for the target */

    struct timed_read reads[RESTORES_READS_MAX];
    size_t read_count;
    struct backup_counts counts;
};

/* backup.c */
void backup_init(struct world *world);
void backup_step(struct world *world);
/* Waits until the target has all revisions and erasures of the idle cluster, and checks it. */
void backup_settle(struct world *world);
void backup_close(struct world *world);

/* target.c */
void target_init(struct world *world);
/* Opens the target for a check, without delays or faults. */
struct sr_target *target_open(struct world *world);
/* Stores the delayed upload, if it is a superseded cluster's. */
void target_deliver_delayed(struct world *world);
void target_close(struct world *world);

/* erasures.c */
/* Writes or erases a subject, and checks the erasures that @leader reports as done. */
void erasures_step(struct member *leader);
/* Returns the value that is written for the subject @number. It points into @text. */
ProtobufCBinaryData erasures_value(unsigned number, char text[ERASURES_VALUE_BYTES]);
/* Checks that the object @name has no destroyed key. */
void erasures_check_object(struct world *world, const char *name, struct sr_bytes content);
/* target.c: does so for all objects. After a late upload, it first allows two claim timeouts
 * without faults. */
void target_check_keys(struct world *world);

/* restores.c */
/* Records a read at a recent time on @member. */
void restores_read(struct member *member);
/* Restores to the times of some reads, and then the latest backup, which must equal the state of
 * @leader. */
void restores_check(struct member *leader);

#endif
