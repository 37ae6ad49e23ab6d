/* SPDX-License-Identifier: Apache-2.0
 *
 * Finds the gaps of the audit log while it is searched. An entry that changes the policy or
 * authentication states the previous setting, and the checkpoint states the last policy. So the
 * settings of each period are known, even if the entry that started it has expired.
 * storage/audit/index.c must select every entry that can show a gap.
 */
#include "cli/audit/coverage.h"

#include <string.h>

#include "base/clock.h"
#include "base/rfc3339.h"
#include "cli/util/output.h"

/* ---- Details ---- */

/* Advances @rest past the next field @name, and returns its value, with quotes if it has any. */
static bool next_detail(struct sr_bytes *rest, const char *name, struct sr_bytes *ret)
{
    size_t length = strlen(name);
    while (rest->size > 0) {
        const uint8_t *field = rest->data;
        size_t size = 0;
        bool is_quoted = false;
        for (; size < rest->size && (is_quoted || field[size] != ' '); size++) {
            is_quoted ^= field[size] == '"';
        }
        size_t used = size + (size < rest->size);
        *rest = (struct sr_bytes){field + used, rest->size - used};
        if (!is_quoted && size > length && memcmp(field, name, length) == 0 &&
            field[length] == '=') {
            *ret = (struct sr_bytes){field + length + 1, size - length - 1};
            return true;
        }
    }
    return false;
}

static uint64_t detail_number(const struct sr_audit_entry *entry, const char *name, uint64_t absent)
{
    struct sr_bytes rest = entry->fields[SR_AUDIT_DETAIL];
    struct sr_bytes value = {0};
    uint64_t number = next_detail(&rest, name, &value) ? 0 : absent;
    for (size_t i = 0; i < value.size; i++) {
        number = number * 10 + (uint64_t)(value.data[i] - '0');
    }
    return number;
}

static bool starts_with_quoted(const char *key, struct sr_bytes quoted)
{
    for (size_t i = 1; i + 1 < quoted.size; i += quoted.data[i] == '"' ? 2 : 1, key++) {
        if (*key == 0 || (uint8_t)*key != quoted.data[i]) {
            return false;
        }
    }
    return quoted.size >= 2;
}

/* ---- Finding gaps ---- */

static void add_gap(struct audit_coverage *coverage, enum audit_gap gap, uint64_t from_ms,
                    uint64_t until_ms)
{
    const struct audit_query *query = coverage->query;
    struct audit_period *period = &coverage->gaps[gap];
    if (until_ms >= query->since_ms && (query->until_ms == 0 || from_ms <= query->until_ms)) {
        period->from_ms =
            period->count++ == 0 || from_ms < period->from_ms ? from_ms : period->from_ms;
        period->until_ms = until_ms;
    }
}

static const char *key_of(const struct audit_coverage *coverage)
{
    return coverage->query->key != NULL ? coverage->query->key : "";
}

static void add_unaudited_reads(struct audit_coverage *coverage, uint64_t until_ms)
{
    const struct audit_query *query = coverage->query;
    if (!query->only_denied && (query->reads || !query->writes) &&
        (query->operation == NULL || audit_operations_include_reads(query->operation))) {
        add_gap(coverage, query->key != NULL ? AUDIT_GAP_READS : AUDIT_GAP_OTHER_READS,
                coverage->policy_ms, until_ms);
    }
}

/* A cluster starts at revision 1. Until its first write, there is nothing to read. */
static bool has_records(const struct sr_audit_entry *entry)
{
    return entry->revision > 1;
}

