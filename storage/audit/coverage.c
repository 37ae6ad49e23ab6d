/* SPDX-License-Identifier: Apache-2.0
 *
 * Finds the gaps of the audit log while it is searched. An entry that changes the policy or
 * authentication states the previous setting, and the checkpoint states the last policy. So the
 * settings of each period are known, even if the entry that started it has expired.
 * storage/audit/index.c must select every entry that can show a gap.
 *
 * A search takes these steps:
 *
 *   1. It passes each entry that it reads to sr_audit_coverage_add_entry, whether or not that
 *      matches. An entry that changes a setting ends a period, and adds the gaps of that period.
 *   2. It calls sr_audit_coverage_skip where entries are missing.
 *   3. It calls sr_audit_coverage_add_policy for the last period, which is still open.
 *
 * Of the gaps of one kind, only the first, the last, and their count are kept, so the memory is
 * constant. If they overlap, the text has "at times" and one span, which can include covered times.
 */
#include "storage/audit/coverage.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/json/object.h"
#include "base/rfc3339.h"
#include "proto/key_pattern.h"
#include "storage/audit/event.h"
#include "storage/audit/index.h"

/* ---- Finding gaps ---- */

void sr_audit_coverage_add_gap(struct sr_audit_coverage *coverage, enum sr_audit_gap gap,
                               uint64_t from_ms, uint64_t until_ms)
{
    sr_check(gap < SR_AUDIT_GAP_COUNT);
    const struct sr_audit_query *query = coverage->query;
    struct sr_audit_period *period = &coverage->gaps[gap];
    if (until_ms >= query->since_ms && (query->until_ms == 0 || from_ms <= query->until_ms)) {
        if (period->count > 0 && from_ms <= period->until_ms) {
            period->first_until_ms = 0;
        } else if (period->count == 1) {
            period->first_until_ms = period->until_ms;
        }
        period->last_from_ms = from_ms;
        period->from_ms =
            period->count++ == 0 || from_ms < period->from_ms ? from_ms : period->from_ms;
        period->until_ms = until_ms;
    }
}

/* A watcher whose entry is in a gap before the period may still have been open during it. */
static void add_earlier_watchers(struct sr_audit_coverage *coverage, uint64_t from_ms,
                                 uint64_t until_ms)
{
    const struct sr_audit_query *query = coverage->query;
    if (query->since_ms > until_ms && sr_audit_query_includes_watchers(query)) {
        coverage->gaps[SR_AUDIT_GAP_WATCHERS] =
            (struct sr_audit_period){.count = 1, .from_ms = from_ms, .until_ms = until_ms};
    }
}

void sr_audit_coverage_add_moved(struct sr_audit_coverage *coverage)
{
    sr_audit_coverage_add_gap(coverage, SR_AUDIT_GAP_MOVED, 0, coverage->first_ms);
    add_earlier_watchers(coverage, 0, coverage->first_ms);
}

void sr_audit_coverage_skip(struct sr_audit_coverage *coverage, enum sr_audit_gap gap)
{
    /* The next entry ends only these two kinds. */
    sr_check(gap == SR_AUDIT_GAP_MOVED || gap == SR_AUDIT_GAP_EXPIRED);
    if (coverage->gaps[gap].until_ms != UINT64_MAX) { /* otherwise it has started already */
        sr_audit_coverage_add_gap(coverage, gap, coverage->last_ms, UINT64_MAX);
    }
}

/* Ends @gap at @until_ms, if it has started. Only now is it known whether it reaches the period. */
static void end_skip(struct sr_audit_coverage *coverage, enum sr_audit_gap gap, uint64_t until_ms)
{
    struct sr_audit_period *period = &coverage->gaps[gap];
    if (period->count == 0 || period->until_ms != UINT64_MAX) {
        return;
    }
    period->until_ms = until_ms;
    period->count -= until_ms < coverage->query->since_ms;
    if (gap == SR_AUDIT_GAP_MOVED) {
        add_earlier_watchers(coverage, period->from_ms, until_ms);
    }
}

