/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements `strongroom takeover status`, which lists what superseded clusters have left, each
 * with its next command (decision 0383). See docs/operations/takeovers.md.
 *
 * Until those things are resolved, erasures wait or do not complete. The facts are in three places:
 * the backup catalog has the remainders, the policy has the pending merges and discards, and the
 * erasure state has the former key holders. This command only reads and joins them. It lists them
 * in the order in which an operator should resolve them, so a wipe follows the merges and discards.
 */
#include "cli/cluster/takeover_status.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "cli/policy/policy.h"
#include "node/report/statuses.h"
#include "proto/erasure_delay.h"
#include "proto/pending_action.h"
#include "storage/state/backup/remainder.h"

#define TEXT_BYTES 1024

/* All is borrowed. */
struct leftovers {
    const BackupStatus *backups;
    const Strongroom__V1__PolicyState *policy;
    size_t count;    /* that were printed */
    bool can_finish; /* `takeover finish` resolves one of them */
};

/* Prints one item. @command is NULL if the cluster resolves it by itself. Takes ownership of
 * @object, which has the fields that identify the item. */
static void print_item(struct leftovers *left, const char *type, json_t *object, const char *text,
                       const char *command)
{
    left->count++;
    sr_json_set_text(object, "type", type);
    sr_json_set_text(object, "text", text);
    if (command != NULL) {
        sr_json_set_text(object, "command", command);
    } else {
        json_object_set_new(object, "command", json_null());
    }
    output_result(object, "%s\n  next: %s\n", text, command != NULL ? command : "wait");
}

/* ---- Backups ---- */

/* Returns the ID of the pending action that resolves or merges @backups, or 0. */
static uint64_t find_action(const struct leftovers *left,
                            const Strongroom__SupersededBackups *backups)
{
    for (size_t i = 0; i < left->policy->n_pending; i++) {
        const Strongroom__V1__PendingAction *action = left->policy->pending[i];
        if ((action->kind_case == SR_ACTION_KIND(DISCARD) &&
             action->discard->cluster_id == backups->cluster_id) ||
            (action->kind_case == SR_ACTION_KIND(MERGE) &&
             action->merge->cluster_id == backups->cluster_id &&
             strcmp(action->merge->target, backups->target) == 0)) {
            return action->id;
        }
    }
    return 0;
}

/* A target that the policy has dropped can still have a remainder, but its URL is not known. */
static const char *url_of(const struct leftovers *left, const char *target)
{
    for (size_t i = 0; i < left->backups->n_targets; i++) {
        if (strcmp(left->backups->targets[i]->name, target) == 0) {
            return left->backups->targets[i]->url;
        }
    }
    return "URL";
}

static json_t *identify(const Strongroom__SupersededBackups *backups)
{
    return json_pack("{so ss}", "cluster", sr_json_id(backups->cluster_id), "target",
                     backups->target);
}

static void print_remainder(struct leftovers *left, const Strongroom__SupersededBackups *backups,
                            bool is_unread)
{
    char text[TEXT_BYTES];
    char command[TEXT_BYTES];
    uint64_t action_id = find_action(left, backups);
    (void)snprintf(text, sizeof(text), "%s has a remainder of cluster %016" PRIx64 ": %s",
                   backups->target, backups->cluster_id,
                   action_id != 0 ? "a request waits for a second administrator to review it"
                   : is_unread    ? "it is unread, so erasures and purges wait"
                                  : "it may have records that this cluster lacks, so copy those "
                                    "that you need first");
    if (action_id != 0) {
        (void)snprintf(command, sizeof(command), "strongroom pending confirm %" PRIu64, action_id);
    } else if (is_unread) {
        (void)snprintf(command, sizeof(command),
                       "strongroom takeover merge --from %s --recovery-key FILE",
                       url_of(left, backups->target));
    } else {
        (void)snprintf(command, sizeof(command), "strongroom takeover discard %016" PRIx64,
                       backups->cluster_id);
    }
    left->can_finish |= action_id == 0 && !is_unread;
    print_item(left, is_unread ? "unread_remainder" : "remainder", identify(backups), text,
               command);
}

