/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements `strongroom cluster init`, which generates the configuration, keys, and certificates
 * of a new cluster.
 */
#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/duration.h"
#include "base/file.h"
#include "cli/cluster/init_files.h"
#include "cli/cluster/kubernetes.h"
#include "cli/core/command.h"
#include "cli/encryption/keygen.h"
#include "cli/util/output.h"
#include "cli/util/text.h"
#include "proto/member.h"
#include "storage/target/kinds.h"

/* Adds the node that @text describes. Returns why it is invalid, or NULL. */
static const char *add_node(struct plan *plan, const char *text, bool is_standby)
{
    struct machine node = {.is_standby = is_standby};
    const char *error = plan->namespace != NULL ? kubernetes_parse_member(plan, text, &node)
                                                : machine_parse(text, &node);
    if (error != NULL) {
        return error;
    }
    for (size_t i = 0; i < plan->count; i++) {
        if (strcmp(node.name, plan->nodes[i].name) == 0 ||
            strcmp(node.host, plan->nodes[i].host) == 0) {
            return "another node has this name or host";
        }
    }
    if (is_standby ? plan->standby_count == STANDBYS_MAX : plan->count == VOTERS_MAX) {
        return is_standby ? "more than three standbys" : "more than five nodes";
    }
    plan->standby_count += is_standby;
    plan->nodes[plan->count++] = node;
    plan->ipv6 |= strchr(node.host, ':') != NULL;
    return NULL;
}

static void warn_of_risks(const struct plan *plan)
{
    size_t voters = plan->count - plan->standby_count;
    for (size_t i = 0; i < voters; i++) {
        size_t left = 0;
        for (size_t k = 0; k < voters; k++) {
            left += strcmp(plan->nodes[i].zone, plan->nodes[k].zone) != 0;
        }
        if (left <= voters / 2) {
            fprintf(stderr,
                    "warning: the cluster loses its quorum if zone %s fails: use more zones\n",
                    plan->nodes[i].zone);
            break;
        }
    }
    if (plan->backup == NULL) {
        fputs("warning: without --backup, nothing is backed up\n", stderr);
    }
    if (plan->ca_certificate != NULL && plan->rules.count == 0) {
        fputs("warning: this CA can issue certificates that authenticate as a user or a node: use "
              "one that issues only for this cluster, or see docs/operations/company-ca.md\n",
              stderr);
    }
}

/* Prints the protections that are disabled, and returns their names. */
static json_t *report_protections(const struct plan *plan)
{
    bool is_protected = plan->policy.reads.count + plan->policy.subjects.count > 0;
    const struct {
        bool is_on;
        const char *name, *effect, *option;
    } rows[] = {
        {plan->backup != NULL, "backups", "nothing survives the loss of all nodes", "--backup"},
        {plan->policy.reads.count > 0, "audited reads", "the audit log records no reads",
         "--audit-reads"},
        {plan->policy.subjects.count > 0, "subjects", "no person can be erased from backups",
         "--subjects"},
        {is_protected, "protected keys",
         "one administrator can read every record, and give that access to anyone",
         "--subjects or --audit-reads"},
        {!is_protected || plan->policy.user_count > 0, "a first application",
         "no user can access the protected keys until both administrators have agreed on a grant",
         "--user"},
    };
    json_t *off = json_array();
    if (!output_is_json()) {
        puts("# On: encryption, authentication, two administrators, password rules, audit log.");
    }
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        if (!rows[i].is_on) {
            json_array_append_new(off, json_string(rows[i].name));
        }
        if (!rows[i].is_on && !output_is_json()) {
            printf("# Off: %s (%s): %s.\n", rows[i].name, rows[i].option, rows[i].effect);
        }
    }
    if (!output_is_json() && plan->namespace != NULL) {
        puts(
            "# Each master key is a Secret: encrypt Secrets at rest, and limit who can read them.");
    } else if (!output_is_json()) {
        puts("# Each master key is a file on its node. If it shares a disk with the data, a thief\n"
             "# can read that disk: move the key to a key service (docs/operations/keys.md).");
    }
    return off;
}

static bool has_own_key(const struct plan *plan, size_t client)
{
    return plan->clients[client].public_key[0] != 0;
}

