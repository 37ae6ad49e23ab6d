/* SPDX-License-Identifier: Apache-2.0
 *
 * strongroom init writes the configuration, keys and certificates of a new cluster.
 */
#include <arpa/inet.h>
#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "client/cli/certificate.h"
#include "client/cli/commands.h"
#include "client/cli/keygen.h"
#include "client/cli/newfile.h"
#include "client/cli/options.h"
#include "client/cli/output.h"

#define COMMAND   "strongroom init"
#define ETC       "/etc/strongroom/"
#define LABEL     "abcdefghijklmnopqrstuvwxyz0123456789-"
#define NODES_MAX 5

struct machine {
    char name[64], zone[64], host[254];
};
struct plan {
    const char *name, *out;
    struct machine nodes[NODES_MAX];
    size_t count;
};
struct path {
    char text[128];
};

static const char installer[] =
    "#!/bin/sh\n"
    "# usage: sh install.sh NODE, as root, beside the package and the directory NODE\n"
    "set -eu\n"
    "test -f \"$1/master.key\" || { echo \"$1/master.key is missing\" >&2; exit 1; }\n"
    "test ! -e " ETC "master.key || { echo 'this machine has a master key' >&2; exit 1; }\n"
    "apt-get update\n"
    "apt-get install -y ./strongroom_*.deb\n"
    "chown -R root:strongroom \"$1\"\n"
    "chmod -R u=rwX,g=rX,o= \"$1\"\n"
    "cp -a --backup=numbered \"$1/.\" " ETC "\n"
    "sync -f " ETC "\n"
    "rm -r \"$1\"\n"
    "systemctl enable --now --no-block strongroom\n";

static void print_help(void)
{
    fputs("usage: strongroom init --name NAME --node NAME,ZONE,HOST... --out DIR\n\n"
          "Writes DIR/NODE, the content of /etc/strongroom, for each machine of a new cluster.\n"
          "DIR/operator stays with you. Prints the commands that start the cluster.\n\n"
          "  --name NAME          the name of the cluster\n"
          "  --node NAME,ZONE,HOST\n"
          "                       3 to 5 machines; HOST is a DNS name or an IPv4 address\n"
          "  --out DIR            a directory that does not exist yet\n" OUTPUT_HELP,
          stdout);
}

static bool is_label(const char *text)
{
    size_t size = strlen(text);
    return size >= 1 && size <= 63 && strspn(text, LABEL) == size && *text != '-';
}

/* Returns what is wrong with @text, or NULL. */
static const char *add_node(struct plan *plan, const char *text)
{
    struct machine node;
    char rest = 0;
    if (sscanf(text, "%63[^,],%63[^,],%253[." LABEL "]%c", node.name, node.zone, node.host,
               &rest) != 3 ||
        !is_label(node.name) || !is_label(node.zone)) {
        return "not NAME,ZONE,HOST of a-z, 0-9 and '-'";
    }
    if (strcmp(node.name, "operator") == 0 || strcmp(node.name, "root") == 0) {
        return "this name is reserved";
    }
    for (size_t i = 0; i < plan->count; i++) {
        if (strcmp(node.name, plan->nodes[i].name) == 0 ||
            strcmp(node.host, plan->nodes[i].host) == 0) {
            return "another node has this name or host";
        }
    }
    if (plan->count == NODES_MAX) {
        return "more than five nodes";
    }
    plan->nodes[plan->count++] = node;
    return NULL;
}

static struct path join(const char *stem, const char *rest)
{
    struct path path;
    snprintf(path.text, sizeof(path.text), "%.80s%.40s", stem, rest);
    return path;
}

/* For a system call on @path that has returned @result. */
static bool succeeded(int result, const char *path, struct sr_err *err)
{
    return result == 0 || sr_err_errno(err, SR_IO, errno, "%s", path) == SR_OK;
}

