/* SPDX-License-Identifier: Apache-2.0
 *
 * Collects the sections of `strongroom node debug`. Each function appends to @out, and its output
 * is useful even after a failure. The process must be single-threaded.
 */
#ifndef SR_CLI_MAINTENANCE_DEBUG_H
#define SR_CLI_MAINTENANCE_DEBUG_H

#include <sys/types.h>

#include "base/buf.h"
#include "node/config/config.h"

#define DEBUG_BYTES_MAX ((size_t)64 * 1024 * 1024) /* of each section */

/* Captures what @work prints in a child process that is killed after @seconds. @work returns 0 or
 * an errno. */
int debug_capture(int (*work)(void *arg), void *arg, unsigned seconds, struct sr_buf *out,
                  struct sr_err *err);
/* Collects the node's last log lines from @path, or the journal for NULL, without user names. */
int debug_log(char *path, unsigned seconds, struct sr_buf *out, struct sr_err *err);
/* Fetches @path from the admin port, with the certificate of @client_tls or else the port's own. */
int debug_page(const struct sr_config *config, const struct sr_config_tls *client_tls,
               const char *path, unsigned seconds, struct sr_buf *out, struct sr_err *err);
/* Returns the process that has locked @data_dir, or 0. Does not acquire the lock. */
pid_t debug_find_node(const char *data_dir);
/* Collects the state and the call stack of each thread of @pid. */
int debug_stacks(pid_t pid, struct sr_buf *out, struct sr_err *err);

#endif