/* Returns since when the current audit settings have applied. A search can omit the entries long
 * before its period, so it cannot state an earlier time than the start of that. */
static uint64_t policy_since_ms(const struct sr_audit_coverage *coverage)
{
    uint64_t since_ms = coverage->query->since_ms;
    bool may_be_outdated =
        coverage->policy_ms != 0 && coverage->policy_ms + SR_AUDIT_SKIP_MARGIN_MS < since_ms;
    return may_be_outdated ? since_ms : coverage->policy_ms;
}

static const char *key_of(const struct sr_audit_coverage *coverage)
{
    return coverage->query->key != NULL ? coverage->query->key : "";
}

static void add_unaudited_reads(struct sr_audit_coverage *coverage, uint64_t until_ms)
{
    const struct sr_audit_query *query = coverage->query;
    /* Denials and writes are recorded whatever audit.read_prefixes is, so a query for only those
     * has no such gap. */
    if (!query->only_denied && (query->reads || !query->writes) &&
        (query->operation == NULL || sr_audit_operations_include_reads(query->operation))) {
        sr_audit_coverage_add_gap(
            coverage, query->key != NULL ? SR_AUDIT_GAP_READS : SR_AUDIT_GAP_OTHER_READS,
            policy_since_ms(coverage), until_ms);
    }
}

/* A cluster starts at revision 1. Until its first write, there is nothing to read. */
static bool has_records(const struct sr_audit_entry *entry)
{
    return entry->revision > 1;
}

/* Whether @entry of audit.read_prefixes has covered all keys that begin with @key. Release 0.9.0
 * has audited only the keys with a literal star, so that period is a gap. */
static bool covers_key(const char *entry, bool is_pattern, const char *key)
{
    size_t size = 0;
    return is_pattern ? sr_pattern_match(entry, NULL, sr_bytes_of(key), &size)
                      : strncmp(key, entry, strlen(entry)) == 0;
}

static void end_policy(struct sr_audit_coverage *coverage, const struct sr_audit_event *event)
{
    const struct sr_audit_entry *entry = event->entry;
    SR_AUTO(sr_audit_values_close) struct sr_audit_values values = sr_audit_values_of(event);
    const char *key = key_of(coverage);
    struct sr_bytes prefix;
    bool has_reads = false;
    while (sr_audit_next_previous_prefix(&values, &prefix)) {
        SR_AUTO(sr_buf_close) struct sr_buf text = {0};
        sr_buf_append(&text, prefix.data, prefix.size);
        sr_buf_append_u8(&text, 0);
        has_reads |= covers_key((const char *)text.data, event->had_patterns != 0, key);
    }
    /* The log of every cluster was disabled before its first entry. That is no gap if nothing had
     * happened yet. */
    bool is_new_cluster = entry->number == 1 && !has_records(entry) && !event->was_authenticated;
    if (!event->was_enabled && !is_new_cluster) {
        sr_audit_coverage_add_gap(coverage, SR_AUDIT_GAP_DISABLED, policy_since_ms(coverage),
                                  entry->time_ms);
    }
    if (!has_reads && has_records(entry)) { /* a node that is cut off has not seen this entry */
        add_unaudited_reads(coverage, entry->time_ms + event->max_staleness_ms);
    }
    coverage->policy_ms = entry->time_ms;
}

static void add_change(struct sr_audit_coverage *coverage, const struct sr_audit_event *event)
{
    const struct sr_audit_entry *entry = event->entry;
    if (event->type == SR_AUDIT_EVENT_AUDIT_POLICY) {
        end_policy(coverage, event);
    } else if (event->type == SR_AUDIT_EVENT_TAKEOVER) {
        /* The new cluster continues the chain from the last entry that it has, so the chain itself
         * does not show what the old one recorded after that. */
        sr_audit_coverage_add_gap(coverage, SR_AUDIT_GAP_RESTORED, coverage->last_ms,
                                  entry->time_ms);
    }
    if (!sr_audit_event_has(event, SR_AUDIT_MARK_WAS_AUTHENTICATED) ||
        !sr_audit_operations_match("audit,auth,restore", entry->fields[SR_AUDIT_OPERATION])) {
        return;
    }
    if (!event->was_authenticated && has_records(entry)) {
        sr_audit_coverage_add_gap(coverage, SR_AUDIT_GAP_UNAUTHENTICATED, coverage->auth_ms,
                                  entry->time_ms);
    }
    coverage->auth_ms = entry->time_ms;
}

