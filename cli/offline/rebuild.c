/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements `strongroom node rebuild`, which turns a node with a lost or corrupt disk into a new
 * member with the same name, zone, and addresses. The old ID is never reused, so votes and
 * acknowledgments that the disk has lost cannot affect safety.
 *
 * Normally it only leaves a request, with which the node requests a repair at its next start
 * (node/cluster/repair/files.h). That is not possible for a node that is no member, has lost its
 * master key, or is otherwise rejected. Such a node needs a member slot from an administrator:
 *
 *   check that the node is stopped ──► remove the old member ──► add a new one
 *     ──► move the old directory aside ──► write the join token for the next start
 *
 * With --join-file, the administrator has changed the membership from a workstation, so that their
 * key never reaches the node. With an administrator's certificate, the command does that itself. It
 * can then be rerun after an interruption: it removes whichever member has the name, and adds
 * another.
 *
 * All local checks precede the removal, which cannot be undone. The directory is moved only after
 * the cluster has accepted both changes, and is never deleted, because it may have the last copy of
 * some writes.
 */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <libgen.h>
#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "base/dir.h"
#include "base/file.h"
#include "cli/core/command.h"
#include "cli/rpc/join_file.h"
#include "cli/rpc/members.h"
#include "cli/rpc/node_settings.h"
#include "cli/util/newfile.h"
#include "node/config/config.h"
#include "node/datadir/datadir.h"
#include "node/datadir/destination.h"
#include "node/datadir/joined.h"
#include "node/datadir/message_file.h"
#include "node/datadir/repair/peers.h"
#include "node/datadir/seal_marker.h"
#include "proto/message.h"

struct rebuild {
    struct sr_remote *remote;
    struct sr_config *config;
    const struct sr_config_member *self;
    struct sr_destination destination; /* of data_dir */
    bool force;
    struct sr_err err;
};

/* ---- The data directory ---- */

/* A running node holds the lock. It is released again at once, so this does not keep the node from
 * being started during the rebuild. */
static int check_stopped(struct rebuild *rebuild)
{
    const char *path = SR_PATH(rebuild->config->data_dir, SR_FILE_LOCK);
    int fd = open(path, O_RDWR | O_CLOEXEC);
    if (fd < 0) {
        /* A lost disk has no lock file, and so no running node. */
        return errno == ENOENT ? SR_OK : sr_err_errno(&rebuild->err, SR_IO, errno, "%s", path);
    }
    int failed = flock(fd, LOCK_EX | LOCK_NB) != 0;
    close(fd);
    return failed ? sr_err_set(&rebuild->err, SR_REJECTED,
                               "%s: strongroomd is still running on it: stop it first",
                               rebuild->config->data_dir)
                  : SR_OK;
}

/* The file "diverged" records that a leader has contradicted an entry which this node knew to be
 * committed (node/datadir/datadir.h). The other members may then be the ones that have lost
 * data. */
static int check_not_last_copy(struct rebuild *rebuild)
{
    const char *path = SR_PATH(rebuild->config->data_dir, SR_FILE_DIVERGED);
    if (rebuild->force || !sr_dir_may_have(rebuild->config->data_dir, SR_FILE_DIVERGED)) {
        return SR_OK;
    }
    return sr_err_set(&rebuild->err, SR_REJECTED,
                      "data_dir %s may hold the last copy of acknowledged writes (details in %s): "
                      "see docs/operations/diverged.md first",
                      rebuild->config->data_dir, path);
}

/* Returns the cluster that the directory @path belongs to; 0: it is unreadable. */
static uint64_t cluster_of(const char *path)
{
    struct sr_datadir dir = {.lock_fd = -1};
    uint64_t cluster_id = 0;
    (void)snprintf(dir.path, sizeof(dir.path), "%s", path);
    if (sr_datadir_identity(path, &dir.cluster_id, &dir.member_id, NULL) == SR_OK &&
        sr_datadir_read_lineage(&dir, NULL) == SR_OK) {
        cluster_id = dir.current_cluster_id;
    }
    sr_datadir_close(&dir);
    return cluster_id;
}

