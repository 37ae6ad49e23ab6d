/* SPDX-License-Identifier: Apache-2.0
 *
 * Fetches a snapshot from a running etcd, for `strongroom cluster import-etcd`. Strongroom's API is
 * compatible with etcd's, so the ordinary client library is used.
 *
 * The download is between two linearizable reads. An etcd member saves its local state even if it
 * lags, so the first read makes it catch up. Otherwise the snapshot could lack acknowledged writes.
 * The second gives the revision by which the caller detects that clients are still writing.
 *
 * All three calls must reach the same member. So each endpoint gets its own client, and after any
 * failure the whole sequence restarts at the next endpoint.
 */
#include "cli/offline/live_etcd.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/file.h"
#include "base/secret.h"
#include "cli/util/input.h"
#include "proto/message.h"
#include "proto/methods.h"
#include "proto/rpc.pb-c.h"

/* How long etcd may be silent before the next endpoint is tried. It does not limit the whole
 * download. */
#define DEFAULT_TIMEOUT_MS 30000
/* Bounds the memory for one unpacked message of the stream, not the whole snapshot. */
#define RESPONSE_BYTES_MAX ((size_t)32 * 1024 * 1024)

struct fetch {
    struct strongroom *client;
    struct sr_arena arena; /* holds the responses */
    int fd;
    uint64_t size;
    struct sr_err err;
};

/* Returns whether all steps so far have succeeded, including a local write that has left its error
 * in fetch->err. The end of a stream is no failure. Frees @result. */
static bool has_succeeded(struct fetch *fetch, const struct strongroom_result *result)
{
    if (result->code != STRONGROOM_OK && result->code != STRONGROOM_END) {
        (void)sr_err_set(&fetch->err, SR_NETWORK, "%.400s", result->message);
    }
    strongroom_result_free(result);
    return fetch->err.status == SR_OK;
}

/* Only the revision in the response matters, so this counts a range with the single key "\0". It
 * fails fast, so that a member that is down does not delay the next endpoint. */
static bool read_revision(struct fetch *fetch, int64_t *ret)
{
    const struct strongroom_result *result = NULL;
    struct strongroom_options options = {.flags = STRONGROOM_COUNT_ONLY | STRONGROOM_FAIL_FAST,
                                         .end = {"\0", 2}};
    (void)strongroom_get(fetch->client, (struct strongroom_bytes){"", 1}, &options, &result);
    *ret = result->revision;
    return has_succeeded(fetch, result);
}

/* Appends one message of the stream to the file. The arena is reset for each, or a snapshot above
 * RESPONSE_BYTES_MAX would exhaust it. */
static bool write_chunk(struct fetch *fetch, struct strongroom_bytes message)
{
    sr_arena_reset(&fetch->arena);
    const Etcdserverpb__SnapshotResponse *chunk =
        (const void *)sr_message_unpack(&etcdserverpb__snapshot_response__descriptor, &fetch->arena,
                                        (const uint8_t *)message.data, message.size, &fetch->err);
    if (chunk == NULL) {
        return false;
    }
    int failure = sr_file_pwrite(fetch->fd, chunk->blob.data, chunk->blob.len, fetch->size);
    if (failure != 0) {
        (void)sr_err_errno(&fetch->err, SR_IO, -failure, "keep the snapshot in memory");
    }
    fetch->size += chunk->blob.len;
    return failure == 0;
}

