/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads the names in an AuthChange, and turns it into a phrase.
 *
 * A second administrator confirms a change by that phrase, and a thief may have chosen the names in
 * it. So each name is quoted, and every byte that could close the quotes or move a cursor is
 * escaped.
 */
#include "proto/access_change.h"

#include <stdio.h>
#include <string.h>

#include "base/cleanup.h"
#include "proto/level.h"
#include "proto/limits.h"

#define RULE(KIND) STRONGROOM__V1__RULE__KIND__##KIND

bool sr_role_is_built_in(const char *role)
{
    return sr_role_is_built_in_at_level_1(role) || strcmp(role, SR_ROLE_IMPORT_HISTORY) == 0;
}

bool sr_role_is_built_in_at_level_1(const char *role)
{
    static const char *const names[] = {SR_ROOT, SR_ROLE_AUDIT, SR_ROLE_COMPACT, SR_ROLE_EXPORT,
                                        SR_ROLE_PRIVACY_OFFICER};
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        if (strcmp(role, names[i]) == 0) {
            return true;
        }
    }
    return false;
}

size_t sr_user_name_bytes_max(const char *name, bool no_password)
{
    return no_password && strncmp(name, SR_SPIFFE_PREFIX, strlen(SR_SPIFFE_PREFIX)) == 0
               ? SR_ACTOR_BYTES_MAX
               : SR_USER_NAME_BYTES_MAX;
}

const char *sr_access_change_user(const Strongroom__AuthChange *change)
{
    switch (change->change_case) {
    case SR_AUTH_CHANGE_KIND(USER_ADD):
        return change->user_add->name;
    case SR_AUTH_CHANGE_KIND(USER_DELETE):
        return change->user_delete->name;
    case SR_AUTH_CHANGE_KIND(USER_PASSWORD):
        return change->user_password->name;
    case SR_AUTH_CHANGE_KIND(USER_GRANT):
        return change->user_grant->user;
    case SR_AUTH_CHANGE_KIND(USER_REVOKE):
        return change->user_revoke->name;
    default:
        return NULL;
    }
}

const char *sr_access_change_role(const Strongroom__AuthChange *change)
{
    switch (change->change_case) {
    case SR_AUTH_CHANGE_KIND(USER_GRANT):
        return change->user_grant->role;
    case SR_AUTH_CHANGE_KIND(USER_REVOKE):
        return change->user_revoke->role;
    case SR_AUTH_CHANGE_KIND(ROLE_ADD):
        return change->role_add->name;
    case SR_AUTH_CHANGE_KIND(ROLE_DELETE):
        return change->role_delete->role;
    case SR_AUTH_CHANGE_KIND(ROLE_GRANT):
        return change->role_grant->name;
    case SR_AUTH_CHANGE_KIND(ROLE_REVOKE):
        return change->role_revoke->role;
    case SR_AUTH_CHANGE_KIND(ROLE_RULE):
        return change->role_rule->role;
    default:
        return NULL;
    }
}

void sr_append_prefix_end(struct sr_bytes prefix, struct sr_buf *out)
{
    while (prefix.size > 0 && prefix.data[prefix.size - 1] == 0xff) {
        prefix.size--;
    }
    if (prefix.size == 0) {
        sr_buf_append_u8(out, 0);
        return;
    }
    sr_buf_append(out, prefix.data, prefix.size);
    out->data[out->size - 1]++;
}

const char *sr_permission_access_name(const Authpb__Permission *permission)
{
    static const char *const names[] = {"read", "write", "readwrite"};
    return (size_t)permission->permtype < sizeof(names) / sizeof(names[0])
               ? names[permission->permtype]
               : "?";
}

static const char *range_kind(const Authpb__Permission *permission)
{
    ProtobufCBinaryData end = permission->range_end;
    struct sr_buf after = {0};
    sr_append_prefix_end(sr_bytes_from(permission->key), &after);
    bool is_prefix = sr_bytes_equal(sr_buf_bytes(&after), sr_bytes_from(end));
    sr_buf_close(&after);
    if (is_prefix || end.len == 0) {
        return is_prefix ? "prefix" : "key";
    }
    return end.len == 1 && end.data[0] == 0 ? "from-key" : "end";
}