/* Warns if the old directory is of a cluster that has since been replaced. Nothing is merged here,
 * because that needs a recovery key and a person's review: an attacker may have controlled the old
 * cluster (decision 0211). */
static void warn_of_lost_changes(const char *path, const struct join_file *slot)
{
    uint64_t cluster_id = cluster_of(path);
    /* Only a promotion records where the histories diverge, which `export-lost` needs. Changes of
     * access can be merged after a restore or a recovery too, so the second warning has a wider
     * condition. */
    if (join_file_has_predecessor(slot, cluster_id)) {
        output_warning(
            "it is from before a failover, and may have writes that the cluster lacks: run "
            "`strongroom takeover export-lost --data-dir %s` before you delete it",
            path);
    }
    if (cluster_id != 0 && slot->cluster_id != 0 && cluster_id != slot->cluster_id) {
        output_warning("it may have changes of access that were never witnessed: run `strongroom "
                       "takeover merge` with `--data-dir %s` before you delete it",
                       path);
    }
}

static int move_aside(struct rebuild *rebuild, const struct join_file *slot)
{
    char aside[PATH_MAX];
    SR_TRY(sr_destination_move_aside(&rebuild->destination, aside, &rebuild->err));
    if (aside[0] != 0) {
        output_result(json_pack("{ss ss}", "done", "moved", "to", aside), "moved    %s to %s\n",
                      rebuild->destination.path, aside);
        warn_of_lost_changes(aside, slot);
    }
    return SR_OK;
}

/* Without space, the new member could store neither its token nor a snapshot. Moving the old data
 * aside frees none. Only the configured reserve is checked, so a snapshot may still not fit. */
static int check_space(struct rebuild *rebuild)
{
    const char *path = rebuild->destination.path;
    SR_AUTO_PTR(sr_free) char *copy = sr_strdup(path);
    struct statvfs disk;
    /* If the directory is lost, its parent stands in. An unknown size does not block the
     * rebuild. */
    if ((statvfs(path, &disk) != 0 && statvfs(dirname(copy), &disk) != 0) || disk.f_blocks == 0 ||
        (uint64_t)disk.f_bavail * disk.f_frsize > rebuild->config->storage.disk_reserve_bytes) {
        return SR_OK;
    }
    rebuild->remote->hint = "nothing was changed; free space, or move the old data to another disk";
    return sr_err_set(&rebuild->err, SR_NO_SPACE,
                      "%s: not enough free space for storage.disk_reserve_bytes", path);
}

static int write_file(struct rebuild *rebuild, const char *name, const void *data, size_t size)
{
    const char *path = SR_PATH(rebuild->destination.path, name);
    SR_TRY(sr_newfile_write(path, 0600, data, size, &rebuild->err));
    /* The command may run as root, but the node must be able to read the file. */
    return sr_destination_chown(&rebuild->destination, path, &rebuild->err);
}

/* Moves the old data aside, and creates the directory if necessary. A seal applies to the machine,
 * and not to its data, so its marker stays in place. Otherwise a machine that is under suspicion
 * would receive all records at its next start, and the audit log would show no unseal. */
static int replace_directory(struct rebuild *rebuild, const struct join_file *slot)
{
    char note[SR_SEAL_NOTE_BYTES];
    bool is_sealed = sr_seal_marker_read(rebuild->destination.path, note);
    SR_TRY(move_aside(rebuild, slot));
    SR_TRY(sr_destination_create(&rebuild->destination, &rebuild->err));
    if (!is_sealed) {
        return SR_OK;
    }
    /* A failed disk may have left the marker only in the runtime directory. */
    if (!sr_file_exists(rebuild->destination.path, SR_FILE_SEALED)) {
        SR_TRY(write_file(rebuild, SR_FILE_SEALED, note, strlen(note)));
    }
    output_warning("%s stays sealed: it joins only after `strongroom node unseal`",
                   rebuild->self->name);
    return SR_OK;
}

/* Writes the token and the peers that the next start needs to join (node/cluster/rejoin.h). The
 * peers come from the cluster, because the members may have changed since the configuration was
 * written. */
