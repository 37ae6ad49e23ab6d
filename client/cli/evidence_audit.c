/* SPDX-License-Identifier: Apache-2.0
 *
 * What `strongroom evidence` takes from the audit log. One pass verifies it and serves all topics.
 */
#include <ctype.h>
#include <inttypes.h>
#include <string.h>

#include "client/cli/evidence.h"
#include "storage/backup/rfc3339.h"

static const struct {
    const char *title;
    struct audit_query query;
} topics[EVIDENCE_TOPICS] = {
    [EVIDENCE_RECORD] = {"Calls", {0}},
    [EVIDENCE_POLICY_EXTENDED] = {"Additions to the policy", {.operation = "audit.extend"}},
    [EVIDENCE_POLICY_REPLACED] = {"Replacements of the policy", {.operation = "audit.adopt"}},
    [EVIDENCE_LOGINS] = {"Failed logins", {.operation = "auth.login", .only_denied = true}},
    [EVIDENCE_UNRECORDED] = {"Refusals that were only counted", {.operation = "audit.left_out"}},
    [EVIDENCE_NODE_KEYS] = {"Changes of keys, and refused calls", {.operation = "keys"}},
    [EVIDENCE_ARCHIVE_KEYS] = {"Changes of the archive secret", {.operation = "offsite.reseal"}},
    [EVIDENCE_ERASURES] = {"Erasures", {.operation = "erasure"}},
};

static struct audit_query query_of(const struct evidence *evidence, enum evidence_topic topic)
{
    struct audit_query query = topic == EVIDENCE_RECORD ? evidence->query : topics[topic].query;
    query.since_ms = evidence->query.since_ms;
    return query;
}

static void sort_entry(void *arg, const struct sr_audit_entry *entry)
{
    struct evidence *evidence = arg;
    if (evidence->first_entry_ms == 0) {
        evidence->first_entry_ms = entry->time_ms;
    }
    for (unsigned topic = 0; topic < EVIDENCE_TOPICS; topic++) {
        struct audit_query query = query_of(evidence, topic);
        if ((query.key != NULL || query.operation != NULL) && audit_query_matches(&query, entry)) {
            if (++evidence->found[topic].count > EVIDENCE_ENTRIES_MAX) {
                json_array_remove(evidence->found[topic].rows, 0);
            }
            json_array_append_new(evidence->found[topic].rows, audit_entry_json(entry));
        }
    }
}

void evidence_read_audit(struct evidence *evidence)
{
    for (size_t i = 0; i < EVIDENCE_TOPICS; i++) {
        evidence->found[i].rows = json_array();
    }
    int status = audit_log_add_members(&evidence->log, &evidence->remote, &evidence->log_err);
    if (status == SR_OK) {
        status = audit_log_search(&evidence->log, &(struct audit_query){0}, sort_entry, evidence,
                                  &evidence->log_err);
    }
    evidence->log_err.status = status;
}

void evidence_qualify_audit(struct evidence *evidence)
{
    const struct sr_err *err = &evidence->log_err;
    const json_t *policy = evidence->log.policy;
    char time[SR_RFC3339_CHARS];
    if (policy != NULL && !json_is_true(json_object_get(policy, "enabled"))) {
        evidence_say(evidence, EVIDENCE_ATTENTION, "The audit is off: nothing is recorded.");
    }
    if (err->status == SR_OK && sr_audit_proof_lacks_moved(&evidence->log.copies[0]->proof) &&
        evidence->query.since_ms <= evidence->first_entry_ms) {
        evidence_say(evidence, EVIDENCE_UNKNOWN,
                     "Entries before %s were moved to the backup targets and are not included. Use "
                     "`strongroom audit search --from URL --recovery-key FILE`.",
                     sr_rfc3339_text(evidence->first_entry_ms, time));
    }
    if (err->status == SR_CORRUPT) {
        evidence_say(evidence, EVIDENCE_ATTENTION, "The audit log is not whole: %s", err->text);
    } else if (err->status != SR_OK) {
        evidence_say(evidence, EVIDENCE_UNKNOWN, "The audit log was not read: %s", err->text);
    } else if (evidence->query.since_ms != 0 &&
               evidence->query.since_ms < evidence->first_entry_ms) {
        evidence_say(evidence, EVIDENCE_UNKNOWN,
                     "The audit log says nothing of the time before %s.",
                     sr_rfc3339_text(evidence->first_entry_ms, time));
    }
}

/* Append @option and @value, in bash's quotes if it needs them. */
static void add_option(struct sr_buf *command, const char *option, const char *value)
{
    struct sr_buf word = {0};
    for (const char *at = value; *at != 0; at++) {
        char escape[5] = {*at};
        if ((uint8_t)*at > 127 || (!isalnum(*at) && strchr("/.:_-", *at) == NULL)) {
            (void)snprintf(escape, sizeof(escape), "\\x%02x", (uint8_t)*at);
        }
        sr_buf_append(&word, escape, strlen(escape));
    }
    bool is_plain = word.size > 0 && word.size == strlen(value);
    sr_buf_append(command, option, strlen(option));
    sr_buf_append(command, " $'", is_plain ? 1 : 3);
    sr_buf_append(command, word.data, word.size);
    sr_buf_append(command, "'", is_plain ? 0 : 1);
    sr_buf_close(&word);
}

