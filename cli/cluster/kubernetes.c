/* SPDX-License-Identifier: Apache-2.0
 *
 * Prints the values of the Helm chart. They have no secret, so that they can be stored in Git, and
 * their policy is the text that machines get as policy.yaml (decision 0484).
 */
#include "cli/cluster/kubernetes.h"

#include <stdio.h>
#include <string.h>

#include "cli/util/text.h"

#define STATEFUL_SET_CHARS_MAX 52

const char *kubernetes_parse_member(const struct plan *plan, const char *text,
                                    struct machine *machine)
{
    char full[512];
    int name_size = (int)strcspn(text, ",");
    if (text[name_size] == 0 || strchr(text + name_size + 1, ',') != NULL) {
        return "not NAME,ZONE; on Kubernetes, the host follows from the name";
    }
    if (strlen(plan->name) + 1 + (size_t)name_size > STATEFUL_SET_CHARS_MAX) {
        return "the names of the cluster and the member exceed the 52 characters of a StatefulSet";
    }
    snprintf(full, sizeof(full), "%.200s,%s-%.*s-0.%s-members.%s.svc", text, plan->name, name_size,
             text, plan->name, plan->namespace);
    const char *error = machine_parse(full, machine);
    /* Its Secret would have the name of another one. */
    if (error == NULL && text_is_one_of("admission|recovery|backup|ca", machine->name)) {
        return "this name is reserved";
    }
    return error;
}

static bool has_member(const struct plan *plan, const char *name)
{
    for (size_t i = 0; i < plan->count; i++) {
        if (strcmp(plan->nodes[i].name, name) == 0) {
            return true;
        }
    }
    return false;
}

static void print_members(const struct plan *plan, FILE *out)
{
    static const char *const defaults[] = {"n1", "n2", "n3"};
    fputs("members:\n", out);
    for (size_t i = 0; i < plan->count; i++) {
        fprintf(out, "  \"%s\": {zone: \"%s\"}\n", plan->nodes[i].name, plan->nodes[i].zone);
    }
    for (size_t i = 0; i < sizeof(defaults) / sizeof(defaults[0]); i++) {
        if (!has_member(plan, defaults[i])) {
            fprintf(out, "  %s: null # or Helm adds this default of the chart\n", defaults[i]);
        }
    }
}

static void print_configuration(const struct plan *plan, FILE *out)
{
    if (plan->credentials != NULL) {
        fprintf(out, "backupAccess:\n  secretName: %s-backup\n", plan->name);
    }
    fputs("config:\n  raft:\n    election_timeout: 500ms # for the zones of one region\n", out);
    if (plan->ipv6) {
        fputs("  client: {listen: \"[::]:2379\"}\n  admin: {listen: \"[::]:2381\"}\n", out);
    }
    fprintf(out, "  peer:\n    listen: \"%s:2380\"\n", plan->ipv6 ? "[::]" : "0.0.0.0");
    /* A valid rule has no character that needs an escape. */
    for (size_t i = 0; i < plan->rules.count; i++) {
        fprintf(out, "%s      - \"%s\"\n", i == 0 ? "    certificate_names:\n" : "",
                plan->rules.items[i]);
    }
    if (plan->credentials != NULL) {
        fputs("  backup:\n    targets:\n      - name: backup\n"
              "        credentials_file: /etc/backup-credentials/backup.credentials\n",
              out);
    }
}

void kubernetes_print_values(const struct plan *plan, const char *policy, FILE *out)
{
    fprintf(out,
            "# Values for the Helm release %s in the namespace %s. They have no secret.\n"
            "# See docs/operations/kubernetes.md.\n"
            "image: localhost/strongroom:" STRONGROOM_VERSION
            " # replace it with that in your registry\n",
            plan->name, plan->namespace);
    print_members(plan, out);
    print_configuration(plan, out);
    fputs("policy:\n", out);
    while (*policy != 0) {
        size_t size = strcspn(policy, "\n");
        /* Its opening comment is for machines. */
        if (*policy != '#') {
            fprintf(out, "  %.*s\n", (int)size, policy);
        }
        policy += size + (policy[size] != 0);
    }
}

void kubernetes_add_commands(const struct plan *plan, json_t *lines)
{
    json_array_append_new(
        lines, json_sprintf("strongroom cluster secrets %s | kubectl apply --server-side -f -",
                            plan->out));
    json_array_append_new(lines, json_sprintf("kubectl -n %s create configmap %s-bootstrap",
                                              plan->namespace, plan->name));
    json_array_append_new(
        lines, json_sprintf("helm -n %s upgrade --install %s strongroom-" STRONGROOM_VERSION
                            ".tgz -f %s/values.yaml --wait --timeout 30m",
                            plan->namespace, plan->name, plan->out));
}
