/* SPDX-License-Identifier: Apache-2.0
 *
 * strongroom init writes the configuration, keys and certificates of a new cluster.
 */
#include <arpa/inet.h>
#include <limits.h>
#include <string.h>
#include <unistd.h>

#include "client/cli/cluster/init_files.h"
#include "client/cli/commands.h"
#include "client/cli/options.h"
#include "client/cli/output.h"
#include "client/cli/text.h"
#include "proto/member.h"

#define COMMAND "strongroom init"
#define DAY_MS  UINT64_C(86400000)
#define LABEL   "abcdefghijklmnopqrstuvwxyz0123456789-"

static void print_help(void)
{
    fputs("usage: strongroom init --name NAME --node NAME,ZONE,HOST... --out DIR [OPTION]...\n\n"
          "Writes DIR/NODE, the content of /etc/strongroom, for each machine of a new cluster.\n"
          "DIR/operator stays with you. Prints the commands that start the cluster.\n"
          "Authentication, password rules and the audit log are always on. The certificate\n"
          "DIR/operator/root.crt is the administrator.\n\n"
          "  --name NAME          the name of the cluster\n"
          "  --node NAME,ZONE,HOST\n"
          "                       3 to 5 machines; HOST is a DNS name or an IP address\n"
          "  --service HOST       one more DNS name for all nodes, as that of a load balancer\n"
          "  --ipv6               listen on IPv6, though no HOST is such an address\n"
          "  --backup URL         back up to s3://BUCKET/PREFIX or file:///DIRECTORY\n"
          "  --region NAME        the region of that target\n"
          "  --endpoint URL       its server, if that is not AWS\n"
          "  --credentials FILE   as ~/.aws/credentials; each node gets the default "
          "profile\n" POLICY_HELP
          "  --audit-days N       keep audit entries for N days (default: six years)\n"
          "  --history-days N     keep old revisions for N days, up to 365 (default: 30)\n"
          "  --ca-cert FILE       issue the certificates with this existing CA\n"
          "  --ca-key FILE        its private key, which is not copied\n"
          "  --out DIR            a directory that does not exist yet\n" OUTPUT_HELP,
          stdout);
}

/* Returns what is wrong with @text, or NULL. */
static const char *add_node(struct plan *plan, const char *text)
{
    struct machine node;
    char rest = 0;
    if (sscanf(text, "%63[^,],%63[^,],%253[.:" LABEL "]%c", node.name, node.zone, node.host,
               &rest) != 3 ||
        !sr_is_name(node.name) || !sr_is_name(node.zone)) {
        return "not NAME,ZONE,HOST of a-z, 0-9 and '-'";
    }
    bool ipv6 = strchr(node.host, ':') != NULL;
    struct in6_addr address;
    if (ipv6 && inet_pton(AF_INET6, node.host, &address) != 1) {
        return "HOST is no IPv6 address, and takes no port";
    }
    snprintf(node.url_host, sizeof(node.url_host), ipv6 ? "[%s]" : "%s", node.host);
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
    plan->ipv6 |= ipv6;
    return NULL;
}

static void warn_of_risks(const struct plan *plan)
{
    for (size_t i = 0; i < plan->count; i++) {
        size_t left = 0;
        for (size_t k = 0; k < plan->count; k++) {
            left += strcmp(plan->nodes[i].zone, plan->nodes[k].zone) != 0;
        }
        if (left <= plan->count / 2) {
            fprintf(stderr, "warning: the cluster stops if zone %s is lost: use more zones\n",
                    plan->nodes[i].zone);
            break;
        }
    }
    if (plan->backup == NULL) {
        fputs("warning: without --backup, nothing is backed up\n", stderr);
    }
    if (plan->ca_key != NULL) {
        fputs("warning: this CA can issue certificates that pass for root or for a node: "
              "use one that issues only for this cluster\n",
              stderr);
    }
}

