/* SPDX-License-Identifier: Apache-2.0
 *
 * Records can outlive audit.retention, because their own retention counts from the last write, and
 * a legal hold has no limit. The evidence of who has read them must last as long. So before a
 * member proposes a prune, it reads the entries:
 *
 * 1. Find the oldest entries that are due by their age, and that every target has.
 * 2. Examine them in order, over as many calls as that takes. Stop at one that must be kept.
 * 3. Propose the prune of those before it. The first proposal is only a report. A second member
 *    then repeats these steps, and its proposal removes the entries.
 *
 * An examination can hang for any time, and its member can be far behind the cluster. So apply
 * ignores its result if a subject may have started to keep its entries since:
 *
 * - The proposal states the holds, the policy, and the report that the examination began with.
 * - A retain-until date withdraws the report, unless its subject is newer than the entries.
 * - A write needs no check, because a subject keeps its entries until it is erased, and not only
 *   until its period has passed. Records that are written after an erasure are newer than the
 *   entries.
 *
 * While an entry must be kept, only its key is checked again, so that costs no download. Likewise,
 * only the first unreadable entry is tried again.
 */
#include "storage/state/history/audit_expiry.h"

#include <inttypes.h>
#include <string.h>

#include "base/clock.h"
#include "base/log.h"
#include "proto/command.h"
#include "proto/level.h"
#include "proto/message.h"
#include "proto/subject.h"
#include "storage/audit/scope.h"
#include "storage/mvcc/history/retention.h"
#include "storage/state/audit/audit.h"
#include "storage/state/audit/audit_step.h"
#include "storage/state/backup/backups.h"
#include "storage/state/backup/remainder.h"
#include "storage/state/cluster/cluster.h"
#include "storage/state/erasure/due.h"

#define STEPS_PER_CALL 32
/* The longest pause after unreadable entries. A short retention has a shorter one. */
#define RETRY_MS_MAX UINT64_C(3600000)

/* What one call knows. */
struct round {
    struct sr_audit_expiry *expiry;
    const struct sr_audit_expiry_options *options;
    const Strongroom__V1__AuditState *state;
    const struct sr_policy *policy;
    struct sr_retention retention;
    struct sr_time_range now;
    struct sr_view *view;       /* of the current step */
    struct sr_buf free_subject; /* the last one that was found not to keep its entries */
    uint64_t until;             /* the last entry to examine */
    struct sr_err err;          /* its status ends the round */
};

static void round_close(struct round *round)
{
    sr_retention_close(&round->retention);
    sr_buf_wipe(&round->free_subject);
}

void sr_audit_expiry_close(struct sr_audit_expiry *expiry)
{
    sr_buf_wipe(&expiry->kept_key);
    sr_policy_cache_close(&expiry->policy);
    *expiry = (struct sr_audit_expiry){0};
}

/* ---- Which entries must be kept ---- */

/* Release 0.9.0 has recorded a read across subjects only as its range. That is then the only
 * evidence that a held person may have been read. */
static bool range_has_hold(const struct sr_hold_set *holds, const struct sr_audit_key *key)
{
    if (key->end.size == 0 || key->use == SR_AUDIT_ABOUT || key->use == SR_AUDIT_PUT) {
        return false;
    }
    const Strongroom__V1__LegalHold *next = sr_hold_set_after(holds, key->begin);
    bool is_unbounded = key->end.size == 1 && key->end.data[0] == 0;
    return next != NULL &&
           (is_unbounded || sr_bytes_compare(sr_bytes_from(next->subject), key->end) < 0);
}

/* Returns the prefix of @key that stands for a person, or an empty one. A policy can retain each
 * person's records, with a star, without making them subjects that can be erased. */
static struct sr_bytes person_of(const struct sr_policy *policy, struct sr_bytes key)
{
    struct sr_audit_patterns patterns = {policy->erasure.subjects, policy->erasure.subjects_count};
    size_t size = sr_audit_subject_of(patterns, key).size;
    for (unsigned i = 0; size == 0 && i < policy->storage.retention_count; i++) {
        const char *pattern = policy->storage.retention[i].keys;
        size = strchr(pattern, '*') != NULL ? sr_subject_size(pattern, key) : 0;
    }
    return (struct sr_bytes){key.data, size};
}

/* After a failure, which it stores in @round, this returns true. */
static bool must_keep(struct round *round, const struct sr_audit_key *key)
{
    const struct sr_policy *policy = round->policy;
    const struct sr_hold_set *holds = round->retention.holds;
    if (sr_hold_of(holds, key->begin) != NULL || range_has_hold(holds, key)) {
        return true;
    }
    struct sr_bytes subject = person_of(policy, key->begin);
    if (subject.size == 0 || sr_bytes_equal(subject, sr_buf_bytes(&round->free_subject))) {
        return false;
    }
    bool is_kept = sr_hold_set_protects(holds, subject);
    if (!is_kept) {
        round->err.status = sr_subject_is_under_retention(
            round->view, policy, subject, round->now.earliest_ms, &is_kept, &round->err);
    }
    if (is_kept || round->err.status != SR_OK) {
        return true;
    }
    sr_buf_clear(&round->free_subject);
    sr_buf_append(&round->free_subject, subject.data, subject.size);
    return false;
}

