/* SPDX-License-Identifier: Apache-2.0
 *
 * Starts and stops the development node. Cleanup does not rely on this process, because test
 * runners kill it with SIGKILL: the kernel kills the node, and a second child, the sweeper, then
 * removes the directory.
 */
#include "cli/maintenance/dev_node.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <netinet/in.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/file.h"
#include "base/json/object.h"
#include "base/secret.h"
#include "base/tree.h"
#include "cli/encryption/certificate.h"
#include "client/lib/strongroom.h"
#include "node/datadir/bootstrap_permission.h"
#include "proto/audit.pb-c.h"
#include "proto/erasure.pb-c.h"
#include "proto/message.h"
#include "proto/methods.h"
#include "proto/strongroom.pb-c.h"

#define DEFAULT_PORT     2379
#define CERTIFICATE_DAYS 365

/* ---- The binary ---- */

/* Searches the colon-separated @dirs, each appended to @base, for strongroomd. */
static bool find_in(const char *base, const char *dirs, char path[DEV_PATH_BYTES])
{
    while (dirs != NULL && *dirs != 0) {
        int size = (int)strcspn(dirs, ":");
        if (snprintf(path, DEV_PATH_BYTES, "%s%.*s/strongroomd", base, size, dirs) < PATH_MAX &&
            access(path, X_OK) == 0) {
            return true;
        }
        dirs += size + (dirs[size] == ':');
    }
    return false;
}

/* Prefers the binary that was installed or built with this one, because it has the same version. */
static int find_program(char path[DEV_PATH_BYTES], struct sr_err *err)
{
    char self[PATH_MAX];
    if ((realpath("/proc/self/exe", self) &&
         find_in(dirname(self), "/.:/../sbin:/../node", path)) ||
        find_in("", getenv("PATH"), path)) {
        return SR_OK;
    }
    return sr_err_set(err, SR_NOT_FOUND, "strongroomd is neither beside this program nor on PATH");
}

/* ---- Ports ---- */

/* Binds @port without listening. The kernel then assigns it to no other socket, but the node can
 * still bind it. */
static bool reserve_port(struct dev_node *node, int which, int port)
{
    bool is_public = which == DEV_CLIENT && node->settings->on_all_interfaces;
    struct sockaddr_in address = {.sin_family = AF_INET,
                                  .sin_port = htons((uint16_t)port),
                                  .sin_addr.s_addr =
                                      htonl(is_public ? INADDR_ANY : INADDR_LOOPBACK)};
    socklen_t size = sizeof(address);
    int on = 1;
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0) {
        return false;
    }
    if (setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on)) != 0 ||
        bind(fd, (struct sockaddr *)&address, size) != 0 ||
        getsockname(fd, (struct sockaddr *)&address, &size) != 0) {
        close(fd);
        return false;
    }
    node->reservations[which] = fd;
    node->ports[which] = ntohs(address.sin_port);
    return true;
}

static int reserve_ports(struct dev_node *node, int port, struct sr_err *err)
{
    if (port == DEV_PORT_DEFAULT) {
        reserve_port(node, DEV_CLIENT, DEFAULT_PORT);
    } else if (port != DEV_PORT_FREE && !reserve_port(node, DEV_CLIENT, port)) {
        return sr_err_errno(err, SR_NETWORK, errno, "port %d", port);
    }
    for (int i = 0; i < DEV_PORT_COUNT; i++) {
        if (node->ports[i] == 0 && !reserve_port(node, i, DEV_PORT_FREE)) {
            return sr_err_errno(err, SR_NETWORK, errno, "find a free port");
        }
    }
    snprintf(node->endpoint, sizeof(node->endpoint), "https://127.0.0.1:%d",
             node->ports[DEV_CLIENT]);
    return SR_OK;
}

/* ---- The directory ---- */

static _Noreturn void sweep(const char *dir, int in_use)
{
    struct sr_err err = {0};
    char byte = 0;
    setsid(); /* it must survive a signal to the process group */
    while (read(in_use, &byte, 1) < 0 && errno == EINTR) {
    }
    if (sr_tree_remove(dir, &err) != SR_OK) {
        fprintf(stderr, "strongroom dev: %s\n", err.text);
    }
    _exit(0);
}

