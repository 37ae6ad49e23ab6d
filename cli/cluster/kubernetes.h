/* SPDX-License-Identifier: Apache-2.0
 *
 * Describes a new cluster to the Helm chart, for `strongroom cluster init --kubernetes`. The names
 * here must match those in deploy/kubernetes/chart.
 */
#ifndef SR_CLI_CLUSTER_KUBERNETES_H
#define SR_CLI_CLUSTER_KUBERNETES_H

#include "cli/cluster/init_files.h"

/* Parses "NAME,ZONE" into @machine, whose host becomes the DNS name of its pod in the cluster and
 * the namespace of @plan. Returns why it is invalid, or NULL. */
const char *kubernetes_parse_member(const struct plan *plan, const char *text,
                                    struct machine *machine);
/* Prints the chart's values for @plan. @policy is the text of its policy. */
void kubernetes_print_values(const struct plan *plan, const char *policy, FILE *out);
/* Appends the shell commands that install @plan to the array @lines. */
void kubernetes_add_commands(const struct plan *plan, json_t *lines);

#endif
