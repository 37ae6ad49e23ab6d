/* SPDX-License-Identifier: Apache-2.0
 *
 * Divides a node's disk, so that the node can still maintain a database that has grown (decision
 * 0363). A restore test, a data key rotation, a defragmentation, a snapshot, and a repair each need
 * a second copy of the state.
 *
 *   │ reserve │ Raft log │ database: the usable size │ one copy: 1.25 times as much │
 *                        └───────────────────────── capacity ───────────────────────┘
 *
 * 1. While the database is within its usable size, one copy of it fits.
 * 2. Neither a copy nor the growth of the Raft log up to its retention changes the usable size.
 * 3. The usable size rejects no write. Only the hard limit does (space.c).
 *
 * All sizes are in bytes. Any thread may call these functions.
 */
#ifndef SR_STORAGE_MVCC_USABLE_SIZE_H
#define SR_STORAGE_MVCC_USABLE_SIZE_H

#include <stdint.h>

/* Returns the disk space for building a copy of a state that has @in_use_bytes. */
uint64_t sr_copy_bytes(uint64_t in_use_bytes);

/* Returns how much of the Raft log to retain, if @configured_bytes are requested, and @disk_bytes
 * are shared with the database. */
uint64_t sr_log_retention_bytes(uint64_t configured_bytes, uint64_t disk_bytes);

/* Returns the usable size of a database whose file has @file_bytes. With 0, it is the usable size
 * after a defragmentation. */
uint64_t sr_usable_bytes(uint64_t capacity_bytes, uint64_t file_bytes);

/* Returns the space that all copies take in @data_dir, including sort files. Blocks. */
uint64_t sr_measure_copies(const char *data_dir);

#endif