struct sr_shown_grant sr_permission_shown(const Authpb__Permission *permission)
{
    struct sr_shown_grant shown = {.access = sr_permission_access_name(permission),
                                   .kind = range_kind(permission),
                                   .key = sr_bytes_from(permission->key)};
    if (strcmp(shown.kind, "end") == 0) {
        shown.end = sr_bytes_from(permission->range_end);
    }
    return shown;
}

struct sr_shown_grant sr_rule_shown(const Strongroom__V1__Rule *rule)
{
    struct sr_shown_grant shown =
        sr_rule_has_pattern(rule)
            ? (struct sr_shown_grant){.kind = "pattern", .key = sr_bytes_of(rule->pattern)}
            : sr_permission_shown(
                  &(Authpb__Permission){.key = rule->key, .range_end = rule->range_end});
    shown.access = sr_rule_kind_name(rule->kind);
    return shown;
}

/* ---- Phrases ---- */

static void append_quoted(struct sr_buf *out, const char *label, struct sr_bytes name)
{
    sr_buf_append_text(out, label);
    sr_buf_append_u8(out, '"');
    for (size_t i = 0; i < name.size; i++) {
        uint8_t byte = name.data[i];
        char escaped[sizeof("\\xff")];
        if (byte >= ' ' && byte <= '~' && byte != '"' && byte != '\\') {
            sr_buf_append_u8(out, byte);
        } else {
            (void)snprintf(escaped, sizeof(escaped), "\\x%02x", byte);
            sr_buf_append_text(out, escaped);
        }
    }
    sr_buf_append_u8(out, '"');
}

void sr_name_append_quoted(struct sr_buf *out, const char *name)
{
    append_quoted(out, "", sr_bytes_of(name));
}

void sr_name_append(struct sr_buf *out, const char *name)
{
    for (const uint8_t *at = (const uint8_t *)name; *at != 0; at++) {
        if (*at <= ' ' || *at > '~' || *at == '"' || *at == '\\' || *at == ',') {
            sr_name_append_quoted(out, name);
            return;
        }
    }
    sr_buf_append_text(out, name);
}

static void append_range(struct sr_buf *out, ProtobufCBinaryData key, ProtobufCBinaryData range_end)
{
    SR_AUTO(sr_buf_close) struct sr_buf prefix_end = {0};
    sr_append_prefix_end(sr_bytes_from(key), &prefix_end);
    bool is_open = range_end.len == 1 && range_end.data[0] == 0;
    if (range_end.len == 0) {
        append_quoted(out, " on the key ", sr_bytes_from(key));
    } else if (is_open && key.len == 1 && key.data[0] == 0) {
        sr_buf_append_text(out, " on all keys");
    } else if (sr_bytes_equal(sr_buf_bytes(&prefix_end), sr_bytes_from(range_end))) {
        append_quoted(out, " on the prefix ", sr_bytes_from(key));
    } else {
        append_quoted(out, " on all keys from ", sr_bytes_from(key));
        if (!is_open) {
            append_quoted(out, " up to ", sr_bytes_from(range_end));
        }
    }
}

static void describe_permission(const Etcdserverpb__AuthRoleGrantPermissionRequest *request,
                                struct sr_buf *out)
{
    const Authpb__Permission *permission = request->perm;
    if (permission != NULL) {
        sr_buf_append_text(
            out, permission->permtype == AUTHPB__PERMISSION__TYPE__READ    ? "grant read"
                 : permission->permtype == AUTHPB__PERMISSION__TYPE__WRITE ? "grant write"
                                                                           : "grant readwrite");
        append_range(out, permission->key, permission->range_end);
    }
}

const char *sr_rule_kind_name(Strongroom__V1__Rule__Kind kind)
{
    switch (kind) {
    case RULE(ERASE):
        return "erase";
    case RULE(REQUIRE_ATTRIBUTION):
        return "require-attribution";
    case RULE(REQUIRE_VERIFIED_END_USER):
        return "require-verified-end-user";
    case RULE(REQUIRE_PERMITTED_END_USER):
        return "require-permitted-end-user";
    case RULE(READ):
        return "read";
    case RULE(WRITE):
        return "write";
    case RULE(READWRITE):
        return "readwrite";
    default:
        return "?";
    }
}

bool sr_rule_kind_restricts(Strongroom__V1__Rule__Kind kind)
{
    return kind == RULE(REQUIRE_ATTRIBUTION) || kind == RULE(REQUIRE_VERIFIED_END_USER) ||
           kind == RULE(REQUIRE_PERMITTED_END_USER);
}

