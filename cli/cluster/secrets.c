/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements `strongroom cluster secrets`, which prints the keys and certificates in a directory of
 * `cluster init --kubernetes` as the Secrets that the Helm chart mounts (decision 0484).
 *
 * The directory is their only record, so the same command serves an installation, a renewal, a new
 * member, and a restore. It prints nothing unless it has read all files, because kubectl would
 * apply a partial list.
 */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "base/base64.h"
#include "base/file.h"
#include "base/secret.h"
#include "base/tree.h"
#include "cli/cluster/kubernetes.h"
#include "cli/core/command.h"
#include "cli/encryption/issued.h"
#include "cli/util/output.h"

#define FILE_BYTES_MAX 65536

struct secrets {
    struct plan plan;
    bool has_certificates;
    struct sr_buf text;
    struct sr_err *err;
};

static void append(struct secrets *secrets, const char *text)
{
    sr_buf_reserve_wiping(&secrets->text, strlen(text) + 1);
    sr_buf_append_text(&secrets->text, text);
}

static void begin_secret(struct secrets *secrets, const char *name, const char *suffix)
{
    char head[512];
    snprintf(head, sizeof(head),
             "---\napiVersion: v1\nkind: Secret\nmetadata: {name: \"%s-%s%s\", namespace: \"%s\"}\n"
             "data:\n",
             secrets->plan.name, name, suffix, secrets->plan.namespace);
    append(secrets, head);
}

/* Adds DIR/@part/@file to the current Secret. */
static int add_file(struct secrets *secrets, const char *key, const char *part, const char *file)
{
    const char *path = SR_PATH(SR_PATH(secrets->plan.out, part), file);
    uint8_t *content = sr_secret_alloc(FILE_BYTES_MAX);
    SR_AUTO_SECRET_FREE(content, FILE_BYTES_MAX);
    SR_AUTO(sr_fd_close) int fd = open(path, O_RDONLY | O_CLOEXEC);
    int64_t size = fd < 0 ? -errno : sr_file_pread(fd, content, FILE_BYTES_MAX, 0);
    if (size < 0) {
        return sr_err_errno(secrets->err, SR_IO, (int)-size, "%s", path);
    }
    if (size == 0 || size == FILE_BYTES_MAX) {
        return sr_err_set(secrets->err, SR_INVALID, "%s: empty, or too large", path);
    }
    append(secrets, "  ");
    append(secrets, key);
    append(secrets, ": \"");
    sr_buf_reserve_wiping(&secrets->text, 2 * (size_t)size + 8);
    sr_base64_encode((struct sr_bytes){content, (size_t)size}, &secrets->text);
    append(secrets, "\"\n");
    return SR_OK;
}

/* cert-manager owns the whole Secret of a certificate, so the master key has another one. */
static int add_member(struct secrets *secrets, const char *name)
{
    begin_secret(secrets, name, "");
    SR_TRY(add_file(secrets, "master.key", name, "master.key"));
    SR_TRY(add_file(secrets, "monitoring-ca.crt", name, "tls/monitoring-ca.crt"));
    if (!secrets->has_certificates) {
        return SR_OK;
    }
    begin_secret(secrets, name, "-tls");
    SR_TRY(add_file(secrets, "ca.crt", name, "tls/ca.crt"));
    SR_TRY(add_file(secrets, "tls.crt", name, "tls/node.crt"));
    return add_file(secrets, "tls.key", name, "tls/node.key");
}

static int add_all_members(struct secrets *secrets)
{
    glob_t found = {0};
    int status = SR_OK;
    issued_glob(secrets->plan.out, "/*/master.key", &found);
    for (size_t i = 0; status == SR_OK && i < found.gl_pathc; i++) {
        char *path = found.gl_pathv[i];
        *strrchr(path, '/') = 0;
        const char *name = strrchr(path, '/') + 1;
        /* The directory of a removed or unfinished member has a dot in its name. */
        status = machine_name_is_valid(name) ? add_member(secrets, name) : SR_OK;
    }
    globfree(&found);
    return status;
}

static int add_shared(struct secrets *secrets)
{
    const char *dir = secrets->plan.out;
    append(secrets, "---\napiVersion: v1\nkind: Namespace\nmetadata: {name: \"");
    append(secrets, secrets->plan.namespace);
    append(secrets, "\"}\n");
    if (sr_file_exists(dir, "backup.credentials")) {
        begin_secret(secrets, "backup", "");
        SR_TRY(add_file(secrets, "backup.credentials", ".", "backup.credentials"));
    }
    if (!secrets->has_certificates) {
        return SR_OK;
    }
    if (!sr_file_exists(dir, "operator/root.key")) {
        output_warning("%s/operator has no root.key, so its holder must provide the Secret "
                       "%s-operator, with ca.crt, tls.crt, and tls.key",
                       dir, secrets->plan.name);
        return SR_OK;
    }
    begin_secret(secrets, "operator", "");
    SR_TRY(add_file(secrets, "ca.crt", "operator", "ca.crt"));
    SR_TRY(add_file(secrets, "tls.crt", "operator", "root.crt"));
    return add_file(secrets, "tls.key", "operator", "root.key");
}

