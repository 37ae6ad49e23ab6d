/* SPDX-License-Identifier: Apache-2.0
 *
 * Validates the description of a machine, whose parts appear in file names and shell commands.
 */
#include "cli/cluster/machine.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <string.h>

#include "cli/util/text.h"
#include "proto/member.h"

bool machine_name_is_valid(const char *name)
{
    return sr_is_name(name) && !text_is_one_of("operator|root|officer|failover", name);
}

const char *machine_parse(const char *text, struct machine *machine)
{
    char rest = 0;
    if (sscanf(text, "%63[^,],%63[^,],%253[.:" DNS_LABEL "]%c", machine->name, machine->zone,
               machine->host, &rest) != 3 ||
        !sr_is_name(machine->name) || !sr_is_name(machine->zone)) {
        return "not NAME,ZONE,HOST of a-z, 0-9 and '-'";
    }
    bool ipv6 = strchr(machine->host, ':') != NULL;
    struct in6_addr address;
    if (ipv6 && inet_pton(AF_INET6, machine->host, &address) != 1) {
        return "HOST is not an IPv6 address, and must not have a port";
    }
    snprintf(machine->url_host, sizeof(machine->url_host), ipv6 ? "[%s]" : "%s", machine->host);
    return machine_name_is_valid(machine->name) ? NULL : "this name is reserved";
}

void machine_add_commands(const struct machine *machine, const char *out, bool is_initial,
                          json_t *lines)
{
    json_array_append_new(lines,
                          json_sprintf("scp -r strongroom_*.deb %s/install.sh %s/%s root@%s:", out,
                                       out, machine->name, machine->url_host));
    json_array_append_new(lines, json_sprintf("ssh root@%s sh install.sh %s%s", machine->host,
                                              machine->name, is_initial ? " --bootstrap" : ""));
}
