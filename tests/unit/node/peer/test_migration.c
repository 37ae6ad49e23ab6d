/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests peer links during certificate rotation.
 */
#include "base/alloc.h"
#include "node/net/address.h"
#include "node/net/tls_bundle.h"
#include "peer_cluster.h"
#include "test_pki.h"
#include "tests/unit/node/net/stream_pair.h"

#include <libgen.h>
#include <unistd.h>

static struct cluster cluster;
static unsigned sent;
static uint64_t accepted; /* connections at the second member, before the change */

static struct sr_tls_bundle *load(const char *stem, const char *ca)
{
    struct sr_tls_files files = {.certificate = fixture_path(stem, "crt"),
                                 .private_key = fixture_path(stem, "key"),
                                 .ca = fixture_path(ca, "crt")};
    struct sr_tls_bundle *bundle = NULL;
    assert_int_equal(sr_tls_bundle_load(&files, &bundle, NULL), SR_OK);
    return bundle;
}

static int start(void **state)
{
    (void)state;
    char *path = sr_strdup(fixture_path("ca", "crt"));
    const char *dir = dirname(path);
    test_pki_make_ca(dir, "next-ca");
    test_pki_issue(dir, "ca", "fresh", "node-1", "node-1", NULL);
    test_pki_issue(dir, "next-ca", "early", "node-1", "node-1", NULL);
    sr_free(path);
    cluster_init(&cluster);
    cluster.ports[0] = sr_tls_port_new(load("node-1", "ca"));
    for (size_t i = 0; i < MEMBERS; i++) {
        cluster_open_node(&cluster, i, cluster.members[i].name, CLUSTER_ID);
    }
    cluster_run(&cluster, all_up, &cluster);
    accepted = cluster.nodes[1].peers->accepted;
    sent = 0;
    return 0;
}

static int stop(void **state)
{
    (void)state;
    cluster_close(&cluster);
    sr_tls_port_free(cluster.ports[0]);
    static const char *const stems[] = {"next-ca", "fresh", "early"};
    for (size_t i = 0; i < 3; i++) {
        unlink(fixture_path(stems[i], "crt"));
        unlink(fixture_path(stems[i], "key"));
    }
    return 0;
}

/* Sends a frame in each loop iteration of a migration. */
static bool is_over(void *arg)
{
    if (((const struct outgoing *)arg)->migration.state != MIGRATION_NONE) {
        assert_true(cluster_send(&cluster, 0, 1, ++sent, "x"));
        return false;
    }
    return cluster.nodes[1].peers->accepted > accepted && cluster.nodes[1].frames[0] == sent;
}

static void change_to(const char *stem, enum sr_tls_status afterwards)
{
    struct outgoing *link = &members_find(cluster.nodes[0].peers, ID_OF(1))->outgoing;
    sr_tls_port_set(cluster.ports[0], load(stem, "ca"));
    cluster_run(&cluster, is_over, link);
    assert_true(sent > 0 && !cluster.nodes[1].is_order_broken);
    assert_int_equal(cluster.nodes[0].downs[1], 0);
    assert_int_equal(sr_stream_tls_status(link->stream), afterwards);
}

static void a_link_moves_to_a_new_certificate_and_loses_no_frame(void **state)
{
    (void)state;
    change_to("fresh", SR_TLS_GOOD);
}

static void a_link_stays_if_the_peer_rejects_the_new_certificate(void **state)
{
    (void)state;
    change_to("early", SR_TLS_OWN_REPLACED);
}

static bool are_both_down(void *arg)
{
    (void)arg;
    return cluster.nodes[0].downs[1] > 0 && cluster.nodes[1].downs[0] > 0;
}

static void a_member_whose_ca_is_dropped_loses_both_links(void **state)
{
    (void)state;
    sr_tls_port_set(cluster.ports[0], load("node-1", "next-ca"));
    cluster_run(&cluster, are_both_down, NULL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_link_moves_to_a_new_certificate_and_loses_no_frame, start,
                                        stop),
        cmocka_unit_test_setup_teardown(a_link_stays_if_the_peer_rejects_the_new_certificate, start,
                                        stop),
        cmocka_unit_test_setup_teardown(a_member_whose_ca_is_dropped_loses_both_links, start, stop),
    };
    return cmocka_run_group_tests(tests, cluster_make_pki, NULL);
}