static bool start_sweeper(struct dev_node *node)
{
    int ends[2];
    if (pipe2(ends, O_CLOEXEC) != 0) {
        return false;
    }
    node->sweeper = fork();
    if (node->sweeper == 0) {
        close(ends[1]);
        sweep(node->dir, ends[0]);
    }
    close(ends[0]);
    node->in_use = ends[1];
    return node->sweeper > 0;
}

static int make_dir(struct dev_node *node, struct sr_err *err)
{
    const char *parent = getenv("TMPDIR");
    char pattern[PATH_MAX];
    parent = parent != NULL && *parent != 0 ? parent : "/tmp";
    sr_path_join(pattern, parent, "strongroom-dev-XXXXXX");
    if (node->settings->dir != NULL) {
        /* An existing directory is an error, because the sweeper would remove its files. */
        (void)snprintf(pattern, sizeof(pattern), "%s", node->settings->dir);
        if (mkdir(node->settings->dir, 0700) != 0) {
            return sr_err_errno(err, SR_INVALID, errno, "%s", pattern);
        }
    } else if (mkdtemp(pattern) == NULL) {
        return sr_err_errno(err, SR_IO, errno, "%s", parent);
    }
    if (realpath(pattern, node->dir) == NULL || !start_sweeper(node)) {
        int status = sr_err_errno(err, SR_IO, errno, "prepare %s", pattern);
        rmdir(pattern);
        return status;
    }
    return SR_OK;
}

int dev_node_certify(const struct dev_node *node, const char *name, struct sr_err *err)
{
    char ca_key[DEV_PATH_BYTES];
    char certificate[DEV_PATH_BYTES];
    char key[DEV_PATH_BYTES];
    const struct sr_certificate_request client = {.kind = SR_CERTIFICATE_CLIENT,
                                                  .common_name = name,
                                                  .days = CERTIFICATE_DAYS,
                                                  .ca_certificate = node->ca,
                                                  .ca_key =
                                                      sr_path_join(ca_key, node->dir, "ca.key")};
    snprintf(certificate, sizeof(certificate), "%s/%.63s.crt", node->dir, name);
    snprintf(key, sizeof(key), "%s/%.63s.key", node->dir, name);
    return sr_certificate_make(&client, certificate, key, err);
}

static int write_certificates(struct dev_node *node, struct sr_err *err)
{
    char ca_key[DEV_PATH_BYTES];
    char certificate[DEV_PATH_BYTES];
    char key[DEV_PATH_BYTES];
    const struct sr_certificate_request ca = {
        .kind = SR_CERTIFICATE_CA, .common_name = "Strongroom dev CA", .days = CERTIFICATE_DAYS};
    const struct sr_certificate_request server = {.kind = SR_CERTIFICATE_NODE,
                                                  .common_name = "dev",
                                                  .days = CERTIFICATE_DAYS,
                                                  .dns_names = {"dev", "localhost"},
                                                  .dns_count = 2,
                                                  .addresses = {"127.0.0.1"},
                                                  .address_count = 1,
                                                  .ca_certificate = node->ca,
                                                  .ca_key = ca_key};
    SR_TRY(sr_certificate_make(&ca, sr_path_join(node->ca, node->dir, "ca.crt"),
                               sr_path_join(ca_key, node->dir, "ca.key"), err));
    sr_path_join(node->certificate, node->dir, "root.crt");
    sr_path_join(node->private_key, node->dir, "root.key");
    SR_TRY(dev_node_certify(node, "root", err));
    SR_TRY(dev_node_certify(node, "officer", err));
    return sr_certificate_make(&server, sr_path_join(certificate, node->dir, "dev.crt"),
                               sr_path_join(key, node->dir, "dev.key"), err);
}

static int write_master_key(const struct dev_node *node, struct sr_err *err)
{
    char path[DEV_PATH_BYTES];
    uint8_t key[32];
    SR_AUTO_WIPE(key);
    if (getentropy(key, sizeof(key)) != 0) {
        return sr_err_errno(err, SR_CRYPTO, errno, "get random bytes");
    }
    return sr_file_write(sr_path_join(path, node->dir, "master.key"), key, sizeof(key), err);
}

