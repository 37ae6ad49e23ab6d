/* SPDX-License-Identifier: Apache-2.0
 *
 * Lets the code in node/report call the cluster with the command's settings and credentials.
 */
#ifndef SR_CLI_RPC_REPORT_SOURCE_H
#define SR_CLI_RPC_REPORT_SOURCE_H

#include "cli/rpc/remote.h"
#include "node/report/source.h"

struct remote_source {
    struct report_source base;
    struct sr_remote *remote;
    struct sr_remote *parent; /* receives the hint of a member's failure; may be NULL */
};

/* Returns a source that borrows the open @remote. It must not be closed. */
struct remote_source remote_source_of(struct sr_remote *remote);

#endif