static void print_client_advice(const struct plan *plan)
{
    if (!has_own_key(plan, CLIENT_ROOT) && !has_own_key(plan, CLIENT_OFFICER)) {
        puts("# Give root.crt and root.key to one administrator, and officer.crt and officer.key "
             "to another.\n"
             "# Both keys were made here, so a copy of this directory can act as both. "
             "--public-key avoids that.");
    }
    for (size_t i = 0; i < plan->client_count; i++) {
        const char *name = plan->clients[i].name;
        if (has_own_key(plan, i) && plan->writes_requests) {
            printf("# The holder of %s.key runs `strongroom cert create-client %s --csr`.\n", name,
                   name);
        } else if (has_own_key(plan, i)) {
            printf("# Send %s.crt to the holder of %s.key.\n", name, name);
        } else if (i >= BUILT_IN_CLIENTS) {
            printf(
                "# Move %s.crt and %s.key to that application: they give access to its records.\n",
                name, name);
        } else if (i != CLIENT_FAILOVER &&
                   has_own_key(plan, CLIENT_ROOT) != has_own_key(plan, CLIENT_OFFICER)) {
            printf("# %s.key was made here: keep it from the other administrator.\n", name);
        }
    }
    printf("# %s can act as a node, or as any client without a bound key.\n",
           plan->writes_requests ? "Anyone who can get certificates from this CA"
                                 : "Keep the CA's key offline: its holder");
}

/* Prints the signing requests, and returns their paths. NULL: @plan writes none. */
static json_t *report_requests(const struct plan *plan)
{
    if (!plan->writes_requests) {
        return NULL;
    }
    json_t *paths = json_array();
    for (size_t i = 0; i < plan->count; i++) {
        json_array_append_new(paths,
                              json_sprintf("%s/%s/tls/node.csr", plan->out, plan->nodes[i].name));
    }
    for (size_t i = 0; i < plan->client_count; i++) {
        if (!has_own_key(plan, i)) {
            json_array_append_new(
                paths, json_sprintf("%s/operator/%s.csr", plan->out, plan->clients[i].name));
        }
    }
    for (size_t i = 0; !output_is_json() && i < json_array_size(paths); i++) {
        printf("%s#   %s\n",
               i == 0 ? "# First have each FILE.csr signed, and save its certificate as FILE.crt:\n"
                      : "",
               json_string_value(json_array_get(paths, i)));
    }
    return paths;
}

static void add_machine_commands(const struct plan *plan, json_t *lines)
{
    const char *out = plan->out;
    for (const struct machine *node = plan->nodes; node < plan->nodes + plan->count; node++) {
        machine_add_commands(node, out, true, lines);
    }
    json_array_append_new(
        lines,
        json_sprintf("strongroom member wait %s --endpoints %s:2379 --cacert %s/operator/ca.crt "
                     "--cert %s/operator/root.crt --key %s",
                     plan->nodes[0].name, plan->nodes[0].url_host, out, out,
                     has_own_key(plan, CLIENT_ROOT) ? "root.key"
                                                    : SR_PATH(out, "operator/root.key")));
}

static void print_commands(const struct plan *plan)
{
    const char *out = plan->out;
    json_t *requests = report_requests(plan);
    json_t *lines = json_array();
    (plan->namespace != NULL ? kubernetes_add_commands : add_machine_commands)(plan, lines);
    for (size_t i = 0; !output_is_json() && i < json_array_size(lines); i++) {
        puts(json_string_value(json_array_get(lines, i)));
    }
    if (!output_is_json()) {
        printf("# Run these commands. Keep %s/operator safe, and off the nodes.\n", out);
        print_client_advice(plan);
    }
    json_t *off = report_protections(plan);
    json_t *result = json_pack("{sssososo*}", "directory", out, "commands", lines, "off", off,
                               "requests", requests);
    if (plan->namespace != NULL) {
        output_result(
            result,
            "# First set the image in %s/values.yaml, and keep that file under version control.\n",
            out);
        return;
    }
    output_result(result,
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
        const char *error = add_node(plan, line, false);
        if (error != NULL) {
            fprintf(stderr, "%s\n", error);
        }
    }
    if (plan->out == NULL) {
        plan->out = plan->name;
    }
}

static int read_ca(const struct command_context *ctx, struct plan *plan)
{
    struct sr_err err = {0};
    plan->writes_requests = option_is_set(ctx, "--csr");
    if (plan->writes_requests && (plan->ca_certificate == NULL || plan->ca_key != NULL)) {
        return command_usage(ctx, "--csr requires --ca-cert, and excludes --ca-key");
    }
    /* Without rules, the peer port accepts every certificate of the CA. */
    if (plan->writes_requests && !option_is_set(ctx, "--certificate-name")) {
        return command_usage(
            ctx, "--csr requires --certificate-name; see docs/operations/company-ca.md");
    }
    if (!plan->writes_requests && (plan->ca_certificate == NULL) != (plan->ca_key == NULL)) {
        return command_usage(ctx, "without --csr, --ca-cert and --ca-key require each other");
    }
    return name_rules_read(ctx, &plan->rules, &err) == SR_OK ? EXIT_DONE
                                                             : command_usage(ctx, "%s", err.text);
}

