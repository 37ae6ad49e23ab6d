/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements `strongroom audit report`, which builds a compliance report from the running cluster.
 */
#include "client/cli/audit/report.h"

#include "base/clock.h"
#include "base/rfc3339.h"
#include "client/cli/core/command.h"
#include "client/cli/util/progress.h"

static const struct {
    const char *id;
    const char *text;
    void (*build)(struct report *report);
} questions[] = {
    {"encryption", "Is a copy of a data directory or backup unreadable?", report_encryption},
    {"log", "Is the audit log intact?", report_audit_log},
    {"record", "Who accessed this record?", report_record_access},
    {"restores", "When did a restore test last pass, and how long did it take?",
     report_restore_tests},
    {"zones", "What happens if a zone is lost now?", report_zones},
    {"standbys", "What happens if the primary region is lost now?", report_standbys},
    {"keys", "When were keys rotated?", report_key_rotation},
    {"logins", "Who failed to log in?", report_logins},
    {"access", "Who can read what?", report_permissions},
    {"tls", "Which TLS settings and certificates are in use, and until when?", report_tls},
    {"erasure", "Who was erased, and is that complete?", report_erasure},
};

/* Returns the exit code. */
static int build_sections(struct report *report, json_t *sections)
{
    int code = EXIT_DONE;
    report_read_audit(report);
    for (size_t i = 0; i < sizeof(questions) / sizeof(questions[0]); i++) {
        json_array_append_new(sections,
                              report_begin_section(report, questions[i].id, questions[i].text));
        progress_show("checking: %s", questions[i].id);
        questions[i].build(report);
        if (report->result == REPORT_ATTENTION) {
            code = EXIT_CONFLICT;
        } else if (report->result == REPORT_UNKNOWN && code == EXIT_DONE) {
            code = EXIT_FAILED;
        }
    }
    for (size_t i = 0; i < REPORT_TOPIC_COUNT; i++) {
        json_decref(report->found[i].rows);
    }
    audit_log_close(&report->log);
    progress_clear();
    return code;
}

static int print_report(struct report *report)
{
    const Members *members = report->members;
    report->nodes = sr_zalloc((members->n_members + 1) * sizeof(*report->nodes));
    for (size_t i = 0; i < members->n_members; i++) {
        sr_remote_open_like(&report->nodes[i], report->remote);
        sr_remote_redirect(&report->nodes[i], members->members[i]->client_urls,
                           members->members[i]->n_client_urls);
    }
    json_t *document =
        json_pack("{so so so so so s[]}", "cluster",
                  sr_json_id(members->header != NULL ? members->header->cluster_id : 0), "version",
                  report_json_text(members->version), "time", report_json_time(report->now_ms),
                  "since", report_json_time(report->query.since_ms), "until",
                  report_json_time(report->query.until_ms), "sections");
    int code = build_sections(report, json_object_get(document, "sections"));
    if (output_is_json()) {
        output_object(json_incref(document));
    } else if (output_is_html()) {
        report_print_html(document);
    } else {
        report_print_text(document);
    }
    json_decref(document);
    for (size_t i = 0; i < members->n_members; i++) {
        sr_remote_close(&report->nodes[i]);
    }
    sr_free(report->nodes);
    return fflush(stdout) != 0 || ferror(stdout) ? EXIT_DONE
                                                 : code; /* main reports the write error */
}

static int run_report(struct command_context *ctx)
{
    struct report report = {.now_ms = sr_clock_wall_ms(),
                            .log.scans_all = option_is_set(ctx, "--full-scan"),
                            .key_service = option_text(ctx, "--key-service", NULL)};
    if (option_is_set(ctx, "--html")) {
        output_choose("html");
    }
    if (report.key_service != NULL && *report.key_service == 0) {
        return command_usage(ctx, "--key-service: the name is empty");
    }
    if (audit_query_parse(ctx, &report.query) != EXIT_DONE) {
        return EXIT_USAGE;
    }
    report.remote = command_remote(ctx);
    report.members = members_fetch(report.remote, &ctx->err);
    return report.members == NULL ? sr_remote_fail(report.remote, &ctx->err)
                                  : print_report(&report);
}

const struct command report_commands[] = {
    COMMAND(
        "audit report", "", run_report, "generate a compliance report",
        "Generates a compliance report from the running cluster, with the command that reproduces "
        "each table. Requires an administrator with the role root, and searches the audit log "
        "of every member. The report contains user names and key names, but no values. Exits with "
        "1 if a result is unknown, and with 4 if one needs attention.\n"
        "    strongroom audit report --prefix person/4711/ -o html > report.html",
        OPTIONS(
            OPTION("--since TIME",
                   "omit earlier events: 2026-01-31T12:00:00Z, a UTC date, or an age such as 90d"),
            OPTION("--until TIME",
                   "omit later events; settings and health are always the current ones"),
            OPTION("--record KEY", "list all access to this record"),
            OPTION("--prefix PREFIX", "list all access to the records with this prefix"),
            OPTION("--key-service NAME", "the service from which the master key command gets "
                                         "its keys; quoted in the report"),
            OPTION("--output text|json|html", "output format (default: text); -o for short"),
            OPTION("--html", "the same as --output html")),
        audit_scan_options, REMOTE_OPTIONS),
    {0}};
