/* SPDX-License-Identifier: Apache-2.0
 *
 * Converts between the auth state and etcd's three auth buckets. An import validates the names and
 * sorts the permissions.
 */
#include "storage/etcd/users.h"

#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "proto/limits.h"
#include "proto/message.h"
#include "proto/users.pb-c.h"
#include "storage/state/auth/users.h"
#include "storage/state/auth/users_lists.h"
#include "storage/state/range/range.h"

#define ENABLED  "authEnabled"
#define REVISION "authRevision"

/* The values of ENABLED. etcd reads the last as disabled, so that it does not lock out a root whose
 * password it cannot verify. */
enum { AUTH_DISABLED, AUTH_ENABLED, AUTH_ENABLED_EXCEPT_IN_ETCD };

/* ---- Writing ---- */

static int add_message(struct sr_bolt_writer *writer, const char *name,
                       const ProtobufCMessage *message, struct sr_err *err)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf packed = {0};
    sr_message_append(&packed, message);
    return sr_bolt_writer_add(writer, sr_bytes_of(name), sr_buf_bytes(&packed), err);
}

static ProtobufCBinaryData data_of(char *text)
{
    return (ProtobufCBinaryData){strlen(text), (uint8_t *)text};
}

static bool is_bcrypt(const char *hash)
{
    return strncmp(hash, "$2", 2) == 0;
}

static int write_auth_bucket(struct sr_bolt_writer *writer, const Strongroom__AuthState *state,
                             struct sr_err *err)
{
    bool root_can_log_in = false;
    for (size_t i = 0; i < state->n_users; i++) {
        const Strongroom__User *user = state->users[i];
        root_can_log_in |= strcmp(user->name, "root") == 0 && is_bcrypt(user->hash);
    }
    uint8_t enabled = !state->enabled   ? AUTH_DISABLED
                      : root_can_log_in ? AUTH_ENABLED
                                        : AUTH_ENABLED_EXCEPT_IN_ETCD;
    uint8_t revision[8];
    /* A cluster that never had users has no auth state, and etcd's auth revision starts at 1. */
    sr_put_u64(revision, state->revision > 0 ? state->revision : 1);
    SR_TRY(sr_bolt_writer_add(writer, sr_bytes_of(ENABLED), (struct sr_bytes){&enabled, 1}, err));
    return sr_bolt_writer_add(writer, sr_bytes_of(REVISION),
                              (struct sr_bytes){revision, sizeof(revision)}, err);
}

static int write_role(struct sr_bolt_writer *writer, const Strongroom__Role *role,
                      struct sr_err *err)
{
    Authpb__Role etcd = AUTHPB__ROLE__INIT;
    etcd.name = data_of(role->name);
    etcd.n_keypermission = role->n_permissions;
    etcd.keypermission = role->permissions;
    return add_message(writer, role->name, &etcd.base, err);
}

static int write_user(struct sr_bolt_writer *writer, const Strongroom__User *user,
                      struct sr_err *err)
{
    Authpb__User etcd = AUTHPB__USER__INIT;
    Authpb__UserAddOptions options = AUTHPB__USER_ADD_OPTIONS__INIT;
    options.no_password = user->no_password;
    etcd.name = data_of(user->name);
    etcd.n_roles = user->n_roles;
    etcd.roles = user->roles;
    etcd.options = &options;
    etcd.password = data_of(user->hash);
    return add_message(writer, user->name, &etcd.base, err);
}

static int write_auth_state(struct sr_bolt_writer *writer, const Strongroom__AuthState *state,
                            struct sr_err *err)
{
    if (state->epoch > 0) {
        SR_TRY(write_auth_bucket(writer, state, err));
    }
    SR_TRY(sr_bolt_writer_end_bucket(writer, "auth", err));
    for (size_t i = 0; i < state->n_roles; i++) {
        SR_TRY(write_role(writer, state->roles[i], err));
    }
    SR_TRY(sr_bolt_writer_end_bucket(writer, "authRoles", err));
    for (size_t i = 0; i < state->n_users; i++) {
        SR_TRY(write_user(writer, state->users[i], err));
    }
    return sr_bolt_writer_end_bucket(writer, "authUsers", err);
}

