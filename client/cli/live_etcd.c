/* SPDX-License-Identifier: Apache-2.0
 *
 *   log in ──► read ──► Snapshot ──► log in ──► read
 *
 * A member of etcd saves what it has, however far it is behind. A linearizable read lets it catch
 * up first. The second read shows whether somebody still writes; the first token may have ended by
 * then.
 */
#include "client/cli/live_etcd.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/file.h"
#include "base/secret.h"
#include "proto/auth.pb-c.h"
#include "proto/message.h"
#include "proto/rpc.pb-c.h"

#define DEFAULT_TIMEOUT_MS 30000
#define PASSWORD_BYTES     1024
#define ANSWERS_BYTES_MAX  ((size_t)32 * 1024 * 1024)

struct fetch {
    const struct sr_live_etcd *etcd;
    char *password;
    struct sr_grpc_target target;
    struct sr_arena arena; /* holds the answers */
    int fd;
    uint64_t size;
    struct sr_err err;
};

static bool has_succeeded(struct fetch *fetch, const struct sr_grpc_answer *answer)
{
    if (answer->code != SR_GRPC_OK && fetch->err.status == SR_OK) {
        (void)sr_err_set(&fetch->err, SR_NETWORK, "%.400s", answer->message);
    }
    return answer->code == SR_GRPC_OK;
}

/* NULL: it failed. */
static void *ask_etcd(struct fetch *fetch, const char *path, const ProtobufCMessage *request,
                      const ProtobufCMessageDescriptor *type)
{
    struct sr_buf packed = {0};
    struct sr_grpc_answer answer;
    (void)protobuf_c_message_pack(
        request, sr_buf_extend(&packed, protobuf_c_message_get_packed_size(request)));
    sr_grpc_call(&fetch->target, path, (struct sr_bytes){packed.data, packed.size}, &answer);
    void *message = has_succeeded(fetch, &answer)
                        ? sr_message_unpack(type, &fetch->arena, answer.body.data, answer.body.size,
                                            &fetch->err)
                        : NULL;
    sr_buf_wipe(&packed);
    sr_buf_wipe(&answer.body);
    return message;
}

static bool log_in(struct fetch *fetch)
{
    Etcdserverpb__AuthenticateRequest request = ETCDSERVERPB__AUTHENTICATE_REQUEST__INIT;
    request.name = fetch->etcd->user;
    request.password = fetch->password;
    fetch->target.token = NULL;
    const Etcdserverpb__AuthenticateResponse *answer =
        ask_etcd(fetch, "/etcdserverpb.Auth/Authenticate", &request.base,
                 &etcdserverpb__authenticate_response__descriptor);
    fetch->target.token = answer == NULL ? NULL : answer->token;
    return answer != NULL;
}

static bool read_revision(struct fetch *fetch, int64_t *ret)
{
    if (fetch->etcd->user != NULL && !log_in(fetch)) {
        return false;
    }
    uint8_t key = 0;
    Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
    request.key = (ProtobufCBinaryData){1, &key};
    request.count_only = true;
    const Etcdserverpb__RangeResponse *answer = ask_etcd(
        fetch, "/etcdserverpb.KV/Range", &request.base, &etcdserverpb__range_response__descriptor);
    *ret = answer == NULL || answer->header == NULL ? 0 : answer->header->revision;
    return answer != NULL;
}

static bool take_piece(void *arg, struct sr_bytes message)
{
    struct fetch *fetch = arg;
    fetch->target.token = NULL; /* it has been sent, and lies in the arena */
    sr_arena_reset(&fetch->arena);
    const Etcdserverpb__SnapshotResponse *piece =
        (const void *)sr_message_unpack(&etcdserverpb__snapshot_response__descriptor, &fetch->arena,
                                        message.data, message.size, &fetch->err);
    if (piece == NULL) {
        return false;
    }
    int failure = sr_file_pwrite(fetch->fd, piece->blob.data, piece->blob.len, fetch->size);
    if (failure != 0) {
        (void)sr_err_errno(&fetch->err, SR_IO, -failure, "keep the snapshot in memory");
    }
    fetch->size += piece->blob.len;
    return failure == 0;
}

