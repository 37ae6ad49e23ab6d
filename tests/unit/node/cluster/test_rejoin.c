/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests how a node reads the join files that `strongroom node rebuild` leaves.
 */
#include "tests/unit/cmocka.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/alloc.h"
#include "node/cluster/rejoin.h"
#include "node/datadir/message_file.h"
#include "proto/limits.h"
#include "tests/unit/environment.h"

static char dir[64];
static struct sr_config config;

static int setup(void **state)
{
    (void)state;
    test_directory_create(dir);
    config = (struct sr_config){.data_dir = dir};
    return 0;
}

static int teardown(void **state)
{
    struct sr_config_join *join = config.cluster.join;
    (void)state;
    for (unsigned i = 0; join != NULL && i < join->peers_count; i++) {
        sr_free(join->peers[i]);
    }
    if (join != NULL) {
        sr_free(join->peers);
        sr_free(join->token_file);
        sr_free(join);
    }
    sr_rejoin_remove(&config);
    assert_int_equal(rmdir(dir), 0);
    return 0;
}

static void leave(const char *name, const char *text)
{
    char path[128];
    snprintf(path, sizeof(path), "%s/%s", dir, name);
    FILE *file = fopen(path, "w");
    assert_non_null(file);
    assert_true(fputs(text, file) >= 0);
    assert_int_equal(fclose(file), 0);
}

static void leave_peers(char **peers, size_t count)
{
    Strongroom__JoinPeersFile file = STRONGROOM__JOIN_PEERS_FILE__INIT;
    file.peers = peers;
    file.n_peers = count;
    assert_int_equal(sr_message_file_write(dir, "join-peers", &file.base, NULL), SR_OK);
}

static void nothing_was_left(void **state)
{
    struct sr_err err = {0};
    (void)state;
    leave("join-token", "t"); /* interrupted before it was complete */
    assert_int_equal(sr_rejoin_load(&config, &err), SR_OK);
    assert_null(config.cluster.join);
}

static void peers_and_token_are_taken(void **state)
{
    struct sr_err err = {0};
    (void)state;
    leave("join-token", "t");
    leave_peers((char *[]){"a.example:2380", "[::1]:2380"}, 2);
    assert_int_equal(sr_rejoin_load(&config, &err), SR_OK);
    assert_int_equal(config.cluster.join->peers_count, 2);
    assert_string_equal(config.cluster.join->peers[0], "a.example:2380");
    assert_string_equal(config.cluster.join->peers[1], "[::1]:2380");
    assert_int_equal(access(config.cluster.join->token_file, R_OK), 0);
    sr_rejoin_remove(&config);
    assert_int_equal(access(config.cluster.join->token_file, R_OK), -1);
}

static void anything_else_is_rejected(void **state)
{
    char *peers[SR_MEMBERS_MAX + 1];
    (void)state;
    for (size_t i = 0; i <= SR_MEMBERS_MAX; i++) {
        peers[i] = "a.example:2380";
    }
    leave("join-peers", "");
    assert_int_equal(sr_rejoin_load(&config, NULL), SR_CORRUPT);
    leave_peers(peers, 0);
    assert_int_equal(sr_rejoin_load(&config, NULL), SR_CORRUPT);
    leave_peers(peers, SR_MEMBERS_MAX + 1);
    assert_int_equal(sr_rejoin_load(&config, NULL), SR_CORRUPT);
    leave_peers((char *[]){"no address"}, 1);
    assert_int_equal(sr_rejoin_load(&config, NULL), SR_CORRUPT);
    leave_peers((char *[]){"a.example:2380", ""}, 2);
    assert_int_equal(sr_rejoin_load(&config, NULL), SR_CORRUPT);
    assert_null(config.cluster.join);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(nothing_was_left),
        TEST(peers_and_token_are_taken),
        TEST(anything_else_is_rejected),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
