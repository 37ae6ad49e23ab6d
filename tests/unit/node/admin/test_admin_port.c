/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests the admin port over real sockets: routes, health in every state, limits, and TLS
 * authentication.
 */
#include <openssl/ssl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/time.h>
#include <unistd.h>

#include "cli/encryption/certificate.h"
#include "storage/state/cluster/cluster.h"
#include "tests/unit/clock.h"
#include "tests/unit/cmocka.h"
#include "tests/unit/environment.h"
#include "tests/unit/node/admin/fakes.h"

static struct sr_admin *admin;
static struct sr_rpc *client_port; /* if set, requests go there instead */
static char response[256 * 1024];

/* ---- Plain HTTP ---- */

/* Sets no SO_RCVTIMEO, since reads would then fail with EINTR when the kernel tears down the
 * io_uring of an earlier test's event loop (libuv 1.45 and later). The server closes idle
 * connections. */
static int connect_to_port(void)
{
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    assert_true(fd >= 0);
    unsigned port = client_port != NULL ? sr_rpc_port(client_port) : sr_admin_port(admin);
    struct sockaddr_in address = {.sin_family = AF_INET,
                                  .sin_port = htons((uint16_t)port),
                                  .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    assert_int_equal(connect(fd, (struct sockaddr *)&address, sizeof(address)), 0);
    return fd;
}

static int status_of_response(void)
{
    int status = 0;
    assert_int_equal(sscanf(response, "HTTP/1.1 %d", &status), 1);
    return status;
}

/* Sends @text, closes the sending half, and reads until the server closes the connection. */
static int exchange(const char *text)
{
    int fd = connect_to_port();
    assert_int_equal(send(fd, text, strlen(text), MSG_NOSIGNAL), strlen(text));
    assert_int_equal(shutdown(fd, SHUT_WR), 0);
    size_t used = 0;
    ssize_t n = 0;
    while ((n = recv(fd, response + used, sizeof(response) - 1 - used, 0)) > 0) {
        used += (size_t)n;
    }
    response[used] = 0;
    close(fd);
    return status_of_response();
}

static int request(const char *method, const char *path)
{
    char text[256];
    snprintf(text, sizeof(text),
             "%s %s HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\nContent-Length: 0\r\n\r\n",
             method, path);
    return exchange(text);
}

static const char *body(void)
{
    const char *end = strstr(response, "\r\n\r\n");
    assert_non_null(end);
    return end + 4;
}

static int start(void **state)
{
    (void)state;
    fake_reset();
    struct sr_admin_options options = fake_options();
    struct sr_err err = {0};
    if (sr_admin_start(&options, &admin, &err) != SR_OK) {
        print_error("%s\n", err.text);
        return -1;
    }
    return 0;
}

static int stop(void **state)
{
    (void)state;
    sr_admin_stop(admin);
    admin = NULL;
    return 0;
}

static void test_healthy(void **state)
{
    (void)state;
    assert_int_equal(request("GET", "/livez"), 200);
    assert_string_equal(body(), "ok\n");
    assert_int_equal(request("GET", "/readyz"), 200);
    assert_string_equal(body(), "ok\n");
    assert_int_equal(request("GET", "/readyz?verbose"), 200);
    assert_string_equal(
        body(), "[+]store ok\n[+]leader ok\n[+]disk ok\n[+]replica ok\n[+]serving ok\nok\n");
    assert_int_equal(request("GET", "/health"), 200);
    assert_string_equal(body(), "{\"health\":\"true\",\"reason\":\"\"}");
}

static void test_without_leader(void **state)
{
    (void)state;
    fake.info.leader = 0;
    assert_int_equal(request("GET", "/livez"), 200);
    assert_int_equal(request("GET", "/readyz"), 503);
    assert_string_equal(body(), "[-]leader failed: no leader is known\n");
    assert_int_equal(request("GET", "/readyz?verbose"), 503);
    assert_string_equal(body(), "[+]store ok\n[-]leader failed: no leader is known\n[+]disk "
                                "ok\n[+]replica ok\n[+]serving ok\n");
    assert_int_equal(request("GET", "/health"), 503);
    assert_string_equal(body(), "{\"health\":\"false\",\"reason\":\"RAFT NO LEADER\"}\n");
    assert_int_equal(request("GET", "/health?serializable=true"), 200);
}

static void test_stopping(void **state)
{
    (void)state;
    atomic_store(&fake.stopping, true);
    assert_int_equal(request("GET", "/livez"), 200);
    assert_int_equal(request("GET", "/readyz"), 503);
    assert_string_equal(body(), "[-]serving failed: the node is stopping\n");
    assert_int_equal(request("GET", "/health"), 503);
}

static void test_failed_store(void **state)
{
    (void)state;
    fake.store_status = SR_CORRUPT;
    assert_int_equal(request("GET", "/livez"), 503);
    assert_string_equal(body(), "[-]store failed: page 7 is corrupt\n");
    assert_int_equal(request("GET", "/readyz"), 503);
    assert_int_equal(request("GET", "/health"), 503);
    assert_string_equal(body(), "{\"health\":\"false\",\"reason\":\"ALARM CORRUPT\"}\n");
    assert_int_equal(request("GET", "/metrics"), 200);
}

static void test_full_disk(void **state)
{
    (void)state;
    fake.has_space = false;
    assert_int_equal(request("GET", "/readyz"), 200); /* reads and deletes still work */
    assert_int_equal(request("GET", "/health"), 503);
    assert_string_equal(body(), "{\"health\":\"false\",\"reason\":\"ALARM NOSPACE\"}\n");
    assert_int_equal(request("GET", "/health?exclude=NOSPACE"), 200);
}

static void test_learner(void **state)
{
    (void)state;
    fake.info.role = SR_ROLE_LEARNER;
    assert_int_equal(request("GET", "/livez"), 200);
    assert_int_equal(request("GET", "/readyz"), 503);
    assert_non_null(strstr(body(), "[-]member failed: a learner"));
}

static void test_quarantined(void **state)
{
    (void)state;
    fake.overview.quarantined = true;
    fake.alarms = SR_ALARM_CORRUPT;
    fake.overview.alarms_corrupt = 1;
    assert_int_equal(request("GET", "/livez"), 200);
    assert_int_equal(request("GET", "/readyz"), 503);
    assert_string_equal(
        body(), "[-]replica failed: quarantined: state has diverged from the other members\n");
    assert_int_equal(request("GET", "/health"), 503);
    assert_string_equal(body(), "{\"health\":\"false\",\"reason\":\"ALARM CORRUPT\"}\n");
    fake.overview.quarantined = false; /* the alarm is now another member's */
    assert_int_equal(request("GET", "/readyz"), 200);
    assert_int_equal(request("GET", "/health"), 503);
    fake.alarms = 0; /* only a minority has it, so writes continue */
    assert_int_equal(request("GET", "/health"), 200);
    fake.overview.alarms_corrupt = 0;
    fake.overview.alarms_no_space = 1;
    assert_int_equal(request("GET", "/readyz"), 200);
    assert_int_equal(request("GET", "/health"), 503);
    assert_string_equal(body(), "{\"health\":\"false\",\"reason\":\"ALARM NOSPACE\"}\n");
    assert_int_equal(request("GET", "/health?exclude=NOSPACE"), 200);
}

static void test_routes(void **state)
{
    (void)state;
    assert_int_equal(request("GET", "/"), 200);
    assert_int_equal(request("GET", "/metrics/"), 404);
    assert_int_equal(request("POST", "/nothing"), 404);
    assert_int_equal(request("POST", "/livez"), 405);
    assert_non_null(strstr(response, "\r\nallow: GET, HEAD\r\n"));
    assert_int_equal(request("DELETE", "/metrics"), 405);
    assert_int_equal(request("HEAD", "/livez"), 200);
    assert_string_equal(body(), "");
}

static void test_metrics_type(void **state)
{
    (void)state;
    assert_int_equal(request("GET", "/metrics"), 200);
    assert_non_null(
        strstr(response, "\r\ncontent-type: text/plain; version=0.0.4; charset=utf-8\r\n"));
    assert_non_null(strstr(body(), "\nstrongroom_applied_index 1001\n"));
}

static void test_serves_only_pages(void **state)
{
    (void)state;
    assert_int_equal(request("POST", "/v3/kv/range"), 404);
    assert_int_equal(
        exchange("POST /etcdserverpb.KV/Range HTTP/1.1\r\nContent-Type: application/grpc\r\n\r\n"),
        404);
    assert_int_equal(exchange("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"), 400);
}

static void test_other_origins_cannot_read_pages(void **state)
{
    (void)state;
    assert_int_equal(request("OPTIONS", "/status"), 405);
    assert_int_equal(request("GET", "/status"), 200);
    assert_null(strcasestr(response, "access-control-"));
    assert_non_null(strstr(response, "\r\ncontent-security-policy: default-src 'none';"));
    assert_non_null(strstr(response, "\r\nx-content-type-options: nosniff\r\n"));
    assert_non_null(strstr(response, "\r\ncache-control: no-store\r\n"));
}

/* Silent connections time out after 3 s, so these send a complete request. */
static void test_connection_limit(void **state)
{
    (void)state;
    static const char text[] = "GET /livez HTTP/1.1\r\n\r\n";
    struct pollfd held[64];
    for (size_t i = 0; i < 64; i++) {
        held[i] = (struct pollfd){.fd = connect_to_port(), .events = POLLRDHUP};
        assert_int_equal(send(held[i].fd, text, strlen(text), MSG_NOSIGNAL), strlen(text));
        assert_true(recv(held[i].fd, response, sizeof(response), 0) > 0);
    }
    assert_int_equal(poll(held, 64, 0), 0);
    assert_int_equal(request("GET", "/livez"), 200);
    assert_int_equal(poll(held, 64, WAIT_TIMEOUT_MS), 1);
    for (size_t i = 0; i < 64; i++) {
        close(held[i].fd);
    }
}

static void test_address_taken(void **state)
{
    (void)state;
    char listen_on[64];
    snprintf(listen_on, sizeof(listen_on), "127.0.0.1:%u", sr_admin_port(admin));
    struct sr_admin_options options = fake_options();
    options.listen = listen_on;
    struct sr_admin *second = NULL;
    struct sr_err err = {0};
    assert_int_equal(sr_admin_start(&options, &second, &err), SR_NETWORK);
    assert_non_null(strstr(err.text, listen_on));
    assert_null(second);
}

/* ---- TLS ---- */

static char dir[256];
static struct sr_tls_port *tls_port;

/* Creates a CA with a node and a client certificate, in its own directory. */
static void make_certificates(const char *authority)
{
    char at[2][512];
    char ca[2][512];
    struct sr_err err = {0};
    snprintf(at[0], sizeof(at[0]), "%s/%s", dir, authority);
    assert_int_equal(mkdir(at[0], 0700), 0);
    snprintf(ca[0], sizeof(ca[0]), "%s/%s/ca.crt", dir, authority);
    snprintf(ca[1], sizeof(ca[1]), "%s/%s/ca.key", dir, authority);
    struct sr_certificate_request request_ca = {
        .kind = SR_CERTIFICATE_CA, .common_name = authority, .days = 2};
    assert_int_equal(sr_certificate_make(&request_ca, ca[0], ca[1], &err), SR_OK);

    static const char *const names[] = {"n1", "alice"};
    for (size_t i = 0; i < 2; i++) {
        struct sr_certificate_request leaf = {.kind = i == 0 ? SR_CERTIFICATE_NODE
                                                             : SR_CERTIFICATE_CLIENT,
                                              .common_name = names[i],
                                              .days = 1,
                                              .addresses = {"127.0.0.1"},
                                              .address_count = i == 0,
                                              .ca_certificate = ca[0],
                                              .ca_key = ca[1]};
        snprintf(at[0], sizeof(at[0]), "%s/%s/%s.crt", dir, authority, names[i]);
        snprintf(at[1], sizeof(at[1]), "%s/%s/%s.key", dir, authority, names[i]);
        assert_int_equal(sr_certificate_make(&leaf, at[0], at[1], &err), SR_OK);
    }
}

static const char *file(const char *name)
{
    static char paths[4][512];
    static unsigned next;
    char *path = paths[next++ % 4];
    snprintf(path, sizeof(paths[0]), "%s/%s", dir, name);
    return path;
}

static int start_with_tls(void **state)
{
    (void)state;
    fake_reset();
    test_directory_create(dir);
    make_certificates("ours");
    make_certificates("theirs");
    struct sr_tls_files files = {.certificate = file("ours/n1.crt"),
                                 .private_key = file("ours/n1.key"),
                                 .ca = file("ours/ca.crt")};
    struct sr_tls_bundle *bundle = NULL;
    struct sr_err err = {0};
    assert_int_equal(sr_tls_bundle_load(&files, &bundle, &err), SR_OK);
    files.port = tls_port = sr_tls_port_new(bundle);
    struct sr_admin_options options = fake_options();
    options.tls = &files;
    if (sr_admin_start(&options, &admin, &err) != SR_OK) {
        print_error("%s\n", err.text);
        return -1;
    }
    return 0;
}

static int stop_with_tls(void **state)
{
    stop(state);
    sr_tls_port_free(tls_port);
    return 0;
}

/* Connects with the certificate @who ("ours/alice"; NULL: none) and TLS @version. */
static SSL *connect_tls(const char *who, int version)
{
    SSL_CTX *ctx = SSL_CTX_new(TLS_client_method());
    assert_int_equal(SSL_CTX_set_max_proto_version(ctx, version), 1);
    if (who != NULL) {
        char name[64];
        snprintf(name, sizeof(name), "%s.crt", who);
        assert_int_equal(SSL_CTX_use_certificate_chain_file(ctx, file(name)), 1);
        snprintf(name, sizeof(name), "%s.key", who);
        assert_int_equal(SSL_CTX_use_PrivateKey_file(ctx, file(name), SSL_FILETYPE_PEM), 1);
    }
    SSL *ssl = SSL_new(ctx);
    SSL_CTX_free(ctx);
    BIO *socket = BIO_new_socket(connect_to_port(), BIO_CLOSE);
    SSL_set_bio(ssl, socket, socket);
    SSL_set_connect_state(ssl);
    return ssl;
}

/* Returns the HTTP status of /livez, or 0 if the connection failed. */
static int get_livez(SSL *ssl)
{
    static const char text[] = "GET /livez HTTP/1.1\r\nHost: x\r\n\r\n";
    int size = SSL_write(ssl, text, sizeof(text) - 1) > 0
                   ? SSL_read(ssl, response, sizeof(response) - 1)
                   : 0;
    response[size > 0 ? size : 0] = 0;
    return size > 0 ? status_of_response() : 0;
}

static int request_tls(const char *who, int version)
{
    SSL *ssl = connect_tls(who, version);
    int status = get_livez(ssl);
    SSL_free(ssl);
    return status;
}

static void test_tls(void **state)
{
    (void)state;
    assert_int_equal(request_tls("ours/alice", TLS1_3_VERSION), 200);
    assert_int_equal(request_tls("ours/n1", TLS1_3_VERSION), 200); /* node certificates work, too */
}

static void test_tls_rejects(void **state)
{
    (void)state;
    assert_int_equal(request_tls(NULL, TLS1_3_VERSION), 0);
    assert_int_equal(request_tls("theirs/alice", TLS1_3_VERSION), 0);
    assert_int_equal(request_tls("ours/alice", TLS1_2_VERSION), 0);
}

static void test_tls_files(void **state)
{
    (void)state;
    struct sr_tls_files files = {.certificate = file("ours/n1.crt"),
                                 .private_key = file("ours/n1.key"),
                                 .ca = file("ours/ca.crt")};
    struct sr_admin_options options = fake_options();
    options.tls = &files;
    struct sr_admin *second = NULL;
    struct sr_err err = {0};
    assert_int_equal(chmod(files.private_key, 0644), 0);
    assert_int_equal(sr_admin_start(&options, &second, &err), SR_KEY);
    assert_non_null(strstr(err.text, "ours/n1.key"));
    assert_int_equal(chmod(files.private_key, 0600), 0);
    files.ca = file("none");
    assert_int_equal(sr_admin_start(&options, &second, &err), SR_NOT_FOUND);
    files.ca = file("ours/ca.crt");
    files.certificate = file("ours/alice.key"); /* PEM, but no certificate */
    assert_int_equal(sr_admin_start(&options, &second, &err), SR_INVALID);
    assert_null(second);
}

static void test_tls_takes_new_files(void **state)
{
    (void)state;
    struct sr_err err = {0};
    struct sr_tls_files files = {.certificate = file("theirs/n1.crt"),
                                 .private_key =
                                     file("ours/n1.key"), /* the new key is not written yet */
                                 .ca = file("theirs/ca.crt")};
    struct sr_tls_bundle *bundle = NULL;
    assert_int_equal(sr_tls_bundle_load(&files, &bundle, &err), SR_INVALID);
    assert_int_equal(request_tls("ours/alice", TLS1_3_VERSION), 200);
    files = (struct sr_tls_files){.certificate = file("theirs/n1.crt"),
                                  .private_key = file("theirs/n1.key"),
                                  .ca = file("theirs/ca.crt")};
    assert_int_equal(sr_tls_bundle_load(&files, &bundle, &err), SR_OK);
    SSL *old = connect_tls("ours/alice", TLS1_3_VERSION);
    assert_int_equal(get_livez(old), 200);
    sr_tls_port_set(tls_port, bundle);
    assert_int_equal(request_tls("theirs/alice", TLS1_3_VERSION), 200);
    assert_int_equal(request_tls("ours/alice", TLS1_3_VERSION), 0);
    test_clock_run();
    assert_int_equal(
        poll(&(struct pollfd){.fd = SSL_get_fd(old), .events = POLLRDHUP}, 1, WAIT_TIMEOUT_MS), 1);
    test_clock_stop();
    SSL_free(old);
}

static void on_call(void *arg, struct sr_call *call)
{
    (void)arg;
    (void)call;
}

static void on_msg(void *arg, struct sr_msg *list)
{
    (void)arg;
    (void)list;
}

static void on_tick(void *arg, uint64_t now_ns)
{
    (void)arg;
    (void)now_ns;
}

/* The monitoring CA did not issue the port's own certificate, which `node debug` presents. */
static void test_only_the_admin_port_accepts_its_own_certificate(void **state)
{
    (void)state;
    struct sr_err err = {0};
    struct sr_tls_files files = {.certificate = file("ours/n1.crt"),
                                 .private_key = file("ours/n1.key"),
                                 .ca = file("theirs/ca.crt")};
    struct sr_tls_bundle *bundle = NULL;
    assert_int_equal(sr_tls_bundle_load(&files, &bundle, &err), SR_OK);
    sr_tls_port_set(tls_port, bundle);
    assert_int_equal(request_tls("ours/n1", TLS1_3_VERSION), 200);
    assert_int_equal(request_tls("ours/alice", TLS1_3_VERSION), 0);

    struct sr_rpc_options options = {
        .listen = "127.0.0.1:0", .tls = &(struct sr_tls_files){.port = tls_port}, .loop_count = 1};
    struct sr_rpc_handler handler = {
        .on_call = on_call, .on_cancel = on_call, .on_msg = on_msg, .on_tick = on_tick};
    assert_int_equal(sr_rpc_open(&options, &client_port, &err), SR_OK);
    sr_rpc_set_handler(client_port, 0, &handler);
    sr_rpc_start(client_port);
    assert_int_equal(request_tls("theirs/alice", TLS1_3_VERSION), 404);
    assert_int_equal(request_tls("ours/n1", TLS1_3_VERSION), 0);
    sr_rpc_stop(client_port);
    sr_rpc_free(client_port);
    client_port = NULL;
}

static int request_status_of(const char *host)
{
    char text[256];
    snprintf(text, sizeof(text), "GET /status HTTP/1.1\r\nHOST: %s\r\nConnection: close\r\n\r\n",
             host);
    return exchange(text);
}

static void test_a_foreign_host_is_rejected(void **state)
{
    (void)state;
    static const char *const local[] = {"LocalHost:9", "127.0.0.1:2382", "10.1.2.3", "[::1]:2382"};
    static const char *const foreign[] = {"rebound.example:2382", "localhost.example",
                                          "127.0.0.1.example", "intranet", "local"};
    for (size_t i = 0; i < sizeof(local) / sizeof(local[0]); i++) {
        assert_int_equal(request_status_of(local[i]), 200);
    }
    for (size_t i = 0; i < sizeof(foreign) / sizeof(foreign[0]); i++) {
        assert_int_equal(request_status_of(foreign[i]), 403);
        assert_null(strstr(body(), "cluster_id"));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_healthy, start, stop),
        cmocka_unit_test_setup_teardown(test_without_leader, start, stop),
        cmocka_unit_test_setup_teardown(test_stopping, start, stop),
        cmocka_unit_test_setup_teardown(test_failed_store, start, stop),
        cmocka_unit_test_setup_teardown(test_full_disk, start, stop),
        cmocka_unit_test_setup_teardown(test_learner, start, stop),
        cmocka_unit_test_setup_teardown(test_quarantined, start, stop),
        cmocka_unit_test_setup_teardown(test_routes, start, stop),
        cmocka_unit_test_setup_teardown(test_metrics_type, start, stop),
        cmocka_unit_test_setup_teardown(test_serves_only_pages, start, stop),
        cmocka_unit_test_setup_teardown(test_other_origins_cannot_read_pages, start, stop),
        cmocka_unit_test_setup_teardown(test_a_foreign_host_is_rejected, start, stop),
        cmocka_unit_test_setup_teardown(test_connection_limit, start, stop),
        cmocka_unit_test_setup_teardown(test_address_taken, start, stop),
        cmocka_unit_test_setup_teardown(test_tls, start_with_tls, stop_with_tls),
        cmocka_unit_test_setup_teardown(test_tls_rejects, start_with_tls, stop_with_tls),
        cmocka_unit_test_setup_teardown(test_tls_files, start_with_tls, stop_with_tls),
        cmocka_unit_test_setup_teardown(test_tls_takes_new_files, start_with_tls, stop_with_tls),
        cmocka_unit_test_setup_teardown(test_only_the_admin_port_accepts_its_own_certificate,
                                        start_with_tls, stop_with_tls),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
