/* SPDX-License-Identifier: Apache-2.0
 *
 * Creates a data directory like that of a node that has joined a cluster. DIR/joined holds the
 * cluster and member IDs, which override those derived from the names in the configuration.
 */
#include "node/datadir/create.h"

#include <pwd.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/check.h"
#include "base/clock.h"
#include "node/consensus/core/log_start.h"
#include "node/datadir/joined.h"
#include "storage/encryption/aead.h"
#include "storage/raftlog/raftlog.h"

static uint64_t generate_id(void)
{
    uint64_t id = 0;
    while (id == 0) {
        sr_random_bytes(&id, sizeof(id));
    }
    return id;
}

/* ---- Identity ---- */

static void describe_self(const struct sr_create *create, Strongroom__MemberInfo *ret)
{
    const struct sr_config_member *own = sr_config_self(create->config);
    strongroom__member_info__init(ret);
    ret->id = create->member_id;
    ret->name = own->name;
    ret->zone = own->zone;
    ret->region = sr_config_region(own);
    ret->peer_address = own->peer_address;
    ret->client_urls = own->client_urls;
    ret->n_client_urls = own->client_urls_count;
    ret->voter = true;
    ret->feature_level = create->config->cluster.max_feature_level;
}

/* Writes DIR/joined, and keeps the packed membership for the state. Removed IDs stay removed. */
static int write_identity(struct sr_create *create, const Strongroom__Membership *previous,
                          struct sr_err *err)
{
    Strongroom__JoinReply joined = STRONGROOM__JOIN_REPLY__INIT;
    Strongroom__Membership membership = STRONGROOM__MEMBERSHIP__INIT;
    Strongroom__MemberInfo self;
    Strongroom__MemberInfo *members[] = {&self};
    describe_self(create, &self);
    membership.epoch = 1;
    membership.members = members;
    membership.n_members = 1;
    if (previous != NULL) {
        membership.epoch = previous->epoch + 1;
        membership.removed = previous->removed;
        membership.n_removed = previous->n_removed;
    }
    joined.cluster_id = create->cluster_id;
    joined.member_id = create->member_id;
    joined.membership = &membership;
    if (previous != NULL && previous->epoch > 0) {
        size_t size = strongroom__membership__get_packed_size(&membership);
        strongroom__membership__pack(&membership, sr_buf_extend(&create->membership, size));
    }
    int status = sr_joined_write(create->path, &joined, err);
    return status == SR_OK ? sr_joined_apply(create->config, &joined, err) : status;
}

/* ---- Starting ---- */

/* The login user ID survives sudo and su, so it names the person behind a service account. */
static void describe_login(struct sr_audit_origin *origin)
{
    char login[64];
    size_t used = strlen(origin->detail);
    if (getlogin_r(login, sizeof(login)) == 0) {
        (void)snprintf(origin->detail + used, sizeof(origin->detail) - used, " login=%s", login);
    }
}

static struct sr_audit_origin origin_of(const struct sr_config *config)
{
    struct sr_audit_origin origin = {
        .operation = "restore", .time_ms = sr_clock_wall_ms(), .starts_log = config->audit.enabled};
    struct passwd account;
    struct passwd *found = NULL;
    char strings[4096];
    (void)snprintf(origin.detail, sizeof(origin.detail), "uid=%u", (unsigned)getuid());
    (void)getpwuid_r(getuid(), &account, strings, sizeof(strings), &found);
    (void)snprintf(origin.actor, sizeof(origin.actor), "local:%.128s",
                   found != NULL ? found->pw_name : origin.detail);
    (void)gethostname(origin.host, sizeof(origin.host) - 1);
    describe_login(&origin);
    return origin;
}

int sr_create_begin(struct sr_create *create, struct sr_config *config,
                    const struct sr_destination *dest, const Strongroom__Membership *previous,
                    struct sr_err *err)
{
    *create = (struct sr_create){.config = config,
                                 .dest = dest,
                                 .cluster_id = generate_id(),
                                 .member_id = generate_id(),
                                 .origin = origin_of(config),
                                 .dir = {.lock_fd = -1}};
    char *data_dir = config->data_dir;
    if (snprintf(create->path, sizeof(create->path), "%s/new", dest->work) >=
        (int)sizeof(create->path)) {
        return sr_err_set(err, SR_INVALID, "data_dir: path is too long");
    }
    int status = sr_destination_check(dest, err);
    if (status != SR_OK) {
        return status;
    }
    config->data_dir = create->path;
    status = write_identity(create, previous, err);
    if (status == SR_OK) {
        sr_log_single_voter_configuration(create->member_id, &create->configuration);
        status = sr_datadir_open(config, &create->dir, err);
    }
    config->data_dir = data_dir;
    return status;
}

struct sr_snapshot_writer_options sr_create_writer_options(const struct sr_create *create)
{
    sr_check(create->dir.lock_fd >= 0); /* between begin and finish */
    return (struct sr_snapshot_writer_options){.dir = create->dir.state_path,
                                               .keyring = create->dir.keyring,
                                               .cluster_id = create->dir.cluster_id,
                                               .member_id = create->dir.member_id,
                                               .map_bytes = create->config->storage.max_db_bytes,
                                               .disk_reserve_bytes =
                                                   create->config->storage.disk_reserve_bytes};
}

/* ---- Finishing ---- */

static int finish_state(const struct sr_create *create, struct sr_store_point *ret,
                        struct sr_err *err)
{
    struct sr_store_options options = {.dir = create->dir.state_path,
                                       .keyring = create->dir.keyring,
                                       .cluster_id = create->dir.cluster_id,
                                       .member_id = create->dir.member_id,
                                       .map_bytes = create->config->storage.max_db_bytes,
                                       /* Its writer has just checked all of it. */
                                       .check_bytes_max = create->config->storage.start_check_bytes,
                                       .must_exist = true};
    struct sr_store *store = NULL;
    int status = sr_store_open(&options, &store, err);
    if (status == SR_OK) {
        status = sr_audit_record_origin(store, &create->origin, err);
        sr_store_point(store, ret);
        sr_store_close(store);
    }
    return status;
}

static int make_log(const struct sr_create *create, const struct sr_store_point *point,
                    struct sr_err *err)
{
    struct sr_raftlog_options options = {.dir = create->dir.log_path,
                                         .keyring = create->dir.keyring,
                                         .cluster_id = create->dir.cluster_id,
                                         .member_id = create->dir.member_id};
    struct sr_raftlog_state state;
    struct sr_raftlog *log = NULL;
    int status = sr_raftlog_open(&options, &log, &state, err);
    if (status == SR_OK) {
        status = sr_log_start_after(log, &state, point, err);
    }
    sr_raftlog_close(log);
    return status;
}

int sr_create_finish(struct sr_create *create, struct sr_store_point *ret_point, struct sr_err *err)
{
    sr_check(create->dir.lock_fd >= 0); /* between begin and finish */
    struct sr_store_point point = {0};
    int status = finish_state(create, &point, err);
    if (status == SR_OK) {
        status = make_log(create, &point, err);
    }
    if (status == SR_OK) {
        status = sr_datadir_mark_started(&create->dir, err);
    }
    sr_datadir_close(&create->dir);
    sr_buf_close(&point.configuration);
    *ret_point = point;
    return status == SR_OK ? sr_destination_install(create->dest, create->path, err) : status;
}

void sr_create_close(struct sr_create *create)
{
    sr_datadir_close(&create->dir);
    sr_buf_close(&create->configuration);
    sr_buf_close(&create->membership);
}
