/* SPDX-License-Identifier: Apache-2.0
 *
 * Macros for writing a table of keys (schema.h). Their names are short, so only a file that defines
 * such a table includes this.
 */
#ifndef SR_STORAGE_POLICY_TABLE_H
#define SR_STORAGE_POLICY_TABLE_H

#include "storage/policy/schema.h"

#define KIB    UINT64_C(1024)
#define MIB    (1024 * KIB)
#define GIB    (1024 * MIB)
#define TIB    (1024 * GIB)
#define SECOND UINT64_C(1000)
#define MINUTE (60 * SECOND)
#define HOUR   (60 * MINUTE)
#define DAY    (24 * HOUR)

/* The macros describe a member of the struct that OWNER names. Their last arguments are options. */
/* clang-format off */
#define REQUIRED .is_required = true
#define KEY(key, member, kind, ...)                                                                \
    {.name = key, .type = SR_CONFIG_##kind, .offset = offsetof(OWNER, member), __VA_ARGS__}
#define VALUE(key, member, kind, ...)                                                              \
    KEY(key, member, kind, .size = sizeof(((OWNER *)0)->member), __VA_ARGS__)
#define TEXT(key, member, ...) VALUE(key, member, TEXT, .min = 1, .max = 4096, __VA_ARGS__)
#define NUMBER(key, member, low, high, initial, ...)                                               \
    VALUE(key, member, NUMBER, .min = low, .max = high, .fallback = initial, __VA_ARGS__)
#define DURATION(key, member, low, high, initial, ...)                                             \
    VALUE(key, member, DURATION, .min = low, .max = high, .fallback = initial, __VA_ARGS__)
#define BOOLEAN(key, member, ...) VALUE(key, member, CHOICE, __VA_ARGS__)
#define CHOICE(key, member, list, ...) VALUE(key, member, CHOICE, .choices = list, __VA_ARGS__)
#define OPTIONAL(key, member, entry, ...)                                                          \
    KEY(key, member, OPTIONAL, .size = sizeof(void *), .keys = entry, __VA_ARGS__)
#define LIST(key, member, entry, low, high, ...)                                                   \
    KEY(key, member, LIST, .size = sizeof(void *), .count_offset = offsetof(OWNER, member##_count),\
        .keys = entry, .min = low, .max = high, __VA_ARGS__)
/* Entries of lists and optional sections. */
#define OF_STRUCT(tag, table)                                                                      \
    &(const struct sr_config_key){.type = SR_CONFIG_STRUCT, .size = sizeof(struct tag), .keys = (table)}
#define OF_TEXT(low, high, rule)                                                                   \
    &(const struct sr_config_key){.type = SR_CONFIG_TEXT, .size = sizeof(char *), .min = (low),    \
                                  .max = (high), .check = (rule)}
#define OF(rule) OF_TEXT(1, 4096, rule)
/* clang-format on */

#endif
