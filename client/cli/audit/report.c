/* SPDX-License-Identifier: Apache-2.0
 *
 * strongroom evidence: one page that answers an inspector's questions from the running cluster.
 */
#include "client/cli/audit/report.h"

#include <string.h>

#include "base/clock.h"
#include "base/rfc3339.h"
#include "client/cli/commands.h"

#define COMMAND "strongroom evidence"

static const struct {
    const char *id;
    const char *text;
    void (*answer)(struct report *report);
} questions[] = {
    {"encryption", "Is a stolen disk or backup unreadable?", report_encryption},
    {"log", "Is the audit log whole?", report_audit_log},
    {"record", "Who touched this record?", report_record_access},
    {"restores", "When was a restore last proven, and how long did it take?", report_restore_tests},
    {"zones", "What happens if a zone is lost now?", report_zones},
    {"keys", "When were keys changed?", report_key_rotation},
    {"logins", "Who failed to log in?", report_logins},
    {"access", "Who can read what?", report_permissions},
    {"tls", "Which TLS and certificates are in use, and when do they end?", report_tls},
    {"erasure", "Who was erased, and is that complete?", report_erasure},
};

static void print_help(void)
{
    fputs("usage: strongroom evidence [--since TIME] [--record KEY | --prefix PREFIX] [OPTION]...\n"
          "\n"
          "Answers an inspector's questions from the running cluster, each with the command that\n"
          "shows it. It takes an administrator with the role root, and reads the whole audit log\n"
          "of every member. The result has names of users and keys, and no values. Exits with 1\n"
          "if something could not be found out, and with 4 if an answer needs attention.\n"
          "\n"
          "    strongroom evidence --prefix person/4711/ -o html > evidence.html\n"
          "\n"
          "  --since TIME         list no events before, as 2026-01-31T12:00:00Z or 2026-01-31\n"
          "  --record KEY         tell who touched this record\n"
          "  --prefix PREFIX      or any whose key begins so\n"
          "  --key-service NAME   state where encryption.master_key.command gets the master keys; "
          "the page quotes it\n"
          "  --html               print one page for a browser; the same as -o html\n" REMOTE_HELP,
          stdout);
}

static int read_options(struct report *report, int argc, char **argv)
{
    static const struct option options[] = {{"since", required_argument, NULL, 's'},
                                            {"record", required_argument, NULL, 'r'},
                                            {"prefix", required_argument, NULL, 'p'},
                                            {"key-service", required_argument, NULL, 'K'},
                                            {"html", no_argument, NULL, 'H'},
                                            {"help", no_argument, NULL, 'h'},
                                            REMOTE_OPTIONS,
                                            {0}};
    struct audit_query *query = &report->query;
    const char *error = NULL;
    int option = 0;
    output_offer_html();
    while (error == NULL && (option = options_next(argc, argv, options, print_help)) != -1) {
        if (option == '?' || sr_remote_option(&report->remote, option, optarg) > EXIT_DONE) {
            return EXIT_USAGE;
        }
        if (option == 'H') {
            output_choose("html");
        } else if (option == 'K') {
            report->key_service = optarg;
            error = optarg[0] == 0 ? "--key-service takes a name" : NULL;
        } else if (option == 's' && !sr_rfc3339_parse_bound(optarg, false, &query->since_ms)) {
            error = "--since takes a time like 2026-01-31T12:00:00Z, or a date";
        } else if (option == 'r' || option == 'p') {
            error = query->key != NULL ? "there can be one --record or --prefix" : NULL;
            query->key = optarg;
            query->is_prefix = option == 'p';
        }
    }
    if (error == NULL && optind < argc) {
        error = "it takes options only";
    }
    return error == NULL ? EXIT_DONE : output_failure(COMMAND, EXIT_USAGE, NULL, "%s", error);
}

/* Returns the exit code. */
static int build_sections(struct report *report, json_t *answers)
{
    int code = EXIT_DONE;
    report_read_audit(report);
    for (size_t i = 0; i < sizeof(questions) / sizeof(questions[0]); i++) {
        json_array_append_new(answers,
                              report_begin_section(report, questions[i].id, questions[i].text));
        questions[i].answer(report);
        const char *result = json_string_value(json_object_get(report->answer, "verdict"));
        if (strcmp(result, "attention") == 0) {
            code = EXIT_CONFLICT;
        } else if (strcmp(result, "unknown") == 0 && code == EXIT_DONE) {
            code = EXIT_FAILED;
        }
    }
    for (size_t i = 0; i < REPORT_TOPIC_COUNT; i++) {
        json_decref(report->found[i].rows);
    }
    audit_log_close(&report->log);
    return code;
}

static int print_report(struct report *report)
{
    const Members *members = report->members;
    report->nodes = sr_zalloc((members->n_members + 1) * sizeof(*report->nodes));
    for (size_t i = 0; i < members->n_members; i++) {
        sr_remote_open_like(&report->nodes[i], &report->remote);
        sr_remote_redirect(&report->nodes[i], members->members[i]->client_urls,
                           members->members[i]->n_client_urls);
    }
    json_t *document = json_pack(
        "{so so so so s[]}", "cluster",
        text_json_id(members->header != NULL ? members->header->cluster_id : 0), "version",
        report_json_text(members->version), "time", report_json_time(report->now_ms), "since",
        report_json_time(report->query.since_ms), "answers");
    int code = build_sections(report, json_object_get(document, "answers"));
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
    return fflush(stdout) != 0 || ferror(stdout) ? EXIT_DONE : code; /* then main tells of that */
}

int command_report(int argc, char **argv)
{
    struct report report = {.now_ms = sr_clock_wall_ms()};
    struct sr_err err = {0};
    int code = read_options(&report, argc, argv);
    if (code == EXIT_DONE) {
        code = sr_remote_open(&report.remote, COMMAND);
    }
    if (code == EXIT_DONE) {
        report.members = members_fetch(&report.remote, &err);
        code =
            report.members == NULL ? sr_remote_fail(&report.remote, &err) : print_report(&report);
    }
    sr_remote_close(&report.remote);
    return code;
}