static bool fetch_snapshot(struct fetch *fetch)
{
    /* The snapshot has all records unencrypted, so it must not be written to a file system. */
    fetch->fd = memfd_create("etcd snapshot", MFD_CLOEXEC);
    if (fetch->fd < 0) {
        (void)sr_err_errno(&fetch->err, SR_IO, errno, "create a file in memory");
        return false;
    }
    const struct strongroom_result *result = NULL;
    struct strongroom_stream *stream = NULL;
    struct strongroom_options options = {.flags = STRONGROOM_FAIL_FAST};
    bool has_more =
        strongroom_call_stream(fetch->client, sr_method(SR_METHOD_MAINTENANCE_SNAPSHOT)->path,
                               strongroom_text(""), &stream, &options, &result) == STRONGROOM_OK;
    /* The last result outlives the loop, because only its code distinguishes a complete stream from
     * a broken one. The importer checks the hash at the end of the snapshot. */
    while (has_more) {
        strongroom_result_free(result);
        has_more = strongroom_next(stream, &options, &result) == STRONGROOM_OK &&
                   write_chunk(fetch, result->packed);
    }
    strongroom_stream_close(stream);
    return has_succeeded(fetch, result);
}

/* Returns the file descriptor, or -1 after printing the error. Even a complete snapshot is dropped
 * if the second read fails, because later writes could then go unnoticed. As in etcdctl, host:port
 * implies TLS if a CA or certificate is given. */
static int fetch_from(const struct sr_remote *etcd, const char *endpoint, const char *password,
                      int64_t *ret_revision)
{
    struct strongroom_config config = sr_remote_config(etcd);
    const char *scheme = config.ca != NULL || config.certificate != NULL ? "https://" : "http://";
    char url[512];
    snprintf(url, sizeof(url), "%s%.*s", strstr(endpoint, "://") == NULL ? scheme : "",
             (int)strlen(endpoint) - (endpoint[strlen(endpoint) - 1] == '/'), endpoint);
    config.endpoints = url;
    /* The library must not discover other members, and move a call to one of them. */
    config.only_endpoints = true;
    config.password = config.user != NULL ? password : NULL;
    config.timeout_ms = config.timeout_ms != 0 ? config.timeout_ms : DEFAULT_TIMEOUT_MS;
    /* By default, the library leaves a member that is silent for 300 ms. That would abort the whole
     * download, so the member gets the full timeout. */
    config.silence_ms = config.timeout_ms;
    struct fetch fetch = {.fd = -1};
    const struct strongroom_result *opened = NULL;
    (void)strongroom_open(&config, &fetch.client, &opened);
    sr_arena_init(&fetch.arena, RESPONSE_BYTES_MAX);
    bool is_complete = has_succeeded(&fetch, opened) && read_revision(&fetch, ret_revision) &&
                       fetch_snapshot(&fetch) && read_revision(&fetch, ret_revision);
    strongroom_close(fetch.client);
    sr_arena_close(&fetch.arena);
    if (is_complete) {
        return fetch.fd;
    }
    /* Each endpoint can fail for another reason, and the caller gets only one error. */
    fprintf(stderr, "strongroom cluster import-etcd: %s: %s\n", url, fetch.err.text);
    if (fetch.fd >= 0) {
        close(fetch.fd);
    }
    return -1;
}

int sr_live_etcd_fetch(const struct sr_remote *etcd, int *ret_fd, int64_t *ret_revision,
                       struct sr_err *err)
{
    /* The password is read once for all endpoints, into protected memory that is wiped on
     * return. */
    char *password = sr_secret_alloc(INPUT_PASSWORD_BYTES);
    SR_AUTO_SECRET_FREE(password, INPUT_PASSWORD_BYTES);
    const char *path = etcd->settings[SETTING_PASSWORD_FILE];
    *ret_fd = -1;
    if (path != NULL) {
        SR_TRY_PREFIX(input_password(path, NULL, "", password, err), err, "--password-file");
    }
    SR_AUTO_PTR(sr_free) char *list = sr_strdup(etcd->settings[SETTING_ENDPOINTS]);
    char *rest = NULL;
    for (const char *endpoint = strtok_r(list, ",", &rest); *ret_fd < 0 && endpoint != NULL;
         endpoint = strtok_r(NULL, ",", &rest)) {
        *ret_fd = fetch_from(etcd, endpoint, password, ret_revision);
    }
    return *ret_fd < 0 ? sr_err_set(err, SR_NETWORK, "no endpoint returned a snapshot") : SR_OK;
}
