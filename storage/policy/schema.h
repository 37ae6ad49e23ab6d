/* SPDX-License-Identifier: Apache-2.0
 *
 * Describes a struct of settings by a table: each key's name, type, range, default, and location.
 * The policy (keys.c) and a node's configuration (node/config/schema.c) each have one. Loading,
 * freeing, and comparing all walk it, so that no key can be missed.
 */
#ifndef SR_STORAGE_POLICY_SCHEMA_H
#define SR_STORAGE_POLICY_SCHEMA_H

#include <stdint.h>

#include "storage/policy/fields.h"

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

/* The changes of a policy key that weaken protection. For a list of texts, LOWER is the removal of
 * an entry, and HIGHER an addition. */
enum sr_weaker {
    SR_WEAKER_IF_CHANGED, /* the default, so that a new key is protected */
    SR_WEAKER_IF_LOWER,
    SR_WEAKER_IF_HIGHER,
    SR_WEAKER_UNLESS_REMOVED,
    SR_WEAKER_NEVER,
};

struct sr_config_key {
    const char *name; /* relative to the enclosing struct; may have dots. NULL ends a table */
    enum sr_config_type type;
    enum sr_weaker weaker;
    bool is_zero_unlimited; /* 0, or an empty list, is higher than any other value */
    /* The elements of this list are compared by their paths. As a set, it would hide the move of an
     * element from one enclosing section to another. */
    bool is_positional;
    bool is_required;
    bool is_reloadable; /* node/daemon/reload.c applies a change without a restart */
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

/* Returns the key at @path below @key, or NULL. For the first part of a dotted name, such as "log",
 * it returns the enclosing struct. */
const struct sr_config_key *sr_schema_find(const struct sr_config_key *key, const char *path);
/* Fills the zeroed struct @owner from @source and the defaults. Returns SR_INVALID for an unknown,
 * missing, or invalid field. Even then, the caller must call sr_schema_free. */
int sr_schema_fill(const struct sr_config_key *schema, const struct sr_config_source *source,
                   void *owner, struct sr_err *err);
/* Sets the numbers and choices of the zeroed struct @owner to their defaults. Allocates nothing. */
void sr_schema_set_defaults(const struct sr_config_key *schema, void *owner);
/* Frees what the member of @owner that @key describes points to. */
void sr_schema_free(const struct sr_config_key *key, void *owner);
/* The `check` of the names of members, zones, regions, and targets. */
const char *sr_schema_check_name(const char *text);

#endif
