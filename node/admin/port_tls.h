/* SPDX-License-Identifier: Apache-2.0
 *
 * Maps the configuration to the TLS files of each port (node/net/certificates.h).
 */
#ifndef SR_NODE_ADMIN_PORT_TLS_H
#define SR_NODE_ADMIN_PORT_TLS_H

#include "node/admin/admin.h"
#include "node/config/config.h"
#include "node/net/certificates.h"

/* Returns the TLS file paths configured in @tls. They are borrowed. */
struct sr_tls_files sr_tls_files_of(const struct sr_config_tls *tls);
/* Whether @config gives @port TLS files of its own. */
bool sr_port_has_tls_files(const struct sr_config *config, enum sr_port port);
/* Returns the files of @port, which must have some, and the names that its certificate needs. All
 * strings are borrowed from @config. */
struct sr_tls_files sr_port_tls_files(const struct sr_config *config, enum sr_port port);
/* Loads the files of all ports but the console, without which a node can run. @ret is NULL for a
 * port without any, and for all ports on error. */
int sr_port_tls_load(const struct sr_config *config, struct sr_tls_bundle *ret[SR_PORT_COUNT],
                     struct sr_err *err);
/* Frees the bundles that sr_port_tls_load returned. */
void sr_port_tls_unload(struct sr_tls_bundle *bundles[SR_PORT_COUNT]);

#endif
