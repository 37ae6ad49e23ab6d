/* SPDX-License-Identifier: Apache-2.0
 *
 * strongroom evidence: one page that answers an inspector's questions from the running cluster.
 */
#include "client/cli/evidence.h"

#include <string.h>

#include "base/clock.h"
#include "client/cli/commands.h"
#include "storage/backup/rfc3339.h"

#define COMMAND "strongroom evidence"

static const struct {
    const char *id;
    const char *text;
    void (*answer)(struct evidence *evidence);
} questions[] = {
    {"encryption", "Is a stolen disk or backup unreadable?", evidence_of_encryption},
    {"log", "Is the audit log whole?", evidence_of_log},
    {"record", "Who touched this record?", evidence_of_record},
    {"restores", "When was a restore last proven, and how long did it take?", evidence_of_restores},
    {"zones", "What happens if a zone is lost now?", evidence_of_zones},
    {"keys", "When were keys changed?", evidence_of_keys},
    {"logins", "Who failed to log in?", evidence_of_logins},
    {"access", "Who can read what?", evidence_of_access},
    {"tls", "Which TLS and certificates are in use, and when do they end?", evidence_of_tls},
    {"erasure", "Who was erased, and is that complete?", evidence_of_erasure},
};

static void print_help(void)
{
    fputs(
        "usage: strongroom evidence [--since TIME] [--record KEY | --prefix PREFIX] [OPTION]...\n"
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
        "  --key-service NAME   state where kek_command gets the master keys; the page quotes it\n"
        "  --html               print one page for a browser; the same as -o html\n" REMOTE_HELP,
        stdout);
}

static int read_options(struct evidence *evidence, int argc, char **argv)
{
    static const struct option options[] = {{"since", required_argument, NULL, 's'},
                                            {"record", required_argument, NULL, 'r'},
                                            {"prefix", required_argument, NULL, 'p'},
                                            {"key-service", required_argument, NULL, 'K'},
                                            {"html", no_argument, NULL, 'H'},
                                            {"help", no_argument, NULL, 'h'},
                                            REMOTE_OPTIONS,
                                            {0}};
    struct audit_query *query = &evidence->query;
    const char *fault = NULL;
    int option = 0;
    output_offer_html();
    while (fault == NULL && (option = options_next(argc, argv, options, print_help)) != -1) {
        if (option == '?' || sr_remote_option(&evidence->remote, option, optarg) > EXIT_DONE) {
            return EXIT_USAGE;
        }
        if (option == 'H') {
            output_choose("html");
        } else if (option == 'K') {
            evidence->key_service = optarg;
            fault = optarg[0] == 0 ? "--key-service takes a name" : NULL;
        } else if (option == 's' && !sr_rfc3339_parse_bound(optarg, false, &query->since_ms)) {
            fault = "--since takes a time like 2026-01-31T12:00:00Z, or a date";
        } else if (option == 'r' || option == 'p') {
            fault = query->key != NULL ? "there can be one --record or --prefix" : NULL;
            query->key = optarg;
            query->is_prefix = option == 'p';
        }
    }
    if (fault == NULL && optind < argc) {
        fault = "it takes options only";
    }
    return fault == NULL ? EXIT_DONE : output_failure(COMMAND, EXIT_USAGE, NULL, "%s", fault);
}

/* Returns the exit code. */
static int answer_all(struct evidence *evidence, json_t *answers)
{
    int code = EXIT_DONE;
    evidence_read_audit(evidence);
    for (size_t i = 0; i < sizeof(questions) / sizeof(questions[0]); i++) {
        json_array_append_new(answers,
                              evidence_begin(evidence, questions[i].id, questions[i].text));
        questions[i].answer(evidence);
        const char *verdict = json_string_value(json_object_get(evidence->answer, "verdict"));
        if (strcmp(verdict, "attention") == 0) {
            code = EXIT_CONFLICT;
        } else if (strcmp(verdict, "unknown") == 0 && code == EXIT_DONE) {
            code = EXIT_FAILED;
        }
    }
    for (size_t i = 0; i < EVIDENCE_TOPICS; i++) {
        json_decref(evidence->found[i].rows);
    }
    audit_log_close(&evidence->log);
    return code;
}

static int print_report(struct evidence *evidence)
{
    const Members *members = evidence->members;
    evidence->nodes = sr_zalloc((members->n_members + 1) * sizeof(*evidence->nodes));
    for (size_t i = 0; i < members->n_members; i++) {
        sr_remote_open_like(&evidence->nodes[i], &evidence->remote);
        sr_remote_redirect(&evidence->nodes[i], members->members[i]->client_urls,
                           members->members[i]->n_client_urls);
    }
    json_t *report = json_pack(
        "{so so so so s[]}", "cluster",
        text_json_id(members->header != NULL ? members->header->cluster_id : 0), "version",
        evidence_text(members->version), "time", evidence_time(evidence->now_ms), "since",
        evidence_time(evidence->query.since_ms), "answers");
    int code = answer_all(evidence, json_object_get(report, "answers"));
    if (output_is_json()) {
        output_object(json_incref(report));
    } else if (output_is_html()) {
        evidence_print_html(report);
    } else {
        evidence_print_text(report);
    }
    json_decref(report);
    for (size_t i = 0; i < members->n_members; i++) {
        sr_remote_close(&evidence->nodes[i]);
    }
    sr_free(evidence->nodes);
    return fflush(stdout) != 0 || ferror(stdout) ? EXIT_DONE : code; /* then main tells of that */
}

int command_evidence(int argc, char **argv)
{
    struct evidence evidence = {.now_ms = sr_clock_wall_ms()};
    struct sr_err err = {0};
    int code = read_options(&evidence, argc, argv);
    if (code == EXIT_DONE) {
        code = sr_remote_open(&evidence.remote, COMMAND);
    }
    if (code == EXIT_DONE) {
        evidence.members = members_fetch(&evidence.remote, &err);
        code = evidence.members == NULL ? sr_remote_fail(&evidence.remote, &err)
                                        : print_report(&evidence);
    }
    sr_remote_close(&evidence.remote);
    return code;
}
