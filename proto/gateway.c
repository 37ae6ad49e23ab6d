/* SPDX-License-Identifier: Apache-2.0
 *
 * Finds the method for an HTTP path of the JSON gateway. Such a path is a version prefix, followed
 * by the http_path of a method in proto/methods.h.
 */
#include "proto/gateway.h"

#include <string.h>

/* As in etcd, three lease methods have a second path. */
static const struct {
    const char *http_path;
    enum sr_method_id method;
} aliases[] = {
    {"/kv/lease/revoke", SR_METHOD_LEASE_REVOKE},
    {"/kv/lease/timetolive", SR_METHOD_LEASE_TIME_TO_LIVE},
    {"/kv/lease/leases", SR_METHOD_LEASE_LEASES},
};

static const struct sr_method *find_unversioned(const char *http_path)
{
    for (size_t i = 0; i < SR_METHOD_COUNT; i++) {
        if (sr_methods[i].http_path != NULL && strcmp(sr_methods[i].http_path, http_path) == 0) {
            return &sr_methods[i];
        }
    }
    for (size_t i = 0; i < sizeof(aliases) / sizeof(aliases[0]); i++) {
        if (strcmp(aliases[i].http_path, http_path) == 0) {
            return sr_method(aliases[i].method);
        }
    }
    return NULL;
}

const struct sr_method *sr_gateway_find(const char *http_path)
{
    static const char *const versions[] = {"/v3", "/v3beta"};
    for (size_t i = 0; i < sizeof(versions) / sizeof(versions[0]); i++) {
        size_t size = strlen(versions[i]);
        if (strncmp(http_path, versions[i], size) == 0 && http_path[size] == '/') {
            return find_unversioned(http_path + size);
        }
    }
    return NULL;
}
