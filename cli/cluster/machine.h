/* SPDX-License-Identifier: Apache-2.0
 *
 * Describes a machine on which install.sh sets up a node.
 */
#ifndef SR_CLI_CLUSTER_MACHINE_H
#define SR_CLI_CLUSTER_MACHINE_H

#include <jansson.h>
#include <stdbool.h>

#define DNS_LABEL "abcdefghijklmnopqrstuvwxyz0123456789-"

struct machine {
    char name[64], zone[64], host[254];
    char url_host[256]; /* with brackets around an IPv6 address */
    bool is_standby;
};

/* Whether @name may name a node, and so its directory and certificate. */
bool machine_name_is_valid(const char *name);
/* Parses "NAME,ZONE,HOST" into @machine. Returns why it is invalid, or NULL. */
const char *machine_parse(const char *text, struct machine *machine);
/* Appends the shell commands that install @machine from the directory @out to the array @lines.
 * @is_initial: it is an initial member of a new cluster, and gets the permission to bootstrap. */
void machine_add_commands(const struct machine *machine, const char *out, bool is_initial,
                          json_t *lines);

#endif
