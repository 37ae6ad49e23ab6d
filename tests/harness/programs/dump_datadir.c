/* SPDX-License-Identifier: Apache-2.0
 *
 * Usage: dump_datadir CONFIG
 *
 * Prints everything that the master key of a stopped node decrypts: its log entries, and its state
 * as a snapshot. Each entry and chunk is preceded by its size as a u32.
 */
#include <stdio.h>
#include <stdlib.h>

#include "node/config/config.h"
#include "node/datadir/recovery_source.h"
#include "storage/snapshot/snapshot.h"

static struct sr_err err;

static void must(int status)
{
    if (status != SR_OK) {
        fprintf(stderr, "dump_datadir: %s\n", err.text);
        exit(1);
    }
}

static void print(struct sr_bytes bytes)
{
    uint8_t size[4];
    sr_put_u32(size, (uint32_t)bytes.size);
    if (bytes.size > 0) {
        fwrite(size, 1, sizeof(size), stdout);
        fwrite(bytes.data, 1, bytes.size, stdout);
    }
}

int main(int argc, char **argv)
{
    struct sr_config *config = NULL;
    struct sr_recovery_source node;
    struct sr_snapshot_reader *reader = NULL;
    struct sr_buf scratch = {0};
    must(sr_config_load(argv[argc - 1], &config, &err));
    must(sr_recovery_source_open_in_place(config->data_dir, sr_config_master_key(config), &node,
                                          &err));
    for (uint64_t i = node.log_state.first_index; i <= node.log_state.last_index; i++) {
        struct sr_raftlog_entry entry;
        must(sr_raftlog_read(node.log, i, &scratch, &entry, &err));
        print(entry.data);
    }
    must(sr_snapshot_reader_open(node.store, &reader, &err));
    for (struct sr_snapshot_chunk chunk = {0}; !chunk.last;) {
        must(sr_snapshot_reader_next(reader, &chunk, &err));
        print(chunk.data);
    }
    sr_snapshot_reader_close(reader);
    sr_recovery_source_close(&node);
    sr_buf_close(&scratch);
    sr_config_free(config);
    return 0;
}