static int write_token(struct rebuild *rebuild, const struct join_file *slot)
{
    Strongroom__JoinPeersFile file = STRONGROOM__JOIN_PEERS_FILE__INIT;
    file.peers = sr_unconst(slot->peers);
    file.n_peers = slot->peer_count;
    SR_AUTO(sr_buf_close) struct sr_buf content = {0};
    sr_message_file_pack(&file.base, &content);
    /* The file of peers is what makes the next start use the token, so it is written last. */
    SR_TRY(write_file(rebuild, SR_FILE_JOIN_TOKEN, slot->token, strlen(slot->token)));
    return write_file(rebuild, SR_FILE_JOIN_PEERS, content.data, content.size);
}

/* ---- The cluster ---- */

/* Fails if the leader is still in contact with the member, which may run on another machine. */
static int check_is_down(struct rebuild *rebuild, const Members *members, const Member *old)
{
    /* Without the leader's progress report, the response does not show which members are up, and
     * the rebuild continues without this check. */
    if (members->has_progress && old->up && !rebuild->force) {
        return sr_err_set(&rebuild->err, SR_REJECTED,
                          "%s: the leader is still in contact with %s (%016" PRIx64
                          "), which may be running on another machine; stop it first",
                          rebuild->remote->last_endpoint, old->name, old->id);
    }
    return SR_OK;
}

static int remove_old(struct rebuild *rebuild, const Member *old)
{
    SR_TRY_PREFIX(members_remove(rebuild->remote, old, rebuild->force, &rebuild->err),
                  &rebuild->err, "remove the old member");
    return SR_OK;
}

/* Whether the voters are in another region, so that this node must become a standby. A remote voter
 * would slow all writes. The role in the configuration is only the initial one, which a failover or
 * switchover changes. */
static bool is_outside_primary(const struct sr_config_member *self, const Members *members)
{
    for (size_t i = 0; self->region != NULL && i < members->n_members; i++) {
        const Member *member = members->members[i];
        if (member->desired_role == STRONGROOM__V1__ROLE__VOTER && member->region[0] != 0) {
            return strcmp(member->region, self->region) != 0;
        }
    }
    return self->standby;
}

/* Adds a member with the zone and address of the old one, or else of the configuration. The
 * membership takes precedence, because a member's address and role can have changed since the
 * configuration was written. @old is NULL if the cluster has no member of this name, as after an
 * interrupted run. */
static const Strongroom__V1__MemberAddResponse *add_new(struct rebuild *rebuild,
                                                        const Members *members, const Member *old)
{
    const struct sr_config_member *self = rebuild->self;
    Strongroom__V1__MemberAddRequest request = STRONGROOM__V1__MEMBER_ADD_REQUEST__INIT;
    request.name = self->name;
    request.zone = old == NULL ? self->zone : old->zone;
    request.peer_address = old == NULL ? self->peer_address : old->peer_address;
    /* A member publishes the client URLs of its own configuration, which would replace the old
     * member's anyway. */
    request.client_urls = self->client_urls;
    request.n_client_urls = self->client_urls_count;
    request.learner = old != NULL && old->desired_role == STRONGROOM__V1__ROLE__LEARNER;
    request.standby = old == NULL ? is_outside_primary(self, members)
                                  : old->desired_role == STRONGROOM__V1__ROLE__STANDBY;
    request.region = old == NULL ? sr_config_region(self) : old->region;
    request.force = rebuild->force;
    /* An addition is not idempotent, so REMOTE_CHANGE retries it only if it certainly had no
     * effect. If the response with the token is lost, the next run replaces that member too. */
    const Strongroom__V1__MemberAddResponse *response =
        (const Strongroom__V1__MemberAddResponse *)sr_remote_call(
            rebuild->remote, SR_METHOD_CLUSTER_MEMBER_ADD, REMOTE_CHANGE, &request.base, NULL,
            &rebuild->err);
    if (response != NULL && response->member == NULL) {
        sr_err_set(&rebuild->err, SR_INVALID, "%s: the response has no member",
                   rebuild->remote->last_endpoint);
    }
    if (response == NULL || response->member == NULL) {
        sr_err_prefix(&rebuild->err, "add the new member");
        return NULL;
    }
    output_result(member_change_json("added", response->member->name, response->member->id),
                  "added    %s (%016" PRIx64 "), zone %s, %s\n", response->member->name,
                  response->member->id, response->member->zone, response->member->peer_address);
    return response;
}

