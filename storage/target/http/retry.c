/* SPDX-License-Identifier: Apache-2.0
 *
 * Classifies failures by the most specific information available: libcurl's result, then the
 * service's error code, then the HTTP status. No code has different meanings in two services, so
 * one table serves all.
 */
#include "storage/target/http/retry.h"

#include <string.h>

#define FIRST_WAIT_MS   200u
#define WAIT_MS_MAX     20000u
#define RETRY_AFTER_MAX 60u

struct sr_retry_decision sr_retry_transport(CURLcode result)
{
    switch (result) {
    case CURLE_OK:
        return (struct sr_retry_decision){.status = SR_OK};
    case CURLE_OPERATION_TIMEDOUT:
        return (struct sr_retry_decision){.status = SR_TIMEOUT, .retry = true};
    case CURLE_PEER_FAILED_VERIFICATION:
    case CURLE_SSL_ISSUER_ERROR:
    case CURLE_SSL_PINNEDPUBKEYNOTMATCH:
        return (struct sr_retry_decision){.status = SR_REJECTED,
                                          .hint = "check that ca_file has the server's CA"};
    case CURLE_SSL_CACERT_BADFILE:
    case CURLE_URL_MALFORMAT:
    case CURLE_UNSUPPORTED_PROTOCOL:
    case CURLE_BAD_FUNCTION_ARGUMENT:
    case CURLE_UNKNOWN_OPTION:
        return (struct sr_retry_decision){.status = SR_INVALID};
    case CURLE_WEIRD_SERVER_REPLY:
        return (struct sr_retry_decision){.status = SR_FORMAT};
    default: /* socket, DNS, and handshake errors, and truncated responses */
        return (struct sr_retry_decision){.status = SR_NETWORK, .retry = true};
    }
}

struct known_errors {
    const char *code;
    struct sr_retry_decision decision;
};

static const struct known_errors known_errors[] = {
    /* Amazon S3 API Reference, "Error responses". */
    {"ExpiredToken", {SR_REJECTED, true, true, "the session token has expired"}},
    {"ExpiredTokenException", {SR_REJECTED, true, true, "the session token has expired"}},
    {"TokenRefreshRequired", {SR_REJECTED, true, true, "the session token has expired"}},
    {"InvalidToken", {SR_REJECTED, true, true, "the session token is not valid"}},
    {"InvalidAccessKeyId", {SR_REJECTED, true, true, "the access key is unknown to the server"}},
    {"SignatureDoesNotMatch", {SR_REJECTED, true, true, "the secret key is wrong"}},
    {"RequestTimeTooSkewed", {SR_REJECTED, false, false, "the clock skew is too large"}},
    {"QuotaExceeded", {SR_NO_SPACE, false, false, NULL}},
    {"InsufficientStorage", {SR_NO_SPACE, false, false, NULL}},
    {"XMinioStorageFull", {SR_NO_SPACE, false, false, NULL}},
    {"XMinioAdminBucketQuotaExceeded", {SR_NO_SPACE, false, false, NULL}},
    {"EntityTooLarge", {SR_LIMIT, false, false, NULL}},
    {"BadDigest", {SR_CORRUPT, true, false, NULL}},
    {"XAmzContentSHA256Mismatch", {SR_CORRUPT, true, false, NULL}},
    {"RequestTimeout", {SR_TIMEOUT, true, false, NULL}},
    {"SlowDown", {SR_AGAIN, true, false, NULL}},
    {"OperationAborted", {SR_AGAIN, true, false, NULL}},
    {"ConditionalRequestConflict", {SR_AGAIN, true, false, NULL}},
    {"InternalError", {SR_AGAIN, true, false, NULL}},
    {"PermanentRedirect", {SR_REJECTED, false, false, "the bucket is in another region"}},
    {"AuthorizationHeaderMalformed",
     {SR_REJECTED, false, false, "check that region matches the bucket's region"}},
    /* Azure Storage REST API Reference, "Status and error codes". */
    {"AuthenticationFailed",
     {SR_REJECTED, true, true, "the key or the signature is wrong, or has expired"}},
    {"AuthorizationFailure",
     {SR_REJECTED, true, true, "check the account's firewall, and the scope of the credentials"}},
    {"AuthorizationPermissionMismatch",
     {SR_REJECTED, true, true, "the role or the signature lacks a permission"}},
    {"BlobAlreadyExists", {SR_EXISTS, false, false, NULL}},
    {"BlobArchived", {SR_REJECTED, false, false, "rehydrate the blob from the archive tier"}},
    {"BlobBeingRehydrated",
     {SR_REJECTED, false, false, "wait until the blob has left the archive tier"}},
    {"BlobImmutableDueToLegalHold", {SR_REJECTED, false, false, "the object is locked"}},
    {"BlobImmutableDueToPolicy", {SR_REJECTED, false, false, "the object is locked"}},
    {"InvalidBlockList",
     {SR_AGAIN, false, false, "another writer has discarded the uploaded blocks"}},
    {"LeaseIdMissing", {SR_REJECTED, false, false, "another program holds a lease on the blob"}},
    {"Md5Mismatch", {SR_CORRUPT, true, false, NULL}},
    /* Cloud Storage, "HTTP status and error codes for JSON". */
    {"objectUnderActiveHold", {SR_REJECTED, false, false, "the object is locked"}},
    {"orgPolicyConstraintFailed", {SR_REJECTED, false, false, NULL}},
    {"rateLimitExceeded", {SR_AGAIN, true, false, NULL}},
    {"retentionPolicyNotMet", {SR_REJECTED, false, false, "the object is locked"}},
};

