/* SPDX-License-Identifier: Apache-2.0
 *
 * Checks that OpenSSL, as it is configured, provides the algorithms that a node needs.
 */
#ifndef SR_STORAGE_ENCRYPTION_ALGORITHMS_H
#define SR_STORAGE_ENCRYPTION_ALGORITHMS_H

#include "base/err.h"

enum sr_algorithm_use { SR_ALGORITHMS_NODE, SR_ALGORITHMS_BACKUP, SR_ALGORITHMS_MD5 };

/* Runs each algorithm of @use once. SR_CRYPTO: @err names the first that failed. Any thread. */
int sr_algorithms_check(enum sr_algorithm_use use, struct sr_err *err);

#endif