void evidence_entries(struct evidence *evidence, enum evidence_topic topic)
{
    struct audit_query query = query_of(evidence, topic);
    struct sr_buf command = {0};
    char time[SR_RFC3339_CHARS];
    if (evidence->log_err.status != SR_OK) {
        return; /* an empty table would say that nothing has happened */
    }
    add_option(&command, "strongroom audit", "search");
    if (query.key != NULL) {
        add_option(&command, query.is_prefix ? " --prefix" : " --key", query.key);
    } else if (query.operation != NULL) {
        add_option(&command, query.only_denied ? " --refused --operation" : " --operation",
                   query.operation);
    }
    if (query.since_ms != 0) {
        add_option(&command, " --since", sr_rfc3339_text(query.since_ms, time));
    }
    sr_buf_append_u8(&command, 0);
    json_array_extend(evidence_table(evidence, topics[topic].title, (const char *)command.data),
                      evidence->found[topic].rows);
    sr_buf_close(&command);
    if (evidence->found[topic].count > EVIDENCE_ENTRIES_MAX) {
        evidence_say(evidence, EVIDENCE_OK, "%s: these are the newest %d of %" PRIu64 ".",
                     topics[topic].title, EVIDENCE_ENTRIES_MAX, evidence->found[topic].count);
    }
}

void evidence_of_log(struct evidence *evidence)
{
    const struct audit_log *log = &evidence->log;
    char time[SR_RFC3339_CHARS];
    evidence_qualify_audit(evidence);
    if (evidence->log_err.status != SR_OK) {
        return;
    }
    evidence_say(evidence, EVIDENCE_OK,
                 "The chain is whole since %s in each copy below, and they agree. To compare it "
                 "with the backups too, add --manifests to the command.",
                 sr_rfc3339_text(evidence->first_entry_ms, time));
    for (size_t i = 0; i < json_array_size(log->unreached); i++) {
        evidence_say(evidence, EVIDENCE_UNKNOWN, "Not verified: %s",
                     json_string_value(json_array_get(log->unreached, i)));
    }
    json_t *rows = evidence_table(evidence, "Copies", "strongroom audit verify");
    for (size_t i = 0; i < log->count; i++) {
        const struct sr_audit_proof *proof = &log->copies[i]->proof;
        char head[SR_AUDIT_LINK_CHARS];
        char signer[SR_FINGERPRINT_CHARS + 1];
        sr_fingerprint(proof->signer, signer);
        evidence_row(rows, "{so sI ss ss}", "source", evidence_text(log->copies[i]->name), "first",
                     (json_int_t)proof->mark.base.number + 1, "head",
                     sr_audit_link_text(&proof->head, head), "signed_by", signer);
    }
    evidence_row(evidence_table(evidence, "Policy", "strongroom audit status"), "{sO sI}",
                 "reads_recorded_below", json_object_get(log->policy, "reads"), "kept_for_days",
                 json_integer_value(json_object_get(log->policy, "retention_ms")) /
                     EVIDENCE_DAY_MS);
    evidence_entries(evidence, EVIDENCE_POLICY_EXTENDED);
    evidence_entries(evidence, EVIDENCE_POLICY_REPLACED);
}

void evidence_of_record(struct evidence *evidence)
{
    const char *key = evidence->query.key;
    if (key == NULL) {
        evidence_say(evidence, EVIDENCE_OK, "Not asked. Name one with --record or --prefix.");
        return;
    }
    const json_t *reads = json_object_get(evidence->log.policy, "reads");
    bool has_reads = false;
    for (size_t i = 0; i < json_array_size(reads); i++) {
        const char *prefix = json_string_value(json_array_get(reads, i));
        has_reads |= strncmp(key, prefix, strlen(prefix)) == 0;
    }
    evidence_qualify_audit(evidence);
    if (has_reads) {
        evidence_say(evidence, EVIDENCE_OK,
                     "Reads and writes of %s are recorded. The changes of the policy, above, say "
                     "since when.",
                     key);
    } else if (reads != NULL) {
        evidence_say(evidence, EVIDENCE_ATTENTION,
                     "audit.reads does not cover %s: who read it is not known.", key);
    }
    evidence_entries(evidence, EVIDENCE_RECORD);
}

void evidence_of_logins(struct evidence *evidence)
{
    evidence_qualify_audit(evidence);
    evidence_entries(evidence, EVIDENCE_LOGINS);
    if (evidence->found[EVIDENCE_UNRECORDED].count > 0) {
        evidence_say(evidence, EVIDENCE_ATTENTION,
                     "Some refusals were only counted. Logins may be among them.");
        evidence_entries(evidence, EVIDENCE_UNRECORDED);
    }
}
