/* SPDX-License-Identifier: Apache-2.0
 *
 * What a failed S3 request means, whether to try it again, and when. Pure functions. Inside
 * storage/target only.
 */
#ifndef SR_STORAGE_TARGET_RETRY_H
#define SR_STORAGE_TARGET_RETRY_H

#include <curl/curl.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/err.h"

struct sr_retry_decision {
    int status;       /* the final status if it is not tried again; SR_OK: it succeeded */
    bool retry;       /* another attempt may help */
    bool credentials; /* ... but only with other credentials */
    const char *hint; /* a hint for people, to append to the error; NULL: none */
};

/* Judge an exchange without an answer, or with an incomplete one. */
struct sr_retry_decision sr_retry_transport(CURLcode result);
/* Judge an answer. @code is S3's error code ("SlowDown"), "" when there was none. */
struct sr_retry_decision sr_retry_response(long http_status, const char *code);

/* How long to wait before attempt @attempt (from 2). If the server sent @retry_after_s, it is that
 * (at most 60 s) and a little more. Otherwise it is 200 ms, doubled each time up to 20 s; @random
 * decides about one half of it. */
uint64_t sr_retry_wait_ms(unsigned attempt, unsigned retry_after_s, uint64_t random);

#endif