/* Print the protections that are still off, and return their names. */
static json_t *report_protections(const struct plan *plan)
{
    const struct {
        bool is_on;
        const char *name, *effect, *option;
    } rows[] = {
        {plan->backup != NULL, "backups", "nothing survives the loss of all nodes", "--backup"},
        {plan->policy.reads.count > 0, "audited reads", "the audit log records no reads",
         "--audit-reads"},
        {plan->policy.subjects.count > 0, "subjects", "no person can be erased from backups",
         "--subjects"},
    };
    json_t *off = json_array();
    if (!output_is_json()) {
        puts("# On: encryption, authentication (administrator: root), password rules, audit log.");
    }
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        if (!rows[i].is_on) {
            json_array_append_new(off, json_string(rows[i].name));
        }
        if (!rows[i].is_on && !output_is_json()) {
            printf("# Off: %s (%s): %s.\n", rows[i].name, rows[i].option, rows[i].effect);
        }
    }
    return off;
}

static void print_commands(const struct plan *plan)
{
    const char *out = plan->out;
    json_t *lines = json_array();
    for (const struct machine *node = plan->nodes; node < plan->nodes + plan->count; node++) {
        json_array_append_new(
            lines, json_sprintf("scp -r strongroom_*.deb %s/install.sh %s/%s root@%s:", out, out,
                                node->name, node->url_host));
        json_array_append_new(lines,
                              json_sprintf("ssh root@%s sh install.sh %s", node->host, node->name));
    }
    json_array_append_new(
        lines, json_sprintf("strongroom status --endpoints %s:2379 --cacert %s/operator/ca.crt "
                            "--cert %s/operator/root.crt --key %s/operator/root.key",
                            plan->nodes[0].url_host, out, out, out));
    for (size_t i = 0; !output_is_json() && i < json_array_size(lines); i++) {
        puts(json_string_value(json_array_get(lines, i)));
    }
    if (!output_is_json()) {
        printf("# Run these commands. Keep %s/operator safe, and off the nodes.\n", out);
    }
    json_t *off = report_protections(plan);
    output_result(json_pack("{sssoso}", "directory", out, "commands", lines, "off", off),
                  "# Status page: ssh -N -L " PAGE_PORT ":127.0.0.1:" PAGE_PORT
                  " root@%s, then open http://127.0.0.1:" PAGE_PORT "/\n",
                  plan->nodes[0].host);
}

static bool prompt_line(const char *prompt, char line[LINE_MAX])
{
    fprintf(stderr, "%s: ", prompt);
    if (fgets(line, LINE_MAX, stdin) == NULL) {
        return false;
    }
    line[strcspn(line, "\n")] = 0;
    return *line != 0;
}

static void prompt_missing(struct plan *plan)
{
    static char name[LINE_MAX];
    char line[LINE_MAX];
    while (!sr_is_name(plan->name) && prompt_line("Name of the cluster (a-z, 0-9, -)", name)) {
        plan->name = name;
    }
    bool complete = plan->count >= 3;
    while (!complete && prompt_line("Machine as NAME,ZONE,HOST (empty: no more)", line)) {
        const char *error = add_node(plan, line);
        if (error != NULL) {
            fprintf(stderr, "%s\n", error);
        }
    }
    if (plan->out == NULL) {
        plan->out = plan->name;
    }
}

static int set_days(const char *option, int64_t max, uint64_t *ret_ms)
{
    int64_t days = 0;
    if (!text_to_number(optarg, 1, max, &days)) {
        return output_failure(COMMAND, EXIT_USAGE, NULL, "%s takes a number from 1 to %d", option,
                              (int)max);
    }
    *ret_ms = (uint64_t)days * DAY_MS;
    return EXIT_DONE;
}