/* @members is the membership before the change. A failure after the removal leaves the cluster one
 * working member short until the command is run again. */
static int replace_member(struct rebuild *rebuild, const Members *members, const Member *old)
{
    /* The old member is removed first, because the new one takes its name and address. An
     * interrupted run may have removed it already. */
    if (old != NULL) {
        SR_TRY(check_is_down(rebuild, members, old));
        SR_TRY(remove_old(rebuild, old));
    }
    const Strongroom__V1__MemberAddResponse *response = add_new(rebuild, members, old);
    if (response == NULL) {
        return SR_REJECTED;
    }
    SR_AUTO(join_file_close) struct join_file slot = {0};
    SR_TRY(join_file_make(members, response, &slot, &rebuild->err));
    SR_TRY(replace_directory(rebuild, &slot));
    return write_token(rebuild, &slot);
}

/* Returns whether one of cluster.join.peers is among @members. */
static bool is_same_cluster(const struct sr_config_join *join, const Members *members)
{
    for (unsigned i = 0; join != NULL && i < join->peers_count; i++) {
        for (size_t j = 0; j < members->n_members; j++) {
            if (strcmp(join->peers[i], members->members[j]->peer_address) == 0) {
                return true;
            }
        }
    }
    return false;
}

static int check_node(struct rebuild *rebuild)
{
    const struct sr_config *config = rebuild->config;
    SR_TRY(check_stopped(rebuild));
    SR_TRY(check_not_last_copy(rebuild));
    SR_TRY(sr_destination_resolve(config->data_dir, config->master_key_file, "rebuilding",
                                  &rebuild->destination, &rebuild->err));
    return check_space(rebuild);
}

static int request_repair(struct rebuild *rebuild)
{
    if (!sr_file_exists(rebuild->destination.path, SR_FILE_REPAIR_REQUEST)) {
        SR_TRY(write_file(rebuild, SR_FILE_REPAIR_REQUEST, "", 0));
    }
    output_result(json_pack("{ss ss}", "done", "requested", "name", rebuild->self->name),
                  "requested a repair of %s; its data is kept until the new copy is verified\n",
                  rebuild->self->name);
    return SR_OK;
}

/* Returns the members of the node's cluster, or NULL with rebuild->err set. */
static const Members *fetch_members(struct rebuild *rebuild)
{
    const struct sr_config *config = rebuild->config;
    const Members *members = members_fetch(rebuild->remote, &rebuild->err);
    /* Without --endpoints, the client addresses may be guessed from the configured peers. Another
     * cluster may listen there, and would lose its member of the same name. */
    if (members != NULL && rebuild->remote->endpoints_guessed &&
        !is_same_cluster(config->cluster.join, members)) {
        sr_err_set(&rebuild->err, SR_REJECTED, "%s: its cluster has none of cluster.join.peers",
                   rebuild->remote->last_endpoint);
        members = NULL;
    }
    if (members == NULL) {
        if (rebuild->remote->endpoints_guessed) {
            rebuild->remote->hint = "specify a running member with --endpoints, and an "
                                    "administrator with --cert and --key";
        }
        return NULL;
    }
    if (rebuild->remote->endpoints_guessed) { /* the other guesses may belong to another cluster */
        SR_AUTO_PTR(sr_free) char *confirmed = sr_strdup(rebuild->remote->last_endpoint);
        sr_remote_redirect(rebuild->remote, &confirmed, 1);
    }
    return members;
}

/* Whether the node has got its ID after @slot was added: in that slot, or by a later repair. */
static bool has_joined_since(const char *data_dir, const struct join_file *slot)
{
    SR_AUTO_PTR(sr_message_free) Strongroom__JoinReply *joined = NULL;
    return cluster_of(data_dir) == slot->cluster_id &&
           sr_joined_read(data_dir, &joined, &(struct sr_err){0}) == SR_OK &&
           joined->membership->epoch > slot->epoch;
}

