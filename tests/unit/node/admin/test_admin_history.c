/* SPDX-License-Identifier: Apache-2.0
 *
 * /history after its ring has wrapped: order, differences and percentiles.
 */
#include <string.h>

#include "node/admin/history.h"
#include "tests/unit/cmocka.h"
#include "tests/unit/node/admin/fakes.h"

static void the_last_intervals_are_reported(void **state)
{
    (void)state;
    static struct sr_admin_history history;
    fake_reset();
    struct sr_admin_options node = fake_options();
    for (uint64_t second = 0; second < 1000; second++) {
        sr_admin_history_tick(&history, &node, second * 1000);
        sr_count(&fake.store.puts, 2);
    }
    for (int i = 0; i < 100; i++) { /* the 99th is a third of the way down from 1024 to 512 us */
        sr_histogram_observe(&fake.log.sync_duration, i < 97 ? 1000 : 1000000);
    }
    sr_admin_history_tick(&history, &node, 1000000);
    struct sr_buf page = {0};
    sr_admin_history_page(&history, 1000000, &page);
    sr_buf_append_u8(&page, 0);
    const char *text = (const char *)page.data;
    assert_non_null(strstr(text, "[{\"age_ms\":590000,\"length_ms\":5000,\"puts\":10,"));
    assert_non_null(strstr(text, "\"write_p99_us\":null,\"sync_p99_us\":853}]"));
    sr_buf_close(&page);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(the_last_intervals_are_reported)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
