/* SPDX-License-Identifier: Apache-2.0
 *
 * Loads and validates the on-disk state that libraft starts from. Errors are detected here, before
 * there is a struct raft that could be left partly initialized.
 *
 * The first entry of an empty log is the initial configuration, at index 1 in term 1, and is
 * identical on every member. The term is written before the entry, so that bootstrap is repeated
 * after a crash between the two.
 *
 * The steps are: read the *snapshot metadata*, which names the entry after which libraft replays
 * the log; bootstrap a new log; check that log, metadata, and state (the database) fit together;
 * and load the entries into core->boot. libraft takes ownership of that in raft_start.
 */
#include <inttypes.h>
#include <stdio.h>

#include "base/alloc.h"
#include "base/check.h"
#include "node/consensus/core/internal.h"
#include "node/consensus/core/log_start.h"
#include "proto/batch.h"

/* Builds the initial configuration. RAFT_STANDBY is libraft's role for a member that receives the
 * log, but does not vote. */
static void configuration_of(const struct sr_core_options *options,
                             struct raft_configuration *ret_conf)
{
    raft_configuration_init(ret_conf);
    for (size_t i = 0; i < options->member_count; i++) {
        char address[24];
        sr_core_address(options->members[i], address);
        int role = options->standbys != NULL && options->standbys[i] ? RAFT_STANDBY : RAFT_VOTER;
        sr_check(raft_configuration_add(ret_conf, options->members[i], address, role) == 0);
    }
}

static int bootstrap(struct sr_core *core, const struct sr_core_options *options,
                     struct sr_raftlog_state *state, struct sr_err *err)
{
    /* An interrupted bootstrap leaves at most term 1 without a vote. Anything more shows that the
     * log was lost. Starting over could help to elect a leader that lacks acknowledged writes. */
    if (state->term > 1 || state->voted_for != 0) {
        return sr_err_set(err, SR_CORRUPT,
                          "this member has voted in term %" PRIu64 ", but its Raft log is empty",
                          state->term);
    }
    struct raft_configuration conf;
    struct raft_buffer encoded;
    configuration_of(options, &conf);
    sr_check(raft_configuration_encode(&conf, &encoded) == 0);
    raft_configuration_close(&conf);
    SR_AUTO_PTR(sr_free) void *data = encoded.base;
    struct sr_raftlog_entry entry = {
        .term = 1, .type = RAFT_CHANGE, .data = {.data = data, .size = encoded.len}};
    SR_TRY(core->env.set_vote(core->env.arg, 1, 0, err));
    SR_TRY(core->env.log_append_now(core->env.arg, &entry, err));
    *state = (struct sr_raftlog_state){.term = 1, .first_index = 1, .last_index = 1};
    return SR_OK;
}

/* Checks what libraft assumes without checking. Terms never decrease along a log, and a term is
 * stored before any of its entries. libraft uses term 0 to mean "no such entry". */
static int check_entry(const struct sr_raftlog_entry *entry, uint64_t term_before,
                       uint64_t term_max, struct sr_err *err)
{
    if (entry->term < term_before || entry->term == 0 || entry->term > term_max) {
        return sr_err_set(err, SR_CORRUPT,
                          "term %" PRIu64 " is invalid after term %" PRIu64
                          " with current term %" PRIu64 " on disk",
                          entry->term, term_before, term_max);
    }
    if (entry->type < RAFT_COMMAND || entry->type > RAFT_CHANGE) {
        return sr_err_set(err, SR_FORMAT, "type %" PRIu32 " is unknown", entry->type);
    }
    return entry->type == RAFT_CHANGE ? sr_core_configuration_check(entry->data, err) : SR_OK;
}

/* Finds the first entry to load. Replay needs only the entries after the snapshot, but about
 * trailing_bytes before it are loaded too, so that slightly lagging followers can be served from
 * memory. Older entries stay on disk, because libraft keeps all that it loads in memory. */
static int find_start(struct sr_core *core, const struct sr_raftlog_state *state,
                      uint64_t metadata_index, uint64_t *ret_start, struct sr_err *err)
{
    uint64_t start = metadata_index + 1;
    size_t bytes = 0;
    struct sr_buf scratch = {0};
    struct sr_raftlog_entry entry;
    int status = SR_OK;
    while (start > state->first_index && bytes < core->options.trailing_bytes) {
        status = core->env.log_read(core->env.arg, start - 1, &scratch, &entry, err);
        if (status != SR_OK) {
            break;
        }
        bytes += entry.data.size;
        start--;
    }
    sr_buf_close(&scratch);
    *ret_start = start;
    return status;
}

