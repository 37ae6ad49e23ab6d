/* SPDX-License-Identifier: Apache-2.0
 *
 * strongroom pki: a small certificate authority in a directory, enough to run a cluster. It is not
 * needed where there is an authority already: strongroomd takes the certificates of any.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "client/cli/commands.h"
#include "client/cli/encryption/certificate.h"
#include "client/cli/options.h"
#include "client/cli/output.h"

#define PATH_BYTES_MAX 4096
#define DAYS_MAX       36500

static void print_help(void)
{
    fputs(
        "usage: strongroom pki ca     --dir DIR [--days N]\n"
        "       strongroom pki node   --dir DIR NAME [--dns NAME]... [--ip ADDRESS]... [--days N]\n"
        "       strongroom pki client --dir DIR NAME [--days N]\n"
        "       strongroom pki revoke --dir DIR FILE [--days N]\n"
        "       strongroom pki crl    --dir DIR [--days N]\n"
        "\n"
        "  ca       make a certificate authority: DIR/ca.crt and DIR/ca.key\n"
        "  node     make DIR/NAME.crt and DIR/NAME.key for the member NAME; clients reach it\n"
        "           under NAME and whatever --dns and --ip add\n"
        "  client   make DIR/NAME.crt and DIR/NAME.key for a caller that is known as NAME\n"
        "  revoke   add the certificate in FILE to the revocation list DIR/ca.crl\n"
        "  crl      make that list, or sign it again before it expires, which is after 365 days\n"
        "\n"
        "ECDSA P-256, valid for 3650 days (ca) or 825. Key files have mode 0600. No key or\n"
        "certificate is overwritten. Move ca.key off the machine once the certificates are "
        "made.\n\n" OUTPUT_HELP,
        stdout);
}

/* Whether @text is 1 to @max characters of @alphabet, and does not begin with '-' or '.'. */
static bool consists_of(const char *text, const char *alphabet, size_t max)
{
    size_t size = strlen(text);
    return size >= 1 && size <= max && strspn(text, alphabet) == size && text[0] != '-' &&
           text[0] != '.';
}

#define LOWER  "abcdefghijklmnopqrstuvwxyz"
#define UPPER  "ABCDEFGHIJKLMNOPQRSTUVWXYZ"
#define DIGITS "0123456789"

static int usage_error(const char *what, const char *value)
{
    fprintf(stderr, "strongroom pki: %s: %s\n", value, what);
    return EXIT_USAGE;
}

struct arguments {
    const char *dir;
    struct sr_certificate_request request;
    bool has_names;      /* --dns or --ip was given */
    bool is_crl;         /* revoke or crl */
    const char *revoked; /* a file, or NULL */
};

static int add_option(struct arguments *arguments, int option, const char *value)
{
    struct sr_certificate_request *request = &arguments->request;
    char *end = NULL;
    unsigned long days = 0;
    switch (option) {
    case 'd':
        arguments->dir = value;
        return EXIT_DONE;
    case 'n':
        if (!consists_of(value, LOWER UPPER DIGITS "-.", 253)) {
            return usage_error("not a DNS name", value);
        }
        if (request->dns_count + 1 >= SR_SAN_MAX) { /* keep one for the node's own name */
            return usage_error("too many names", value);
        }
        arguments->has_names = true;
        request->dns_names[request->dns_count++] = value;
        return EXIT_DONE;
    case 'i':
        if (request->address_count == SR_SAN_MAX) {
            return usage_error("too many addresses", value);
        }
        arguments->has_names = true;
        request->addresses[request->address_count++] = value;
        return EXIT_DONE;
    case 'y':
        days = strtoul(value, &end, 10);
        request->days = days <= DAYS_MAX ? (unsigned)days : 0;
        return *end == 0 && request->days >= 1
                   ? EXIT_DONE
                   : usage_error("not a number of days from 1 to 36500", value);
    default:
        return EXIT_USAGE;
    }
}

