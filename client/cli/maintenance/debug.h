/* SPDX-License-Identifier: Apache-2.0
 *
 * What `strongroom node debug` collects. Each function appends to @out, and what it has appended is
 * worth keeping even if it fails. They are for a process with one thread.
 */
#ifndef SR_CLIENT_CLI_MAINTENANCE_DEBUG_H
#define SR_CLIENT_CLI_MAINTENANCE_DEBUG_H

#include <sys/types.h>

#include "base/buf.h"
#include "node/config/config.h"

#define DEBUG_BYTES_MAX ((size_t)64 * 1024 * 1024) /* of each part */

/* What @work prints in a child process, which ends after @seconds. @work returns 0 or an errno. */
int debug_capture(int (*work)(void *arg), void *arg, unsigned seconds, struct sr_buf *out,
                  struct sr_err *err);
/* The node's last lines in the file @path, or in the journal for NULL, without names of users. */
int debug_log(char *path, unsigned seconds, struct sr_buf *out, struct sr_err *err);
/* The page @path of the admin port. @client_tls has a certificate and key; NULL in it: the port's
 * own. */
int debug_page(const struct sr_config *config, const struct sr_config_tls *client_tls,
               const char *path, unsigned seconds, struct sr_buf *out, struct sr_err *err);
/* The process that has locked @data_dir; 0: none was found. It does not touch the lock. */
pid_t debug_find_node(const char *data_dir);
/* The state of each thread of @pid, and the functions that it is in. */
int debug_stacks(pid_t pid, struct sr_buf *out, struct sr_err *err);

#endif
