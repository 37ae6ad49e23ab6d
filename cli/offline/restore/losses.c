/* SPDX-License-Identifier: Apache-2.0
 *
 * Words the losses of a restore from corrupt or unverified backups (decisions 0206 and 0214). A
 * restore uses whatever is left, but the operator must first accept each thing that it gives up.
 *
 * That consent is a digest of the texts, which the operator passes to a second run. So a text must
 * have nothing that depends on the order of the downloads, or on later backups of a running
 * cluster. Such facts go into the detail, the second argument of losses_add, which is only printed.
 *
 * A plan's bound is the revision or the time of --at. Subject keys encrypt each person's records,
 * and an erasure destroys one. They are stored more often than backups, so they can be the only
 * evidence of an erasure. A cluster is distrusted if the operator has named it as compromised.
 */
#include "cli/offline/restore/losses.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/buf.h"
#include "base/rfc3339.h"
#include "cli/util/output.h"
#include "proto/key_pattern.h"
#include "storage/backup/takeover/takeover_key.h"

/* Ends the listing with SR_EXISTS at a noncurrent version of an object that the text @arg names. */
static int find_version(void *arg, const struct sr_target_object *object, struct sr_err *err)
{
    const char *cause = arg;
    if (object->copy != SR_TARGET_COPY_VERSION || strstr(cause, object->name) == NULL) {
        return SR_OK;
    }
    return sr_err_set(err, SR_EXISTS, "%s has a noncurrent version", object->name);
}

void restore_suggest_versions(struct sr_target *target, uint64_t cluster_id, const char *cause)
{
    char prefix[32];
    struct sr_err err = {0};
    (void)snprintf(prefix, sizeof(prefix), "%016" PRIx64 "/", cluster_id);
    if (sr_target_list_versions(target, prefix, find_version, sr_unconst(cause), &err) ==
        SR_EXISTS) {
        output_warning(
            "%s, which may be intact: before you accept a loss, copy the original version of each "
            "overwritten backup to its name (docs/operations/targets.md)",
            err.text);
    }
}

/* Writes after the bound are left out on request, and so are no loss. A time bound can lie after
 * the last usable backup, so it counts as reached only if that backup is at least as late. */
bool restore_ends_early(const struct sr_plan *plan, int64_t last_revision)
{
    bool reaches_bound =
        plan->until_revision != 0 || /* otherwise the plan would have failed */
        (plan->until_ms != 0 && sr_plan_time(sr_plan_last(plan)) >= plan->until_ms);
    return !reaches_bound && plan->revision < last_revision;
}

/* The names of objects are used because plan->newest_revision omits the skipped manifests, whose
 * writes are the ones in question. */
int64_t restore_last_listed_revision(const struct sr_plan *plan)
{
    for (size_t i = 0; i < plan->cluster_count; i++) {
        if (plan->clusters[i].id == plan->cluster_id) {
            return plan->clusters[i].newest_revision;
        }
    }
    return plan->newest_revision;
}

void restore_list_skipped_backups(struct losses *losses, const struct sr_plan *plan,
                                  const char *url, const char *cause)
{
    int64_t last =
        plan->skipped_revision != 0 ? plan->skipped_revision : restore_last_listed_revision(plan);
    char detail[SR_ERR_TEXT_MAX + 64];
    /* Calling these corrupt would make the operator give up writes that are intact. It is a loss
     * and not an error, because any writer of the target can forge such a manifest. */
    if (plan->unsupported > 0) {
        losses_list(losses, SR_LOSS(LATER_FORMAT, NULL, url, plan->revision));
    } else if (restore_ends_early(plan, last)) {
        (void)snprintf(detail, sizeof(detail), "the backups end at revision %" PRId64 "; %s", last,
                       cause);
        losses_list(losses, SR_LOSS(SKIPPED_WRITES, detail, url, plan->revision));
    } else {
        /* Audit entries are added without a revision, so a skipped backup may still have had
         * some. */
        losses_list(losses, SR_LOSS(SKIPPED_AUDIT_ENTRIES, cause, url));
    }
}

/* A removed member can sign a successor for a retired key, so the plan does not follow one beyond
 * --signed-by. But the successor may be genuine, so its writes must not be dropped silently. If the
 * plan lacks none of them, only changes of access can be missing, which the takeover lists as a
 * loss of its own. */
