/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements `strongroom audit report` and `strongroom audit verify-report`.
 *
 * The report reads the audit log, the policy, and the permissions once, builds each section as
 * JSON, renders that in memory, and signs the result. All of its calls are open to the role audit.
 */
#include <inttypes.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/file.h"
#include "base/rfc3339.h"
#include "cli/audit/report.h"
#include "cli/audit/report_print.h"
#include "cli/audit/report_signature.h"
#include "cli/policy/access_changes.h"
#include "cli/policy/policy.h"
#include "cli/util/progress.h"

#define REPORT_BYTES_MAX ((size_t)1 << 30)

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
    {"retention", "What is kept for how long, and was anything removed early?", report_retention},
    {"erasure", "Who was erased, and is that complete?", report_erasure},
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
    const Strongroom__V1__PolicyGetResponse *response =
        policy_fetch(report->remote, false, &report->policy_err);
    if (response != NULL) {
        report->policy_state = response->state;
        report->policy_err.status =
            sr_policy_unpack(response->state->settings, response->state->n_settings,
                             &report->policy, &report->policy_err);
    }
    report->access = access_fetch(report->remote, &report->access_err);
    if (report->access != NULL) {
        report->access_err.status = SR_OK;
    }
}

static void read_cluster(struct report *report)
{
    const Members *members = report->members;
    report->temporaries = json_array();
    report->nodes = sr_zalloc((members->n_members + 1) * sizeof(*report->nodes));
    for (size_t i = 0; i < members->n_members; i++) {
        sr_remote_open_like(&report->nodes[i], report->remote);
        sr_remote_redirect(&report->nodes[i], members->members[i]->client_urls,
                           members->members[i]->n_client_urls);
    }
    report_read_audit(report);
    read_policy_and_access(report);
}

static void report_close(struct report *report)
{
    for (size_t i = 0; report->nodes != NULL && i < report->members->n_members; i++) {
        sr_remote_close(&report->nodes[i]);
    }
    sr_free(report->nodes);
    for (size_t i = 0; i < REPORT_TOPIC_COUNT; i++) {
        json_decref(report->found[i].rows);
    }
    audit_log_close(&report->log);
    sr_policy_close(&report->policy);
    json_decref(report->temporaries);
}