/* Parses the member @name into the only node of @plan. Returns why it is invalid, or NULL. */
static const char *select_member(struct plan *plan, const char *name)
{
    char text[256];
    snprintf(text, sizeof(text), "%.200s,unused", name); /* only the chart's values have the zone */
    return kubernetes_parse_member(plan, text, &plan->nodes[0]);
}

/* Creates DIR/@name unless it exists. The rename keeps an interruption from leaving a part. */
static int create_member(struct plan *plan, const char *name, struct sr_err *err)
{
    char staged[PATH_MAX];
    if (sr_file_exists(plan->out, name)) {
        return SR_OK;
    }
    (void)select_member(plan, name);
    snprintf(staged, sizeof(staged), "%s/%s.new", plan->out, name);
    SR_TRY(sr_tree_remove(staged, err));
    if (!init_write_joining(plan, err)) {
        (void)sr_tree_remove(staged, &(struct sr_err){0});
        return SR_REJECTED;
    }
    if (rename(staged, SR_PATH(plan->out, name)) != 0) {
        return sr_err_errno(err, SR_IO, errno, "rename %s", staged);
    }
    return sr_file_sync_dir(plan->out, err);
}

static int collect(const struct command_context *ctx, struct secrets *secrets)
{
    if (ctx->arg_count == 1) {
        SR_TRY(add_shared(secrets));
        return add_all_members(secrets);
    }
    /* With --csr, the first run writes all requests, and then fails for the missing certificates.
     */
    for (int i = 1; i < ctx->arg_count; i++) {
        SR_TRY(create_member(&secrets->plan, ctx->args[i], secrets->err));
    }
    for (int i = 1; i < ctx->arg_count; i++) {
        SR_TRY(add_member(secrets, ctx->args[i]));
    }
    return SR_OK;
}

static int print_secrets(struct command_context *ctx, struct secrets *secrets)
{
    for (int i = 1; i < ctx->arg_count; i++) {
        const char *error = select_member(&secrets->plan, ctx->args[i]);
        if (error != NULL) {
            return command_usage(ctx, "%s: %s", ctx->args[i], error);
        }
    }
    if (collect(ctx, secrets) != SR_OK) {
        return output_failure(ctx->command, EXIT_FAILED,
                              "if FILE.crt is missing, have FILE.csr signed; then try again", "%s",
                              ctx->err.text);
    }
    (void)fwrite(secrets->text.data, 1, secrets->text.size, stdout); /* main checks the stream */
    return EXIT_DONE;
}

static int run_secrets(struct command_context *ctx)
{
    static const char *const no_peers[] = {NULL};
    struct secrets secrets = {.plan = {.out = ctx->args[0],
                                       .count = 1,
                                       .peers = no_peers,
                                       .writes_requests = option_is_set(ctx, "--csr"),
                                       .ca_key = option_text(ctx, "--ca-key", NULL)},
                              .has_certificates = !option_is_set(ctx, "--no-certificates"),
                              .err = &ctx->err};
    if (output_is_json() || output_is_terminal()) {
        return command_usage(ctx, "the output is YAML with private keys: pipe it into kubectl");
    }
    if (secrets.plan.writes_requests && secrets.plan.ca_key != NULL) {
        return command_usage(ctx, "--csr excludes --ca-key");
    }
    if (name_rules_read(ctx, &secrets.plan.rules, &ctx->err) != SR_OK) {
        return command_usage(ctx, "%s", ctx->err.text);
    }
    json_t *release =
        issued_read_release(ctx->args[0], &secrets.plan.name, &secrets.plan.namespace);
    if (release == NULL) {
        return command_usage(ctx, "%s: not a directory from `strongroom cluster init --kubernetes`",
                             ctx->args[0]);
    }
    int code = print_secrets(ctx, &secrets);
    sr_buf_wipe(&secrets.text);
    json_decref(release);
    return code;
}

const struct command secrets_commands[] = {
    COMMAND(
        "cluster secrets", "DIR [NAME]...", run_secrets,
        "print the keys and certificates as Secrets for Kubernetes",
        "Prints the namespace and the Secrets that the Helm chart needs, from a directory of "
        "`strongroom cluster init --kubernetes`. With NAME, prints only those of these members, "
        "and first creates the keys and the certificate of each that has no DIR/NAME. It needs "
        "no cluster.\n"
        "    strongroom cluster secrets records | kubectl apply --server-side -f -",
        OPTIONS(OPTION("--no-certificates", "omit the certificates, which cert-manager issues"),
                OPTION("--ca-key FILE", "the private key of the CA (default: DIR/operator/ca.key)"),
                CSR_OPTION, CERTIFICATE_NAME_OPTION)),
    {0}};