/* Take the words that are not options: the kind of certificate, and the name. */
static int parse_args(struct arguments *arguments, int argc, char **argv)
{
    struct sr_certificate_request *request = &arguments->request;
    const char *kind = argc > 0 ? argv[0] : "";
    const char *name = argc > 1 ? argv[1] : NULL;
    if ((strcmp(kind, "crl") == 0 && argc == 1) || (strcmp(kind, "revoke") == 0 && argc == 2)) {
        arguments->is_crl = true;
        arguments->revoked = name;
        request->kind = SR_CERTIFICATE_CA;
    } else if (strcmp(kind, "ca") == 0 && argc == 1) {
        request->kind = SR_CERTIFICATE_CA;
        request->common_name = "Strongroom CA";
    } else if (strcmp(kind, "node") == 0 && argc == 2) {
        request->kind = SR_CERTIFICATE_NODE;
        if (!consists_of(name, LOWER DIGITS "-", 63)) {
            return usage_error("a member's name is 1 to 63 of a-z, 0-9 and '-'", name);
        }
        request->common_name = name;
        request->dns_names[request->dns_count++] = name;
    } else if (strcmp(kind, "client") == 0 && argc == 2) {
        request->kind = SR_CERTIFICATE_CLIENT;
        if (!consists_of(name, LOWER UPPER DIGITS "-._@", 64)) {
            return usage_error("a client's name is 1 to 64 of letters, digits and -._@", name);
        }
        request->common_name = name;
    } else {
        fprintf(stderr, "strongroom pki: say ca, node NAME, client NAME, revoke FILE or crl; "
                        "--help has more\n");
        return EXIT_USAGE;
    }
    if (arguments->has_names && request->kind != SR_CERTIFICATE_NODE) {
        fprintf(stderr, "strongroom pki: --dns and --ip are for nodes\n");
        return EXIT_USAGE;
    }
    if (name != NULL && strcmp(name, "ca") == 0) {
        return usage_error("the authority has this name", name);
    }
    return EXIT_DONE;
}

static int parse_options(int argc, char **argv, struct arguments *arguments)
{
    static const struct option options[] = {{"dir", required_argument, NULL, 'd'},
                                            {"dns", required_argument, NULL, 'n'},
                                            {"ip", required_argument, NULL, 'i'},
                                            {"days", required_argument, NULL, 'y'},
                                            {"help", no_argument, NULL, 'h'},
                                            OUTPUT_OPTIONS,
                                            {0}};
    int option = 0;
    while ((option = options_next(argc, argv, options, print_help)) != -1) {
        int code = add_option(arguments, option, optarg);
        if (code != EXIT_DONE) {
            return code;
        }
    }
    int code = parse_args(arguments, argc - optind, argv + optind);
    if (code == EXIT_DONE && arguments->dir == NULL) {
        fprintf(stderr, "strongroom pki: --dir DIR is required\n");
        return EXIT_USAGE;
    }
    return code;
}

/* False: the path is too long. */
static bool make_path(char path[PATH_BYTES_MAX], const char *dir, const char *stem,
                      const char *suffix)
{
    int length = snprintf(path, PATH_BYTES_MAX, "%s/%s.%s", dir, stem, suffix);
    return length > 0 && length < PATH_BYTES_MAX;
}

static int write_list(const struct arguments *arguments, const char *path)
{
    struct sr_err err = {0};
    int count = 0;
    if (sr_revocation_write(&arguments->request, path, arguments->revoked, &count, &err) != SR_OK) {
        return output_failure("strongroom pki", EXIT_FAILED, "check --dir and the file", "%s",
                              err.text);
    }
    output_result(json_pack("{sssi}", "list", path, "revoked", count), "%s\n", path);
    return EXIT_DONE;
}

int command_cert(int argc, char **argv)
{
    struct arguments arguments = {0};
    int code = parse_options(argc, argv, &arguments);
    if (code != EXIT_DONE) {
        return code;
    }
    struct sr_certificate_request *request = &arguments.request;
    bool is_ca = request->kind == SR_CERTIFICATE_CA;
    if (request->days == 0) {
        request->days = arguments.is_crl ? CRL_DAYS : is_ca ? CA_DAYS : LEAF_DAYS;
    }
    char paths[4][PATH_BYTES_MAX];
    const char *stem = is_ca ? "ca" : request->common_name;
    if (!make_path(paths[0], arguments.dir, stem, arguments.is_crl ? "crl" : "crt") ||
        !make_path(paths[1], arguments.dir, stem, "key") ||
        !make_path(paths[2], arguments.dir, "ca", "crt") ||
        !make_path(paths[3], arguments.dir, "ca", "key")) {
        return usage_error("too long", arguments.dir);
    }
    request->ca_certificate = paths[2];
    request->ca_key = paths[3];
    if (arguments.is_crl) {
        return write_list(&arguments, paths[0]);
    }
    mkdir(arguments.dir, 0700); /* it may exist. If it does not now, the next step fails */
    struct sr_err err = {0};
    if (sr_certificate_make(request, paths[0], paths[1], &err) != SR_OK) {
        fprintf(stderr, "strongroom pki: %s\n", err.text);
        return EXIT_FAILED;
    }
    output_result(json_pack("{ssss}", "certificate", paths[0], "key", paths[1]), "%s\n%s\n",
                  paths[0], paths[1]);
    return EXIT_DONE;
}
