/* SPDX-License-Identifier: Apache-2.0
 *
 * Checks what a file alone shows about its declarations. A new cluster applies its initial policy
 * with no client to report to, so a mistake in it must stop the node's start instead.
 */
#include "storage/policy/declarations.h"

#include <stdio.h>
#include <string.h>

#include "proto/access_change.h"
#include "proto/limits.h"

const struct sr_declared_user *sr_declared_user(const struct sr_declared_access *access,
                                                const char *name)
{
    for (unsigned i = 0; i < access->users_count; i++) {
        if (strcmp(access->users[i].name, name) == 0) {
            return &access->users[i];
        }
    }
    return NULL;
}

const struct sr_declared_role *sr_declared_role(const struct sr_declared_access *access,
                                                const char *name)
{
    for (unsigned i = 0; i < access->roles_count; i++) {
        if (strcmp(access->roles[i].name, name) == 0) {
            return &access->roles[i];
        }
    }
    return NULL;
}

Strongroom__V1__IndexCreateRequest sr_declared_index_request(const struct sr_declared_index *index,
                                                             struct sr_index_fields *fields)
{
    Strongroom__V1__IndexCreateRequest request = STRONGROOM__V1__INDEX_CREATE_REQUEST__INIT;
    request.name = index->name;
    request.keys = index->keys;
    fields->count = 0;
    for (unsigned i = 0; i < index->fields_count; i++) {
        Strongroom__V1__IndexField *field = sr_index_fields_add(fields);
        field->paths = index->fields[i].paths;
        field->n_paths = index->fields[i].paths_count;
        field->type = index->fields[i].type == SR_FIELD_TIME
                          ? STRONGROOM__V1__INDEX_FIELD__TYPE__TIME
                          : STRONGROOM__V1__INDEX_FIELD__TYPE__PLAIN;
        field->ignore_case = index->fields[i].type == SR_FIELD_IGNORE_CASE;
    }
    request.fields = fields->list;
    request.n_fields = fields->count;
    request.unique = index->unique;
    if (index->unique_within != NULL) {
        request.unique_within = index->unique_within;
    }
    request.allow_empty = index->allow_empty;
    return request;
}

static int check_user(const struct sr_config_source *source,
                      const struct sr_declared_access *access, unsigned index, struct sr_err *err)
{
    const struct sr_declared_user *user = &access->users[index];
    char path[SR_CONFIG_PATH_MAX];
    (void)snprintf(path, sizeof(path), "access.users[%u].name", index);
    if (sr_declared_user(access, user->name) != user) {
        return sr_config_reject(source, err, path, "another user has this name");
    }
    if (strlen(user->name) > sr_user_name_bytes_max(user->name, !user->password)) {
        return sr_config_reject(source, err, path,
                                "longer than %d bytes, and not a SPIFFE ID without a password",
                                SR_USER_NAME_BYTES_MAX);
    }
    for (unsigned i = 0; i < user->roles_count; i++) {
        if (sr_declared_role(access, user->roles[i]) == NULL &&
            !sr_role_is_built_in(user->roles[i])) {
            (void)snprintf(path, sizeof(path), "access.users[%u].roles[%u]", index, i);
            return sr_config_reject(source, err, path,
                                    "neither a built-in role nor one in access.roles");
        }
    }
    return SR_OK;
}

static int check_index(const struct sr_config_source *source, const struct sr_declared_index *index,
                       unsigned number, struct sr_err *err)
{
    struct sr_index_fields fields;
    struct sr_err invalid;
    const Strongroom__V1__IndexCreateRequest request = sr_declared_index_request(index, &fields);
    if (sr_index_definition_check(&request, &invalid) == SR_OK) {
        return SR_OK;
    }
    /* The error begins with the member, which has the same name in the file, and gives the line. */
    char path[SR_CONFIG_PATH_MAX];
    int size = (int)strcspn(invalid.text, ":");
    (void)snprintf(path, sizeof(path), "indexes[%u].%.*s", number, size, invalid.text);
    return sr_config_reject(source, err, path, "%s", invalid.text + size + strlen(": "));
}

int sr_declarations_validate(const struct sr_config_source *source, const struct sr_policy *policy,
                             struct sr_err *err)
{
    const struct sr_declared_access *access = policy->access;
    char path[SR_CONFIG_PATH_MAX];
    for (unsigned i = 0; access != NULL && i < access->users_count; i++) {
        SR_TRY(check_user(source, access, i, err));
    }
    for (unsigned i = 0; access != NULL && i < access->roles_count; i++) {
        if (sr_declared_role(access, access->roles[i].name) != &access->roles[i]) {
            (void)snprintf(path, sizeof(path), "access.roles[%u].name", i);
            return sr_config_reject(source, err, path, "another role has this name");
        }
    }
    for (unsigned i = 0; i < policy->indexes_count; i++) {
        const struct sr_declared_index *index = &policy->indexes[i];
        SR_TRY(check_index(source, index, i, err));
        for (unsigned k = 0; k < i; k++) {
            if (strcmp(policy->indexes[k].name, index->name) == 0) {
                (void)snprintf(path, sizeof(path), "indexes[%u].name", i);
                return sr_config_reject(source, err, path, "another index has this name");
            }
        }
    }
    return SR_OK;
}
