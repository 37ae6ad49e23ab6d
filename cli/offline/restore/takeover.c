/* SPDX-License-Identifier: Apache-2.0
 *
 * Connects a restore to its takeover (cli/offline/takeover.h): describes the old cluster, called
 * the parent, as its backups show it, and lists the losses that only a restore has.
 *
 * The records come from one target, the source, up to the bound that --at gives. Control rows
 * (users, legal holds, erasures, and other facts about access) must not go back in time, so they
 * come from the newest backups at all targets. Subject keys encrypt each person's records, and are
 * stored outside the archives, so that an erasure can destroy them.
 *
 * Each loss is listed as early as it can be known. Some appear only during the download or the
 * build, so the consent that counts is the one just before the announcement.
 */
#include <string.h>

#include "cli/offline/restore/losses.h"
#include "cli/offline/restore/restore.h"
#include "cli/offline/takeover_members.h"
#include "cli/util/output.h"
#include "cli/util/progress.h"
#include "proto/level.h"
#include "proto/message.h"
#include "proto/shared.h"
#include "storage/backup/restore/archive_start.h"

/* Lists the keys that may decrypt the source's later backups, and returns their number. */
static size_t list_keyrings(const struct restore *restore,
                            struct sr_archive_keyring ret[SR_READ_KEYRINGS_MAX])
{
    size_t count = 0;
    for (size_t i = 0; i < restore->takeover.reader.trust.key_count; i++) {
        ret[count++] =
            (struct sr_archive_keyring){.recovery_private = restore->takeover.reader.trust.keys[i]};
    }
    for (size_t i = 0; i < restore->source.key_count; i++) {
        ret[count++] = restore->keyrings[i];
    }
    return count;
}

/* Sets restore->old_policy, which names the other targets and the takeover keys, and returns the
 * backup that it is from. If the newest backup is corrupt, earlier ones are tried, because the
 * other targets matter most then. NULL: it is unreadable, or has no policy. The configuration's
 * policy then stands in for it. */
static const struct sr_manifest *read_old_policy(struct restore *restore)
{
    const struct sr_plan *plan = restore->plan;
    const struct sr_manifest *manifest = plan->newest;
    struct sr_archive_keyring keyrings[SR_READ_KEYRINGS_MAX];
    size_t count = list_keyrings(restore, keyrings);
    SR_AUTO(sr_buf_wipe) struct sr_buf packed = {0};
    struct sr_err ignored = {0};
    int status = sr_archive_read_policy(manifest, restore->source.targets[0], keyrings, count,
                                        &packed, &ignored);
    /* The search goes backward, to find the latest readable policy. SR_INVALID means that the
     * archive is truncated, and so lacks the range that was requested. */
    for (size_t i = 1; (restore_is_lost(status) || status == SR_INVALID) && i <= plan->step_count &&
                       i <= RESTORE_EXCLUDED_MAX;
         i++) {
        manifest = plan->steps[plan->step_count - i];
        sr_buf_clear(&packed);
        status = sr_archive_read_policy(manifest, restore->source.targets[0], keyrings, count,
                                        &packed, &ignored);
    }
    if (status != SR_OK) {
        return NULL;
    }
    SR_SHARED const Strongroom__V1__PolicyState *state =
        sr_shared_unpack(&strongroom__v1__policy_state__descriptor, sr_buf_bytes(&packed));
    restore->progress.has_indexes = state != NULL && state->n_indexes > 0;
    bool has_policy = state != NULL && state->version > 0 &&
                      sr_policy_unpack(state->settings, state->n_settings, &restore->old_policy,
                                       &ignored) == SR_OK;
    return has_policy ? manifest : NULL;
}

/* Returns the log index up to which the restored archives have the control rows. With a bound, the
 * build may not read the last archives, so only the full backup counts. With salvage, some in
 * between may be skipped, so none does. Too low an index only makes the takeover read rows
 * twice. */
static uint64_t restored_index(const struct restore *restore)
{
    const struct sr_plan *plan = restore_records_plan(restore);
    if (restore->plan_options.salvage) {
        return 0;
    }
    return (plan->until_revision != 0 || plan->until_ms != 0 ? sr_plan_base(plan)
                                                             : sr_plan_last(plan))
        ->body->index;
}