void restore_list_skipped_signer(struct losses *losses, const struct sr_plan *plan, const char *url)
{
    if (plan->skipped_successor[0] != '\0' &&
        restore_ends_early(plan, restore_last_listed_revision(plan))) {
        losses_list(losses, SR_LOSS(LATER_SIGNER, NULL, url, plan->revision));
    }
}

/* Whether @key is in use according to all other clusters, and @signatures count with it. */
static bool counts_with(const struct sr_plan *plan, const struct sr_trust_signatures *signatures,
                        const struct sr_recovery_public *key)
{
    struct sr_takeover_keys in_use = {0};
    memcpy(in_use.list[0], key->signing_key, SR_SIGNING_BYTES);
    for (size_t i = 0; i < plan->common_key_count; i++) {
        if (memcmp(plan->common_key_ids[i], key->id, SR_KEY_ID_BYTES) == 0) {
            in_use.count = 1;
        }
    }
    return sr_trust_signatures_count(signatures, &in_use);
}

/* Only the keys on the command line and in the local configuration are tried. The policy in the
 * backups is not, because a forger would have chosen it. An old backup needs a retired key, and the
 * configuration may be years old, so neither shows that a key is in use. */
static bool is_signed_by_operator(const struct takeover *takeover, const struct source *source,
                                  const struct sr_plan *plan,
                                  const Strongroom__SignedGeneration *restored)
{
    struct sr_trust_signatures signatures =
        sr_trust_signatures_of(&takeover->reader.trust, restored);
    const struct sr_policy none = {0}; /* a dry run needs no configuration */
    const struct sr_policy *policy = source->config != NULL ? &source->config->policy : &none;
    struct sr_takeover_keys configured = sr_takeover_keys_of(policy);
    bool counts = signatures.has_named_key;
    for (size_t i = 0; i < source->key_count; i++) {
        counts |= counts_with(plan, &signatures, &source->keys[i]->public_half);
    }
    for (size_t i = 0; policy->backup != NULL && i < policy->backup->recovery_keys_count; i++) {
        const char *text = policy->backup->recovery_keys[i];
        struct sr_recovery_public key;
        counts |=
            sr_recovery_public_parse(text, strlen(text), &key, &(struct sr_err){0}) == SR_OK &&
            sr_takeover_keys_include(&configured, key.signing_key) &&
            counts_with(plan, &signatures, &key);
    }
    return counts;
}

/* Any writer of the target can announce a cluster as the current one, and store backups for it that
 * the recovery keys decrypt. It can also copy the operator's signature of a genuine takeover, but
 * then lacks the signing key that this names. This is a loss and not an error, because an honest
 * takeover may be unsigned. */
void restore_list_unsigned_cluster(struct takeover *takeover, const struct source *source,
                                   const struct sr_plan *plan)
{
    char text[SR_GENERATION_TEXT_BYTES];
    /* The choice does not rest on the announcement alone if the signer is related to those of all
     * other clusters, or if the operator has named it. */
    if (!plan->has_unrelated_cluster || source->signed_by != NULL) {
        return;
    }
    /* has_unrelated_cluster is set only if an announcement has selected the cluster, so there is
     * one. If its lineage has no restore or recovery, it has no operator's signature to check. */
    const Strongroom__Announcement *current = source->current.body;
    const Strongroom__SignedGeneration *restored = current->lineage->restored;
    if (restored == NULL || !is_signed_by_operator(takeover, source, plan, restored) ||
        !sr_plan_descends_from(plan, restored->signing_key.data)) {
        losses_list(&takeover->losses,
                    SR_LOSS(UNSIGNED_CLUSTER, NULL, sr_generation_text(current->generation, text)));
    }
}

/* Subject keys are stored as pages, and a head that lists them. A restore may have to use an older
 * head, and that may lack pages too, so both losses can apply. */
bool restore_list_corrupt_keys(struct losses *losses,
                               const struct sr_subject_keys_corruption *corruption,
                               const struct sr_subject_keys_name *head)
{
    if (corruption->is_stale) {
        losses_list(losses, SR_LOSS(STALE_KEYS, corruption->cause.text, head->text));
    }
    if (corruption->lacks_pages || corruption->is_total) {
        losses_list(losses, SR_LOSS(LOST_KEYS, corruption->cause.text,
                                    corruption->is_total ? "all" : "some"));
    }
    return corruption->is_stale || corruption->lacks_pages || corruption->is_total;
}

