/* SPDX-License-Identifier: Apache-2.0
 *
 * Fetches a snapshot from a running etcd, between two linearizable reads. An etcd member saves its
 * local state even if it lags, so the first read makes it catch up. The second detects whether
 * clients are still writing.
 */
#include "client/cli/offline/live_etcd.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/file.h"
#include "base/secret.h"
#include "client/cli/util/input.h"
#include "proto/message.h"
#include "proto/rpc.pb-c.h"

#define DEFAULT_TIMEOUT_MS 30000
#define RESPONSE_BYTES_MAX ((size_t)32 * 1024 * 1024)

struct fetch {
    struct strongroom *client;
    struct sr_arena arena; /* holds the responses */
    int fd;
    uint64_t size;
    struct sr_err err;
};

/* Frees @result. */
static bool has_succeeded(struct fetch *fetch, const struct strongroom_result *result)
{
    if (result->code != STRONGROOM_OK && result->code != STRONGROOM_END) {
        (void)sr_err_set(&fetch->err, SR_NETWORK, "%.400s", result->message);
    }
    strongroom_result_free(result);
    return fetch->err.status == SR_OK;
}

static bool read_revision(struct fetch *fetch, int64_t *ret)
{
    const struct strongroom_result *result = NULL;
    struct strongroom_options options = {.flags = STRONGROOM_COUNT_ONLY | STRONGROOM_FAIL_FAST,
                                         .end = {"\0", 2}};
    (void)strongroom_get(fetch->client, (struct strongroom_bytes){"", 1}, &options, &result);
    *ret = result->revision;
    return has_succeeded(fetch, result);
}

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
    fetch->fd = memfd_create("etcd snapshot", MFD_CLOEXEC);
    if (fetch->fd < 0) {
        (void)sr_err_errno(&fetch->err, SR_IO, errno, "create a file in memory");
        return false;
    }
    const struct strongroom_result *result = NULL;
    struct strongroom_stream *stream = NULL;
    struct strongroom_options options = {.flags = STRONGROOM_FAIL_FAST};
    bool has_more =
        strongroom_call_stream(fetch->client, "/etcdserverpb.Maintenance/Snapshot",
                               strongroom_text(""), &stream, &options, &result) == STRONGROOM_OK;
    while (has_more) {
        strongroom_result_free(result);
        has_more = strongroom_next(stream, &options, &result) == STRONGROOM_OK &&
                   write_chunk(fetch, result->packed);
    }
    strongroom_stream_close(stream);
    return has_succeeded(fetch, result);
}

/* Returns the file descriptor, or -1. As in etcdctl, host:port implies TLS if a CA or certificate
 * is given. */
static int fetch_from(const struct sr_remote *etcd, const char *endpoint, const char *password,
                      int64_t *ret_revision)
{
    struct strongroom_config config = sr_remote_config(etcd);
    const char *scheme = config.ca != NULL || config.certificate != NULL ? "https://" : "http://";
    char url[512];
    snprintf(url, sizeof(url), "%s%.*s", strstr(endpoint, "://") == NULL ? scheme : "",
             (int)strlen(endpoint) - (endpoint[strlen(endpoint) - 1] == '/'), endpoint);
    config.endpoints = url;
    config.only_endpoints = true;
    config.password = config.user != NULL ? password : NULL;
    config.timeout_ms = config.timeout_ms != 0 ? config.timeout_ms : DEFAULT_TIMEOUT_MS;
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
    fprintf(stderr, "strongroom import: %s: %s\n", url, fetch.err.text);
    if (fetch.fd >= 0) {
        close(fetch.fd);
    }
    return -1;
}

int sr_live_etcd_fetch(const struct sr_remote *etcd, int *ret_fd, int64_t *ret_revision,
                       struct sr_err *err)
{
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