int etcd_users_write(struct sr_bolt_writer *writer, struct sr_bytes state, struct sr_err *err)
{
    SR_AUTO(sr_arena_close) struct sr_arena arena;
    sr_arena_init(&arena, SR_APPLY_UNPACK_BYTES_MAX);
    const Strongroom__AuthState *unpacked = (const Strongroom__AuthState *)sr_message_unpack_known(
        &strongroom__auth_state__descriptor, &arena, state.data, state.size, err);
    return unpacked == NULL ? sr_err_prefix(err, "users") : write_auth_state(writer, unpacked, err);
}

/* ---- Reading ---- */

struct parser {
    struct sr_arena arena;
    Strongroom__AuthState state;
    struct sr_buf users; /* pointers, in the order of names */
    struct sr_buf roles;
    bool has_root;
};

static int read_auth_bucket(void *arg, struct sr_bytes key, struct sr_bytes value,
                            struct sr_err *err)
{
    Strongroom__AuthState *state = &((struct parser *)arg)->state;
    if (sr_bytes_equal(key, sr_bytes_of(ENABLED)) && value.size == 1) {
        state->enabled = value.data[0] != AUTH_DISABLED;
    } else if (sr_bytes_equal(key, sr_bytes_of(REVISION)) && value.size == 8) {
        state->revision = sr_get_u64(value.data);
    } else {
        return sr_err_set(err, SR_CORRUPT, "an unknown value in the bucket auth");
    }
    return SR_OK;
}

static void *allocate(struct parser *parser, size_t size)
{
    void *memory = sr_arena_alloc(&parser->arena, size);
    if (memory != NULL) {
        memset(memory, 0, size);
    }
    return memory;
}

/* Copies @bytes to a string. Returns NULL if they contain a NUL or memory is exhausted. */
static char *text_of(struct parser *parser, struct sr_bytes bytes)
{
    char *text = allocate(parser, bytes.size + 1);
    if (text == NULL || bytes.size == 0) {
        return text;
    }
    memcpy(text, bytes.data, bytes.size);
    return strlen(text) == bytes.size ? text : NULL;
}

static int bad_entry(const char *what, struct sr_err *err)
{
    return sr_err_set(err, SR_CORRUPT, "invalid %s", what);
}

static int check_name(struct sr_bytes name, size_t size_max, const char *what, struct sr_err *err)
{
    return name.size <= size_max
               ? SR_OK
               : sr_err_set(err, SR_LIMIT, "a %s has a name of %zu bytes; the limit is %zu", what,
                            name.size, size_max);
}

static int compare_permissions(const void *one, const void *other)
{
    const Authpb__Permission *a = *(Authpb__Permission *const *)one;
    const Authpb__Permission *b = *(Authpb__Permission *const *)other;
    int order = sr_bytes_compare(sr_bytes_from(a->key), sr_bytes_from(b->key));
    return order != 0 ? order
                      : sr_bytes_compare(sr_bytes_from(a->range_end), sr_bytes_from(b->range_end));
}

/* Whether the name of a role alone grants a privilege here, which it does not in etcd. */
static bool is_privileged(const char *role)
{
    return sr_role_is_built_in(role) && strcmp(role, SR_ROOT) != 0;
}