static void list_backups(struct leftovers *left)
{
    const Strongroom__BackupCatalog *catalog = left->backups->catalog;
    char text[TEXT_BYTES];
    for (size_t i = 0; i < catalog->n_superseded; i++) {
        const Strongroom__SupersededBackups *backups = catalog->superseded[i];
        enum sr_remainder remainder = sr_backup_remainder(catalog, backups);
        if (remainder != SR_REMAINDER_NONE) {
            print_remainder(left, backups, remainder == SR_REMAINDER_UNREAD);
        } else if (backups->has_keys) {
            (void)snprintf(text, sizeof(text),
                           "%s has subject keys of cluster %016" PRIx64
                           ", which the members will delete%s%s",
                           backups->target, backups->cluster_id, backups->error[0] != 0 ? ": " : "",
                           backups->error);
            print_item(left, "subject_keys", identify(backups), text, NULL);
        }
    }
}

/* Returns the ID of the pending action that gives up the missing backups of @cluster_id, or 0. */
static uint64_t find_discard_of_missing(const struct leftovers *left, uint64_t cluster_id)
{
    for (size_t i = 0; i < left->policy->n_pending; i++) {
        const Strongroom__V1__PendingAction *action = left->policy->pending[i];
        if (action->kind_case == SR_ACTION_KIND(DISCARD) &&
            action->discard->cluster_id == cluster_id && action->discard->has_missing_backups) {
            return action->id;
        }
    }
    return 0;
}

static void list_missing_backups(struct leftovers *left)
{
    const Strongroom__BackupCatalog *catalog = left->backups->catalog;
    char text[TEXT_BYTES];
    char command[TEXT_BYTES];
    for (size_t i = 0; i < catalog->n_missing_backups_of; i++) {
        uint64_t cluster_id = catalog->missing_backups_of[i];
        uint64_t action_id = find_discard_of_missing(left, cluster_id);
        (void)snprintf(text, sizeof(text),
                       "the last backups of cluster %016" PRIx64
                       " are missing, so erasures and purges wait: first place any legal holds "
                       "again that they may have had",
                       cluster_id);
        if (action_id != 0) {
            (void)snprintf(command, sizeof(command), "strongroom pending confirm %" PRIu64,
                           action_id);
        } else {
            (void)snprintf(command, sizeof(command), "strongroom takeover discard %016" PRIx64,
                           cluster_id);
        }
        print_item(left, "missing_backups", json_pack("{so}", "cluster", sr_json_id(cluster_id)),
                   text, command);
    }
}

bool takeover_awaits_survey(const BackupStatus *status, const char *target)
{
    /* A first cluster has superseded none, and a rehearsal never surveys. */
    if (status->generation == NULL || status->generation->number <= 1 ||
        status->rehearsal != NULL) {
        return false;
    }
    const Strongroom__BackupChain *chain =
        sr_backup_chain(status->catalog, target, SR_ARCHIVE_FULL);
    return chain == NULL || !chain->is_surveyed;
}

/* The catalog has no remainder of a target before its survey, so an empty list would mislead. */
static void list_unsurveyed_targets(struct leftovers *left)
{
    const BackupStatus *status = left->backups;
    char text[TEXT_BYTES];
    for (size_t i = 0; i < status->n_targets; i++) {
        const char *name = status->targets[i]->name;
        if (takeover_awaits_survey(status, name)) {
            (void)snprintf(text, sizeof(text),
                           "%s has not been checked for remainders yet; `strongroom backup status` "
                           "shows whether it is failing. If it is lost, drop it from the policy",
                           name);
            print_item(left, "unchecked_target", json_pack("{ss}", "target", name), text, NULL);
        }
    }
}

/* ---- Former key holders ---- */