/* Make @stem.crt and @stem.key. @ca is the stem of the signer, or "". @host is for nodes. */
static bool certify(const char *stem, const char *name, const char *ca, const char *host,
                    struct sr_err *err)
{
    struct path certificate = join(ca, ".crt");
    struct path key = join(ca, ".key");
    struct sr_certificate_request request = {.kind =
                                                 *ca ? SR_CERTIFICATE_CLIENT : SR_CERTIFICATE_CA,
                                             .common_name = name,
                                             .days = *ca ? LEAF_DAYS : CA_DAYS,
                                             .ca_certificate = certificate.text,
                                             .ca_key = key.text};
    if (host != NULL) {
        struct in_addr address;
        request.kind = SR_CERTIFICATE_NODE;
        request.dns_names[request.dns_count++] = name;
        if (inet_pton(AF_INET, host, &address) == 1) {
            request.addresses[request.address_count++] = host;
        } else {
            request.dns_names[request.dns_count++] = host;
        }
    }
    return sr_certificate_make(&request, join(stem, ".crt").text, join(stem, ".key").text, err) ==
           SR_OK;
}

static bool write_configuration(const struct plan *plan, const char *name, struct sr_err *err)
{
    char text[8192]; /* twice what the longest names take */
    FILE *out = fmemopen(text, sizeof(text), "w");
    if (out == NULL) {
        return succeeded(-1, name, err);
    }
    fprintf(out,
            "name: \"%s\"\ndata_dir: /var/lib/strongroom\nkek_file: " ETC "master.key\n"
            "cluster:\n  name: \"%s\"\n  administrators: [root]\n  members:\n",
            name, plan->name);
    for (const struct machine *node = plan->nodes; node < plan->nodes + plan->count; node++) {
        fprintf(out,
                "    - name: \"%s\"\n      zone: \"%s\"\n      peer_address: %s:2380\n"
                "      client_urls:\n        - https://%s:2379\n",
                node->name, node->zone, node->host, node->host);
    }
    static const char *const ports[] = {"client", "peer", "admin"};
    for (int i = 0; i < 3; i++) {
        fprintf(out,
                "%s:\n  listen: 0.0.0.0:%d\n  tls:\n    certificate: " ETC "tls/node.crt\n"
                "    private_key: " ETC "tls/node.key\n    ca: " ETC "tls/%s.crt\n",
                ports[i], 2379 + i, i == 2 ? "monitoring-ca" : "ca");
    }
    return succeeded(fclose(out), name, err) &&
           sr_newfile_write(join(name, "/strongroom.yaml").text, 0644, text, strlen(text), err) ==
               SR_OK;
}

static bool write_node(const struct plan *plan, const struct machine *node, struct sr_err *err)
{
    const char *name = node->name;
    return succeeded(mkdir(name, 0700), name, err) &&
           succeeded(mkdir(join(name, "/tls").text, 0700), name, err) &&
           succeeded(link("operator/ca.crt", join(name, "/tls/ca.crt").text), name, err) &&
           succeeded(link("operator/monitoring/ca.crt", join(name, "/tls/monitoring-ca.crt").text),
                     name, err) &&
           succeeded(link("operator/recovery.pub", join(name, "/recovery.pub").text), name, err) &&
           certify(join(name, "/tls/node").text, name, "operator/ca", node->host, err) &&
           keygen_master(join(name, "/master.key").text, err) == SR_OK &&
           write_configuration(plan, name, err);
}

static bool write_all(const struct plan *plan, struct sr_err *err)
{
    bool ok =
        succeeded(mkdir(plan->out, 0700), plan->out, err) &&
        succeeded(chdir(plan->out), plan->out, err) &&
        succeeded(mkdir("operator", 0700), plan->out, err) &&
        succeeded(mkdir("operator/monitoring", 0700), plan->out, err) &&
        certify("operator/ca", "Strongroom CA", "", NULL, err) &&
        certify("operator/root", "root", "operator/ca", NULL, err) &&
        certify("operator/monitoring/ca", "Strongroom monitoring CA", "", NULL, err) &&
        certify("operator/monitoring/client", "monitoring", "operator/monitoring/ca", NULL, err) &&
        keygen_recovery("operator/recovery.key", "operator/recovery.pub", err) == SR_OK &&
        sr_newfile_write("install.sh", 0644, installer, strlen(installer), err) == SR_OK;
    for (size_t i = 0; ok && i < plan->count; i++) {
        ok = write_node(plan, &plan->nodes[i], err);
    }
    return ok;
}