static int rebuild_from_file(struct rebuild *rebuild, const char *path)
{
    SR_AUTO(join_file_close) struct join_file slot = {0};
    SR_TRY(join_file_read(path, &slot, &rebuild->err));
    if (strcmp(slot.name, rebuild->self->name) != 0) {
        return sr_err_set(&rebuild->err, SR_REJECTED, "%s is for %s, but this node is %s", path,
                          slot.name, rebuild->self->name);
    }
    /* The token is for one join. With a used one, a healthy node would give up its data. */
    if (has_joined_since(rebuild->config->data_dir, &slot)) {
        return sr_err_set(&rebuild->err, SR_REJECTED,
                          "the node has already joined since %s was written", path);
    }
    SR_TRY(replace_directory(rebuild, &slot));
    return write_token(rebuild, &slot);
}

static int rebuild_as_administrator(struct rebuild *rebuild)
{
    const Members *members = fetch_members(rebuild);
    /* With --force, check_is_down accepts a member that is up, so there is nothing to wait for. */
    if (!rebuild->force) {
        members = members_await_down(rebuild->remote, members, rebuild->self->name, &rebuild->err);
    }
    if (members == NULL) {
        return SR_REJECTED;
    }
    return replace_member(rebuild, members, members_find(members, rebuild->self->name));
}

/* ---- The command ---- */

static int rebuild_node(struct rebuild *rebuild, const char *join_path, bool is_repair)
{
    SR_TRY(check_node(rebuild));
    if (join_path != NULL) {
        return rebuild_from_file(rebuild, join_path);
    }
    return is_repair ? request_repair(rebuild) : rebuild_as_administrator(rebuild);
}

static int run_rebuild(struct command_context *ctx)
{
    struct rebuild rebuild = {.config = command_config(ctx)};
    rebuild.self = sr_config_self(rebuild.config);
    rebuild.force = option_is_set(ctx, "--force");
    /* The node's configuration supplies the connection settings, but the calls must go to the other
     * members. */
    ctx->remote.node_config = option_text(ctx, "--node-config", option_text(ctx, "--config", NULL));
    ctx->remote.is_node_lost = true;
    const char *join_path = option_text(ctx, "--join-file", NULL);
    bool is_node = node_settings_supply_identity(&ctx->remote);
    bool is_repair = join_path == NULL && !rebuild.force && is_node &&
                     sr_repair_is_expected(rebuild.config->data_dir);
    /* With a join file, no call is made, so the connection settings need not be valid. */
    struct sr_remote unopened = {.command = ctx->command};
    rebuild.remote = join_path != NULL ? &unopened : command_remote(ctx);
    if (rebuild_node(&rebuild, join_path, is_repair) != SR_OK) {
        /* The usual hint for a failed call would advise only an administrator's key. */
        if (is_node && rebuild.remote->failure != NULL) {
            rebuild.remote->hint = "a node that may not repair itself needs --join-file, or an "
                                   "administrator's --cert, --key, and --endpoints: see "
                                   "docs/operations/rebuild.md";
        }
        return sr_remote_fail(rebuild.remote, &rebuild.err);
    }
    output_result(NULL, "start strongroomd now: it copies all data from the other members, and "
                        "takes its role once it has caught up\n");
    return EXIT_DONE;
}

const struct command rebuild_commands[] = {
    COMMAND(
        "node rebuild", "", run_rebuild,
        "rebuild a node with a lost or corrupt disk from the other members",
        "Rebuilds this machine's stopped node from the other members. Without a certificate, it "
        "makes the node request a repair at its next start, as a node with an empty or corrupt "
        "disk does by itself. A member that may not repair itself needs the file from `member "
        "replace --join-file`. The command then moves the old data directory aside, and leaves "
        "the token, with which strongroomd joins at its next start.\n"
        "With an administrator's certificate instead of that file, it first removes the old "
        "member, and adds a new one with the same name, zone, and addresses. After a failover, a "
        "machine of the old region then becomes a standby. The configuration also "
        "supplies the connection settings, unless options or the environment do.",
        config_options,
        OPTIONS(
            OPTION("--join-file FILE", "join with this file from `member replace` or `member add`"),
            OPTION("--force",
                   "rebuild even if that lowers the zone failure tolerance (this is logged), "
                   "or if the old data, which is kept, may be the last copy of some writes")),
        REMOTE_OPTIONS),
    {0}};