static void end_policy(struct audit_coverage *coverage, const struct sr_audit_entry *entry)
{
    struct sr_bytes rest = entry->fields[SR_AUDIT_DETAIL];
    struct sr_bytes prefix;
    bool has_reads = false;
    while (next_detail(&rest, "was_read_prefix", &prefix)) {
        has_reads |= starts_with_quoted(key_of(coverage), prefix);
    }
    bool is_new_cluster = entry->number == 1 && !has_records(entry) &&
                          detail_number(entry, "was_authenticated", 0) == 0;
    if (detail_number(entry, "was_enabled", 0) == 0 && !is_new_cluster) {
        add_gap(coverage, AUDIT_GAP_DISABLED, coverage->policy_ms, entry->time_ms);
    }
    if (!has_reads && has_records(entry)) { /* a node that is cut off has not seen this entry */
        add_unaudited_reads(coverage, entry->time_ms + detail_number(entry, "max_staleness_ms", 0));
    }
    coverage->policy_ms = entry->time_ms;
}

static void add_change(struct audit_coverage *coverage, const struct sr_audit_entry *entry)
{
    struct sr_bytes operation = entry->fields[SR_AUDIT_OPERATION];
    if (audit_operations_match("audit.replace", operation)) {
        end_policy(coverage, entry);
    } else if (sr_bytes_equal(operation, sr_bytes_of("restore")) ||
               sr_bytes_equal(operation, sr_bytes_of("cluster.promotion"))) {
        add_gap(coverage, AUDIT_GAP_RESTORED, coverage->last_ms, entry->time_ms);
    }
    uint64_t was_authenticated = audit_operations_match("audit,auth,restore", operation)
                                     ? detail_number(entry, "was_authenticated", UINT64_MAX)
                                     : UINT64_MAX;
    if (was_authenticated == 0 && has_records(entry)) {
        add_gap(coverage, AUDIT_GAP_UNAUTHENTICATED, coverage->auth_ms, entry->time_ms);
    }
    if (was_authenticated != UINT64_MAX) {
        coverage->auth_ms = entry->time_ms;
    }
}

static void add_denial(struct audit_coverage *coverage, const struct sr_audit_entry *entry)
{
    struct audit_query any_key = *coverage->query;
    any_key.key = NULL;
    any_key.reads = any_key.writes = false;
    if (sr_bytes_equal(entry->fields[SR_AUDIT_OPERATION], sr_bytes_of("audit.left_out"))) {
        add_gap(coverage, AUDIT_GAP_COUNTED, detail_number(entry, "first_ms", 0), entry->time_ms);
    } else if (detail_number(entry, "more_keys", 0) != 0 && audit_query_matches(&any_key, entry) &&
               !audit_query_matches(coverage->query, entry)) {
        add_gap(coverage, AUDIT_GAP_TRUNCATED, entry->time_ms, entry->time_ms);
    }
}

void audit_coverage_add_policy(struct audit_coverage *coverage,
                               const Strongroom__V1__AuditPolicy *policy)
{
    if (policy == NULL || !policy->enabled) {
        add_gap(coverage, AUDIT_GAP_DISABLED, coverage->policy_ms, UINT64_MAX);
        return;
    }
    for (size_t i = 0; i < policy->n_read_prefixes; i++) {
        const char *prefix = policy->read_prefixes[i];
        if (strncmp(key_of(coverage), prefix, strlen(prefix)) == 0) {
            return;
        }
    }
    add_unaudited_reads(coverage, UINT64_MAX);
}

/* A query without a period covers the time from the oldest unexpired entry to the head. */
static void add_ends(struct audit_coverage *coverage, const struct sr_audit_copy *copy)
{
    const struct audit_query *query = coverage->query;
    const struct sr_audit_checkpoint *checkpoint = &copy->checkpoint;
    uint64_t end_ms = checkpoint->message->time_ms;
    if (sr_audit_checkpoint_omits_moved(checkpoint)) {
        add_gap(coverage, AUDIT_GAP_MOVED, 0, coverage->first_ms);
        if (query->since_ms > coverage->first_ms && audit_query_includes_watchers(query)) {
            coverage->gaps[AUDIT_GAP_WATCHERS] = (struct audit_period){1, 0, coverage->first_ms};
        }
    } else if (checkpoint->expiry.base.number > 0 &&
               (query->since_ms != 0 ||
                (query->until_ms != 0 && query->until_ms < coverage->first_ms))) {
        add_gap(coverage, AUDIT_GAP_EXPIRED, 0, coverage->first_ms);
    }
    if (!copy->is_current &&
        (query->until_ms != 0 ? query->until_ms > end_ms : query->since_ms != 0)) {
        add_gap(coverage, AUDIT_GAP_EXPORTED, end_ms, UINT64_MAX);
    }
    audit_coverage_add_policy(coverage, checkpoint->message->policy);
}

