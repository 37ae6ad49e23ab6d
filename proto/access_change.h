/* SPDX-License-Identifier: Apache-2.0
 *
 * Names the built-in roles, and describes a change of users or roles (AuthChange in users.proto)
 * for its reviewer. All functions are pure.
 */
#ifndef SR_PROTO_ACCESS_CHANGE_H
#define SR_PROTO_ACCESS_CHANGE_H

#include "proto/message.h"
#include "proto/users.pb-c.h"

/* The built-in roles permit methods by their names alone (docs/operations/users.md). */
#define SR_ROOT                   "root" /* also a user; it covers all keys that are not protected */
#define SR_ROLE_AUDIT             "audit"
#define SR_ROLE_COMPACT           "compact"
#define SR_ROLE_EXPORT            "export"
#define SR_ROLE_IMPORT_HISTORY    "import-history" /* from SR_LEVEL_ORIGINS on */
#define SR_ROLE_PRIVACY_OFFICER   "privacy-officer"

#define SR_AUTH_CHANGE_KIND(KIND) STRONGROOM__AUTH_CHANGE__CHANGE_##KIND

bool sr_role_is_built_in(const char *role);
/* The same, but only for the roles of release 0.9.0. Apply must use this at feature level 1. */
bool sr_role_is_built_in_at_level_1(const char *role);

/* Returns a static name such as "erase", or "?" for a kind that this version does not know. */
const char *sr_rule_kind_name(Strongroom__V1__Rule__Kind kind);
/* Whether a rule of @kind demands something of calls, so that removing it widens access. */
bool sr_rule_kind_restricts(Strongroom__V1__Rule__Kind kind);
/* Whether it permits something. Both are false for a kind that this version does not know. */
bool sr_rule_kind_grants(Strongroom__V1__Rule__Kind kind);
/* Whether it permits what a permission of @type does, which is READ or WRITE. */
bool sr_rule_kind_permits(Strongroom__V1__Rule__Kind kind, Authpb__Permission__Type type);
/* Returns the lowest feature level (level.h) that has @rule, which may be NULL. */
unsigned sr_rule_feature_level(const Strongroom__V1__Rule *rule);
static inline bool sr_rule_has_pattern(const Strongroom__V1__Rule *rule)
{
    return rule->pattern[0] != 0;
}
/* The longest name that a user like this may have (proto/limits.h). */
size_t sr_user_name_bytes_max(const char *name, bool no_password);

/* These return the name that @change has, which belongs to it, or NULL if it has none. */
const char *sr_access_change_user(const Strongroom__AuthChange *change);
const char *sr_access_change_role(const Strongroom__AuthChange *change);

/* Appends a phrase such as `grant the role "care" to the user "nurse"` to @out, without a NUL. It
 * is printable ASCII, and no name can pass for another part of it. It omits the hash of a password.
 *
 * The phrase identifies a pending action (sr_action_append_object), and so its control row.
 * Changing it changes that format. */
void sr_access_change_describe(const Strongroom__AuthChange *change, struct sr_buf *out);
/* Appends @name as that phrase does: quoted, and with \xNN for each byte that is not printable
 * ASCII, so that a letter of another script cannot pass for a Latin one. */
void sr_name_append_quoted(struct sr_buf *out, const char *name);
/* The same, but a single word of plain ASCII is not quoted. */
void sr_name_append(struct sr_buf *out, const char *name);

/* Appends etcd's range end for the keys that begin with @prefix. One zero byte means no end. */
void sr_append_prefix_end(struct sr_bytes prefix, struct sr_buf *out);

/* Returns "read", "write", or "readwrite". */
const char *sr_permission_access_name(const Authpb__Permission *permission);

/* A permission or a rule as it is shown. It borrows from that. */
struct sr_shown_grant {
    const char *access;  /* as sr_permission_access_name or sr_rule_kind_name */
    const char *kind;    /* the option that selects the keys, or "key", or "pattern" */
    struct sr_bytes key; /* or the pattern */
    struct sr_bytes end; /* empty unless the kind is "end" */
};
struct sr_shown_grant sr_permission_shown(const Authpb__Permission *permission);
struct sr_shown_grant sr_rule_shown(const Strongroom__V1__Rule *rule);

#endif