static void add_denial(struct sr_audit_coverage *coverage, const struct sr_audit_event *event)
{
    const struct sr_audit_entry *entry = event->entry;
    struct sr_audit_query any_key = *coverage->query;
    any_key.key = NULL;
    any_key.reads = any_key.writes = false;
    if (event->type == SR_AUDIT_EVENT_DROPPED_DENIALS) {
        if (coverage->query->key != NULL && event->unidentified != 0) {
            return; /* their entries would have had no keys */
        }
        sr_audit_coverage_add_gap(coverage, SR_AUDIT_GAP_COUNTED, event->first_ms, entry->time_ms);
    } else if (event->more_keys != 0 && sr_audit_query_matches(&any_key, entry) &&
               !sr_audit_query_matches(coverage->query, entry)) {
        sr_audit_coverage_add_gap(coverage, SR_AUDIT_GAP_TRUNCATED, entry->time_ms, entry->time_ms);
    }
}

void sr_audit_coverage_add_policy(struct sr_audit_coverage *coverage,
                                  const Strongroom__V1__AuditPolicy *policy)
{
    if (policy == NULL || !policy->enabled) {
        sr_audit_coverage_add_gap(coverage, SR_AUDIT_GAP_DISABLED, policy_since_ms(coverage),
                                  UINT64_MAX);
        return;
    }
    for (size_t i = 0; i < policy->n_read_prefixes; i++) {
        if (covers_key(policy->read_prefixes[i], policy->has_patterns, key_of(coverage))) {
            return;
        }
    }
    add_unaudited_reads(coverage, UINT64_MAX);
}

void sr_audit_coverage_add_entry(struct sr_audit_coverage *coverage,
                                 const struct sr_audit_entry *entry)
{
    if (coverage->first_ms == 0) {
        coverage->first_ms = entry->time_ms;
    }
    end_skip(coverage, SR_AUDIT_GAP_MOVED, entry->time_ms);
    end_skip(coverage, SR_AUDIT_GAP_EXPIRED, entry->time_ms);
    SR_AUTO(sr_audit_event_close) struct sr_audit_event event;
    sr_audit_event_decode(entry, &event);
    (event.is_denial ? add_denial : add_change)(coverage, &event);
    coverage->last_ms = entry->time_ms;
}

/* ---- Describing gaps ---- */

#define USE_FROM " Search a node that can read a target, or add `--from URL --recovery-key FILE`."

/* The text before and after the period. */
static const char *const texts[SR_AUDIT_GAP_COUNT][2] = {
    [SR_AUDIT_GAP_DISABLED] = {"Auditing was disabled", ": nothing was recorded."},
    [SR_AUDIT_GAP_MOVED] = {"The entries",
                            " were moved to the backup targets and are NOT included." USE_FROM},
    [SR_AUDIT_GAP_EXPIRED] = {"The entries", " have expired."},
    [SR_AUDIT_GAP_RESTORED] = {"A restore or promotion may have dropped entries",
                               ", and the last versions of records. Only the previous "
                               "cluster and its backups have them."},
    [SR_AUDIT_GAP_EXPORTED] = {"The export does not cover the time", "."},
    [SR_AUDIT_GAP_MISDATED] = {"A node's clock was wrong: entries are out of order",
                               ". Extend the period to include that time."},
    [SR_AUDIT_GAP_READS] = {"Reads of this key or prefix were not audited",
                            ": its readers are unknown. See audit.read_prefixes."},
    [SR_AUDIT_GAP_WATCHERS] = {"Watchers that were created",
                               " may still have been open, and their entries were moved." USE_FROM},
    [SR_AUDIT_GAP_OTHER_READS] = {"Reads outside audit.read_prefixes were not audited", "."},
    [SR_AUDIT_GAP_COUNTED] = {"Some denials were only counted",
                              ". Their users, operations, and keys are unknown."},
    [SR_AUDIT_GAP_TRUNCATED] = {"Some denials", " do not list all of their keys."},
    [SR_AUDIT_GAP_UNAUTHENTICATED] =
        {"Authentication was disabled",
         ": every client certificate could read and write everything."},
};

