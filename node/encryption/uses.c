/* SPDX-License-Identifier: Apache-2.0
 *
 * Counts the records and log frames that the active data key has encrypted. Re-encrypting the state
 * does not count, or a large state would use up each new key immediately.
 *
 * DIR/key-uses holds the key's ID and the count. A crash loses the last minute, which only delays a
 * rotation: no nonce depends on this count.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/file.h"
#include "node/encryption/internal.h"

#define PATH_BYTES (PATH_MAX + 16)
#define TEXT_BYTES 48

static const char *path_of(const struct sr_rotation *rotation, char out[PATH_BYTES])
{
    (void)snprintf(out, PATH_BYTES, "%s/key-uses", rotation->options.dir->path);
    return out;
}

/* The log syncs once per frame, so its sync count is its frame count. */
static uint64_t since_start(const struct sr_rotation *rotation)
{
    return sr_store_encrypted_count(rotation->options.store) +
           sr_counter_read(&sr_raftlog_metrics(rotation->options.log)->syncs);
}

uint64_t sr_uses_count(const struct sr_rotation *rotation)
{
    uint64_t offset = atomic_load(&rotation->uses_offset); /* first: the sum wraps around */
    return offset + since_start(rotation);
}

void sr_uses_set(struct sr_rotation *rotation, uint64_t uses)
{
    atomic_store(&rotation->uses_offset, uses - since_start(rotation));
}

void sr_uses_load(struct sr_rotation *rotation)
{
    char path[PATH_BYTES];
    char text[TEXT_BYTES];
    char *rest = NULL;
    FILE *file = fopen(path_of(rotation, path), "re");
    if (file == NULL) {
        return;
    }
    if (fgets(text, sizeof(text), file) != NULL &&
        strtoull(text, &rest, 10) == sr_keyring_active_id(rotation->options.dir->keyring)) {
        sr_uses_set(rotation, strtoull(rest, NULL, 10));
    }
    (void)fclose(file);
}

void sr_uses_save(struct sr_rotation *rotation)
{
    char path[PATH_BYTES];
    char text[TEXT_BYTES];
    struct sr_err err;
    uint64_t uses = sr_uses_count(rotation);
    int size = snprintf(text, sizeof(text), "%u %" PRIu64 "\n",
                        sr_keyring_active_id(rotation->options.dir->keyring), uses);
    if (uses != rotation->uses_saved &&
        sr_file_replace(path_of(rotation, path), text, (size_t)size, &err) == SR_OK) {
        rotation->uses_saved = uses;
    }
}