static int set_option(struct plan *plan, int option)
{
    const struct {
        int option;
        const char **field;
    } texts[] = {{'c', &plan->name},        {'d', &plan->out},
                 {'s', &plan->service},     {'b', &plan->backup},
                 {'r', &plan->region},      {'e', &plan->endpoint},
                 {'k', &plan->credentials}, {'C', &plan->ca_certificate},
                 {'K', &plan->ca_key}};
    for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
        if (texts[i].option == option) {
            *texts[i].field = optarg;
            return EXIT_DONE;
        }
    }
    const char *error = NULL;
    switch (option) {
    case '6':
        plan->ipv6 = true;
        return EXIT_DONE;
    case 'n':
        error = add_node(plan, optarg);
        return error == NULL
                   ? EXIT_DONE
                   : output_failure(COMMAND, EXIT_USAGE, NULL, "--node %s: %s", optarg, error);
    case 'A':
        return set_days("--audit-days", 36500, &plan->policy.audit_retention_ms);
    case 'H':
        return set_days("--history-days", 365, &plan->history_ms);
    case OPTION_AUDIT_READS:
    case OPTION_SUBJECTS:
        return record_policy_add(&plan->policy, COMMAND, option, optarg);
    default:
        return EXIT_USAGE;
    }
}

static int parse_options(int argc, char **argv, struct plan *plan)
{
    static const struct option options[] = {{"name", required_argument, NULL, 'c'},
                                            {"node", required_argument, NULL, 'n'},
                                            {"out", required_argument, NULL, 'd'},
                                            {"service", required_argument, NULL, 's'},
                                            {"ipv6", no_argument, NULL, '6'},
                                            {"backup", required_argument, NULL, 'b'},
                                            {"region", required_argument, NULL, 'r'},
                                            {"endpoint", required_argument, NULL, 'e'},
                                            {"credentials", required_argument, NULL, 'k'},
                                            {"ca-cert", required_argument, NULL, 'C'},
                                            {"ca-key", required_argument, NULL, 'K'},
                                            {"audit-days", required_argument, NULL, 'A'},
                                            {"history-days", required_argument, NULL, 'H'},
                                            POLICY_OPTIONS,
                                            {"help", no_argument, NULL, 'h'},
                                            OUTPUT_OPTIONS,
                                            {0}};
    int option = 0;
    while ((option = options_next(argc, argv, options, print_help)) != -1) {
        if (set_option(plan, option) != EXIT_DONE) {
            return EXIT_USAGE;
        }
    }
    if ((plan->ca_certificate == NULL) != (plan->ca_key == NULL)) {
        return output_failure(COMMAND, EXIT_USAGE, NULL, "--ca-cert and --ca-key need each other");
    }
    if (plan->service != NULL &&
        (*plan->service == 0 || plan->service[strspn(plan->service, "." LABEL)] != 0)) {
        return output_failure(COMMAND, EXIT_USAGE, NULL, "--service: not a DNS name");
    }
    if (plan->backup == NULL && (plan->region || plan->endpoint || plan->credentials)) {
        return output_failure(COMMAND, EXIT_USAGE, NULL,
                              "--region, --endpoint and --credentials need --backup");
    }
    return EXIT_DONE;
}

int command_init(int argc, char **argv)
{
    struct plan plan = {.name = "", .policy.audit = true};
    if (parse_options(argc, argv, &plan) != EXIT_DONE) {
        return EXIT_USAGE;
    }
    if (isatty(STDIN_FILENO)) {
        prompt_missing(&plan);
    }
    if (!sr_is_name(plan.name)) {
        return output_failure(COMMAND, EXIT_USAGE, NULL,
                              "--name takes 1 to 63 of a-z, 0-9 and '-'");
    }
    if (plan.count < 3 || plan.out == NULL || optind < argc) {
        return output_failure(COMMAND, EXIT_USAGE, NULL,
                              "give --out, 3 to 5 of --node, and no other words");
    }
    struct sr_err err = {0};
    if (!init_write(&plan, &err)) {
        return output_failure(COMMAND, EXIT_FAILED, "correct that, and give --out a new directory",
                              "%s", err.text);
    }
    warn_of_risks(&plan);
    print_commands(&plan);
    return EXIT_DONE;
}
