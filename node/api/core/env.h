/* SPDX-License-Identifier: Apache-2.0
 *
 * The node resources that the API uses. Types that belong to features are only declared here.
 */
#ifndef SR_NODE_API_CORE_ENV_H
#define SR_NODE_API_CORE_ENV_H

#include "node/consensus/consensus.h"
#include "node/consensus/core/progress.h"
#include "proto/audit.pb-c.h"
#include "proto/users.pb-c.h"
#include "storage/mvcc/store.h"

struct sr_backup_scheduler_view;
struct sr_config;
struct sr_config_changes;
struct sr_rpc_page;

/* What the services of all loops share. It must outlive them. */
struct sr_api_env {
    uint64_t cluster_id;
    uint64_t member_id;
    const struct sr_config *config;
    const struct sr_initial_member *members; /* sorted by id */
    size_t member_count;
    struct sr_store *store;
    struct sr_consensus *consensus;
    unsigned request_timeout_ms;
    size_t request_bytes_max; /* 0: SR_REQUEST_BYTES_MAX */
    /* Common names of the clients that may change the cluster. Without any name, all may. */
    char *const *administrators;
    size_t administrator_count;
    struct sr_passwords *passwords; /* threads for them */
    /* Of this node's configuration. The leader makes them those of the cluster. */
    Strongroom__LoginPolicy login_rules;
    Strongroom__V1__AuditPolicy audit; /* what this node's configuration asks for */
    int zone_failure_tolerance; /* no change may leave a cluster that cannot lose this many zones */
    /* How far the members are, as the leader told @ret_age_ms ago. Returns how many members there
     * are; 0: nothing is known. Any thread. NULL: nothing is ever known, and no rule is applied. */
    size_t (*progress)(void *arg, struct sr_member_progress out[SR_MEMBERS_MAX],
                       uint64_t *ret_age_ms);
    /* The feature level that the cluster acts at; 0: not all members have been seen. Any thread.
     * NULL: that of this program. */
    unsigned (*feature_level)(void *arg);
    /* What this node knows of backups, and how to begin one at once. Any thread. NULL: this node
     * makes no backups. */
    void (*backup_status)(void *arg, struct sr_backup_scheduler_view *ret);
    void (*start_backup)(void *arg);
    /* As sr_rotation_list and sr_rotation_rotate. */
    struct sr_key_list *(*list_keys)(void *arg);
    int (*rotate_key)(void *arg, int kind, const char *actor, struct sr_err *err);
    struct sr_defragment_queue *defragment;
    /* As sr_peers_version. NULL: none is known. */
    void (*version)(void *arg, uint64_t member, char *ret);
    struct sr_watch_metrics *watch_metrics;
    unsigned watch_progress_interval_ms;        /* how often quiet watchers hear how far they are */
    const struct sr_certificates *certificates; /* to warn before they end; NULL: no warnings */
    struct sr_probes *probes; /* asks members at their new addresses; NULL: does not ask */
    /* Make a page for a client, as sr_rpc_handler.on_page. Any thread. NULL: there are none. */
    bool (*page)(void *arg, struct sr_rpc_page *page);
    /* Ask this node to stop gracefully. Any thread. */
    void (*request_stop)(void *arg);
    /* Read the configuration again. It blocks. Any thread but a loop. */
    int (*reload)(void *arg, struct sr_config_changes *changes, struct sr_err *err);
    /* Begin to seal this node. It sets *sealing and returns at once. Any thread. */
    void (*seal)(void *arg, const char *actor, const char *reason);
    const atomic_bool *sealing; /* NULL: never */
    /* A context never changes but for this: a reload appends a new one, and each loop moves on. */
    _Atomic(struct sr_api_env *) next;
    void *arg;
};

#endif