#define TLS "{certificate: \"%1$s/dev.crt\", private_key: \"%1$s/dev.key\", ca: \"%1$s/ca.crt\"}"

static int write_policy(const struct dev_node *node, struct sr_err *err)
{
    char path[DEV_PATH_BYTES];
    FILE *file = fopen(sr_path_join(path, node->dir, "policy.yaml"), "we");
    if (file == NULL) {
        return sr_err_errno(err, SR_IO, errno, "%s", path);
    }
    fputs("cluster: {administrators: [root, officer]}\n", file);
    default_policy_print_records(&node->settings->policy, file);
    fputs(node->settings->policy.user_count > 0 ? "auth: {required: true}\n" : "", file);
    /* Tests use root to prepare and check their records. */
    default_policy_print_users(&node->settings->policy, true, file);
    return fclose(file) == 0 ? SR_OK : sr_err_errno(err, SR_IO, errno, "%s", path);
}

static int write_config(const struct dev_node *node, const char *path, struct sr_err *err)
{
    FILE *file = fopen(path, "we");
    if (file == NULL) {
        return sr_err_errno(err, SR_IO, errno, "%s", path);
    }
    /* YAML accepts JSON escapes. Use the text between the quotes. */
    struct sr_buf dir = {0};
    sr_json_dump(sr_json_string(node->dir), &dir);
    dir.data[dir.size - 1] = 0;
    fprintf(file,
            "name: dev\n"
            "data_dir: \"%1$s/data\"\n"
            "encryption: {master_key: {file: \"%1$s/master.key\"}}\n"
            "cluster:\n"
            "  name: dev\n"
            "  bootstrap_delay: 0\n"
            "  initial_policy: \"%1$s/policy.yaml\"\n"
            "  members:\n"
            "    - name: dev\n"
            "      zone: dev\n"
            "      peer_address: '127.0.0.1:%3$d'\n"
            "      client_urls: ['https://127.0.0.1:%2$d']\n"
            "client: {listen: '%5$s:%2$d', threads: 1, tls: " TLS "}\n"
            "peer: {listen: '127.0.0.1:%3$d', tls: " TLS "}\n"
            "admin: {listen: '127.0.0.1:%4$d'}\n"
            "storage: {disk_reserve_bytes: 1048576}\n"
            "raft: {election_timeout: 300ms, log_retention_bytes: 0}\n"
            "unstable: {log_segment_bytes: 4194304}\n"
            "log: {level: error}\n",
            (const char *)dir.data + 1, node->ports[DEV_CLIENT], node->ports[DEV_PEER],
            node->ports[DEV_ADMIN], node->settings->on_all_interfaces ? "0.0.0.0" : "127.0.0.1");
    sr_buf_close(&dir);
    if (node->settings->has_console) {
        fprintf(file, "console: {listen: '127.0.0.1:%d'}\n", node->ports[DEV_CONSOLE]);
    }
    return fclose(file) == 0 ? SR_OK : sr_err_errno(err, SR_IO, errno, "%s", path);
}

/* ---- The process ---- */

static int start(struct dev_node *node, const char *program, struct sr_err *err)
{
    char config[DEV_PATH_BYTES];
    SR_TRY(write_config(node, sr_path_join(config, node->dir, "strongroom.yaml"), err));
    SR_TRY(write_policy(node, err));
    SR_TRY(sr_bootstrap_permission_write(SR_PATH(node->dir, "data"), NULL,
                                         (struct sr_bootstrap_permission){0}, err));
    pid_t parent = getpid();
    pid_t pid = fork();
    if (pid < 0) {
        return sr_err_errno(err, SR_IO, errno, "start %s", program);
    }
    if (pid == 0) {
        if (prctl(PR_SET_PDEATHSIG, SIGKILL) != 0 || getppid() != parent) {
            _exit(1);
        }
        sigset_t none;
        sigemptyset(&none);
        sigprocmask(SIG_SETMASK, &none, NULL);
        setsid(); /* a command may still need the node while it handles Ctrl-C */
        fcntl(node->in_use, F_SETFD, 0);
        execl(program, "strongroomd", "--config", config, (char *)NULL);
        perror(program);
        _exit(1);
    }
    node->pid = pid;
    return SR_OK;
}

