/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests how S3 responses and libcurl errors map to retry decisions, and the backoff between
 * attempts.
 */
#include <stdint.h>

#include "storage/target/http/retry.h"
#include "tests/unit/cmocka.h"

#define SECOND_NS ((uint64_t)1000 * 1000 * 1000)

static void test_responses(void **state)
{
    static const struct {
        long http_status;
        const char *code;
        int status;
        bool retry;
    } cases[] = {
        {200, "", SR_OK, false},
        {206, "", SR_OK, false},
        {200, "InternalError", SR_AGAIN, true},
        {200, "SomethingNew", SR_AGAIN, true},
        {500, "", SR_AGAIN, true},
        {502, "", SR_AGAIN, true},
        {503, "SlowDown", SR_AGAIN, true},
        {503, "SomethingNew", SR_AGAIN, true},
        {429, "", SR_AGAIN, true},
        {400, "RequestTimeout", SR_TIMEOUT, true},
        {400, "BadDigest", SR_CORRUPT, true},
        {400, "SomethingNew", SR_FORMAT, false},
        {403, "QuotaExceeded", SR_NO_SPACE, false},
        {507, "", SR_NO_SPACE, false},
        {403, "RequestTimeTooSkewed", SR_REJECTED, false},
        {301, "", SR_REJECTED, false},
        {404, "NoSuchKey", SR_NOT_FOUND, false},
        {404, "", SR_NOT_FOUND, false},
        {409, "OperationAborted", SR_AGAIN, true},
        {412, "PreconditionFailed", SR_EXISTS, false},
        {416, "", SR_INVALID, false},
        {501, "", SR_FORMAT, false},
        {100, "", SR_FORMAT, false},
    };
    (void)state;
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct sr_retry_decision decision = sr_retry_response(cases[i].http_status, cases[i].code);
        assert_int_equal(decision.status, cases[i].status);
        assert_int_equal(decision.retry, cases[i].retry);
        assert_false(decision.credentials);
    }
}

static void test_credential_errors(void **state)
{
    static const char *const codes[] = {"ExpiredToken", "InvalidToken", "InvalidAccessKeyId",
                                        "SignatureDoesNotMatch", "AccessDenied"};
    (void)state;
    for (size_t i = 0; i < sizeof(codes) / sizeof(codes[0]); i++) {
        struct sr_retry_decision decision = sr_retry_response(403, codes[i]);
        assert_int_equal(decision.status, SR_REJECTED);
        assert_true(decision.retry && decision.credentials);
    }
}

static void test_transport(void **state)
{
    (void)state;
    assert_int_equal(sr_retry_transport(CURLE_OK).status, SR_OK);
    const CURLcode transient[] = {CURLE_COULDNT_CONNECT, CURLE_COULDNT_RESOLVE_HOST,
                                  CURLE_RECV_ERROR,      CURLE_SEND_ERROR,
                                  CURLE_PARTIAL_FILE,    CURLE_GOT_NOTHING};
    for (size_t i = 0; i < sizeof(transient) / sizeof(transient[0]); i++) {
        assert_int_equal(sr_retry_transport(transient[i]).status, SR_NETWORK);
        assert_true(sr_retry_transport(transient[i]).retry);
    }
    assert_int_equal(sr_retry_transport(CURLE_OPERATION_TIMEDOUT).status, SR_TIMEOUT);
    assert_int_equal(sr_retry_transport(CURLE_PEER_FAILED_VERIFICATION).status, SR_REJECTED);
    assert_false(sr_retry_transport(CURLE_PEER_FAILED_VERIFICATION).retry);
    assert_false(sr_retry_transport(CURLE_SSL_CACERT_BADFILE).retry);
}

static void test_backoff(void **state)
{
    (void)state;
    uint64_t usual_ms = 200;
    for (unsigned attempt = 2; attempt < 60; attempt++) {
        assert_int_equal(sr_retry_wait_ms(attempt, 0, 0), usual_ms / 2);
        for (uint64_t random = 1; random < UINT64_MAX / 3; random *= 3) {
            uint64_t wait_ms = sr_retry_wait_ms(attempt, 0, random);
            assert_true(wait_ms >= usual_ms / 2 && wait_ms <= usual_ms);
        }
        usual_ms = usual_ms * 2 < 20000 ? usual_ms * 2 : 20000;
    }
    assert_int_equal(sr_retry_wait_ms(2, 7, 0), 7000);
    assert_int_equal(sr_retry_wait_ms(9, 7, 123), 7123);
    assert_int_equal(sr_retry_wait_ms(2, 86400, 0), 60000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_responses),
        cmocka_unit_test(test_credential_errors),
        cmocka_unit_test(test_transport),
        cmocka_unit_test(test_backoff),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