static struct sr_retry_decision classify_status(long http_status)
{
    switch (http_status) {
    case 408:
        return (struct sr_retry_decision){.status = SR_TIMEOUT, .retry = true};
    case 425:
    case 429:
    case 500:
    case 502:
    case 503:
    case 504:
        return (struct sr_retry_decision){.status = SR_AGAIN, .retry = true};
    case 507:
        return (struct sr_retry_decision){.status = SR_NO_SPACE};
    case 301:
    case 302:
    case 307:
    case 308:
        return (struct sr_retry_decision){.status = SR_REJECTED,
                                          .hint = "the bucket is in another region"};
    case 401:
    case 403:
        return (struct sr_retry_decision){
            .status = SR_REJECTED, .retry = true, .credentials = true};
    case 407:
    case 409:
        return (struct sr_retry_decision){.status = SR_REJECTED};
    case 404:
    case 410:
        return (struct sr_retry_decision){.status = SR_NOT_FOUND};
    case 411:
    case 413:
        return (struct sr_retry_decision){.status = SR_LIMIT};
    case 412:
        return (struct sr_retry_decision){.status = SR_EXISTS};
    case 416:
        return (struct sr_retry_decision){.status = SR_INVALID};
    default:
        return (struct sr_retry_decision){.status = SR_FORMAT};
    }
}

struct sr_retry_decision sr_retry_response(long http_status, const char *code)
{
    if (http_status >= 200 && http_status < 300 && code[0] == 0) {
        return (struct sr_retry_decision){.status = SR_OK};
    }
    for (size_t i = 0; i < sizeof(known_errors) / sizeof(known_errors[0]); i++) {
        if (strcmp(known_errors[i].code, code) == 0) {
            return known_errors[i].decision;
        }
    }
    /* A success status with an error body: S3 started the response before it knew the result. */
    return classify_status(http_status >= 200 && http_status < 300 ? 500 : http_status);
}

uint64_t sr_retry_wait_ms(unsigned attempt, unsigned retry_after_s, uint64_t random)
{
    /* The server's value is capped, or one response could suspend the backups for days. */
    if (retry_after_s != 0) {
        uint64_t wait_ms =
            (uint64_t)(retry_after_s < RETRY_AFTER_MAX ? retry_after_s : RETRY_AFTER_MAX) * 1000;
        return wait_ms + random % FIRST_WAIT_MS; /* jitter */
    }
    uint64_t wait_ms = FIRST_WAIT_MS;
    for (unsigned i = 2; i < attempt && wait_ms < WAIT_MS_MAX; i++) {
        wait_ms *= 2;
    }
    wait_ms = wait_ms < WAIT_MS_MAX ? wait_ms : WAIT_MS_MAX;
    /* The random half keeps members that have failed together from retrying together. */
    return wait_ms / 2 + random % (wait_ms / 2 + 1);
}
