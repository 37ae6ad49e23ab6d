/* SPDX-License-Identifier: Apache-2.0
 *
 * Creates the data directory of the first member of a new cluster, for a restore, a recovery, or an
 * import. It works in a separate directory, so a failure leaves no partial one for a node to start
 * on.
 *
 *   1. Write the identity, as for a node that has joined a cluster. DIR/joined holds the cluster
 *      and member IDs, which override those derived from the names in the configuration. The IDs
 *      are new, so that no old member can return to a different history.
 *   2. The caller builds the state.
 *   3. Install the control rows of other sources, such as later changes of users and legal holds.
 *   4. In a takeover, announce the new cluster at the backup targets, which stops the old one.
 *   5. Create the Raft log, and move the directory into place.
 *
 * The announcement follows the long steps, so that their failure stops no cluster. It precedes the
 * last one, so that the new cluster never serves unannounced.
 */
#include "node/datadir/create.h"

#include <pwd.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/file.h"
#include "node/consensus/core/log_start.h"
#include "node/datadir/joined.h"
#include "proto/message.h"
#include "storage/encryption/aead.h"
#include "storage/raftlog/raftlog.h"
#include "storage/state/backup/backups.h"
#include "storage/state/control/row_level.h"
#include "storage/state/policy/policy_state.h"
#include "storage/state/state.h"

/* ---- Identity ---- */

static void describe_member(const struct sr_config_member *member, uint64_t id,
                            Strongroom__MemberInfo *ret)
{
    strongroom__member_info__init(ret);
    ret->id = id;
    ret->name = member->name;
    ret->zone = member->zone;
    ret->region = sr_config_region(member);
    ret->peer_address = member->peer_address;
    ret->client_urls = member->client_urls;
    ret->n_client_urls = member->client_urls_count;
    ret->voter = true;
}

/* Describes the other configured members in @ret, and returns their number. Each can then join
 * without a token, which avoids mistakes during a disaster (decision 0121). This node is a voter,
 * so if it is configured as a standby, the regions swap their roles as in a switchover. */
static size_t reserve_slots(const struct sr_config *config,
                            Strongroom__MemberInfo ret[SR_MEMBERS_MAX])
{
    const struct sr_config_member *own = sr_config_self(config);
    size_t count = 0;
    for (unsigned i = 0; i < config->cluster.members_count; i++) {
        const struct sr_config_member *member = &config->cluster.members[i];
        if (member != own) {
            Strongroom__MemberInfo *slot = &ret[count++];
            describe_member(member, sr_random_id(), slot);
            slot->standby = own->standby ? slot->region[0] != 0 &&
                                               strcmp(slot->region, sr_config_region(own)) != 0
                                         : member->standby;
            slot->voter = !slot->standby;
        }
    }
    return count;
}

/* Writes DIR/joined, and keeps the packed membership for the state. This node is the only member,
 * so it has a quorum before the others join. Removed IDs stay removed. The lineage, which lists
 * earlier promotions, is not inherited, because no member of the old cluster may follow the new
 * one. */
static int write_identity(struct sr_create *create, const struct sr_create_source *from,
                          struct sr_err *err)
{
    Strongroom__JoinReply joined = STRONGROOM__JOIN_REPLY__INIT;
    Strongroom__Membership membership = STRONGROOM__MEMBERSHIP__INIT;
    Strongroom__MemberInfo self;
    Strongroom__MemberInfo slots[SR_MEMBERS_MAX];
    Strongroom__MemberInfo *reserved[SR_MEMBERS_MAX];
    describe_member(sr_config_self(create->config), create->member_id, &self);
    self.feature_level = create->config->cluster.max_feature_level;
    membership.epoch = 1;
    membership.members = (Strongroom__MemberInfo *[]){&self};
    membership.n_members = 1;
    membership.reserved = reserved;
    membership.n_reserved = reserve_slots(create->config, slots);
    for (size_t i = 0; i < membership.n_reserved; i++) {
        reserved[i] = &slots[i];
    }
    /* The slots expire, because a listed machine may have been stolen. */
    membership.reserved_until_ms = create->origin.time_ms + SR_RESERVED_HOURS * UINT64_C(3600000);
    if (from->membership != NULL) {
        membership.epoch = from->membership->epoch + 1;
        /* A cluster that is made from an exercise stays one, and so never writes to the real
         * targets. */
        membership.rehearsal = from->membership->rehearsal;
        membership.removed = from->membership->removed;
        membership.n_removed = from->membership->n_removed;
    }
    membership.restored = from->takeover.generation;
    /* These are later clusters that the takeover gives up. They are recorded because their disks
     * still have subject keys. */
    membership.abandoned_clusters = from->takeover.abandoned_clusters;
    membership.n_abandoned_clusters = from->takeover.abandoned_count;
    joined.cluster_id = create->cluster_id;
    joined.member_id = create->member_id;
    joined.membership = &membership;
    sr_message_append(&create->membership, &membership.base);
    SR_TRY(sr_joined_write(create->path, &joined, err));
    return sr_joined_apply(create->config, &joined, err);
}

