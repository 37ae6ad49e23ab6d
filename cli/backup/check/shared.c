/* SPDX-License-Identifier: Apache-2.0
 *
 * The catalog names the member that has stored each full backup, so the test needs no object of its
 * own. The cluster is optional: without it, the test states why it did not run.
 */
#include "cli/backup/check/shared.h"

#include <inttypes.h>
#include <linux/magic.h>
#include <sys/vfs.h>

#include "cli/backup/backup.h"
#include "storage/backup/manifest.h"
#include "storage/state/backup/backups.h"

static int find_target(struct command_context *ctx, const char *url, struct check_cluster *ret,
                       struct sr_err *err)
{
    ctx->remote.node_config = option_text(ctx, "--config", NULL);
    if (ctx->remote.node_config == NULL) {
        return sr_err_set(err, SR_INVALID,
                          "every member must mount the same storage here; to test that, pass "
                          "--config on each one while the cluster runs");
    }
    if (sr_remote_open(&ctx->remote, ctx->command) != EXIT_DONE) {
        return sr_err_set(err, SR_INVALID, "the connection settings are invalid");
    }
    const BackupStatus *status = backup_fetch_status(&ctx->remote, err);
    if (status == NULL) {
        return sr_err_prefix(err, "failed to query the cluster for its backups");
    }
    ret->catalog = status->catalog;
    for (size_t i = 0; i < status->n_targets; i++) {
        const Strongroom__BackupChain *chain =
            sr_backup_chain(status->catalog, status->targets[i]->name, SR_ARCHIVE_FULL);
        if (sr_target_same_url(status->targets[i]->url, url) && chain != NULL &&
            chain->last_sequence != 0) {
            ret->target = status->targets[i];
            return SR_OK;
        }
    }
    return sr_err_set(err, SR_NOT_FOUND, "the cluster has no full backup here yet");
}

void check_cluster_fetch(struct command_context *ctx, const char *url, struct check_cluster *ret)
{
    *ret = (struct check_cluster){0};
    (void)find_target(ctx, url, ret, &ret->obstacle);
}

/* An older backup could be pruned during the test. One that is flagged as missing still counts,
 * because a member that does not share the target flags those of all the others. */
static bool is_newest_of_member(const Strongroom__BackupCatalog *catalog,
                                const Strongroom__BackupEntry *entry)
{
    for (size_t i = 0; i < catalog->n_entry; i++) {
        const Strongroom__BackupEntry *other = catalog->entry[i];
        if (other->member_id == entry->member_id && other->sequence > entry->sequence &&
            strcmp(other->target, entry->target) == 0) {
            return false;
        }
    }
    return true;
}

int check_cluster_compare(const struct check_cluster *cluster, struct sr_target *target,
                          struct sr_err *err)
{
    const Strongroom__BackupCatalog *catalog = cluster->catalog;
    const Strongroom__BackupChain *chain =
        sr_backup_chain(catalog, cluster->target->name, SR_ARCHIVE_FULL);
    if (chain->unshared_member[0] != 0) {
        return sr_err_set(
            err, SR_NOT_FOUND,
            "the target is not shared: %s does not see backups that other members see",
            chain->unshared_member);
    }
    for (size_t i = 0; i < catalog->n_entry; i++) {
        const Strongroom__BackupEntry *entry = catalog->entry[i];
        struct sr_target_object object;
        char name[SR_OBJECT_NAME_BYTES_MAX];
        if (strcmp(entry->target, chain->target) != 0 || !is_newest_of_member(catalog, entry)) {
            continue;
        }
        sr_object_name(cluster->target->prefix_id, SR_ARCHIVE_FULL, entry->sequence,
                       entry->revision, SR_OBJECT_MANIFEST, name);
        int status = sr_target_head(target, name, &object, err);
        if (status == SR_NOT_FOUND) {
            return sr_err_set(err, SR_NOT_FOUND,
                              "this machine does not see full backup %" PRIu64
                              ", which member %016" PRIx64
                              " has stored: the target is not shared, or the backup was deleted",
                              entry->sequence, entry->member_id);
        }
        SR_TRY(status);
    }
    return SR_OK;
}

bool check_is_on_fuse(const char *url)
{
    struct statfs info;
    return sr_target_is_local(url) && statfs(url + strlen("file://"), &info) == 0 &&
           info.f_type == FUSE_SUPER_MAGIC;
}
