/* SPDX-License-Identifier: Apache-2.0
 *
 * The TLS files of this node's ports, as its configuration names them (node/net/certificates.h).
 */
#ifndef SR_NODE_ADMIN_PORT_TLS_H
#define SR_NODE_ADMIN_PORT_TLS_H

#include "node/admin/admin.h"
#include "node/config/config.h"
#include "node/net/certificates.h"

/* The paths are borrowed from @tls. */
struct sr_tls_files sr_tls_files_of(const struct sr_config_tls *tls);
/* The files of @port, which must have TLS, and the names that its certificate needs. All is
 * borrowed from @config. */
struct sr_tls_files sr_port_tls_files(const struct sr_config *config, enum sr_port port);
/* Read the files of all ports. @ret has NULL for a port without TLS, and for all after an error. */
int sr_port_tls_load(const struct sr_config *config, struct sr_tls_bundle *ret[SR_PORT_COUNT],
                     struct sr_err *err);
/* Free what that has read. */
void sr_port_tls_unload(struct sr_tls_bundle *bundles[SR_PORT_COUNT]);

#endif