/* --at selects only the records, so the source's later backups are a source of rows like any other.
 */
static void read_later_backups(struct restore *restore)
{
    const struct sr_plan *plan = restore->plan;
    struct sr_archive_keyring keyrings[SR_READ_KEYRINGS_MAX];
    struct sr_control_source source = {.targets = restore_targets_of(restore),
                                       .cluster_id = plan->cluster_id,
                                       .signers = {sr_plan_identity(plan)->public_key},
                                       .signed_by = restore->source.signed_by,
                                       .keyrings = keyrings,
                                       .keyring_count = list_keyrings(restore, keyrings),
                                       .skipped_index = restored_index(restore),
                                       .reached_index = restored_index(restore)};
    /* Only if the restore itself reads the newest rows of the source is no separate fetch
     * needed. */
    bool is_restored = plan->newest->body->index <= source.skipped_index && plan->unreadable == 0 &&
                       plan->until_revision == 0 && plan->until_ms == 0 &&
                       plan->skipped_successor[0] == '\0';
    struct sr_reader_target *target =
        takeover_add_source(&restore->takeover, restore->source.settings, restore->source.keys_url);
    progress_show("reading the users, holds, and erasures at %s", target->settings.url);
    sr_takeover_reader_read_source(&restore->takeover.reader, target, &source,
                                   is_restored ? plan : NULL);
}

/* Any writer of the target can announce a generation and store subject keys for it, which show
 * everyone as erased. Those of a promoted cluster need no check: its signer succeeds the old one.
 */
static bool has_unsigned_keys(const struct restore *restore)
{
    const Strongroom__Lineage *lineage = restore->source.subjects.lineage;
    /* Only the keys of a later restored or recovered cluster are trusted by its announcement. */
    return restore->keys_head.cluster_id == restore->source.subjects.current_id &&
           lineage != NULL && lineage->restored != NULL &&
           sr_generation_is_higher(lineage->restored->generation, &restore->parent.generation) &&
           !sr_takeover_reader_trusts(&restore->takeover.reader, lineage->restored);
}

static void check_successor_keys(struct restore *restore, struct losses *losses)
{
    char text[SR_GENERATION_TEXT_BYTES];
    if (has_unsigned_keys(restore)) {
        const Strongroom__Generation *generation =
            restore->source.subjects.lineage->restored->generation;
        losses_list(losses, SR_LOSS(UNSIGNED_KEYS, NULL, sr_generation_text(generation, text)));
    }
}

/* Sets restore->parent. */
static void describe_parent(struct restore *restore)
{
    const struct sr_plan *plan = restore->plan;
    /* If the generation is absent, the cluster has replaced no other. */
    const Strongroom__Generation *generation = sr_plan_identity(plan)->body->generation;
    bool is_salvaged = restore->plan_options.salvage;
    struct takeover_parent parent = {
        .generation = generation != NULL ? *generation : sr_generation_first(plan->cluster_id),
        /* If revisions are skipped here, another target that has them then counts as later. It is
         * listed as a loss, with its name. */
        .revision = is_salvaged && restore_ends_early(plan, plan->newest_revision)
                        ? plan->revision
                        : plan->newest_revision,
        .index = plan->newest->body->index,
        .keyrings = restore->keyrings,
        .keyring_count = restore->source.key_count,
        .signing_key = {plan->newest->public_key, SR_SIGNING_BYTES},
        .policy_ms = plan->newest->body->started_ms};
    const struct sr_manifest *with_policy = read_old_policy(restore);
    /* The stamp is the position of that backup. A policy in the control rows is later only if its
     * stamp is higher, and its targets are then read too. */
    if (with_policy != NULL) {
        parent.policy = &restore->old_policy;
        parent.policy_ms = with_policy->body->started_ms;
        parent.policy_stamp =
            (struct sr_control_stamp){parent.generation.number, parent.generation.start_ms,
                                      parent.generation.cluster_id, with_policy->body->index};
    }
    /* The records come from the substitute, so its backups must not be listed as later ones that
     * are lost. */
    if (restore->substitute != NULL && restore->substitute->newest_revision > parent.revision) {
        parent.revision = restore->substitute->newest_revision;
    }
    restore->parent = parent;
}

