/* SPDX-License-Identifier: Apache-2.0
 *
 * Writes the files of a new cluster, for `strongroom cluster init`, and of a node that joins it.
 */
#ifndef SR_CLI_CLUSTER_INIT_FILES_H
#define SR_CLI_CLUSTER_INIT_FILES_H

#include <limits.h>
#include <stdbool.h>
#include <stddef.h>

#include "base/err.h"
#include "cli/cluster/machine.h"
#include "cli/encryption/issuing.h"
#include "cli/policy/default_policy.h"

#define VOTERS_MAX      5
#define STANDBYS_MAX    3
#define JOIN_TOKEN_FILE "join.token"
#define PAGE_PORT       "2382" /* of admin.loopback_listen */

/* The first clients of a plan. The users of its policy follow them. */
enum { CLIENT_ROOT, CLIENT_OFFICER, CLIENT_FAILOVER, BUILT_IN_CLIENTS };
#define CLIENTS_MAX (BUILT_IN_CLIENTS + POLICY_USERS_MAX)

/* A client that gets a certificate. */
struct plan_client {
    const char *name;
    char public_key[PATH_MAX]; /* the absolute path of its holder's; empty: generate a key */
};

struct plan {
    const char *name, *out;
    const char *namespace; /* of the Helm release; NULL: the nodes are machines */
    struct machine nodes[VOTERS_MAX + STANDBYS_MAX]; /* the voters first */
    size_t count;
    size_t standby_count;
    const char *primary_region, *standby_region; /* both NULL without standbys */
    const char *const *peers; /* NULL, or the NULL-terminated addresses through which to join */
    bool ipv6;
    bool no_hybrid;      /* for the recovery key */
    const char *service; /* a DNS name for all nodes, or NULL */
    const char *backup, *subject_keys_url, *region, *endpoint, *credentials; /* each may be NULL */
    const char *ca_certificate, *ca_key; /* files of an existing CA; both NULL: create one */
    bool writes_requests;                /* instead of certificates; ca_key is then NULL */
    struct name_rules rules;
    struct default_policy policy;
    struct plan_client clients[CLIENTS_MAX];
    size_t client_count;
};

/* Creates the directory `out` of @plan, changes into it, and fills it. Removes it on failure. */
bool init_write(const struct plan *plan, struct sr_err *err);
/* Writes out/NAME.new, without a token, for the only node of @plan, which has peers. The other
 * options are those that init_write has saved in `out`. Does not clean up after a failure. */
bool init_write_joining(const struct plan *plan, struct sr_err *err);

#endif
