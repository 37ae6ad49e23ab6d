/* SPDX-License-Identifier: Apache-2.0
 *
 * The list of keys that a node reports. proto/encryption.proto documents the fields.
 */
#ifndef SR_NODE_ENCRYPTION_KEY_LIST_H
#define SR_NODE_ENCRYPTION_KEY_LIST_H

#include "proto/limits.h"
#include "storage/encryption/archive_key.h"

enum sr_key_kind {
    SR_MASTER_KEY,
    SR_DATA_KEY,
    SR_BACKUP_SECRET_KEY,
    SR_RECOVERY_KEY,
    SR_KEY_KINDS
};

static inline const char *sr_key_kind_name(enum sr_key_kind kind)
{
    static const char *const names[SR_KEY_KINDS] = {"master", "data", "backup", "recovery"};
    return names[kind];
}

/* Its strings are valid as long as the node and the list. */
struct sr_key_info {
    enum sr_key_kind kind;
    uint32_t id;
    char fingerprint[SR_FINGERPRINT_CHARS + 1];
    const char *source;
    const char *algorithm; /* of a recovery key; otherwise NULL */
    const char *state;     /* NULL: active */
    uint64_t created_ms;
    uint64_t uses;
    uint64_t due_ms;
    unsigned percent;
    bool has_erased_values;
    const char *blocker; /* NULL or empty: none */
};

#define SR_KEYS_LISTED_MAX                                                                         \
    (2 + SR_DATA_KEYS_MAX + SR_BACKUP_RETIRED_KEYS_MAX + SR_RECOVERY_KEYS_MAX)

struct sr_key_list {
    const char *node;
    struct sr_key_info keys[SR_KEYS_LISTED_MAX]; /* by kind, and the newest first */
    size_t count;
    struct sr_err blockers[SR_KEY_KINDS];
};

#endif
