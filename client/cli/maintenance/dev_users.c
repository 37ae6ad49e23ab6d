/* SPDX-License-Identifier: Apache-2.0
 *
 * Creates the users of a development node, with the calls that `strongroom user` and `role` make.
 */
#include "client/cli/maintenance/dev_users.h"

#include <string.h>

#include "base/buf.h"
#include "client/cli/auth/auth.h"
#include "client/cli/core/command.h"
#include "client/cli/util/text.h"
#include "proto/member.h"
#include "proto/message.h"

const char *dev_users_add(struct dev_users *users, const char *text)
{
    struct dev_user user = {0};
    size_t size = strcspn(text, "=");
    memcpy(user.name, text, size < sizeof(user.name) ? size : 0);
    if (text[size] != '=' || !sr_is_name(user.name)) {
        return "not NAME=PREFIX, with a NAME of a-z, 0-9 and '-'";
    }
    /* The node's directory has files with these names. */
    bool is_in_use = text_is_one_of("root|ca|dev", user.name);
    for (size_t i = 0; i < users->count; i++) {
        is_in_use |= strcmp(users->items[i].name, user.name) == 0;
    }
    if (is_in_use || users->count == DEV_USERS_MAX) {
        return is_in_use ? "this name is taken" : "more than 16 users";
    }
    user.prefix = text + size + 1;
    users->items[users->count++] = user;
    return NULL;
}

static int call(struct strongroom *client, const char *method, const ProtobufCMessage *request,
                struct sr_err *err)
{
    SR_AUTO(sr_buf_close) struct sr_buf packed = {0};
    const struct strongroom_result *result = NULL;
    sr_message_append(&packed, request);
    int status = strongroom_call(client, method, text_of(&packed), NULL, &result) == STRONGROOM_OK
                     ? SR_OK
                     : sr_err_set(err, SR_NETWORK, "%s: %s", method, result->message);
    strongroom_result_free(result);
    return status;
}

/* Lets the role @name read and write the keys that start with @prefix. */
static int grant_prefix(struct strongroom *client, char *name, const char *prefix,
                        struct sr_err *err)
{
    Authpb__Permission permission = AUTHPB__PERMISSION__INIT;
    Etcdserverpb__AuthRoleGrantPermissionRequest request =
        ETCDSERVERPB__AUTH_ROLE_GRANT_PERMISSION_REQUEST__INIT;
    SR_AUTO(sr_buf_close) struct sr_buf key = {0};
    SR_AUTO(sr_buf_close) struct sr_buf end = {0};
    sr_buf_append(&key, prefix, *prefix == 0 ? 1 : strlen(prefix)); /* "\0" is the first key */
    auth_prefix_end(strongroom_text(prefix), &end);
    permission.permtype = AUTHPB__PERMISSION__TYPE__READWRITE;
    permission.key = (ProtobufCBinaryData){key.size, key.data};
    permission.range_end = (ProtobufCBinaryData){end.size, end.data};
    request.name = name;
    request.perm = &permission;
    return call(client, AUTH_SERVICE "RoleGrantPermission", &request.base, err);
}

static int create_user(struct strongroom *client, struct dev_user user, struct sr_err *err)
{
    Etcdserverpb__AuthUserAddRequest add = ETCDSERVERPB__AUTH_USER_ADD_REQUEST__INIT;
    Etcdserverpb__AuthRoleAddRequest role = ETCDSERVERPB__AUTH_ROLE_ADD_REQUEST__INIT;
    Etcdserverpb__AuthUserGrantRoleRequest grant = ETCDSERVERPB__AUTH_USER_GRANT_ROLE_REQUEST__INIT;
    Authpb__UserAddOptions options = AUTHPB__USER_ADD_OPTIONS__INIT;
    options.no_password = true;
    add.options = &options;
    add.name = role.name = grant.user = grant.role = user.name;
    if (call(client, AUTH_SERVICE "UserAdd", &add.base, err) ||
        call(client, AUTH_SERVICE "RoleAdd", &role.base, err) ||
        call(client, AUTH_SERVICE "UserGrantRole", &grant.base, err)) {
        return err->status;
    }
    return grant_prefix(client, user.name, user.prefix, err);
}

SR_DEFINE_AUTO_PTR(strongroom_close, struct strongroom *);

int dev_users_create(const struct dev_users *users, const struct dev_node *node, struct sr_err *err)
{
    if (users->count == 0) {
        return SR_OK;
    }
    SR_AUTO_PTR(strongroom_close) struct strongroom *client = dev_node_connect(node);
    if (client == NULL) {
        return sr_err_set(err, SR_NETWORK, "failed to open a client");
    }
    for (size_t i = 0; i < users->count; i++) {
        SR_TRY(dev_node_certify(node, users->items[i].name, err));
        SR_TRY(create_user(client, users->items[i], err));
    }
    return SR_OK;
}