static int read_plan(const struct command_context *ctx, struct plan *plan)
{
    *plan = (struct plan){.name = option_text(ctx, "--name", ""),
                          .out = option_text(ctx, "--out", NULL),
                          .namespace = option_text(ctx, "--kubernetes", NULL),
                          .no_hybrid = option_is_set(ctx, "--no-hybrid"),
                          .ipv6 = option_is_set(ctx, "--ipv6"),
                          .service = option_text(ctx, "--service", NULL),
                          .backup = option_text(ctx, "--backup", NULL),
                          .subject_keys_url = option_text(ctx, "--subject-keys-url", NULL),
                          .region = option_text(ctx, "--region", NULL),
                          .endpoint = option_text(ctx, "--endpoint", NULL),
                          .credentials = option_text(ctx, "--credentials", NULL),
                          .ca_certificate = option_text(ctx, "--ca-cert", NULL),
                          .ca_key = option_text(ctx, "--ca-key", NULL)};
    if (plan->namespace != NULL && (!sr_is_name(plan->namespace) || !sr_is_name(plan->name) ||
                                    option_is_set(ctx, "--standby"))) {
        return command_usage(ctx, "--kubernetes and --name each need 1 to 63 of a-z, 0-9, and '-', "
                                  "and the chart has no --standby");
    }
    const char *node = NULL;
    while ((node = option_at(ctx, "--node", plan->count)) != NULL) {
        const char *error = add_node(plan, node, false);
        if (error != NULL) {
            return command_usage(ctx, "--node %s: %s", node, error);
        }
    }
    if (read_ca(ctx, plan) != EXIT_DONE) {
        return EXIT_USAGE;
    }
    if (plan->service != NULL &&
        (*plan->service == 0 || plan->service[strspn(plan->service, "." DNS_LABEL)] != 0)) {
        return command_usage(ctx, "--service: not a DNS name");
    }
    if (plan->backup == NULL &&
        (plan->subject_keys_url || plan->region || plan->endpoint || plan->credentials)) {
        return command_usage(
            ctx, "--subject-keys-url, --region, --endpoint, and --credentials require --backup");
    }
    return default_policy_parse(ctx, true, &plan->policy);
}

/* Gives a client the key that @text, NAME=FILE, describes. Returns why it is invalid, or NULL. */
static const char *add_public_key(struct plan *plan, const char *text)
{
    for (size_t i = 0; i < plan->client_count; i++) {
        struct plan_client *client = &plan->clients[i];
        size_t size = strlen(client->name);
        if (strncmp(text, client->name, size) != 0 || text[size] != '=') {
            continue;
        }
        if (has_own_key(plan, i)) {
            return "this name already has a key";
        }
        return realpath(text + size + 1, client->public_key) != NULL ? NULL : strerror(errno);
    }
    return "not NAME=FILE, where NAME is root, officer, failover, or a --user";
}

/* Call after the policy was read. */
static int read_clients(const struct command_context *ctx, struct plan *plan)
{
    plan->clients[CLIENT_ROOT].name = "root";
    plan->clients[CLIENT_OFFICER].name = "officer";
    plan->clients[CLIENT_FAILOVER].name = "failover";
    plan->client_count = BUILT_IN_CLIENTS;
    for (size_t i = 0; i < plan->policy.user_count; i++) {
        plan->clients[plan->client_count++].name = plan->policy.users[i].name;
    }
    const char *text = NULL;
    for (size_t i = 0; (text = option_at(ctx, "--public-key", i)) != NULL; i++) {
        const char *error = add_public_key(plan, text);
        if (error != NULL) {
            return command_usage(ctx, "--public-key %s: %s", text, error);
        }
    }
    return EXIT_DONE;
}

/* Call after all voters were added. */
static int read_standbys(const struct command_context *ctx, struct plan *plan)
{
    const char *node = NULL;
    while ((node = option_at(ctx, "--standby", plan->standby_count)) != NULL) {
        const char *error = add_node(plan, node, true);
        if (error != NULL) {
            return command_usage(ctx, "--standby %s: %s", node, error);
        }
    }
    if (plan->standby_count == 0) {
        return option_is_set(ctx, "--primary-region") || option_is_set(ctx, "--standby-region")
                   ? command_usage(ctx, "--primary-region and --standby-region require --standby")
                   : EXIT_DONE;
    }
    plan->primary_region = option_text(ctx, "--primary-region", "primary");
    plan->standby_region = option_text(ctx, "--standby-region", "secondary");
    if (!sr_is_name(plan->primary_region) || !sr_is_name(plan->standby_region) ||
        strcmp(plan->primary_region, plan->standby_region) == 0) {
        return command_usage(ctx, "the regions must be two different names of a-z, 0-9, and '-'");
    }
    return EXIT_DONE;
}