static int read_entries(struct sr_core *core, const struct sr_raftlog_state *state,
                        struct sr_err *err)
{
    struct sr_core_boot *boot = &core->boot;
    size_t count = state->last_index + 1 - boot->start_index;
    SR_AUTO(sr_buf_close) struct sr_buf scratch = {0};
    uint64_t term_before = 0;
    boot->entries = count == 0 ? NULL : sr_calloc(count, sizeof(*boot->entries));
    while (boot->count < count) {
        uint64_t index = boot->start_index + boot->count;
        struct sr_raftlog_entry entry;
        SR_TRY_PREFIX(core->env.log_read(core->env.arg, index, &scratch, &entry, err), err,
                      "Raft log entry %" PRIu64, index);
        SR_TRY_PREFIX(check_entry(&entry, term_before, state->term, err), err,
                      "Raft log entry %" PRIu64, index);
        /* Allocate each entry separately. With a shared batch, libraft would search its entire log
         * whenever it frees one of them. */
        boot->entries[boot->count++] = (struct raft_entry){
            .term = entry.term,
            .type = (enum raft_entry_type)entry.type,
            .buf = {.base = sr_memdup(entry.data.data, entry.data.size), .len = entry.data.size}};
        /* libraft does not pass configurations to the state machine, so the core keeps a copy of
         * each one that will be replayed. Those up to the snapshot will not be. */
        if (entry.type == RAFT_CHANGE && index > core->snapshots.index) {
            sr_core_changes_add(core, index, entry.data.data, entry.data.size);
        }
        /* Record which process led each term, to detect a second leader in it (term_runs.h). An
         * entry that is not a batch of commands yields run 0, which means unknown. */
        uint64_t run = sr_batch_run(entry.data.data, entry.data.size);
        sr_term_runs_add(&core->term_runs, (struct sr_term_run){entry.term, run, index});
        term_before = entry.term;
    }
    return SR_OK;
}

/* Builds libraft's snapshot, which holds no state: the database is already on disk. libraft frees
 * the parts separately, so each is an allocation of its own. */
static int make_snapshot(struct sr_core *core, const struct sr_core_metadata *metadata,
                         struct sr_err *err)
{
    struct raft_snapshot *snapshot = sr_zalloc(sizeof(*snapshot));
    /* The decoder takes a pointer that is not const, so it gets a copy. */
    struct raft_buffer encoded = {
        .base = sr_memdup(metadata->configuration.data, metadata->configuration.size),
        .len = metadata->configuration.size};
    int failed = raft_configuration_decode(&encoded, &snapshot->configuration);
    sr_free(encoded.base);
    if (failed != 0) {
        sr_free(snapshot);
        return sr_err_set(err, SR_CORRUPT, "snapshot metadata: invalid configuration: %s",
                          raft_strerror(failed));
    }
    snapshot->index = metadata->index;
    snapshot->term = metadata->term;
    snapshot->configuration_index = metadata->configuration_index;
    snapshot->n_bufs = 1;
    snapshot->bufs = sr_zalloc(sizeof(*snapshot->bufs));
    snapshot->bufs[0].len = metadata->data.size;
    snapshot->bufs[0].base = sr_memdup(metadata->data.data, metadata->data.size);
    core->boot.snapshot = snapshot;
    /* The log may have no later configuration. The next snapshot is taken only if the core and
     * libraft agree on the index of the current one. */
    core->changes.taken = metadata->configuration_index;
    core->snapshots.index = metadata->index;
    return SR_OK;
}

static int load_metadata(struct sr_core *core, struct sr_err *err)
{
    SR_AUTO(sr_buf_close) struct sr_buf packed = {0};
    struct sr_core_metadata metadata;
    int status = core->env.get_metadata(core->env.arg, &packed, err);
    if (status == SR_OK) {
        struct sr_bytes data = {.data = packed.data, .size = packed.size};
        SR_TRY(sr_core_metadata_unpack(data, &metadata, err));
        SR_TRY(make_snapshot(core, &metadata, err));
    } else if (status == SR_NOT_FOUND) {
        /* No snapshot was taken yet, so replay starts at entry 1. */
        status = SR_OK;
    }
    return status;
}

/* Returns the last configuration among the loaded entries, or NULL. libraft starts with it even if
 * it is not committed (Raft thesis, section 4.1). */
static const struct raft_buffer *last_configuration(const struct sr_core *core)
{
    sr_check(core->boot.count == 0 || core->boot.entries != NULL);
    for (size_t i = core->boot.count; i > 0; i--) {
        if (core->boot.entries[i - 1].type == RAFT_CHANGE) {
            return &core->boot.entries[i - 1].buf;
        }
    }
    return NULL;
}