static void list_plan_losses(struct restore *restore)
{
    const struct sr_plan *plan = restore->plan;
    const struct sr_policy *old_policy = restore->parent.policy;
    restore_list_unsigned_cluster(&restore->takeover, &restore->source, plan);
    restore_list_skipped_signer(&restore->takeover.losses, plan, restore->source.settings.url);
    if (restore->drops_policy && old_policy != NULL) {
        restore_list_unaudited_prefixes(restore_losses_of(restore), old_policy,
                                        &restore->config->policy);
    }
    if (restore->plan_options.salvage) {
        restore_list_skipped_backups(restore_losses_of(restore), plan, restore->source.settings.url,
                                     restore->corruption.text);
    }
}

/* The machines do not go back in time with --at, so the newest backup counts. But an intruder may
 * have added a member to a cluster that is distrusted. */
static int plan_members(struct restore *restore)
{
    const Strongroom__Manifest *newest = restore->plan->newest->body;
    bool is_distrusted = sr_trust_excludes(&restore->takeover.reader.trust, newest->cluster_id);
    struct old_members old = {newest->members, is_distrusted ? 0 : newest->n_members};
    return takeover_plan_members(&restore->takeover, &restore->parent, old, restore->config,
                                 &restore->err);
}

static int survey_targets(struct restore *restore)
{
    const struct sr_plan *plan = restore->plan;
    /* The new cluster has what the parent had from earlier clusters, and lacks what it had missed.
     * That may be a legal hold, so the flag makes it check the targets before it erases
     * anything. */
    sr_inherited_add_all(&restore->takeover.inherited, plan->newest->body->inherited,
                         plan->newest->body->n_inherited);
    sr_inherited_add_missing(&restore->takeover.inherited, plan->newest->body->missing_backups_of,
                             plan->newest->body->n_missing_backups_of);
    sr_inherited_add_unchecked(&restore->takeover.inherited, plan->newest->body->unchecked_ends,
                               plan->newest->body->n_unchecked_ends);
    restore->takeover.has_missed_sources |= plan->newest->body->has_missed_sources != 0;
    for (size_t i = 0; i < plan->cluster_count; i++) {
        takeover_note_claimed_revision(&restore->takeover.shown_revision,
                                       plan->clusters[i].newest_revision);
    }
    restore->takeover.defers_consent = true;
    restore->takeover.has_unverified_policy = restore->source.signed_by == NULL;
    if (restore->rehearsal_ms != 0) {
        return takeover_rehearse(&restore->takeover, restore->config, &restore->parent,
                                 &restore->err);
    }
    SR_TRY(takeover_survey(&restore->takeover, restore->config, &restore->destination,
                           &restore->parent, &restore->err));
    return plan_members(restore);
}

struct sr_subject_source restore_subject_source(struct restore *restore)
{
    struct sr_subject_source subjects = restore->source.subjects;
    /* The build uses whatever keys are left, and then requires consent to the result. */
    subjects.may_be_stale = subjects.drops_keyless = true;
    /* The keys of a compromised cluster may be wrong about which subjects are hidden for an
     * erasure. */
    subjects.distrusted = restore->takeover.reader.trust.distrusted;
    subjects.distrusted_count = restore->takeover.reader.trust.distrusted_count;
    subjects.fallbacks =
        (struct sr_targets){restore->locations.keys, restore->locations.keys_count};
    return subjects;
}

int restore_find_later_audit(struct restore *restore, struct sr_later_audit *ret)
{
    const struct sr_plan *plan = restore->plan;
    *ret = (struct sr_later_audit){0};
    if (plan->until_revision == 0 && plan->until_ms == 0) {
        return SR_OK;
    }
    struct sr_restore_options options = restore->plan_options;
    options.cluster_id = restore->plan->cluster_id;
    options.revision = 0;
    options.time_ms = 0;
    options.salvage = true;
    struct sr_err err = {0};
    int status =
        sr_plan_create_parallel(restore_targets_of(restore), &options, &restore->later_plan, &err);
    if (sr_target_is_outage(status)) {
        return sr_err_set(&restore->err, status, "%s", err.text);
    }
    if (status != SR_OK) {
        restore->later_plan_loss = err;
        return SR_OK;
    }
    /* The target may have changed since the first plan, so the signer is checked again. */
    if (!sr_plan_descends_from(restore->later_plan, sr_plan_identity(plan)->public_key) &&
        strcmp(restore->later_plan->fingerprint, plan->fingerprint) != 0) {
        (void)sr_err_set(&restore->later_plan_loss, SR_REJECTED, "they have another signer");
        return SR_OK;
    }
    *ret = (struct sr_later_audit){
        .plan = restore->later_plan,
        .options = options,
        .target = restore->source.targets[0],
        .keyrings = restore->later_keyrings,
        .keyring_count = list_keyrings(restore, restore->later_keyrings),
        .is_distrusted = sr_trust_excludes(&restore->takeover.reader.trust, options.cluster_id)};
    return SR_OK;
}

