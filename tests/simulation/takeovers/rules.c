/* SPDX-License-Identifier: Apache-2.0
 *
 * Removes one rule from the product at link time, as docs/models/takeover.py does from the model.
 * The linker replaces only calls from other files, and each of these functions has its callers
 * there.
 */
#include "cli/offline/takeover.h"
#include "node/backup/attempt.h"
#include "node/backup/witnesses.h"
#include "node/failover/statement.h"
#include "proto/generation.h"
#include "tests/simulation/takeovers/history.h"

const char *const rule_names[RULES] = {
    [RULE_NONE] = "none",
    [RULE_TOTAL_ORDER] = "total order",
    [RULE_READ_AT_START] = "read at start",
    [RULE_ANNOUNCE_FIRST] = "announce first",
    [RULE_READ_AFTER_WRITING] = "read after writing",
    [RULE_READ_EVERY_SOURCE] = "read every source",
    [RULE_JOIN_ROWS] = "join rows",
    [RULE_COMPARE_DIGESTS] = "compare digests",
    [RULE_WITNESS_BEFORE_DESTROYING] = "witness before destroying",
    [RULE_DECIDE_BEFORE_DESTROYING] = "decide before destroying",
};

static bool is_removed(enum rule rule)
{
    return world.options.removed == rule;
}

/* ---- total order: instead, only a descendant supersedes a cluster ---- */

/* The history knows a cluster only from its first start on, and until then counts it as one. */
static bool is_descendant(uint64_t cluster_id, uint64_t ancestor_id)
{
    const struct cluster *cluster = history_find(cluster_id);
    if (cluster == NULL) {
        return true;
    }
    while (cluster->run != NULL && cluster->generation.cluster_id != ancestor_id) {
        cluster = cluster->run->parent;
    }
    return cluster->generation.cluster_id == ancestor_id;
}

WRAP_CHECKED(Strongroom__Lineage *, sr_verified_successor,
             (const struct sr_verifier *verifier, const struct sr_predecessor *self,
              const Strongroom__Lineage *lineage, struct sr_err *err))
{
    if (is_removed(RULE_TOTAL_ORDER) &&
        !is_descendant(sr_generation_of_lineage(lineage).cluster_id, self->generation.cluster_id)) {
        return NULL;
    }
    return __real_sr_verified_successor(verifier, self, lineage, err);
}

/* ---- read at start: instead, a node serves at once ---- */

WRAP_CHECKED(bool, sr_gate_is_open,
             (struct sr_gate * gate, bool has_seen_service,
              bool (*has_checked)(void *arg, uint64_t since_ms), void *arg))
{
    return is_removed(RULE_READ_AT_START) ||
           __real_sr_gate_is_open(gate, has_seen_service, has_checked, arg);
}

/* ---- announce first: instead, the new cluster announces itself when it has started ---- */

WRAP_CHECKED(void, takeover_target_announce,
             (struct takeover_target * target, Strongroom__SignedGeneration *generation,
              const uint8_t seed[SR_SIGNING_BYTES]))
{
    if (!is_removed(RULE_ANNOUNCE_FIRST)) {
        __real_takeover_target_announce(target, generation, seed);
    }
}

/* ---- read after writing: instead, a stored backup is witnessed ---- */

WRAP_CHECKED(void, attempt_check_witnessed, (struct attempt * attempt))
{
    if (is_removed(RULE_READ_AFTER_WRITING)) {
        attempt->is_witnessed = true;
    } else {
        __real_attempt_check_witnessed(attempt);
    }
}

/* ---- read every source: instead, a command has only the rows of its own source ---- */

WRAP_CHECKED(void, sr_takeover_reader_run,
             (struct sr_takeover_reader * reader, const struct sr_reader_parent *parent,
              const struct sr_reader_hooks *hooks))
{
    SR_AUTO(sr_buf_close) struct sr_buf of_source = {0};
    sr_buf_append(&of_source, reader->rows.data, reader->rows.size);
    __real_sr_takeover_reader_run(reader, parent, hooks);
    if (is_removed(RULE_READ_EVERY_SOURCE) && parent->standby == NULL) {
        sr_buf_close(&reader->rows);
        reader->rows = SR_TAKE(of_source);
    }
}

/* ---- join rows: instead, the side with the highest stamp wins, with all of its rows ---- */

static struct sr_control_stamp highest_stamp(struct sr_bytes rows)
{
    struct sr_reader reader = sr_reader_of(rows.data, rows.size);
    struct sr_control_stamp highest = {0};
    struct sr_control_row row;
    while (sr_control_row_read(&reader, &row)) {
        highest = sr_control_stamp_compare(row.stamp, highest) > 0 ? row.stamp : highest;
    }
    return highest;
}

WRAP_CHECKED(void, sr_control_newer,
             (struct sr_bytes own, struct sr_bytes other, struct sr_buf *out))
{
    if (!is_removed(RULE_JOIN_ROWS)) {
        __real_sr_control_newer(own, other, out);
    } else if (sr_control_stamp_compare(highest_stamp(other), highest_stamp(own)) > 0) {
        sr_buf_append(out, other.data, other.size);
    }
}

/* ---- compare digests: instead, a survey takes backups up to the fork's revision for inherited
 * ---- */

WRAP_CHECKED(enum sr_remainder, sr_backup_remainder,
             (const Strongroom__BackupCatalog *catalog,
              const Strongroom__SupersededBackups *backups))
{
    const struct process *process = process_current();
    if (is_removed(RULE_COMPARE_DIGESTS) && process != NULL && process->node != NULL) {
        const struct takeover_run *run = process->machine->cluster->run;
        if (run != NULL && backups->revision <= run->parent_revision) {
            return SR_REMAINDER_NONE;
        }
    }
    return __real_sr_backup_remainder(catalog, backups);
}

/* ---- witness before destroying: instead, keys are deleted right after the erasure ---- */

WRAP_CHECKED(const struct sr_witness *, sr_witnesses_lacking,
             (const struct sr_witnesses *witnesses, uint64_t index))
{
    return is_removed(RULE_WITNESS_BEFORE_DESTROYING)
               ? NULL
               : __real_sr_witnesses_lacking(witnesses, index);
}

/* ---- decide before destroying: instead, an unread remainder stops no erasure ---- */

WRAP_CHECKED(bool, sr_backup_may_lack_holds,
             (const Strongroom__Membership *membership, const Strongroom__BackupCatalog *catalog,
              const struct sr_config_backup *backup))
{
    return !is_removed(RULE_DECIDE_BEFORE_DESTROYING) &&
           __real_sr_backup_may_lack_holds(membership, catalog, backup);
}