/* ---- Starting ---- */

int sr_create_check_level(const struct sr_config *config, unsigned level, struct sr_bytes rows,
                          struct sr_err *err)
{
    unsigned of_rows = sr_control_rows_feature_level(rows);
    unsigned needed = level > of_rows ? level : of_rows;
    if (needed <= config->cluster.max_feature_level) {
        return SR_OK;
    }
    return sr_err_set(err, SR_REJECTED,
                      "the old cluster has reached feature level %u, but cluster.max_feature_level "
                      "is %u: remove that setting from the configuration of each node",
                      needed, config->cluster.max_feature_level);
}

/* The login user ID survives sudo and su, so it names the person behind a service account. */
static void describe_login(struct sr_audit_origin *origin)
{
    char login[64];
    size_t used = strlen(origin->detail);
    if (getlogin_r(login, sizeof(login)) == 0) {
        (void)snprintf(origin->detail + used, sizeof(origin->detail) - used, " login=%s", login);
    }
}

/* Describes this process for the audit log. An offline command has no client certificate, so the
 * local account is its actor. */
static struct sr_audit_origin origin_of(const struct sr_config *config)
{
    struct sr_audit_origin origin = {.operation = "restore",
                                     .time_ms = sr_clock_wall_ms(),
                                     .starts_log = config->policy.audit.enabled};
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

static int open_directory(struct sr_create *create, const struct sr_create_source *from,
                          struct sr_err *err)
{
    SR_TRY(write_identity(create, from, err));
    sr_log_configuration(&create->member_id, 1, &create->configuration);
    return sr_datadir_open(create->config, &create->dir, err);
}

int sr_create_begin(struct sr_create *create, struct sr_config *config,
                    const struct sr_destination *dest, struct sr_create_source from,
                    struct sr_err *err)
{
    const Strongroom__SignedGeneration *restored = from.takeover.generation;
    *create = (struct sr_create){.config = config,
                                 .dest = dest,
                                 .cluster_id = restored != NULL ? restored->generation->cluster_id
                                                                : sr_random_id(),
                                 .takeover = from.takeover,
                                 .member_id = sr_random_id(),
                                 .origin = origin_of(config),
                                 .dir = {.lock_fd = -1}};
    create->origin.from_cluster_id = from.cluster_id;
    char *data_dir = config->data_dir;
    sr_path_join(create->path, dest->work, "new");
    SR_TRY(sr_destination_check(dest, err));
    /* sr_datadir_open takes its path from the configuration, and must open the work directory. */
    config->data_dir = create->path;
    int status = open_directory(create, &from, err);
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
                                               .map_bytes = create->config->unstable.max_db_bytes,
                                               .disk_reserve_bytes =
                                                   create->config->storage.disk_reserve_bytes};
}

/* ---- Finishing ---- */

static void add_counts(struct sr_control_installed *sum, const struct sr_control_installed *more)
{
    sum->users += more->users;
    sum->policy += more->policy;
    sum->holds += more->holds;
    sum->revocations += more->revocations;
    sum->erasures += more->erasures;
    sum->held_erasures += more->held_erasures;
    sum->conflicting_erasures += more->conflicting_erasures;
    sum->purges += more->purges;
    sum->held_purges += more->held_purges;
    sum->dates += more->dates;
    /* Each install can find the same indexes again, so these do not add up. */
    if (more->unenforced.count > sum->unenforced.count) {
        sum->unenforced = more->unenforced;
    }
}

static int install_control_rows(struct sr_create *create, struct sr_store *store,
                                struct sr_bytes rows, struct sr_err *err)
{
    SR_AUTO_PTR(sr_control_install_close) struct sr_control_install *install = NULL;
    struct sr_control_installed installed;
    SR_TRY(sr_control_install_open(store, rows, &create->origin, &install, err));
    SR_TRY(sr_control_install_rules(install, store, err));
    /* Even a row that the subject keys of a restore already showed is installed. An older row of
     * another cluster may have changed that subject since they were imported. */
    SR_TRY(sr_control_install_finish(install, store, (struct sr_keys_point){0}, &installed, err));
    add_counts(&create->merged, &installed);
    return SR_OK;
}