/* Whether this node is the only voter in the configuration with which libraft will start. libraft
 * cannot be queried, because the new term must be stored before raft_start. */
static bool elects_itself(const struct sr_core *core)
{
    const struct raft_buffer *encoded = last_configuration(core);
    struct raft_configuration decoded = {0};
    const struct raft_configuration *conf = &decoded;
    if (encoded != NULL) {
        /* A corrupt disk cannot trigger this, because check_entry has validated the entry. */
        sr_check(raft_configuration_decode(encoded, &decoded) == 0);
    } else if (core->boot.snapshot != NULL) {
        conf = &core->boot.snapshot->configuration;
    }
    bool self = false;
    for (unsigned i = 0; i < conf->n; i++) {
        self = self ||
               (conf->servers[i].id == core->options.self && conf->servers[i].role == RAFT_VOTER);
    }
    self = self && sr_core_voters(conf) == 1;
    raft_configuration_close(&decoded);
    return self;
}

/* Starts a new term on a sole voter, which raft_start makes the leader without an election. Before
 * a crash, this node may have sent a learner entries that it had not synced. In the same term, it
 * would now write different entries with the same index and term, and the logs would diverge
 * undetected. */
static int start_term(struct sr_core *core, struct sr_raftlog_state *state, struct sr_err *err)
{
    if (!elects_itself(core)) {
        return SR_OK;
    }
    /* A promotion has turned the standbys into a new cluster, and this log lacks its first entries.
     * The configuration is thus the old cluster's, and gives this node no right to lead. */
    if (state->last_index < core->options.promotion.index) {
        return sr_err_set(err, SR_SUPERSEDED,
                          "this node was the only voter of a cluster that has been superseded");
    }
    state->term++;
    state->voted_for = core->options.self;
    return core->env.set_vote(core->env.arg, state->term, state->voted_for, err);
}

int sr_core_boot_load(struct sr_core *core, const struct sr_core_options *options,
                      struct sr_err *err)
{
    struct sr_raftlog_state state = options->log_state;
    SR_TRY(load_metadata(core, err));
    uint64_t metadata_index = core->snapshots.index;
    /* A joining node gets entry 1 from the leader. An empty log beside existing metadata or state
     * is data loss, which the next check reports. */
    if (!options->joins && state.last_index == 0 && metadata_index == 0 &&
        core->env.durable_index(core->env.arg) == 0) {
        SR_TRY(bootstrap(core, options, &state, err));
        core->awaits_first_election = options->has_early_first_election;
    }
    SR_TRY(
        sr_log_check_bounds(&state, metadata_index, core->env.durable_index(core->env.arg), err));
    SR_TRY(find_start(core, &state, metadata_index, &core->boot.start_index, err));
    SR_TRY(read_entries(core, &state, err));
    /* The guard is always enabled in a node. Tests disable it to show the divergence that it
     * prevents. */
    if (sr_core_guard_enabled(core, SR_GUARD_SOLE_TERM)) {
        SR_TRY(start_term(core, &state, err));
    }
    core->term = state.term;
    core->voted_for = state.voted_for;
    core->log_last = state.last_index;
    core->persisted = state.last_index;
    /* The state can be ahead of the snapshot. libraft does not know yet that those entries are
     * committed, but a leader that contradicts one must already be rejected. */
    core->applies.applied = core->env.durable_index(core->env.arg);
    /* Earlier entries have been deleted from disk, so they can be neither sent to a follower nor
     * deleted again. */
    core->snapshots.released = state.first_index - 1;
    /* The samples convert indexes to bytes, in which the retention of the log is limited. They
     * cover the entire log on disk, including the entries that were not loaded. */
    sr_log_samples_init(&core->samples, state.first_index - 1, state.last_index,
                        options->log_bytes);
    return SR_OK;
}

/* Frees what libraft has not taken, which after a failed load is all that was read so far. */
void sr_core_boot_close(struct sr_core *core)
{
    struct sr_core_boot *boot = &core->boot;
    for (size_t i = 0; i < boot->count; i++) {
        sr_free(boot->entries[i].buf.base);
    }
    sr_free(boot->entries);
    if (boot->snapshot != NULL) {
        raft_configuration_close(&boot->snapshot->configuration);
        sr_free(boot->snapshot->bufs[0].base);
        sr_free(boot->snapshot->bufs);
        sr_free(boot->snapshot);
    }
    *boot = (struct sr_core_boot){0};
}
