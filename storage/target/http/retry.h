/* SPDX-License-Identifier: Apache-2.0
 *
 * Classifies failed requests and computes retry delays. All functions are pure. Internal to
 * storage/target.
 */
#ifndef SR_STORAGE_TARGET_HTTP_RETRY_H
#define SR_STORAGE_TARGET_HTTP_RETRY_H

#include <curl/curl.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/err.h"

struct sr_retry_decision {
    int status;       /* the final status if it is not tried again; SR_OK: it succeeded */
    bool retry;       /* another attempt may help */
    bool credentials; /* ... but only with other credentials */
    const char *hint; /* appended to the error; NULL: none */
};

/* Classifies an exchange with no response or an incomplete one. */
struct sr_retry_decision sr_retry_transport(CURLcode result);
/* Classifies a response. @code is the service's error code, such as "SlowDown", or "". */
struct sr_retry_decision sr_retry_response(long http_status, const char *code);

/* Returns the delay before attempt @attempt (from 2). With @retry_after_s from the server, that is
 * its value (at most 60 s) plus jitter. Otherwise it is 200 ms, doubled each time up to 20 s, half
 * of which is jitter from @random. */
uint64_t sr_retry_wait_ms(unsigned attempt, unsigned retry_after_s, uint64_t random);

#endif
