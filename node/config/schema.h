/* SPDX-License-Identifier: Apache-2.0
 *
 * The table of configuration keys: each key's name, type, range, default, and location in struct
 * sr_config. Loading, freeing, and reloading all walk this table. For node/config only.
 */
#ifndef SR_NODE_CONFIG_SCHEMA_H
#define SR_NODE_CONFIG_SCHEMA_H

#include <stddef.h>

#include "node/config/config.h"

enum sr_config_type {
    SR_CONFIG_TEXT,     /* char *; NULL if absent */
    SR_CONFIG_NUMBER,   /* an unsigned integer of `size` bytes, like the next three */
    SR_CONFIG_DURATION, /* milliseconds */
    SR_CONFIG_TIME,     /* milliseconds since 1970, written as in RFC 3339 */
    SR_CONFIG_CHOICE,   /* an index into `choices`, or a boolean if that is NULL */
    SR_CONFIG_STRUCT,   /* a struct with the keys in `keys` */
    SR_CONFIG_OPTIONAL, /* a pointer to the struct that `keys` describes; NULL if absent */
    SR_CONFIG_LIST,     /* a pointer to an array of what `keys` describes, and an unsigned count */
};

struct sr_config_key {
    const char *name; /* relative to the enclosing struct; may have dots. NULL ends a table */
    enum sr_config_type type;
    bool is_required;
    bool is_reloadable; /* node/reload.c applies a change without a restart */
    size_t offset;
    size_t size;
    size_t count_offset;
    uint64_t min; /* of the value, the bytes of a text, or the entries of a list */
    uint64_t max;
    uint64_t fallback;
    const char *(*check)(const char *text); /* returns the rule that @text violates, or NULL */
    const char *const *choices;             /* ends with NULL */
    const struct sr_config_key *keys;       /* a table for a struct, otherwise one unnamed key */
};

/* Describes struct sr_config. */
extern const struct sr_config_key sr_config_schema;

/* Returns the number of entries that the list or optional section @key has in @owner, or 0 for any
 * other type. */
static inline unsigned sr_config_entry_count(const struct sr_config_key *key, const char *owner)
{
    if (key->type == SR_CONFIG_LIST) {
        return *(const unsigned *)(const void *)(owner + key->count_offset);
    }
    return key->type == SR_CONFIG_OPTIONAL &&
           *(void *const *)(const void *)(owner + key->offset) != NULL;
}

/* If @path was renamed, returns its current name; otherwise NULL. Implemented in renamed.c. */
const char *sr_config_renamed(const char *path);

#endif
