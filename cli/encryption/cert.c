/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements `strongroom cert`, a small certificate authority in a directory. It is optional:
 * strongroomd accepts certificates from any CA.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "base/file.h"
#include "cli/core/command.h"
#include "cli/encryption/certificate.h"
#include "cli/encryption/issued.h"
#include "cli/encryption/issuing.h"
#include "cli/encryption/public_key.h"
#include "cli/util/output.h"
#include "proto/member.h"

#define DAYS_MAX 36500

/* Returns whether @text has 1 to @max characters of @alphabet, and does not start with '-' or
 * '.'. */
static bool consists_of(const char *text, const char *alphabet, size_t max)
{
    size_t size = strlen(text);
    return size >= 1 && size <= max && strspn(text, alphabet) == size && text[0] != '-' &&
           text[0] != '.';
}

#define LOWER  "abcdefghijklmnopqrstuvwxyz"
#define UPPER  "ABCDEFGHIJKLMNOPQRSTUVWXYZ"
#define DIGITS "0123456789"

static int reject(const struct command_context *ctx, const char *value, const char *reason)
{
    return command_usage(ctx, "%s: %s", value, reason);
}

struct paths {
    char file[PATH_MAX], key[PATH_MAX], ca[PATH_MAX], ca_key[PATH_MAX];
};

/* Builds the paths in --dir, and points @request to the CA's. Returns false if one is too long. */
static bool make_paths(const struct command_context *ctx, const char *stem, const char *suffix,
                       struct paths *paths, struct sr_certificate_request *request)
{
    const char *dir = option_text(ctx, "--dir", "");
    request->ca_certificate = sr_path_join(paths->ca, dir, "ca.crt");
    request->ca_key = sr_path_join(paths->ca_key, dir, "ca.key");
    return snprintf(paths->file, PATH_MAX, "%s/%s.%s", dir, stem, suffix) < PATH_MAX &&
           snprintf(paths->key, PATH_MAX, "%s/%s.key", dir, stem) < PATH_MAX;
}

static int create_request(struct command_context *ctx, const struct sr_certificate_request *request,
                          const struct paths *paths)
{
    if (sr_certificate_write_request(request, paths->file, paths->key, &ctx->err) != SR_OK) {
        return output_failure(ctx->command, EXIT_FAILED, NULL, "%s", ctx->err.text);
    }
    output_result(json_pack("{ssss}", "request", paths->file, "key", paths->key), "%s\n%s\n",
                  paths->file, paths->key);
    return EXIT_DONE;
}

static int create(struct command_context *ctx, struct sr_certificate_request request)
{
    bool is_ca = request.kind == SR_CERTIFICATE_CA;
    struct paths paths;
    bool is_request = !is_ca && option_is_set(ctx, "--csr");
    if (request.common_name == NULL) {
        request.common_name = is_ca ? "Strongroom CA" : ctx->args[0];
    }
    if (is_request && (request.public_key != NULL || option_is_set(ctx, "--days"))) {
        return reject(ctx, "--csr", "excludes --public-key and --days");
    }
    request.days = (unsigned)option_number(ctx, "--days", is_ca ? CA_DAYS : LEAF_DAYS);
    if (!is_ca && strcmp(ctx->args[0], "ca") == 0) {
        return reject(ctx, "ca", "this name is reserved for the CA");
    }
    if (!make_paths(ctx, is_ca ? "ca" : ctx->args[0], is_request ? "csr" : "crt", &paths,
                    &request)) {
        return reject(ctx, "--dir", "too long");
    }
    mkdir(option_text(ctx, "--dir", ""), 0700); /* it may exist; otherwise the next step fails */
    if (is_request) {
        return create_request(ctx, &request, &paths);
    }
    if (sr_certificate_make(&request, paths.file, paths.key, &ctx->err) != SR_OK) {
        return output_failure(ctx->command, EXIT_FAILED, NULL, "%s", ctx->err.text);
    }
    if (request.public_key != NULL) {
        output_result(json_pack("{ss}", "certificate", paths.file), "%s\n", paths.file);
        return EXIT_DONE;
    }
    output_result(json_pack("{ssss}", "certificate", paths.file, "key", paths.key), "%s\n%s\n",
                  paths.file, paths.key);
    return EXIT_DONE;
}

static int create_ca(struct command_context *ctx)
{
    return create(ctx, (struct sr_certificate_request){.kind = SR_CERTIFICATE_CA});
}

/* Replaces the bare name @member in @request by @name. False: there is no space for that. */
static bool rename_member(struct sr_certificate_request *request, const char *member,
                          const char *name)
{
    size_t kept = 0;
    for (size_t i = 0; i < request->dns_count; i++) {
        if (strcmp(request->dns_names[i], member) != 0 &&
            strcmp(request->dns_names[i], name) != 0) {
            request->dns_names[kept++] = request->dns_names[i];
        }
    }
    if (kept == SR_SAN_MAX) {
        return false;
    }
    request->dns_names[kept] = name;
    request->dns_count = kept + 1;
    return true;
}