static int read_role(void *arg, struct sr_bytes key, struct sr_bytes value, struct sr_err *err)
{
    struct parser *parser = arg;
    Authpb__Role *etcd = (Authpb__Role *)sr_message_unpack(
        &authpb__role__descriptor, &parser->arena, value.data, value.size, err);
    Strongroom__Role *role = allocate(parser, sizeof(*role));
    char *name = text_of(parser, key);
    if (etcd == NULL || role == NULL || name == NULL) {
        return bad_entry("role", err);
    }
    /* A role without permissions has no use in etcd, so it was made for that privilege. */
    if (etcd->n_keypermission > 0 && is_privileged(name)) {
        return sr_err_set(err, SR_INVALID,
                          "the role %s would gain a privilege from its name: move its permissions "
                          "to a role with another name, and save a new snapshot",
                          name);
    }
    strongroom__role__init(role);
    role->name = name;
    role->n_permissions = etcd->n_keypermission;
    role->permissions = etcd->keypermission;
    if (role->n_permissions > 0) {
        qsort(role->permissions, role->n_permissions, sizeof(*role->permissions),
              compare_permissions);
    }
    sr_buf_append(&parser->roles, &role, sizeof(role));
    return check_name(key, SR_USER_NAME_BYTES_MAX, "role", err);
}

static int read_user(void *arg, struct sr_bytes key, struct sr_bytes value, struct sr_err *err)
{
    struct parser *parser = arg;
    Authpb__User *etcd = (Authpb__User *)sr_message_unpack(
        &authpb__user__descriptor, &parser->arena, value.data, value.size, err);
    Strongroom__User *user = allocate(parser, sizeof(*user));
    char *name = text_of(parser, key);
    char *hash = etcd == NULL ? NULL : text_of(parser, sr_bytes_from(etcd->password));
    if (user == NULL || name == NULL || hash == NULL) {
        return bad_entry("user", err);
    }
    strongroom__user__init(user);
    user->name = name;
    user->hash = hash;
    parser->has_root |= strcmp(name, "root") == 0;
    user->n_roles = etcd->n_roles;
    user->roles = etcd->roles;
    user->password_revision = parser->state.revision;
    user->no_password = etcd->options != NULL && etcd->options->no_password;
    sr_buf_append(&parser->users, &user, sizeof(user));
    return check_name(key, sr_user_name_bytes_max(name, user->no_password), "user", err);
}

static int pack_auth_state(struct parser *parser, struct sr_buf *out, struct sr_err *err)
{
    Strongroom__AuthState *state = &parser->state;
    state->epoch = 1;
    state->enabled = state->enabled && parser->has_root; /* etcd may have deleted it since */
    state->n_users = parser->users.size / sizeof(*state->users);
    state->users = (Strongroom__User **)(void *)parser->users.data;
    state->n_roles = parser->roles.size / sizeof(*state->roles);
    state->roles = (Strongroom__Role **)(void *)parser->roles.data;
    if (state->revision == 0) {
        return SR_OK;
    }
    size_t size = strongroom__auth_state__get_packed_size(state);
    if (size > SR_USERS_BYTES_MAX) {
        return sr_err_set(err, SR_LIMIT, "users and roles take %zu bytes; the limit is %zu", size,
                          (size_t)SR_USERS_BYTES_MAX);
    }
    sr_message_append(out, &state->base);
    return SR_OK;
}

static void parser_close(struct parser *parser)
{
    sr_arena_close(&parser->arena);
    sr_buf_close(&parser->users);
    sr_buf_close(&parser->roles);
}

int etcd_users_read(struct sr_bolt_reader *reader, struct sr_buf *out, struct sr_err *err)
{
    SR_AUTO(parser_close) struct parser parser = {.state = STRONGROOM__AUTH_STATE__INIT};
    sr_arena_init(&parser.arena, SR_APPLY_UNPACK_BYTES_MAX);
    SR_TRY(sr_bolt_reader_each(reader, "auth", read_auth_bucket, &parser, err));
    SR_TRY(sr_bolt_reader_each(reader, "authRoles", read_role, &parser, err));
    SR_TRY(sr_bolt_reader_each(reader, "authUsers", read_user, &parser, err));
    return pack_auth_state(&parser, out, err);
}
