/* SPDX-License-Identifier: Apache-2.0
 *
 * Collects the log and the admin port's pages for a bug report, each within a time limit.
 */
#include <curl/curl.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/file.h"
#include "cli/maintenance/debug.h"
#include "cli/util/input.h"

#define LOG_LINES "--lines=50000"

int debug_capture(int (*work)(void *arg), void *arg, unsigned seconds, struct sr_buf *out,
                  struct sr_err *err)
{
    int ends[2];
    if (pipe2(ends, O_CLOEXEC) != 0) {
        return sr_err_errno(err, SR_IO, errno, "create a pipe");
    }
    pid_t child = fork();
    if (child == 0) {
        (void)setsid(); /* Ctrl-Z must not stop it while it has paused a thread of the node */
        (void)signal(SIGALRM, SIG_DFL);
        alarm(seconds);
        _exit(dup2(ends[1], STDOUT_FILENO) < 0 ? errno : work(arg));
    }
    int fork_errno = errno;
    close(ends[1]);
    int status = child < 0 ? sr_err_errno(err, SR_IO, fork_errno, "fork")
                           : sr_file_read_fd(ends[0], DEBUG_BYTES_MAX, out, err);
    close(ends[0]);
    int end = 0;
    if (child > 0 && waitpid(child, &end, 0) == child && end != 0 && status == SR_OK) {
        return WIFEXITED(end) ? sr_err_errno(err, SR_IO, WEXITSTATUS(end), "cannot be read")
                              : sr_err_set(err, SR_IO, "timed out after %u s", seconds);
    }
    return status;
}

/* ---- The log ---- */

static int print_log(void *path)
{
    if (path == NULL) {
        execlp("journalctl", "journalctl", "--quiet", "--unit=strongroom", "--output=cat",
               LOG_LINES, NULL);
    } else if (access(path, R_OK) == 0) {
        execlp("tail", "tail", LOG_LINES, "--", path, NULL);
    }
    return errno;
}

/* Empties the quoted values that follow @start. Users sometimes type a password as their name. */
static void redact_values(char *line, const char *start)
{
    for (char *at = strstr(line, start); at != NULL; at = strstr(at, start)) {
        at += strlen(start);
        const char *end = at;
        while (*end != 0 && *end != '"') {
            end += end[0] == '\\' && end[1] != 0 ? 2 : 1;
        }
        memmove(at, end, strlen(end) + 1);
    }
}

/* Other programs write to the same log, and a credentials_command may print anything. */
static bool is_node_log_line(const char *line)
{
    return (strstr(line, "level=") != NULL && strstr(line, " component=") != NULL) ||
           (strstr(line, "\"level\":") != NULL && strstr(line, "\"component\":") != NULL);
}

int debug_log(char *path, unsigned seconds, struct sr_buf *out, struct sr_err *err)
{
    static const char *const personal[] = {" user=\"",    " actor=\"",    " by=\"",
                                           "\"user\":\"", "\"actor\":\"", "\"by\":\""};
    struct sr_buf all = {0};
    int status = debug_capture(print_log, path, seconds, &all, err);
    for (size_t i = 0; i < all.size; i++) { /* a power cut leaves zeros */
        all.data[i] = all.data[i] == 0 ? '\n' : all.data[i];
    }
    sr_buf_append_u8(&all, 0);
    for (char *rest = (char *)all.data; rest != NULL;) {
        char *line = strsep(&rest, "\n");
        if (!is_node_log_line(line)) {
            continue;
        }
        for (size_t i = 0; i < sizeof(personal) / sizeof(personal[0]); i++) {
            redact_values(line, personal[i]);
        }
        sr_buf_append(out, line, strlen(line));
        sr_buf_append_u8(out, '\n');
    }
    sr_buf_wipe(&all);
    const char *source = path != NULL ? path : "the journal (or use --log FILE)";
    SR_TRY_PREFIX(status, err, "%s", source);
    return out->size > 0
               ? SR_OK
               : sr_err_set(err, SR_NOT_FOUND, "%s: no log lines of a node found", source);
}

/* ---- The admin port ---- */

static size_t on_body(char *data, size_t size, size_t count, void *arg)
{
    struct sr_buf *out = arg;
    sr_buf_append(out, data, size * count);
    return out->size > DEBUG_BYTES_MAX ? 0 : size * count;
}

int debug_page(const struct sr_config *config, const struct sr_config_tls *client_tls,
               const char *path, unsigned seconds, struct sr_buf *out, struct sr_err *err)
{
    const struct sr_config_tls *tls = config->admin.tls;
    CURL *curl = config->admin.listen == NULL ? NULL : curl_easy_init();
    if (curl == NULL) {
        return sr_err_set(err, SR_NOT_FOUND, "no admin port is configured");
    }
    char url[512];
    snprintf(url, sizeof(url), "%s://%s%s", tls != NULL ? "https" : "http", config->admin.listen,
             path);
    curl_easy_setopt(curl, CURLOPT_URL, url);
    curl_easy_setopt(curl, CURLOPT_PROXY, "");
    curl_easy_setopt(curl, CURLOPT_TIMEOUT, (long)seconds);
    curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, on_body);
    curl_easy_setopt(curl, CURLOPT_WRITEDATA, out);
    if (tls != NULL) { /* Trust only the port's own chain. It need not name admin.listen. */
        curl_easy_setopt(curl, CURLOPT_CAINFO, tls->certificate);
        curl_easy_setopt(curl, CURLOPT_CAPATH, NULL);
        curl_easy_setopt(curl, CURLOPT_SSL_VERIFYHOST, 0L);
        client_tls = client_tls->certificate != NULL ? client_tls : tls;
        curl_easy_setopt(curl, CURLOPT_SSLCERT, client_tls->certificate);
        curl_easy_setopt(curl, CURLOPT_SSLKEY, client_tls->private_key);
    }
    long http = 0;
    CURLcode code = curl_easy_perform(curl);
    curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &http);
    curl_easy_cleanup(curl);
    if (code != CURLE_OK) {
        return sr_err_set(err, SR_IO, "%s: %s", url, curl_easy_strerror(code));
    }
    return http == 200 ? SR_OK : sr_err_set(err, SR_REJECTED, "%s: HTTP status %ld", url, http);
}