/* Searches for the subject keys as the build will, and sets restore->keys_head. */
static int find_keys(struct restore *restore, struct sr_subject_keys_corruption *corruption)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf keys = {0};
    struct sr_subject_source subjects = restore_subject_source(restore);
    restore->keys_head = (struct sr_subject_keys_name){0};
    *corruption = (struct sr_subject_keys_corruption){0};
    subjects.fetched = &restore->keys_head;
    subjects.corruption = corruption;
    return sr_subject_keys_for(restore->plan, &subjects, restore->source.targets[0],
                               (struct sr_archive_keyring){.recovery_private = restore->key}, &keys,
                               &restore->err);
}

/* A successor deletes the subject keys of the clusters that it has inherited, and the first search
 * has assumed that the highest announcement shows that successor. But any writer of the target can
 * store one. So this tries the last cluster that the takeover trusts, and returns whether that has
 * keys. Otherwise the announced one remains, which may be genuine although it is not trusted. */
static bool use_trusted_keys(struct restore *restore, struct sr_subject_keys_corruption *corruption)
{
    struct source *source = &restore->source;
    const Strongroom__Announcement *announced = source->keys_announcement;
    const struct sr_reader_item *heir = sr_takeover_reader_last_trusted(&restore->takeover.reader);
    if (heir == NULL || announced == NULL || announced == source->trusted.body ||
        sr_generation_equals(&heir->generation, announced->generation)) {
        return false;
    }
    sr_announcement_close(&source->trusted);
    /* The target that has its backups need not have its announcement. */
    for (size_t i = 0; source->trusted.body == NULL && i < restore->takeover.reader.target_count;
         i++) {
        const struct sr_reader_target *target = restore->takeover.reader.targets[i];
        if (target->is_readable) {
            (void)sr_announcement_read(target->connections[0], &heir->generation, &source->trusted,
                                       &(struct sr_err){0});
        }
    }
    if (source->trusted.body == NULL) {
        return false;
    }
    restore->has_intact_keys = false; /* the head is replaced */
    source_use_keys_of(source, source->trusted.body);
    if (find_keys(restore, corruption) == SR_OK && restore->keys_head.cluster_id != 0) {
        return true;
    }
    source_use_keys_of(source, announced);
    return false;
}

static bool has_foreign_keys(const struct restore *restore)
{
    uint64_t cluster_id = restore->keys_head.cluster_id;
    return cluster_id != 0 && cluster_id != restore->plan->cluster_id;
}

/* Lists what the subject keys lack, so that the operator need not wait for the build to learn it.
 * If the locations of --from have no intact keys of the restored cluster, it searches as the build
 * will. */
static int list_key_losses(struct restore *restore)
{
    struct takeover *takeover = &restore->takeover;
    struct sr_subject_keys_corruption corruption = {0};
    bool is_doubtful = !restore->has_intact_keys || has_unsigned_keys(restore) ||
                       sr_trust_excludes(&takeover->reader.trust, restore->keys_head.cluster_id);
    bool is_found = is_doubtful && use_trusted_keys(restore, &corruption);
    if (!is_found && (!restore->has_intact_keys || has_foreign_keys(restore))) {
        int status = find_keys(restore, &corruption);
        if (status == SR_KEY) {
            restore_print_error(RESTORE_NEEDS_NEWER_KEY);
        }
        SR_TRY(status);
    }
    check_successor_keys(restore, &takeover->losses);
    bool is_corrupt =
        restore_list_corrupt_keys(restore_losses_of(restore), &corruption, &restore->keys_head);
    /* Corrupt keys, and those of another or a compromised cluster, may not decrypt all records.
     * Only the build can count those, and a consent before it would not cover them. */
    takeover->expects_losses =
        is_corrupt || has_foreign_keys(restore) ||
        sr_trust_excludes(&takeover->reader.trust, restore->keys_head.cluster_id);
    return SR_OK;
}