/* Issues a certificate for the hosts of the one at @path. A node checks only its own client URLs,
 * so it would accept one that lacks the name of a load balancer, whose clients would then fail.
 * Unless @name is NULL, it replaces the bare name of the member. */
static int create_node_like(struct command_context *ctx, const char *path, const char *name)
{
    struct sr_certificate_request request = {.kind = SR_CERTIFICATE_NODE};
    struct issued old;
    if (option_is_set(ctx, "--dns") || option_is_set(ctx, "--ip")) {
        return reject(ctx, "--names-from", "excludes --dns and --ip");
    }
    if (issued_read_names(path, &old, &ctx->err) != SR_OK) {
        return reject(ctx, "--names-from", ctx->err.text);
    }
    if (old.has_other_names || (old.has_other_subject && !option_is_set(ctx, "--csr"))) {
        return reject(ctx, path, "has names that this command cannot issue; use --dns and --ip");
    }
    /* A full name does not show whose it is. */
    if ((sr_is_name(old.name) && strcmp(old.name, ctx->args[0]) != 0) || old.dns_count == 0) {
        return reject(ctx, path, "not a certificate of this member");
    }
    issued_copy_hosts(&old, &request);
    if (name != NULL && !rename_member(&request, ctx->args[0], name)) {
        return reject(ctx, path, "has too many names");
    }
    request.common_name = name != NULL          ? sr_certificate_common_name(ctx->args[0], name)
                          : old.name[0] != '\0' ? old.name
                                                : NULL;
    return create(ctx, request);
}

static int create_node(struct command_context *ctx)
{
    struct sr_certificate_request request = {.kind = SR_CERTIFICATE_NODE};
    const char *value = NULL;
    if (!consists_of(ctx->args[0], LOWER DIGITS "-", 63)) {
        return reject(ctx, ctx->args[0], "a member name must have 1 to 63 of a-z, 0-9, and '-'");
    }
    struct name_rules rules;
    char name[SR_CERTIFICATE_NAME_BYTES];
    if (name_rules_read(ctx, &rules, &ctx->err) != SR_OK ||
        name_rules_apply(&rules, ctx->args[0], name, &ctx->err) != SR_OK) {
        return command_usage(ctx, "%s", ctx->err.text);
    }
    if (option_is_set(ctx, "--names-from")) {
        return create_node_like(ctx, option_text(ctx, "--names-from", ""),
                                rules.count > 0 ? name : NULL);
    }
    while ((value = option_at(ctx, "--dns", request.dns_count)) != NULL) {
        if (!consists_of(value, LOWER UPPER DIGITS "-.", 253)) {
            return reject(ctx, value, "not a DNS name");
        }
        request.dns_names[request.dns_count++] = value;
    }
    request.dns_names[request.dns_count++] = name;
    request.common_name = sr_certificate_common_name(ctx->args[0], name);
    while ((value = option_at(ctx, "--ip", request.address_count)) != NULL) {
        request.addresses[request.address_count++] = value;
    }
    return create(ctx, request);
}

static int check_client_name(const struct command_context *ctx)
{
    return consists_of(ctx->args[0], LOWER UPPER DIGITS "-._@", 64)
               ? EXIT_DONE
               : reject(ctx, ctx->args[0],
                        "a client name must have 1 to 64 letters, digits, and -._@");
}

static int create_client(struct command_context *ctx)
{
    struct sr_certificate_request request = {.kind = SR_CERTIFICATE_CLIENT,
                                             .public_key = option_text(ctx, "--public-key", NULL)};
    return check_client_name(ctx) == EXIT_DONE ? create(ctx, request) : EXIT_USAGE;
}

static int create_key(struct command_context *ctx)
{
    struct paths paths;
    char binding[BINDING_CHARS];
    if (check_client_name(ctx) != EXIT_DONE) {
        return EXIT_USAGE;
    }
    if (!make_paths(ctx, ctx->args[0], "pub", &paths, &(struct sr_certificate_request){0})) {
        return reject(ctx, "--dir", "too long");
    }
    mkdir(option_text(ctx, "--dir", ""), 0700); /* it may exist; otherwise the next step fails */
    if (sr_certificate_make_key(paths.file, paths.key, &ctx->err) != SR_OK ||
        public_key_binding(ctx->args[0], paths.file, binding, &ctx->err) != SR_OK) {
        return output_failure(ctx->command, EXIT_FAILED, NULL, "%s", ctx->err.text);
    }
    output_result(
        json_pack("{ss ss ss}", "key", paths.key, "public_key", paths.file, "binding", binding),
        "# Keep %s on this machine, and send %s to the holder of the CA.\n"
        "# The entry for cluster.public_keys:\n%s\n",
        paths.key, paths.file, binding);
    return EXIT_DONE;
}