/* Corrupt keys and records without a key are separate losses: the first can undo an erasure, and
 * the second omits data. After either, the result is true, which keeps the new cluster from
 * deleting the old keys at the targets. They may be the only copy. */
bool restore_list_lost_keys(struct losses *losses, const struct sr_stage_result *result)
{
    bool is_corrupt =
        restore_list_corrupt_keys(losses, &result->keys_corruption, &result->keys_head);
    if (result->staged.keyless > 0) {
        losses_list(losses, SR_LOSS(KEYLESS_RECORDS, NULL, result->staged.keyless));
    }
    return is_corrupt || result->staged.keyless > 0;
}

void restore_list_unrepeated_erasures(struct losses *losses, const struct sr_stage_result *result)
{
    if (result->staged.merged.undecided_erasures > 0) {
        losses_list(losses,
                    SR_LOSS(UNREPEATED_ERASURES, NULL, result->staged.merged.undecided_erasures));
    }
}

void restore_list_unknown_leases(struct losses *losses, const struct sr_stage_result *result)
{
    if (result->staged.unknown_leases > 0) {
        losses_list(losses, SR_LOSS(UNKNOWN_LEASES, NULL, result->staged.unknown_leases,
                                    SR_LOST_LEASE_TTL));
    }
}

/* A compromised member can store keys that show any subject as erased. The restore cannot decrypt
 * those records, but it must not present that as a regular erasure. */
void restore_list_distrusted_erasures(struct losses *losses, const struct takeover *takeover,
                                      const struct sr_stage_result *result)
{
    if (sr_trust_excludes(&takeover->reader.trust, result->keys_head.cluster_id) &&
        result->staged.erased > 0) {
        losses_list(losses, SR_LOSS(DISTRUSTED_ERASURES, NULL, result->staged.erased));
    }
}

static bool audits_reads_of(const struct sr_policy *policy, const char *prefix)
{
    for (size_t i = 0; i < policy->audit.read_prefixes_count; i++) {
        const char *audited = policy->audit.read_prefixes[i];
        size_t size = 0;
        /* A shorter prefix covers all keys of a longer one, so it need not be equal. A star in
         * @prefix is matched only by a star. */
        if (sr_pattern_match(audited, NULL, sr_bytes_of(prefix), &size)) {
            return true;
        }
    }
    return false;
}

/* With --new-policy, cluster.initial_policy replaces the policy in the backup. It is often still
 * the file from the installation, which lacks the prefixes that were protected later. An audited
 * prefix is also closed to the role root, so dropping it widens access. */
void restore_list_unaudited_prefixes(struct losses *losses, const struct sr_policy *old_policy,
                                     const struct sr_policy *new_policy)
{
    for (size_t i = 0; i < old_policy->audit.read_prefixes_count; i++) {
        const char *prefix = old_policy->audit.read_prefixes[i];
        if (!audits_reads_of(new_policy, prefix)) {
            losses_list(losses, SR_LOSS(UNAUDITED_PREFIX, NULL, prefix));
        }
    }
}

/* The archives that have the records also have the users, the policy, and the holds. So without a
 * bound, the restore would install the very changes that --distrust is meant to exclude. */
int restore_check_distrusted_point(const struct takeover *takeover, const struct sr_plan *plan,
                                   struct sr_err *err)
{
    if (!sr_trust_excludes(&takeover->reader.trust, plan->cluster_id)) {
        return SR_OK;
    }
    if (plan->until_revision == 0 && plan->until_ms == 0) {
        return sr_err_set(err, SR_INVALID,
                          "--distrust names the cluster that is restored: select a point before "
                          "the compromise with --at");
    }
    /* Access changes without revisions, so in an idle cluster this can be long after the point. */
    char started[SR_RFC3339_CHARS];
    output_warning("the users, the policy, and the holds are those of a backup from %s: if the "
                   "compromise was before that, select an earlier point",
                   sr_rfc3339_text(sr_plan_last(plan)->body->started_ms, started));
    return SR_OK;
}
