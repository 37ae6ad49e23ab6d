/* SPDX-License-Identifier: Apache-2.0
 *
 * Makes the controller of strongroomd sleep until it is woken, instead of until its next round. A
 * test can then show that some work does not wait for a round, without measuring any time.
 */
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/worker.h"
#include "tests/wrap.h"

#define POLL_NS_MAX UINT64_C(200000000) /* shorter sleeps poll for something, and stay */
#define DAY_NS      UINT64_C(86400000000000)

WRAP(bool, sr_worker_sleep_until, (struct sr_worker * worker, uint64_t until_ns))
{
    char name[16];
    sr_check(pthread_getname_np(pthread_self(), name, sizeof(name)) == 0);
    bool awaits_round =
        strcmp(name, "sr-controller") == 0 && until_ns > sr_clock_monotonic_ns() + POLL_NS_MAX;
    return __real_sr_worker_sleep_until(worker, awaits_round ? until_ns + DAY_NS : until_ns);
}