static int print_binding(struct command_context *ctx)
{
    char binding[BINDING_CHARS];
    if (!sr_identity_name_is_valid(ctx->args[0])) {
        return reject(ctx, "NAME", "must have 1 to 255 bytes, and no control characters");
    }
    if (public_key_binding(ctx->args[0], ctx->args[1], binding, &ctx->err) != SR_OK) {
        return output_failure(ctx->command, EXIT_FAILED, NULL, "%s", ctx->err.text);
    }
    output_result(text_to_json(json_object(), "binding", strongroom_text(binding)), "%s\n",
                  binding);
    return EXIT_DONE;
}

static int check_key(struct command_context *ctx)
{
    if (sr_certificate_check_key(ctx->args[0], ctx->args[1], &ctx->err) != SR_OK) {
        return output_failure(ctx->command, EXIT_FAILED, NULL, "%s", ctx->err.text);
    }
    output_result(json_pack("{sb}", "matches", true), "the certificate is for this key\n");
    return EXIT_DONE;
}

/* Signs the revocation list, after adding the certificate that the argument names, if any. */
static int write_list(struct command_context *ctx)
{
    struct sr_certificate_request request = {
        .kind = SR_CERTIFICATE_CA, .days = (unsigned)option_number(ctx, "--days", CRL_DAYS)};
    struct paths paths;
    int count = 0;
    if (!make_paths(ctx, "ca", "crl", &paths, &request)) {
        return reject(ctx, "--dir", "too long");
    }
    if (sr_revocation_write(&request, paths.file, ctx->args[0], &count, &ctx->err) != SR_OK) {
        return output_failure(ctx->command, EXIT_FAILED, "check --dir and the file", "%s",
                              ctx->err.text);
    }
    output_result(json_pack("{sssi}", "list", paths.file, "revoked", count), "%s\n", paths.file);
    return EXIT_DONE;
}

static const struct command_option ca_options[] = {
    OPTION("--dir DIR", "the directory of the CA", .is_required = true),
    OPTION("--days N", "validity (default: 3650 for a CA, 825 for a certificate, 365 for a list)",
           .min = 1, .max = DAYS_MAX),
    {0}};

const struct command cert_commands[] = {
    GROUP("cert", "create, renew, and revoke TLS certificates",
          "A small certificate authority in a directory. Keys are ECDSA P-256, in files with mode "
          "0600. Only `cert renew` replaces a key, that of a node. Move ca.key off the machine "
          "once the "
          "certificates are issued."),
    COMMAND("cert create-ca", "", create_ca, "create DIR/ca.crt and DIR/ca.key", "", ca_options),
    COMMAND("cert create-node", "NAME", create_node,
            "create DIR/NAME.crt and DIR/NAME.key for a member", "", ca_options,
            OPTIONS(OPTION("--dns NAME", "a DNS name in addition to NAME; repeatable",
                           .max_count = SR_SAN_MAX - 1),
                    OPTION("--ip ADDRESS", "an IP address; repeatable", .max_count = SR_SAN_MAX),
                    OPTION("--names-from FILE",
                           "use the DNS names and addresses of the member's current certificate"),
                    CERTIFICATE_NAME_OPTION, CSR_OPTION)),
    COMMAND("cert create-client", "NAME", create_client,
            "create DIR/NAME.crt and DIR/NAME.key for a client", "", ca_options,
            OPTIONS(OPTION("--public-key FILE", "certify this public key, or that of this "
                                                "certificate or request, and create no key"),
                    CSR_OPTION)),
    COMMAND("cert create-key", "NAME", create_key,
            "create DIR/NAME.key and DIR/NAME.pub, without a CA",
            "Run it on the machine of the person who will use the key. `strongroom cluster init` "
            "and `strongroom cert create-client` need only NAME.pub.",
            OPTIONS(OPTION("--dir DIR", "the directory for both files", .is_required = true))),
    COMMAND("cert binding", "NAME FILE", print_binding,
            "print the entry of cluster.public_keys for a key",
            "FILE is a public key or a certificate. Once the policy has the entry, the cluster "
            "rejects every certificate with this NAME and a key that is not listed.",
            NULL),
    COMMAND(
        "cert check-key", "CERTIFICATE KEY", check_key,
        "check that a certificate is for a private key",
        "The script from `strongroom cert renew` runs it before it replaces the files of a node.",
        NULL),
    COMMAND(
        "cert revoke", "FILE", write_list, "add a certificate to the revocation list DIR/ca.crl",
        "Also adds the earlier certificates FILE.1, FILE.2, and so on, and those in DIR that have "
        "the same key. To revoke a client without the CA, use `strongroom access identity revoke`.",
        ca_options),
    COMMAND("cert crl", "", write_list, "create the revocation list, or renew it before it expires",
            "", ca_options),
    {0}};