/* Whether anything can keep an entry. Any subject can have a retain-until date. */
static bool can_keep(const struct round *round)
{
    return sr_hold_set_summary(round->retention.holds).count > 0 ||
           round->policy->erasure.subjects_count > 0 || round->policy->storage.retention_count > 0;
}

/* ---- The examination ---- */

static void examine_entry(void *arg, const struct sr_audit_entry *entry)
{
    struct round *round = arg;
    struct sr_audit_expiry *expiry = round->expiry;
    struct sr_bytes keys = entry->fields[SR_AUDIT_KEYS];
    struct sr_reader reader = sr_reader_of(keys.data, keys.size);
    struct sr_audit_key key;
    if (entry->number <= expiry->cleared || entry->number > round->until ||
        expiry->kept_key.size > 0) {
        return;
    }
    while (sr_audit_keys_next(&reader, &key)) {
        if (must_keep(round, &key)) {
            sr_audit_keys_add(&expiry->kept_key, key.use, key.begin, key.end);
            sr_log(SR_LOG_INFO, "audit",
                   "the audit log is kept beyond its retention for a held or retained subject",
                   "entry=%" PRIu64, entry->number);
            return;
        }
    }
    expiry->cleared = entry->number;
    if ((int64_t)entry->revision > expiry->cleared_revision) { /* a restore can lower it */
        expiry->cleared_revision = (int64_t)entry->revision;
    }
}

static void start_over_if_outdated(struct round *round)
{
    struct sr_audit_expiry *expiry = round->expiry;
    const struct sr_expiry_basis basis = {.holds_digest =
                                              sr_hold_set_summary(round->retention.holds).digest,
                                          .policy_version = expiry->policy.version,
                                          .expiry_reports = round->state->expiry_reports};
    if (memcmp(&basis, &expiry->basis, sizeof(basis)) != 0) {
        expiry->basis = basis;
        expiry->cleared = 0;
        expiry->cleared_revision = 0;
        sr_buf_wipe(&expiry->kept_key);
    }
}

static void wait_for_unreadable(struct round *round, const struct sr_audit_step *step)
{
    uint64_t pause_ms = round->state->policy->retention_ms / 16;
    round->expiry->retry_ms =
        sr_clock_monotonic_ms() + (pause_ms < RETRY_MS_MAX ? pause_ms : RETRY_MS_MAX);
    sr_log(SR_LOG_WARN, "audit", "moved audit entries do not expire, because they cannot be read",
           "entry=%" PRIu64 " reason=\"%s\"", round->expiry->cleared + 1, step->cause.text);
}

/* SR_AGAIN: the next entries are unreadable. */
static int examine_step(struct round *round, struct sr_err *err)
{
    struct sr_audit_expiry *expiry = round->expiry;
    SR_AUTO_PTR(sr_view_close) struct sr_view *view = NULL;
    SR_AUTO(sr_audit_step_close) struct sr_audit_step step = {0};
    const struct sr_audit_step_request request = {.position = expiry->cleared};
    SR_TRY(sr_view_open(round->options->store, &view, err));
    round->view = view;
    SR_TRY(sr_audit_take_step(round->options->store, view, round->options->moved, &request, &step,
                              err));
    if (step.result == SR_AUDIT_STEP_UNREADABLE) {
        wait_for_unreadable(round, &step);
        return SR_AGAIN;
    }
    if (step.result != SR_AUDIT_STEP_SEARCHED) {
        expiry->cleared = step.position;
    }
    struct sr_reader reader = sr_reader_of(step.blocks.data, step.blocks.size);
    struct sr_audit_block block;
    while (sr_reader_left(&reader) > 0 && sr_audit_block_read(&reader, &block)) {
        SR_TRY(sr_audit_block_each(&block, examine_entry, round, err));
    }
    return round->err.status != SR_OK ? sr_err_set(err, round->err.status, "%s", round->err.text)
                                      : SR_OK;
}

static int check_kept_key(struct round *round, struct sr_err *err)
{
    struct sr_reader reader =
        sr_reader_of(round->expiry->kept_key.data, round->expiry->kept_key.size);
    struct sr_audit_key key;
    if (!sr_audit_keys_next(&reader, &key)) {
        return SR_OK;
    }
    SR_AUTO_PTR(sr_view_close) struct sr_view *view = NULL;
    SR_TRY(sr_view_open(round->options->store, &view, err));
    round->view = view;
    if (!must_keep(round, &key)) {
        sr_buf_wipe(&round->expiry->kept_key);
    }
    return SR_OK;
}

/* Advances the examination toward the entry @until. */
static int examine(struct round *round, uint64_t until, struct sr_err *err)
{
    struct sr_audit_expiry *expiry = round->expiry;
    if (!can_keep(round)) {
        expiry->cleared = until; /* nothing needs to be read */
        expiry->cleared_revision = INT64_MAX;
    }
    round->until = until;
    for (unsigned i = 0;
         i < STEPS_PER_CALL && expiry->cleared < until && expiry->kept_key.size == 0; i++) {
        int status = examine_step(round, err);
        if (status != SR_OK) {
            return status == SR_AGAIN ? SR_OK : status; /* the earlier entries can still expire */
        }
    }
    return SR_OK;
}