static bool fetch_snapshot(struct fetch *fetch)
{
    fetch->fd = memfd_create("etcd snapshot", MFD_CLOEXEC);
    if (fetch->fd < 0) {
        (void)sr_err_errno(&fetch->err, SR_IO, errno, "create a file in memory");
        return false;
    }
    struct sr_grpc_answer answer;
    sr_grpc_stream(&fetch->target, "/etcdserverpb.Maintenance/Snapshot", (struct sr_bytes){0},
                   take_piece, fetch, &answer);
    return has_succeeded(fetch, &answer);
}

/* Returns the file, or -1. As for etcdctl, host:port means TLS if there is a file for it. */
static int fetch_from(const struct sr_live_etcd *etcd, const char *endpoint, char *password,
                      int64_t *ret_revision)
{
    const struct sr_remote *options = &etcd->options;
    const char *scheme =
        options->ca != NULL || options->certificate != NULL ? "https://" : "http://";
    char url[512];
    snprintf(url, sizeof(url), "%s%.*s", strstr(endpoint, "://") == NULL ? scheme : "",
             (int)strlen(endpoint) - (endpoint[strlen(endpoint) - 1] == '/'), endpoint);
    struct fetch fetch = {.etcd = etcd, .fd = -1};
    fetch.password = password;
    fetch.target = (struct sr_grpc_target){
        .endpoint = url,
        .ca = options->ca,
        .certificate = options->certificate,
        .private_key = options->private_key,
        .timeout_ms = options->timeout_ms != 0 ? options->timeout_ms : DEFAULT_TIMEOUT_MS,
        .is_etcd = true};
    sr_arena_init(&fetch.arena, ANSWERS_BYTES_MAX);
    bool is_whole = read_revision(&fetch, ret_revision) && fetch_snapshot(&fetch) &&
                    read_revision(&fetch, ret_revision);
    sr_arena_close(&fetch.arena);
    if (is_whole) {
        return fetch.fd;
    }
    fprintf(stderr, "strongroom import: %s: %s\n", url, fetch.err.text);
    if (fetch.fd >= 0) {
        close(fetch.fd);
    }
    return -1;
}

static int read_password(const char *path, char password[PASSWORD_BYTES], struct sr_err *err)
{
    FILE *file = fopen(path, "re");
    if (file == NULL) {
        return sr_err_errno(err, SR_IO, errno, "--password-file: open %s", path);
    }
    (void)setvbuf(file, NULL, _IONBF, 0); /* no copy is left behind */
    bool has_line = fgets(password, PASSWORD_BYTES, file) != NULL;
    (void)fclose(file);
    password[strcspn(password, "\r\n")] = 0;
    return has_line ? SR_OK : sr_err_set(err, SR_INVALID, "--password-file: %s is empty", path);
}

int sr_live_etcd_fetch(const struct sr_live_etcd *etcd, int *ret_fd, int64_t *ret_revision,
                       struct sr_err *err)
{
    char *password = sr_secret_alloc(PASSWORD_BYTES);
    int status = etcd->user == NULL ? SR_OK : read_password(etcd->password_file, password, err);
    char *list = sr_strdup(etcd->options.endpoints_text);
    char *rest = NULL;
    *ret_fd = -1;
    for (const char *endpoint = strtok_r(list, ",", &rest);
         status == SR_OK && *ret_fd < 0 && endpoint != NULL;
         endpoint = strtok_r(NULL, ",", &rest)) {
        *ret_fd = fetch_from(etcd, endpoint, password, ret_revision);
    }
    sr_free(list);
    sr_secret_free(password, PASSWORD_BYTES);
    return status == SR_OK && *ret_fd < 0
               ? sr_err_set(err, SR_NETWORK, "no endpoint gave a snapshot")
               : status;
}