struct search {
    const struct audit_query *filter;
    struct audit_coverage *coverage;
    sr_audit_each *each;
    void *arg;
    uint64_t now_ms;
    uint64_t latest_ms;   /* of the entries so far, except those that are dated in the future */
    uint64_t excluded_ms; /* the latest of those that only the end of the period excludes */
    uint64_t highest_ms;  /* of all entries so far */
    bool is_disordered;   /* entries are out of order across a bound of the period */
};

/* Each node dates entries by its own clock. Finds those that are excluded only by their time,
 * although their position in the log is within the period. */
static void add_misdated(struct search *search, const struct sr_audit_entry *entry)
{
    const struct audit_query *query = search->coverage->query;
    struct audit_query any_time = *search->filter;
    uint64_t time_ms = entry->time_ms;
    any_time.since_ms = any_time.until_ms = 0;
    if (time_ms < query->since_ms && time_ms + SR_AUDIT_DISORDER_MS_MAX < search->latest_ms &&
        audit_query_matches(&any_time, entry)) {
        add_gap(search->coverage, AUDIT_GAP_MISDATED, time_ms, search->latest_ms);
    }
    if (time_ms + SR_AUDIT_DISORDER_MS_MAX < search->excluded_ms) {
        add_gap(search->coverage, AUDIT_GAP_MISDATED, time_ms, search->excluded_ms);
    }
    if (query->until_ms != 0 && time_ms > query->until_ms && time_ms > search->excluded_ms &&
        audit_query_matches(&any_time, entry)) {
        search->excluded_ms = time_ms;
    }
    if (time_ms + SR_AUDIT_DISORDER_MS_MAX < search->highest_ms) {
        search->is_disordered |=
            (time_ms < query->since_ms && query->since_ms <= search->highest_ms) ||
            (time_ms <= query->until_ms && query->until_ms < search->highest_ms);
    }
    search->highest_ms = time_ms > search->highest_ms ? time_ms : search->highest_ms;
    if (time_ms > search->latest_ms && time_ms <= search->now_ms + SR_AUDIT_DISORDER_MS_MAX) {
        search->latest_ms = time_ms;
    }
}

static void search_entry(void *arg, const struct sr_audit_entry *entry)
{
    struct search *search = arg;
    struct audit_coverage *coverage = search->coverage;
    if (coverage->first_ms == 0) {
        coverage->first_ms = entry->time_ms;
    }
    (sr_audit_entry_is_denial(entry) ? add_denial : add_change)(coverage, entry);
    add_misdated(search, entry);
    coverage->last_ms = entry->time_ms;
    if (search->each != NULL && audit_query_matches(search->filter, entry)) {
        search->each(search->arg, entry);
    }
}

static int search_block(void *arg, const struct sr_audit_block *block, struct sr_err *err)
{
    return sr_audit_block_each(block, search_entry, arg, err);
}