/* Such a target delays every erasure, but becomes a former key holder only with its removal. */
static void list_dropped_targets(struct leftovers *left,
                                 const Strongroom__V1__ErasureStatusResponse *erasure)
{
    char text[TEXT_BYTES];
    char command[TEXT_BYTES];
    for (size_t i = 0; i < erasure->n_holders; i++) {
        const char *name = erasure->holders[i]->name;
        if (erasure->holders[i]->delay == SR_ERASURE_DELAY(DROPPED)) {
            (void)snprintf(text, sizeof(text),
                           "%s is no longer in the policy: remove it, or no erasure completes",
                           name);
            (void)snprintf(command, sizeof(command), "strongroom backup remove-target %s", name);
            print_item(left, "dropped_target", json_pack("{ss}", "target", name), text, command);
        }
    }
}

const char *takeover_wipe_warning(const Strongroom__KeyCopy *copy)
{
    return copy->kind == STRONGROOM__KEY_COPY__KIND__LOCATION
               ? "; but DELETE NOTHING if a target still uses that storage under another address"
               : "";
}

static void print_holder(struct leftovers *left, const Strongroom__KeyCopy *copy)
{
    char text[TEXT_BYTES];
    char command[TEXT_BYTES];
    (void)snprintf(text, sizeof(text),
                   "%s %s%s%016" PRIx64
                   " is a former key holder: wipe it, or no erasure completes%s",
                   erase_copy_kind(copy), copy->name, copy->name[0] != 0 ? " with the ID " : "",
                   copy->id, takeover_wipe_warning(copy));
    (void)snprintf(command, sizeof(command), "strongroom erase wiped %016" PRIx64 " --reason TEXT",
                   copy->id);
    left->can_finish = true;
    print_item(left, "former_key_holder",
               json_pack("{so ss ss}", "id", sr_json_id(copy->id), "kind", erase_copy_kind(copy),
                         "name", copy->name),
               text, command);
}

/* ---- The command ---- */

static int run_status(struct command_context *ctx)
{
    /* All calls precede the output, so that a failure prints no partial list. */
    struct sr_remote *remote = command_remote(ctx);
    const BackupStatus *backups = backup_fetch_status(remote, &ctx->err);
    const Strongroom__V1__PolicyGetResponse *policy =
        backups != NULL ? policy_fetch(remote, false, &ctx->err) : NULL;
    if (policy == NULL) {
        return sr_remote_fail(remote, &ctx->err);
    }
    const Strongroom__V1__ErasureStatusResponse *erasure =
        command_call(ctx, SR_METHOD_ERASURE_STATUS, REMOTE_READ, NULL);
    struct leftovers left = {.backups = backups, .policy = policy->state};
    list_unsurveyed_targets(&left);
    list_missing_backups(&left);
    list_backups(&left);
    list_dropped_targets(&left, erasure);
    for (size_t i = 0; i < erasure->n_former_holders; i++) {
        print_holder(&left, erasure->former_holders[i]);
    }
    if (left.count == 0) {
        output_result(NULL, "nothing is left of a superseded cluster\n");
    } else if (left.can_finish && backups->catalog->n_missing_backups_of == 0) {
        output_result(
            NULL,
            "`strongroom takeover finish` makes all discards and records all wipes at once\n");
    }
    return EXIT_DONE;
}

const struct command takeover_commands[] = {
    GROUP("takeover", "restore, recover, or fail over after a disaster",
          "A takeover replaces a lost cluster with a new one. Use `promote` if another region has "
          "standbys, `recover` if the disk of a member is left, and otherwise `restore`.\n"
          "The old cluster leaves backups and disks behind, and erasures do not complete until you "
          "have dealt with those. `status` lists them, each with its next command."),
    COMMAND("takeover status", "", run_status, "list what superseded clusters have left",
            "Lists the remainders and the subject keys at the backup targets, and the former key "
            "holders, each with the next command for it. With --json, it prints one object for "
            "each.",
            REMOTE_OPTIONS),
    {0}};