/* Announces the new cluster, and installs what the targets have received meanwhile. The callback
 * reads them again after the announcement. So either it finds a change of access, or the old
 * cluster finds the announcement, and never reports that change as safe (decision 0204). */
static int take_over(struct sr_create *create, struct sr_store *store, struct sr_err *err)
{
    const struct sr_create_takeover *takeover = &create->takeover;
    struct sr_create_history history = {store, create->old_revision, create->old_commit_ms};
    struct sr_create_inheritance inheritance;
    /* If a node has started on the destination during the build, the installation would fail after
     * the old cluster was stopped. */
    SR_TRY(sr_destination_check(create->dest, err));
    SR_TRY(takeover->announce(takeover->arg, &history, &inheritance, err));
    SR_TRY(sr_create_check_level(create->config, 0, inheritance.later_rows, err));
    SR_TRY_PREFIX(install_control_rows(create, store, inheritance.later_rows, err), err,
                  "merge the last changes of the old cluster");
    /* A leader would generate the secret. But the signed generation must name its signing key, or a
     * later takeover could not distinguish this cluster's backups from forged ones. */
    SR_TRY(sr_backup_create_catalog(store, takeover->backup_secret, err));
    /* The catalog records which backups were read, because only their keys may be deleted later. It
     * also records the old targets, so that an unmounted one does not pass for a new one. */
    SR_TRY(sr_backup_inherit(store, inheritance.inherited, inheritance.has_missed_sources, err));
    SR_TRY(sr_backup_inherit_targets(store, inheritance.backup, err));
    SR_TRY(sr_backup_set_predecessors(store, &create->predecessors, err));
    return sr_store_flush_offline(store, err);
}

static int finish_state(struct sr_create *create, struct sr_store_point *ret, struct sr_err *err)
{
    struct sr_store_options options = {.dir = create->dir.state_path,
                                       .keyring = create->dir.keyring,
                                       .cluster_id = create->dir.cluster_id,
                                       .member_id = create->dir.member_id,
                                       .map_bytes = create->config->unstable.max_db_bytes,
                                       /* The writer has just checked the whole state, so the short
                                        * check of a start is enough. */
                                       .check_bytes_max = create->config->storage.start_check_bytes,
                                       .must_exist = true};
    SR_AUTO_PTR(sr_store_close) struct sr_store *store = NULL;
    SR_TRY(sr_store_open(&options, &store, err));
    /* Clients use revisions as fencing tokens, so none that the old cluster may have issued is
     * reused (decision 0147). */
    if (create->skips_revisions) {
        SR_TRY(sr_store_skip_offline(store, create->origin.time_ms, create->takeover.shown_revision,
                                     err));
        SR_TRY(sr_policy_state_keep_gaps(store, create->old_term, err));
    }
    SR_TRY(sr_audit_record_origin(store, &create->origin, err));
    SR_TRY_PREFIX(install_control_rows(create, store, create->control_rows, err), err,
                  "merge the other sources");
    if (create->takeover.generation != NULL) {
        SR_TRY(take_over(create, store, err));
    }
    sr_store_point(store, ret);
    return SR_OK;
}

/* A node starts only from a log that matches its state. No entries are copied, so the new log is
 * empty, and begins after @point. */
static int make_log(const struct sr_create *create, const struct sr_store_point *point,
                    struct sr_err *err)
{
    struct sr_raftlog_options options = {.dir = create->dir.log_path,
                                         .keyring = create->dir.keyring,
                                         .cluster_id = create->dir.cluster_id,
                                         .member_id = create->dir.member_id};
    struct sr_raftlog_state state;
    SR_AUTO_PTR(sr_raftlog_close) struct sr_raftlog *log = NULL;
    SR_TRY(sr_raftlog_open(&options, &log, &state, err));
    return sr_log_start_after(log, &state, point, err);
}

int sr_create_finish(struct sr_create *create, struct sr_store_point *ret_point, struct sr_err *err)
{
    sr_check(create->dir.lock_fd >= 0); /* between begin and finish */
    SR_TRY(finish_state(create, ret_point, err));
    int status = make_log(create, ret_point, err);
    sr_buf_close(&ret_point->configuration);
    SR_TRY(status);
    /* From now on, a missing log or state counts as data loss, and is not created again. */
    SR_TRY(sr_datadir_mark_started(&create->dir, err));
    sr_datadir_close(&create->dir);
    return sr_destination_install(create->dest, create->path, err);
}

void sr_create_close(struct sr_create *create)
{
    sr_datadir_close(&create->dir);
    sr_buf_close(&create->configuration);
    sr_buf_close(&create->membership);
}
