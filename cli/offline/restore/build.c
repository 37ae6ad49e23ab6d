/* SPDX-License-Identifier: Apache-2.0
 *
 * Builds the data directory of a restore from its downloads, and prints what it contains.
 * node/datadir/from_backup.h does the work, and calls back for the consent and the announcement.
 */
#include <inttypes.h>

#include "base/hex.h"
#include "base/rfc3339.h"
#include "cli/offline/restore/restore.h"
#include "cli/util/output.h"
#include "cli/util/progress.h"

static void print_created(const struct restore *restore, const struct sr_restored *created)
{
    const struct sr_staged_result *staged = &created->result.staged;
    output_result(
        json_pack("{ss so so sI sI}", "type", "created", "member", sr_json_id(created->member_id),
                  "cluster", sr_json_id(created->cluster_id), "restored_revision",
                  (json_int_t)staged->revision, "revision", (json_int_t)staged->final_revision),
        "\ncreated %s: member %016" PRIx64 " of the new cluster %016" PRIx64 "\n",
        restore->config->data_dir, created->member_id, created->cluster_id);
    char when[SR_RFC3339_CHARS];
    output_result(NULL,
                  "  source       cluster %016" PRIx64 ", revision %" PRId64 ", written at %s\n",
                  restore->plan->cluster_id, staged->revision,
                  sr_rfc3339_text(staged->time_ms != 0
                                      ? staged->time_ms
                                      : sr_plan_time(sr_plan_base(restore_records_plan(restore))),
                                  when));
    output_result(NULL, "  state hash   ");
    if (created->result.state_hash_is_verified) {
        char hash[2 * sizeof(created->result.keyed_state) + 1];
        output_result(NULL, "%s", sr_hex(created->result.keyed_state, sizeof(hash) / 2, hash));
    }
    output_result(NULL, "%s\n",
                  created->result.state_hash_is_verified
                      ? ", matches the manifest"
                      : "not compared: no manifest has one for this point");
    output_result(NULL,
                  "  contains     %" PRIu64 " versions, and %" PRIu64 " deduplication entries\n",
                  staged->versions, staged->requests);
    if (staged->erased + staged->keyless > 0) {
        output_result(json_pack("{ss sI sI}", "type", "skipped", "erased",
                                (json_int_t)staged->erased, "keyless", (json_int_t)staged->keyless),
                      "  skipped      %" PRIu64 " records of erased subjects, and %" PRIu64
                      " whose keys are lost\n",
                      staged->erased, staged->keyless);
    }
    takeover_print_merged(&staged->merged);
    output_result(NULL,
                  "  continues    at revision %" PRId64 ", with the history that the backup has\n",
                  staged->final_revision);
    output_result(NULL,
                  "start strongroomd with %s%s%s; " SR_CREATE_JOIN_HINT
                  ":\ndocs/operations/disaster.md\n",
                  restore->config_path, restore->to != NULL ? " and data_dir: " : "",
                  restore->to != NULL ? restore->destination.path : "",
                  sr_config_self(restore->config)->peer_address);
    if (restore->rehearsal_ms != 0) {
        output_result(NULL, "this is a rehearsal: `strongroom takeover rehearsal-report` then "
                            "prints its RTO and RPO\n");
    }
}

int restore_build(struct restore *restore)
{
    struct sr_archive_keyring keys = {.recovery_private = restore->key};
    struct sr_fetch substitute = {.dir = restore->substitute_dir};
    SR_AUTO(sr_buf_wipe) struct sr_buf erasures = {0};
    struct sr_later_audit later_audit;
    SR_TRY(restore_find_later_audit(restore, &later_audit));
    struct sr_restore request = {.config = restore->config,
                                 .plan = restore_records_plan(restore),
                                 .rehearsal_ms = restore->rehearsal_ms,
                                 .drops_policy = restore->drops_policy,
                                 .targets = restore_targets_of(restore),
                                 .fetch =
                                     restore->substitute != NULL ? &substitute : &restore->fetch,
                                 .keys = &keys,
                                 .other_keys = {restore->source.keys, restore->source.key_count},
                                 .subjects = restore_subject_source(restore),
                                 .control_rows = sr_buf_bytes(&restore->takeover.reader.rows),
                                 .later_audit = later_audit.plan != NULL ? &later_audit : NULL,
                                 .dest = &restore->destination,
                                 .takeover = takeover_for_create(&restore->takeover),
                                 .confirm = restore_confirm_losses,
                                 .confirm_arg = restore,
                                 .staged = restore_progress_stage,
                                 .finishing = restore_progress_phase,
                                 .arg = &restore->progress};
    sr_takeover_reader_list_erasures(&restore->takeover.reader, request.subjects.current_id,
                                     &erasures);
    request.subjects.current_erasures = sr_buf_bytes(&erasures);
    request.subjects.later = sr_takeover_reader_list_signers(&restore->takeover.reader,
                                                             &restore->source.current_at_keys);
    restore_progress_begin(&restore->progress, request.plan);
    struct sr_restored created;
    int status = sr_restore_create(&request, &created, &restore->err);
    sr_free(request.subjects.later.list);
    progress_clear();
    SR_TRY(status);
    print_created(restore, &created);
    return SR_OK;
}