static void print_commands(const struct plan *plan)
{
    const char *out = plan->out;
    json_t *lines = json_array();
    for (const struct machine *node = plan->nodes; node < plan->nodes + plan->count; node++) {
        json_array_append_new(
            lines, json_sprintf("scp -r strongroom_*.deb %s/install.sh %s/%s root@%s:", out, out,
                                node->name, node->host));
        json_array_append_new(lines,
                              json_sprintf("ssh root@%s sh install.sh %s", node->host, node->name));
    }
    json_array_append_new(
        lines, json_sprintf("strongroom status --endpoints %s:2379 --cacert %s/operator/ca.crt "
                            "--cert %s/operator/root.crt --key %s/operator/root.key",
                            plan->nodes[0].host, out, out, out));
    for (size_t i = 0; !output_is_json() && i < json_array_size(lines); i++) {
        puts(json_string_value(json_array_get(lines, i)));
    }
    output_result(json_pack("{ssso}", "directory", out, "commands", lines),
                  "# Run these commands. Keep %s/operator safe, and off the nodes.\n", out);
}

static bool ask(const char *question, char line[LINE_MAX])
{
    fprintf(stderr, "%s: ", question);
    if (fgets(line, LINE_MAX, stdin) == NULL) {
        return false;
    }
    line[strcspn(line, "\n")] = 0;
    return *line != 0;
}

static void ask_missing(struct plan *plan)
{
    static char name[LINE_MAX];
    char line[LINE_MAX];
    while (!is_label(plan->name) && ask("Name of the cluster (a-z, 0-9, -)", name)) {
        plan->name = name;
    }
    bool complete = plan->count >= 3;
    while (!complete && ask("Machine as NAME,ZONE,HOST (empty: no more)", line)) {
        const char *fault = add_node(plan, line);
        if (fault != NULL) {
            fprintf(stderr, "%s\n", fault);
        }
    }
    if (plan->out == NULL) {
        plan->out = plan->name;
    }
}

int command_init(int argc, char **argv)
{
    static const struct option options[] = {{"name", required_argument, NULL, 'c'},
                                            {"node", required_argument, NULL, 'n'},
                                            {"out", required_argument, NULL, 'd'},
                                            {"help", no_argument, NULL, 'h'},
                                            OUTPUT_OPTIONS,
                                            {0}};
    struct plan plan = {.name = ""};
    int option = 0;
    while ((option = options_next(argc, argv, options, print_help)) != -1) {
        if (option == 'c') {
            plan.name = optarg;
        } else if (option == 'd') {
            plan.out = optarg;
        } else if (option == 'n') {
            const char *fault = add_node(&plan, optarg);
            if (fault != NULL) {
                return output_failure(COMMAND, EXIT_USAGE, NULL, "--node %s: %s", optarg, fault);
            }
        } else {
            return EXIT_USAGE;
        }
    }
    if (isatty(STDIN_FILENO)) {
        ask_missing(&plan);
    }
    if (!is_label(plan.name)) {
        return output_failure(COMMAND, EXIT_USAGE, NULL,
                              "--name takes 1 to 63 of a-z, 0-9 and '-'");
    }
    if (plan.count < 3 || plan.out == NULL || optind < argc) {
        return output_failure(COMMAND, EXIT_USAGE, NULL,
                              "give --out, 3 to 5 of --node, and no other words");
    }
    struct sr_err err = {0};
    if (!write_all(&plan, &err)) {
        return output_failure(COMMAND, EXIT_FAILED,
                              "give --out a new directory in a writable place", "%s", err.text);
    }
    print_commands(&plan);
    return EXIT_DONE;
}