#define SPAN_CHARS (2 * SR_RFC3339_CHARS + 16)

/* Writes " from A until B" to @out, without an end that is unknown, and returns @out. */
static const char *span_text(uint64_t from_ms, uint64_t until_ms, char out[SPAN_CHARS])
{
    char from[SR_RFC3339_CHARS];
    char until[SR_RFC3339_CHARS];
    bool has_start = from_ms != 0;
    bool has_end = until_ms != UINT64_MAX;
    (void)snprintf(out, SPAN_CHARS, "%s%s%s%s",
                   !has_start ? ""
                   : has_end  ? " from "
                              : " after ",
                   has_start ? sr_rfc3339_text(from_ms, from) : "", has_end ? " until " : "",
                   has_end ? sr_rfc3339_text(until_ms, until) : "");
    return out;
}

const char *sr_audit_coverage_text(const struct sr_audit_coverage *coverage, enum sr_audit_gap gap,
                                   char out[SR_AUDIT_GAP_CHARS])
{
    const struct sr_audit_period *period = &coverage->gaps[gap];
    char first[SPAN_CHARS];
    char last[SPAN_CHARS];
    char between[48] = "";
    if (period->count < 2 || period->first_until_ms == 0) {
        (void)snprintf(out, SR_AUDIT_GAP_CHARS, "%s%s%s%s", texts[gap][0],
                       period->count > 1 ? " at times" : "",
                       span_text(period->from_ms, period->until_ms, first), texts[gap][1]);
        return period->count > 0 ? out : NULL;
    }
    if (period->count > 2) {
        (void)snprintf(between, sizeof(between), ", %" PRIu64 " more time%s after that,",
                       period->count - 2, period->count > 3 ? "s" : "");
    }
    (void)snprintf(out, SR_AUDIT_GAP_CHARS, "%s%s%s and%s%s", texts[gap][0],
                   span_text(period->from_ms, period->first_until_ms, first), between,
                   span_text(period->last_from_ms, period->until_ms, last), texts[gap][1]);
    return out;
}

bool sr_audit_coverage_is_complete(const struct sr_audit_coverage *coverage, bool is_empty)
{
    /* A gap that could hide only denials, or the reads of keys that the query does not name,
     * matters only if the result is taken to show that there were none. */
    bool needs_all = is_empty || coverage->query->only_denied;
    for (enum sr_audit_gap gap = 0; gap < SR_AUDIT_GAP_UNAUTHENTICATED; gap++) {
        if (coverage->gaps[gap].count > 0 && (gap < SR_AUDIT_GAP_OTHER_READS || needs_all)) {
            return false;
        }
    }
    return true;
}

void sr_audit_coverage_summarize(const struct sr_audit_coverage *coverage, int64_t accesses,
                                 json_t *summary)
{
    char text[SR_AUDIT_GAP_CHARS];
    sr_json_set_integer(summary, "accesses", accesses);
    sr_json_set_text(summary, "audit",
                     sr_audit_coverage_is_complete(coverage, accesses == 0) ? "complete"
                                                                            : "partial");
    /* Expired entries are no gap, so "complete" alone would claim the person's whole history. */
    if (coverage->first_ms != 0) {
        char since[SR_RFC3339_CHARS];
        sr_json_set_text(summary, "audit_since", sr_rfc3339_text(coverage->first_ms, since));
    }
    json_t *gaps = sr_json_set_array(summary, "audit_gaps");
    for (enum sr_audit_gap gap = 0; gap < SR_AUDIT_GAP_UNAUTHENTICATED; gap++) {
        if (sr_audit_coverage_text(coverage, gap, text) != NULL) {
            json_array_append_new(gaps, json_string(text));
        }
    }
}