int audit_log_search(struct audit_log *log, const struct audit_query *filter,
                     struct audit_coverage *coverage, sr_audit_each *each, void *arg,
                     struct sr_err *err)
{
    struct search search = {filter, coverage, each, arg, .now_ms = sr_clock_wall_ms()};
    SR_TRY(audit_log_verify(log, search_block, &search, err));
    const struct sr_audit_copy *newest = log->copies[0];
    bool is_partial = false;
    for (size_t i = 0; i < log->count; i++) {
        is_partial |= log->copies[i]->is_partial;
        newest = log->copies[i]->at.number > newest->at.number ? log->copies[i] : newest;
    }
    if (search.is_disordered && is_partial && log->moved.missing == 0) {
        /* All matches are found, but the index may have excluded entries by their wrong times. */
        output_warning("a node's clock was wrong: searching again for misdated entries");
        *coverage = (struct audit_coverage){.query = coverage->query};
        search = (struct search){filter, coverage, .now_ms = search.now_ms};
        /* An index page with a future time does not show its `latest_ms`, so it is read in full. */
        audit_log_select_any_time(log, search.now_ms + SR_AUDIT_DISORDER_MS_MAX);
        SR_TRY(audit_log_verify(log, search_block, &search, err));
    }
    add_ends(coverage, newest);
    return SR_OK;
}

/* ---- Describing gaps ---- */

#define USE_FROM " Add `--from URL --recovery-key FILE` to `audit search` or `export --subject`."

/* The text before and after the period. */
static const char *const texts[AUDIT_GAP_COUNT][2] = {
    [AUDIT_GAP_DISABLED] = {"Auditing was disabled", ": nothing was recorded."},
    [AUDIT_GAP_MOVED] = {"The entries",
                         " were moved to the backup targets and are NOT included." USE_FROM},
    [AUDIT_GAP_EXPIRED] = {"The entries", " have expired."},
    [AUDIT_GAP_RESTORED] = {"A restore or promotion may have dropped entries",
                            ". Only the previous cluster and its backups have them."},
    [AUDIT_GAP_EXPORTED] = {"The export does not cover the time", "."},
    [AUDIT_GAP_MISDATED] = {"A node's clock was wrong: entries are out of order",
                            ". Extend the period to include that time."},
    [AUDIT_GAP_READS] = {"Reads of this key or prefix were not audited",
                         ": its readers are unknown. See audit.read_prefixes."},
    [AUDIT_GAP_WATCHERS] = {"Watchers that were created",
                            " may still have been open, and their entries were moved." USE_FROM},
    [AUDIT_GAP_OTHER_READS] = {"Reads outside audit.read_prefixes were not audited", "."},
    [AUDIT_GAP_COUNTED] = {"Some denials were only counted",
                           ". Their users, operations, and keys are unknown."},
    [AUDIT_GAP_TRUNCATED] = {"Some denials", " do not list all of their keys."},
    [AUDIT_GAP_UNAUTHENTICATED] = {"Authentication was disabled",
                                   ": every client certificate could read and write everything."},
};

const char *audit_coverage_text(const struct audit_coverage *coverage, enum audit_gap gap,
                                char out[AUDIT_GAP_CHARS])
{
    const struct audit_period *period = &coverage->gaps[gap];
    char from[SR_RFC3339_CHARS];
    char until[SR_RFC3339_CHARS];
    bool has_start = period->from_ms != 0;
    bool has_end = period->until_ms != UINT64_MAX;
    (void)snprintf(
        out, AUDIT_GAP_CHARS, "%s%s%s%s%s%s%s", texts[gap][0], period->count > 1 ? " at times" : "",
        !has_start ? ""
        : has_end  ? " from "
                   : " after ",
        has_start ? sr_rfc3339_text(period->from_ms, from) : "", has_end ? " until " : "",
        has_end ? sr_rfc3339_text(period->until_ms, until) : "", texts[gap][1]);
    return period->count > 0 ? out : NULL;
}

bool audit_coverage_warn(const struct audit_coverage *coverage, bool is_empty)
{
    const struct audit_query *query = coverage->query;
    char text[AUDIT_GAP_CHARS];
    bool is_complete = true;
    for (enum audit_gap gap = 0; gap < AUDIT_GAP_UNAUTHENTICATED; gap++) {
        if (audit_coverage_text(coverage, gap, text) != NULL) {
            output_warning("%s", text);
            is_complete &= gap >= AUDIT_GAP_OTHER_READS && !is_empty && !query->only_denied;
        }
    }
    return is_complete;
}
