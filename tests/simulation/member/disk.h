/* SPDX-License-Identifier: Apache-2.0
 *
 * Simulates the disk under one member's log, using real files in memory. A power failure can undo
 * any unsynced 512-byte sector, and any name change whose directory was not synced. A process crash
 * loses nothing.
 */
#ifndef SR_TESTS_SIMULATION_DISK_H
#define SR_TESTS_SIMULATION_DISK_H

#include <sys/types.h>

#include "storage/raftlog/raftlog.h"

struct world;

/* The previous contents of an unsynced write. Listed newest first. */
struct disk_undo {
    struct disk_undo *older;
    uint64_t offset;
    size_t size;
    uint8_t data[];
};

struct disk_file {
    struct disk_file *next; /* in the order in which they were first written to */
    ino_t inode;
    char name[32];
    bool name_durable;
    bool synced_once;
    struct disk_undo *undo;
};

/* An unsynced rename or delete. Listed newest first. */
struct disk_rename {
    struct disk_rename *older;
    char from[32];
    char to[32];    /* empty: deleted */
    char saved[32]; /* trash name of the file that was replaced; empty: none */
};

struct disk {
    struct world *world;
    char dir[80];   /* of the log */
    char trash[80]; /* holds deleted files until the deletion is durable */
    struct disk_file *files;
    struct disk_rename *renames;
    unsigned trash_count;
    bool full;          /* nothing new can be allocated */
    bool fails;         /* the next sync fails */
    bool dead;          /* the power is off */
    unsigned cut_after; /* operations until the power fails; 0: not scheduled */
    bool cut_came;      /* the power failed by cut_after, or an error must be treated that way */
    struct sr_raftlog_disk io; /* for sr_raftlog_open */
};

void disk_init(struct disk *disk, struct world *world, const char *dir);
/* Undoes a random part of the unsynced changes, as a power failure would. */
void disk_cut(struct disk *disk);
/* Restores the power. */
void disk_revive(struct disk *disk);
/* Records that the directory's files were replaced, and that all of them are durable. */
void disk_replaced(struct disk *disk);
void disk_close(struct disk *disk); /* deletes what is left */

#endif