/* ---- The proposal ---- */

/* Returns the last entry that every target has. Pruning later ones would leave a gap in backups. */
static uint64_t backed_up_until(const struct sr_config_backup *config,
                                const Strongroom__BackupCatalog *catalog)
{
    uint64_t until = UINT64_MAX;
    /* The catalog also lists targets that were removed from the policy. */
    for (size_t i = 0; i < catalog->n_chain + (config == NULL ? 0 : config->targets_count); i++) {
        const char *name = i < catalog->n_chain ? catalog->chain[i]->target
                                                : config->targets[i - catalog->n_chain].name;
        uint64_t backed_up = sr_backup_audit_until(
            catalog, name, config == NULL || config->incremental_interval_ms > 0);
        until = backed_up < until ? backed_up : until;
    }
    return until;
}

/* Sets @ret to the link up to which the entries can expire now, or to zeros. */
static int find_expired(struct round *round, uint64_t until, struct sr_audit_link *ret,
                        struct sr_err *err)
{
    struct sr_audit_expiry *expiry = round->expiry;
    start_over_if_outdated(round);
    SR_TRY(check_kept_key(round, err));
    /* A second member confirms at most what the first has reported. */
    until =
        round->state->expired > 0 && round->state->expired < until ? round->state->expired : until;
    until = expiry->kept_key.size > 0 && expiry->cleared < until ? expiry->cleared : until;
    /* Entries expire by the earliest possible time, and count as misdated only if they are later
     * than the latest. */
    uint64_t retention_ms =
        round->state->policy->retention_ms + (round->now.latest_ms - round->now.earliest_ms);
    SR_TRY(sr_audit_find_expired(round->options->store, round->now.latest_ms, retention_ms, until,
                                 ret, err));
    if (ret->number > 0) {
        SR_TRY(examine(round, ret->number, err));
    }
    if (ret->number > expiry->cleared) {
        /* Expire what is cleared now. By the end of a long backlog, that result would be stale. */
        *ret = (struct sr_audit_link){0};
        SR_TRY(sr_audit_find_expired(round->options->store, round->now.latest_ms, retention_ms,
                                     expiry->cleared, ret, err));
    }
    return SR_OK;
}

static void propose(const struct round *round, struct sr_bytes prune_record)
{
    const struct sr_audit_expiry_options *options = round->options;
    const struct sr_audit_expiry *expiry = round->expiry;
    Strongroom__V1__AuditPrune prune = STRONGROOM__V1__AUDIT_PRUNE__INIT;
    prune.prune_record = sr_binary_from(prune_record);
    prune.member_id = options->member_id;
    if (sr_store_feature_level(options->store) >= SR_LEVEL_MOVED_ENTRIES) {
        prune.holds_digest = expiry->basis.holds_digest;
        prune.policy_version = expiry->basis.policy_version;
        prune.expiry_reports = expiry->basis.expiry_reports;
        prune.revision = expiry->cleared_revision;
    }
    Strongroom__V1__AuditChange change = SR_AUDIT_CHANGE(PRUNE, prune, &prune);
    options->propose(options->arg, &change);
}

void sr_audit_expiry_step(struct sr_audit_expiry *expiry,
                          const struct sr_audit_expiry_options *options)
{
    struct sr_store *store = options->store;
    SR_SHARED const Strongroom__V1__AuditState *state = sr_store_audit(store);
    SR_SHARED const Strongroom__BackupCatalog *catalog = sr_store_catalog(store);
    SR_AUTO(round_close)
    struct round round = {.expiry = expiry, .options = options, .state = state};
    SR_SHARED const Strongroom__Membership *membership = sr_store_membership(store);
    bool awaits_second_member = state->expired != 0 && state->expired_by == options->member_id &&
                                membership->n_members != 1;
    if (awaits_second_member || !state->policy->enabled) {
        sr_audit_expiry_close(expiry);
        return;
    }
    if (sr_clock_monotonic_ms() < expiry->retry_ms ||
        sr_backup_may_lack_holds(membership, catalog, options->backup)) {
        return;
    }
    sr_policy_cache_refresh(&expiry->policy, store);
    round.policy = &expiry->policy.policy;
    round.retention = sr_store_retention(store);
    round.now = sr_checked_clock(sr_clock_wall_ms());
    struct sr_audit_link base = {0};
    struct sr_err err = {0};
    int status = find_expired(&round, backed_up_until(options->backup, catalog), &base, &err);
    SR_AUTO(sr_buf_close) struct sr_buf prune_record = {0};
    if (sr_store_fail_if_corrupt(store, status, &err) == SR_OK && base.number > 0 &&
        sr_audit_sign_prune_record(store, &base, &prune_record, &err) == SR_OK) {
        propose(&round, sr_buf_bytes(&prune_record));
    }
}