bool sr_rule_kind_grants(Strongroom__V1__Rule__Kind kind)
{
    return kind == RULE(ERASE) || kind == RULE(READ) || kind == RULE(WRITE) ||
           kind == RULE(READWRITE);
}

bool sr_rule_kind_permits(Strongroom__V1__Rule__Kind kind, Authpb__Permission__Type type)
{
    return kind == RULE(READWRITE) ||
           kind == (type == AUTHPB__PERMISSION__TYPE__READ ? RULE(READ) : RULE(WRITE));
}

unsigned sr_rule_feature_level(const Strongroom__V1__Rule *rule)
{
    if (rule == NULL) {
        return 1;
    }
    if (sr_rule_has_pattern(rule) ||
        (rule->kind >= RULE(REQUIRE_PERMITTED_END_USER) && rule->kind <= RULE(READWRITE))) {
        return SR_LEVEL_PATTERNS;
    }
    return rule->kind == RULE(REQUIRE_VERIFIED_END_USER) ? SR_LEVEL_IDENTITY_TOKENS : 1;
}

static void describe_rule(const Strongroom__V1__RoleChangeRuleRequest *request,
                          struct sr_bytes role, struct sr_buf *out)
{
    const Strongroom__V1__Rule *rule = request->rule;
    if (rule != NULL) {
        sr_buf_append_text(out, request->revoke ? "remove " : "add ");
        sr_buf_append_text(out, sr_rule_kind_name(rule->kind));
        if (sr_rule_has_pattern(rule)) {
            append_quoted(out, " on the pattern ", sr_bytes_of(rule->pattern));
        } else {
            append_range(out, rule->key, rule->range_end);
        }
    }
    append_quoted(out, request->revoke ? " from the role " : " to the role ", role);
}

void sr_access_change_describe(const Strongroom__AuthChange *change, struct sr_buf *out)
{
    const char *user_name = sr_access_change_user(change);
    const char *role_name = sr_access_change_role(change);
    struct sr_bytes user = sr_bytes_of(user_name != NULL ? user_name : "");
    struct sr_bytes role = sr_bytes_of(role_name != NULL ? role_name : "");
    switch (change->change_case) {
    case SR_AUTH_CHANGE_KIND(DISABLE):
        sr_buf_append_text(out, "disable authentication");
        break;
    case SR_AUTH_CHANGE_KIND(USER_ADD):
        append_quoted(out, "add the user ", user);
        sr_buf_append_text(out, change->user_add->hashedpassword[0] != 0 ? " with a password" : "");
        break;
    case SR_AUTH_CHANGE_KIND(USER_DELETE):
        append_quoted(out, "delete the user ", user);
        break;
    case SR_AUTH_CHANGE_KIND(USER_PASSWORD):
        sr_buf_append_text(out, change->user_password->hashedpassword[0] != 0 ? "set" : "clear");
        append_quoted(out, " the password of the user ", user);
        break;
    case SR_AUTH_CHANGE_KIND(USER_GRANT):
        append_quoted(out, "grant the role ", role);
        append_quoted(out, " to the user ", user);
        break;
    case SR_AUTH_CHANGE_KIND(USER_REVOKE):
        append_quoted(out, "revoke the role ", role);
        append_quoted(out, " from the user ", user);
        break;
    case SR_AUTH_CHANGE_KIND(ROLE_ADD):
        append_quoted(out, "add the role ", role);
        break;
    case SR_AUTH_CHANGE_KIND(ROLE_DELETE):
        append_quoted(out, "delete the role ", role);
        break;
    case SR_AUTH_CHANGE_KIND(ROLE_GRANT):
        describe_permission(change->role_grant, out);
        append_quoted(out, " to the role ", role);
        break;
    case SR_AUTH_CHANGE_KIND(ROLE_REVOKE):
        sr_buf_append_text(out, "revoke the permission");
        append_range(out, change->role_revoke->key, change->role_revoke->range_end);
        append_quoted(out, " from the role ", role);
        break;
    case SR_AUTH_CHANGE_KIND(ROLE_RULE):
        describe_rule(change->role_rule, role, out);
        break;
    default:
        sr_buf_append_text(out, "make a change that this version cannot describe");
        break;
    }
}
