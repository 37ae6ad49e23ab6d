/* SPDX-License-Identifier: Apache-2.0
 *
 * Builds the compliance report, in the command or in a node.
 *
 * It reads the audit log, the policy, and the permissions once, and then builds each section as
 * JSON. All of its calls are open to the role audit.
 *
 * A report is evidence for an auditor, and is needed most when something is broken. So building it
 * never fails. A call that fails becomes a finding in each section that depends on it, and the
 * other sections are built as usual.
 */
#include "node/report/report.h"

static const struct {
    const char *id;
    const char *text;
    void (*build)(struct report *report);
} questions[] = {
    {"access", "Who can read the protected records?", report_permissions},
    {"record", "Who accessed this record?", report_record_access},
    {"emergency", "Who used emergency access?", report_emergencies},
    {"grants", "Who widened access, and what is pending?", report_grants},
    {"privileges", "Who has privileges?", report_privileges},
    {"issuers", "Which identity providers are trusted?", report_issuers},
    {"logins", "Who failed to log in?", report_logins},
    {"log", "Is the audit log intact?", report_audit_log},
    {"retention", "What is kept for how long, and did two people decide each early removal?",
     report_retention},
    {"erasure", "Who was erased, and is each erasure complete in time?", report_erasure},
    {"encryption", "Is a stolen disk or backup unreadable?", report_encryption},
    {"keys", "When were keys rotated?", report_key_rotation},
    {"tls", "How are connections encrypted, and until when?", report_tls},
    {"restores", "When did a restore test last pass, and how long did it take?",
     report_restore_tests},
    {"zones", "What happens if a zone is lost now?", report_zones},
    {"standbys", "What happens if the primary region is lost now?", report_standbys},
};

/* A call that succeeds at its second endpoint leaves the first one's error, so these reset it. */
static void read_policy_and_access(struct report *report)
{
    report->policy_err.status = report_fetch_policy(report->source, &report->policy_state,
                                                    &report->policy, &report->policy_err);
    report->access = report_fetch_access(report->source, &report->access_err);
    if (report->access != NULL) {
        report->access_err.status = SR_OK;
    }
}

struct report_source *report_open_member(const struct report *report, const Member *member)
{
    if (member->n_client_urls == 0) {
        return NULL;
    }
    return report->source->operations->open_member(report->source, member->id, member->client_urls,
                                                   member->n_client_urls);
}

static void read_cluster(struct report *report)
{
    const Members *members = report->members;
    report->temporaries = json_array();
    report->nodes = sr_zalloc((members->n_members + 1) * sizeof(*report->nodes));
    for (size_t i = 0; i < members->n_members; i++) {
        report->nodes[i].source = report_open_member(report, members->members[i]);
    }
    report_read_audit(report);
    read_policy_and_access(report);
}

void report_close(struct report *report)
{
    for (size_t i = 0; report->nodes != NULL && i < report->members->n_members; i++) {
        report_source_close(report->nodes[i].source);
    }
    sr_free(report->nodes);
    for (size_t i = 0; i < REPORT_TOPIC_COUNT; i++) {
        json_decref(report->found[i].rows);
    }
    audit_log_close(&report->log);
    sr_policy_close(&report->policy);
    json_decref(report->temporaries);
}

/* Adds the totals and the sections to @document, and returns the most severe result. */
static enum report_result build_sections(struct report *report, json_t *document)
{
    unsigned counts[REPORT_RESULT_COUNT] = {0};
    json_t *sections = json_array();
    for (size_t i = 0; i < sizeof(questions) / sizeof(questions[0]); i++) {
        /* These questions do not apply. Their sections would have no evidence, and so would make
         * the entire report "not verifiable". */
        if ((questions[i].build == report_record_access && report->query.key == NULL) ||
            (questions[i].build == report_issuers && !report_covers_issuers(report))) {
            continue;
        }
        json_array_append_new(sections,
                              report_begin_section(report, questions[i].id, questions[i].text));
        if (report->source->operations->show_progress != NULL) {
            report->source->operations->show_progress("checking: %s", questions[i].id);
        }
        questions[i].build(report);
        counts[report_end_section(report)]++;
    }
    json_object_set_new(document, "results",
                        json_sprintf("%u proved, %u attested, %u not met, %u not verifiable",
                                     counts[REPORT_PROVED], counts[REPORT_ATTESTED],
                                     counts[REPORT_NOT_MET], counts[REPORT_NOT_VERIFIABLE]));
    json_object_set_new(document, "sections", sections);
    return counts[REPORT_NOT_MET] > 0          ? REPORT_NOT_MET
           : counts[REPORT_NOT_VERIFIABLE] > 0 ? REPORT_NOT_VERIFIABLE
           : counts[REPORT_ATTESTED] > 0       ? REPORT_ATTESTED
                                               : REPORT_PROVED;
}

/* The stated period begins no earlier than the audit log, unless it also ends before that. */
static uint64_t period_start_ms(const struct report *report)
{
    const struct sr_audit_query *query = &report->query;
    uint64_t first_ms = report->coverage.first_ms;
    bool ends_earlier = query->until_ms != 0 && query->until_ms < first_ms;
    return ends_earlier || query->since_ms > first_ms ? query->since_ms : first_ms;
}

static json_t *begin_document(const struct report *report, const char *author)
{
    const Members *members = report->members;
    const struct sr_audit_query *query = &report->query;
    return json_pack("{so so so so so ss}", "cluster",
                     sr_json_id(members->header != NULL ? members->header->cluster_id : 0),
                     "version", report_json_text(members->version), "time",
                     report_json_time(report->now_ms), "since",
                     report_json_time(period_start_ms(report)), "until",
                     report_json_time(query->until_ms), "signed_by", author);
}

json_t *report_build(struct report *report, const char *signer, enum report_result *ret_worst)
{
    read_cluster(report);
    json_t *document = begin_document(report, signer != NULL ? signer : "(not signed)");
    if (report->members->rehearsal) {
        sr_json_set_text(document, "rehearsal", "this cluster is not production");
    }
    if (report->node != NULL) {
        sr_json_set_text(document, "built_by", report->node);
    }
    *ret_worst = build_sections(report, document);
    return document;
}
