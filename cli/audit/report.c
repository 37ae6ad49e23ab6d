/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements `strongroom audit report` and `strongroom audit verify-report`.
 *
 * The command builds the report itself (node/report), so that it relies on no single node. It
 * renders the report in memory, and signs the result.
 */
#include <inttypes.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/file.h"
#include "base/rfc3339.h"
#include "cli/audit/audit_log.h"
#include "cli/audit/report_print.h"
#include "cli/audit/report_signature.h"
#include "cli/rpc/members.h"
#include "cli/rpc/report_source.h"
#include "cli/util/progress.h"
#include "node/report/report.h"

#define REPORT_BYTES_MAX ((size_t)1 << 30)

static ssize_t append_output(void *out, const char *data, size_t size)
{
    sr_buf_append(out, data, size);
    return (ssize_t)size;
}

static void render(json_t *document, struct sr_buf *out)
{
    if (output_is_json()) {
        report_render_json(document, out);
    } else if (output_is_html()) {
        report_render_html(document, out);
    } else {
        FILE *stream = fopencookie(out, "w", (cookie_io_functions_t){.write = append_output});
        sr_check(stream != NULL);
        report_print_text(stream, document);
        sr_check(!ferror(stream) && fclose(stream) == 0);
    }
}

static int print_report(struct command_context *ctx, struct report *report)
{
    const char *certificate = ctx->remote.settings[SETTING_CERTIFICATE];
    const char *key = ctx->remote.settings[SETTING_KEY];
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
    enum report_result worst = REPORT_PROVED;
    json_t *document = report_build(report, signs ? signer.author : NULL, &worst);
    progress_clear();
    int code = worst == REPORT_NOT_MET          ? EXIT_CONFLICT
               : worst == REPORT_NOT_VERIFIABLE ? EXIT_FAILED
                                                : EXIT_DONE;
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
    struct remote_source source = {0};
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
    source = remote_source_of(command_remote(ctx));
    report.source = &source.base;
    report.members = members_fetch(source.remote, &ctx->err);
    return report.members == NULL ? sr_remote_fail(source.remote, &ctx->err)
                                  : print_report(ctx, &report);
}

static void print_origin(const struct report_origin *origin)
{
    const struct sr_audit_checkpoint *checkpoint = &origin->checkpoint;
    const char *mark = origin->is_rehearsal ? "rehearsal: this cluster is not production\n" : "";
    if (checkpoint->message == NULL) {
        output_result(
            json_pack("{ss sb}", "author", origin->author, "rehearsal", origin->is_rehearsal),
            "unchanged since it was signed by %s\nit has no audit checkpoint\n%s", origin->author,
            mark);
        return;
    }
    char time[SR_RFC3339_CHARS];
    char head[SR_AUDIT_LINK_CHARS];
    char signer[SR_FINGERPRINT_CHARS + 1];
    (void)sr_rfc3339_text(checkpoint->message->time_ms, time);
    (void)sr_audit_link_text(&checkpoint->head, head);
    sr_fingerprint(checkpoint->signer, signer);
    output_result(json_pack("{ss so ss ss ss sb}", "author", origin->author, "cluster",
                            sr_json_id(checkpoint->message->cluster_id), "time", time, "head", head,
                            "signed_by", signer, "rehearsal", origin->is_rehearsal),
                  "unchanged since it was signed by %s\n"
                  "checkpoint of cluster %016" PRIx64 " at %s, signed by %s\n"
                  "%shead: %s\n",
                  origin->author, checkpoint->message->cluster_id, time, signer, mark, head);
}

static int run_verify_report(struct command_context *ctx)
{
    const char *fingerprint = option_text(ctx, "--signed-by", NULL);
    SR_AUTO(sr_buf_close) struct sr_buf bytes = {0};
    SR_AUTO(report_origin_close) struct report_origin origin = {0};
    if (sr_file_read(ctx->args[0], REPORT_BYTES_MAX, &bytes, &ctx->err) != SR_OK ||
        report_verify(sr_buf_bytes(&bytes), option_text(ctx, "--cacert", ""),
                      option_text(ctx, "--crl", NULL), &origin, &ctx->err) != SR_OK) {
        return output_failure(
            ctx->command, EXIT_FAILED,
            ctx->err.status == SR_REJECTED
                ? "use a current list of the author's CA; if the certificate is revoked, request a "
                  "new report"
                : "use the file exactly as it was written, and the CA of its author",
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
    if (origin.has_only_later_lists) {
        output_warning(
            "the author's certificate had expired before the revocation list was issued, "
            "so that may omit it: use the CA's last list from before the expiry");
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
        "with 4 if a control is not met, and otherwise with 1 if one is not verifiable. Events "
        "change no result.\n"
        "    strongroom audit report --prefix person/4711/ -o html > report.html",
        OPTIONS(
            OPTION("--since TIME",
                   "omit earlier events: 2026-01-31T12:00:00Z, a UTC date, or an age such as 90d"),
            OPTION("--until TIME",
                   "omit later events; settings and health are always the current ones"),
            OPTION("--record KEY", "list all access to this record"),
            OPTION("--prefix PREFIX", "list all access to the records with this prefix"),
            OPTION("--key-service NAME", "the service from which the master key command gets "
                                         "its keys; quoted, but no attestation"),
            OPTION("--unsigned", "do not sign the report"),
            OPTION("--output text|json|html", "output format (default: text); -o for short"),
            OPTION("--html", "the same as --output html")),
        audit_scan_options, REMOTE_OPTIONS),
    COMMAND(
        "audit verify-report", "FILE", run_verify_report,
        "verify the signature of a compliance report",
        "Verifies that FILE, in any format of `strongroom audit report`, is unchanged, and prints "
        "its author and the cluster's audit checkpoint in it. It needs no cluster.\n"
        "    strongroom audit verify-report report.html --cacert ca.crt",
        OPTIONS(
            OPTION("--cacert FILE", "CA of the author's certificate", .is_required = true),
            OPTION("--crl FILE",
                   "the CA's revocation list; fail if it has the author's certificate"),
            OPTION("--signed-by FINGERPRINT",
                   "require a checkpoint from the cluster that signs its backups with this key"))),
    {0}};