static int run_init(struct command_context *ctx)
{
    struct plan plan;
    if (read_plan(ctx, &plan) != EXIT_DONE || read_clients(ctx, &plan) != EXIT_DONE) {
        return EXIT_USAGE;
    }
    if (isatty(STDIN_FILENO) && plan.namespace == NULL) {
        prompt_missing(&plan);
    }
    if (!sr_is_name(plan.name)) {
        return command_usage(ctx, "--name must have 1 to 63 of a-z, 0-9, and '-'");
    }
    if (plan.count < 3 || plan.out == NULL) {
        return command_usage(ctx, "specify --out, and --node 3 to 5 times");
    }
    if (read_standbys(ctx, &plan) != EXIT_DONE) {
        return EXIT_USAGE;
    }
    struct sr_err err = {0};
    if (!init_write(&plan, &err)) {
        return output_failure(ctx->command, EXIT_FAILED,
                              "fix the cause, and specify a new directory with --out", "%s",
                              err.text);
    }
    warn_of_risks(&plan);
    print_commands(&plan);
    return EXIT_DONE;
}

const struct command init_commands[] = {
    GROUP("cluster", "create, reload, and seal the cluster, and move its leader",
          "To replace a cluster after a disaster, see `strongroom takeover`."),
    COMMAND(
        "cluster init", "", run_init,
        "generate the configuration, keys, and certificates of a new cluster",
        "Writes DIR/NODE, the contents of /etc/strongroom, for each machine of a new cluster, and "
        "prints the commands that start it. In DIR/operator, root.crt and officer.crt are for two "
        "different administrators, and failover.crt is for `strongroom takeover promote`. "
        "policy.yaml has the settings of the entire cluster, for `strongroom policy apply`. "
        "Authentication, password rules, and the audit log are always "
        "enabled. On a terminal, prompts for the name and the nodes.\n"
        "    strongroom cluster init --name NAME --node NAME,ZONE,HOST... --out DIR\n"
        "With --kubernetes, it writes DIR/values.yaml for the Helm chart, which has the same "
        "policy, instead of the configurations and policy.yaml. Each --node is then only "
        "NAME,ZONE.",
        OPTIONS(
            OPTION("--name NAME", "the name of the cluster"),
            OPTION("--node NAME,ZONE,HOST",
                   "a machine, 3 to 5 in all; HOST is a DNS name or an IP address"),
            OPTION("--standby NAME,ZONE,HOST",
                   "a standby in another region, up to 3; use 3 to stay fault tolerant there"),
            OPTION("--primary-region NAME", "the region of the nodes (default: primary)"),
            OPTION("--standby-region NAME", "that of the standbys (default: secondary)"),
            OPTION("--out DIR", "the directory to create"),
            OPTION("--kubernetes NAMESPACE", "write values for the Helm chart, in this namespace"),
            OPTION("--service HOST",
                   "an additional DNS name for all nodes, such as a load balancer's"),
            OPTION("--ipv6", "listen on IPv6 even if no HOST is an IPv6 address"),
            OPTION("--backup URL", "back up to " SR_TARGET_URL_FORMS),
            OPTION("--subject-keys-url URL", "store the subject keys there instead, because soft "
                                             "delete beside the backups would delay erasures"),
            OPTION("--region NAME", "the region of the backup target"),
            OPTION("--endpoint URL", "its server (default: that of AWS, Azure, or Google)"),
            OPTION("--credentials FILE", "its credentials, which each node gets; for S3, only the "
                                         "default profile (default: each machine's identity)"),
            KEYGEN_NO_HYBRID_OPTION,
            OPTION("--public-key NAME=FILE",
                   "certify and bind this key from `strongroom cert create-key`, for root, "
                   "officer, failover, or a user; repeatable"),
            OPTION("--ca-cert FILE", "the existing CA that issues the certificates"),
            OPTION("--ca-key FILE", "the private key of that CA, which is not copied"), CSR_OPTION,
            CERTIFICATE_NAME_OPTION),
        policy_options, retention_options),
    {0}};