int restore_survey(const struct command_context *ctx, struct restore *restore)
{
    takeover_close(&restore->takeover);
    memset(&restore->takeover, 0, sizeof(restore->takeover));
    losses_close(&restore->rehearsal_losses);
    restore->rehearsal_losses = (struct losses){0};
    sr_policy_close(&restore->old_policy);
    restore->old_policy = (struct sr_policy){0};
    SR_TRY(takeover_read_options(&restore->takeover, ctx, restore->key, &restore->err));
    SR_TRY(restore_check_distrusted_point(&restore->takeover, restore->plan, &restore->err));
    read_later_backups(restore);
    describe_parent(restore);
    list_plan_losses(restore);
    SR_TRY(survey_targets(restore));
    takeover_list_locations(&restore->takeover, &restore->locations);
    restore->surveyed_lost_archives = restore->lost_archives;
    /* This precedes the watch, which uses the same connections to the keys. */
    SR_TRY(list_key_losses(restore));
    if (restore->rehearsal_ms == 0) {
        takeover_start_watch(&restore->takeover, &restore->parent);
    }
    return SR_OK;
}

int restore_plan_takeover(const struct command_context *ctx, struct restore *restore)
{
    if (restore->lost_archives > restore->surveyed_lost_archives) {
        output_result(NULL, "planning the takeover again, without the corrupt archives\n");
        SR_TRY(restore_survey(ctx, restore));
    }
    return restore->rehearsal_ms != 0 ? SR_OK
                                      : takeover_plan(&restore->takeover, ctx, restore->config,
                                                      &restore->parent, &restore->err);
}

int restore_confirm_losses(void *arg, const struct sr_stage_result *result, struct sr_err *err)
{
    static const struct consent_wording rehearsal = {
        .action = "rehearsal", .noun = "losses", .advice = "Remove their causes, or add"};
    struct restore *restore = arg;
    struct losses *losses = restore_losses_of(restore);
    progress_clear();
    /* The build has fetched the subject keys again, and may have gotten another cluster's. */
    if (result->keys_head.cluster_id != restore->keys_head.cluster_id) {
        restore->keys_head = result->keys_head;
        check_successor_keys(restore, &restore->takeover.losses);
    }
    /* The flag keeps the new cluster from deleting old keys, which may be the only copy of the lost
     * ones. */
    restore->takeover.may_lack_keys = restore_list_lost_keys(losses, result);
    restore_list_distrusted_erasures(losses, &restore->takeover, result);
    restore_list_unrepeated_erasures(losses, result);
    restore_list_unknown_leases(losses, result);
    /* The new cluster has the level of its configuration, whatever that of the backups is. */
    const struct sr_unenforced_indexes *unenforced = &result->staged.merged.unenforced;
    if (unenforced->count > 0 &&
        restore->config->cluster.max_feature_level < SR_LEVEL_INDEX_REPAIRS) {
        losses_list(losses, SR_LOSS(UNENFORCED_INDEX, NULL, unenforced->first));
    }
    const struct sr_err *audit_loss = restore->later_plan_loss.status != SR_OK
                                          ? &restore->later_plan_loss
                                          : &result->later_audit_loss;
    /* That earlier loss includes these entries. Another would need a second run for its consent. */
    const struct sr_loss *unreadable =
        SR_LOSS(UNREADABLE_BACKUPS, NULL, restore->source.settings.url, restore->plan->cluster_id);
    if (audit_loss->status != SR_OK && !losses_include(losses, unreadable->text)) {
        losses_list(losses,
                    SR_LOSS(LATER_AUDIT_ENTRIES, audit_loss->text, restore->source.settings.url));
    }
    return restore->rehearsal_ms != 0
               ? losses_get_consent_as(losses, &rehearsal, restore->accepted, err)
               : losses_get_consent(losses, restore->accepted, err);
}