/* Adds the totals and the sections to @document, and returns the exit code. */
static int build_sections(struct report *report, json_t *document)
{
    unsigned counts[REPORT_RESULT_COUNT] = {0};
    json_t *sections = json_array();
    for (size_t i = 0; i < sizeof(questions) / sizeof(questions[0]); i++) {
        if ((questions[i].build == report_record_access && report->query.key == NULL) ||
            (questions[i].build == report_issuers && !report_covers_issuers(report))) {
            continue;
        }
        json_array_append_new(sections,
                              report_begin_section(report, questions[i].id, questions[i].text));
        progress_show("checking: %s", questions[i].id);
        questions[i].build(report);
        counts[report_end_section(report)]++;
    }
    progress_clear();
    json_object_set_new(document, "results",
                        json_sprintf("%u proved, %u not met, %u not verifiable",
                                     counts[REPORT_PROVED], counts[REPORT_NOT_MET],
                                     counts[REPORT_NOT_VERIFIABLE]));
    json_object_set_new(document, "sections", sections);
    return counts[REPORT_NOT_MET] > 0          ? EXIT_CONFLICT
           : counts[REPORT_NOT_VERIFIABLE] > 0 ? EXIT_FAILED
                                               : EXIT_DONE;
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

static ssize_t append_output(void *out, const char *data, size_t size)
{
    sr_buf_append(out, data, size);
    return (ssize_t)size;
}

static void render(json_t *document, struct sr_buf *out)
{
    FILE *stream = fopencookie(out, "w", (cookie_io_functions_t){.write = append_output});
    sr_check(stream != NULL);
    if (output_is_json()) { /* in ASCII, so that a client's key cannot control a terminal */
        sr_check(json_dumpf(document, stream, JSON_COMPACT | JSON_ENSURE_ASCII) == 0);
        fputc('\n', stream);
    } else if (output_is_html()) {
        report_print_html(stream, document);
    } else {
        report_print_text(stream, document);
    }
    sr_check(!ferror(stream) && fclose(stream) == 0);
}

static int print_report(struct command_context *ctx, struct report *report)
{
    const char *certificate = report->remote->settings[SETTING_CERTIFICATE];
    const char *key = report->remote->settings[SETTING_KEY];
    const char *hint = "use a client certificate with an ECDSA or RSA key, or --unsigned";
    bool signs = !option_is_set(ctx, "--unsigned");
    SR_AUTO(report_signer_close) struct report_signer signer = {0};
    if (signs && (certificate == NULL || key == NULL)) {
        return output_failure(ctx->command, EXIT_USAGE, hint,
                              "there is no client certificate to sign the report");
    }
    if (signs && report_signer_open(&signer, certificate, key, &ctx->err) != SR_OK) {
        return output_failure(ctx->command, EXIT_FAILED, hint, "%s", ctx->err.text);
    }
    read_cluster(report);
    json_t *document = begin_document(report, signs ? signer.author : "(not signed)");
    int code = build_sections(report, document);
    SR_AUTO(sr_buf_close) struct sr_buf bytes = {0};
    render(document, &bytes);
    json_decref(document);
    if (signs &&
        report_sign(&signer, sr_buf_bytes(&report->log.checkpoint), &bytes, &ctx->err) != SR_OK) {
        return output_failure(ctx->command, EXIT_FAILED, hint, "%s", ctx->err.text);
    }
    (void)fwrite(bytes.data, 1, bytes.size, stdout);
    return fflush(stdout) != 0 || ferror(stdout) ? EXIT_DONE
                                                 : code; /* main reports the write error */
}

static int run_report(struct command_context *ctx)
{
    SR_AUTO(report_close)
    struct report report = {.log.scans_all = option_is_set(ctx, "--full-scan"),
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
    report.now_ms = sr_clock_wall_ms(); /* after parsing, so that no age is in the future */
    report.remote = command_remote(ctx);
    report.members = members_fetch(report.remote, &ctx->err);
    return report.members == NULL ? sr_remote_fail(report.remote, &ctx->err)
                                  : print_report(ctx, &report);
}

static void print_origin(const struct report_origin *origin)
{
    const struct sr_audit_checkpoint *checkpoint = &origin->checkpoint;
    if (checkpoint->message == NULL) {
        output_result(json_pack("{ss}", "author", origin->author),
                      "unchanged since it was signed by %s\nit has no audit checkpoint\n",
                      origin->author);
        return;
    }
    char time[SR_RFC3339_CHARS];
    char head[SR_AUDIT_LINK_CHARS];
    char signer[SR_FINGERPRINT_CHARS + 1];
    (void)sr_rfc3339_text(checkpoint->message->time_ms, time);
    (void)sr_audit_link_text(&checkpoint->head, head);
    sr_fingerprint(checkpoint->signer, signer);
    output_result(json_pack("{ss so ss ss ss}", "author", origin->author, "cluster",
                            sr_json_id(checkpoint->message->cluster_id), "time", time, "head", head,
                            "signed_by", signer),
                  "unchanged since it was signed by %s\n"
                  "checkpoint of cluster %016" PRIx64 " at %s, signed by %s\n"
                  "head: %s\n",
                  origin->author, checkpoint->message->cluster_id, time, signer, head);
}

static int run_verify_report(struct command_context *ctx)
{
    const char *fingerprint = option_text(ctx, "--signed-by", NULL);
    SR_AUTO(sr_buf_close) struct sr_buf bytes = {0};
    SR_AUTO(report_origin_close) struct report_origin origin = {0};
    if (sr_file_read(ctx->args[0], REPORT_BYTES_MAX, &bytes, &ctx->err) != SR_OK ||
        report_verify(sr_buf_bytes(&bytes), option_text(ctx, "--cacert", ""), &origin, &ctx->err) !=
            SR_OK) {
        return output_failure(ctx->command, EXIT_FAILED,
                              "use the file exactly as it was written, and the CA of its author",
                              "%s", ctx->err.text);
    }
    bool has_checkpoint = origin.checkpoint.message != NULL;
    if (fingerprint != NULL &&
        !(has_checkpoint && sr_audit_checkpoint_is_signed_by(&origin.checkpoint, fingerprint))) {
        return output_failure(ctx->command, EXIT_FAILED,
                              "use a fingerprint that the cluster had when the report was made",
                              "the report has no checkpoint that is signed by %s", fingerprint);
    }
    if (fingerprint == NULL && has_checkpoint) {
        output_warning(
            "without --signed-by, the author could have forged the checkpoint and its time");
    }
    print_origin(&origin);
    return EXIT_DONE;
}

const struct command report_commands[] = {
    COMMAND(
        "audit report", "", run_report, "generate a compliance report",
        "Generates a compliance report from the running cluster, with the command that reproduces "
        "each table, and signs it with the client certificate. For administrators, and for users "
        "with the role audit. The report contains user names and key names, but no values. Exits "
        "with 4 if a result is not met, and otherwise with 1 if one is not verifiable.\n"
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
            OPTION("--unsigned", "do not sign the report"),
            OPTION("--output text|json|html", "output format (default: text); -o for short"),
            OPTION("--html", "the same as --output html")),
        audit_scan_options, REMOTE_OPTIONS),
    COMMAND(
        "audit verify-report", "FILE", run_verify_report,
        "verify the signature of a compliance report",
        "Verifies that FILE, in any format of `strongroom audit report`, is unchanged, and prints "
        "its author and the cluster's audit checkpoint in it. It needs no cluster, and does not "
        "check whether the author's certificate was revoked.\n"
        "    strongroom audit verify-report report.html --cacert ca.crt",
        OPTIONS(
            OPTION("--cacert FILE", "CA of the author's certificate", .is_required = true),
            OPTION("--signed-by FINGERPRINT",
                   "require a checkpoint from the cluster that signs its backups with this key"))),
    {0}};