int dev_node_open(struct dev_node *node, const struct dev_settings *settings, struct sr_err *err)
{
    char program[DEV_PATH_BYTES];
    *node = (struct dev_node){.settings = settings, .in_use = -1};
    if (find_program(program, err) || make_dir(node, err) ||
        reserve_ports(node, settings->port, err) || write_certificates(node, err) ||
        write_master_key(node, err)) {
        return err->status;
    }
    return start(node, program, err);
}

/* A node that has initialized its membership is the leader and has committed an entry. */
static bool reports_ready(struct strongroom_bytes packed)
{
    Strongroom__V1__MemberStatusResponse *status = strongroom__v1__member_status_response__unpack(
        NULL, packed.size, (const uint8_t *)packed.data);
    bool is_ready = status != NULL && status->epoch > 0 && status->feature_level > 0;
    sr_message_free(status);
    return is_ready;
}

static bool reports_audit_enabled(struct strongroom_bytes packed)
{
    Strongroom__V1__AuditStatusResponse *status = strongroom__v1__audit_status_response__unpack(
        NULL, packed.size, (const uint8_t *)packed.data);
    bool is_on = status != NULL && status->policy != NULL && status->policy->enabled;
    sr_message_free(status);
    return is_on;
}

static bool has_patterns(struct strongroom_bytes packed)
{
    Strongroom__V1__ErasureStatusResponse *status = strongroom__v1__erasure_status_response__unpack(
        NULL, packed.size, (const uint8_t *)packed.data);
    bool has = status != NULL && status->state != NULL && status->state->n_patterns > 0;
    sr_message_free(status);
    return has;
}

/* Calls @method once without arguments, and passes its response to @check. */
static bool call_and_check(struct strongroom *client, enum sr_method_id method,
                           bool (*check)(struct strongroom_bytes packed))
{
    const struct strongroom_options once = {.timeout_ms = 1000, .flags = STRONGROOM_FAIL_FAST};
    const struct strongroom_result *result = NULL;
    bool is_confirmed = strongroom_call(client, sr_method(method)->path, strongroom_text(""), &once,
                                        &result) == STRONGROOM_OK &&
                        check(result->packed);
    strongroom_result_free(result);
    return is_confirmed;
}

struct strongroom *dev_node_connect(const struct dev_node *node)
{
    const struct strongroom_config config = {.endpoints = node->endpoint,
                                             .ca = node->ca,
                                             .certificate = node->certificate,
                                             .private_key = node->private_key,
                                             .only_endpoints = true};
    struct strongroom *client = NULL;
    return strongroom_open(&config, &client, NULL) == STRONGROOM_OK ? client : NULL;
}

/* Each attempt uses a new client, because an old one would back off from the closed port. */
bool dev_node_is_ready(const struct dev_node *node)
{
    const struct default_policy *policy = &node->settings->policy;
    struct strongroom *client = dev_node_connect(node);
    bool is_ready =
        client != NULL && call_and_check(client, SR_METHOD_CLUSTER_MEMBER_STATUS, reports_ready) &&
        (!policy->audit || call_and_check(client, SR_METHOD_AUDIT_STATUS, reports_audit_enabled)) &&
        (policy->subjects.count == 0 ||
         call_and_check(client, SR_METHOD_ERASURE_STATUS, has_patterns));
    strongroom_close(client);
    return is_ready;
}

bool dev_node_has_exited(struct dev_node *node)
{
    if (node->pid > 0 && waitpid(node->pid, NULL, WNOHANG) != 0) {
        node->pid = 0;
    }
    return node->pid == 0;
}

void dev_node_close(struct dev_node *node)
{
    if (node->pid > 0) {
        kill(node->pid, SIGKILL); /* its data is disposable */
        waitpid(node->pid, NULL, 0);
    }
    for (int i = 0; i < DEV_PORT_COUNT; i++) {
        if (node->ports[i] != 0) {
            close(node->reservations[i]);
        }
    }
    if (node->in_use >= 0) {
        close(node->in_use);
    }
    if (node->sweeper > 0) {
        waitpid(node->sweeper, NULL, 0);
    }
}
