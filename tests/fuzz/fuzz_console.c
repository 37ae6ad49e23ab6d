/* SPDX-License-Identifier: Apache-2.0
 *
 * Fuzzes a connection to the console port, which anyone can open without a certificate. Besides
 * memory errors, it looks for a call that reaches the service although another website could have
 * caused it (decision 0349).
 */
#include <string.h>

#include "base/check.h"
#include "node/rpc/transfer.h"
#include "node/rpc/web.h"
#include "server_connection.h"

#define HOST   "records.example"
#define ORIGIN "https://" HOST

static bool starts_with(const char *text, const char *prefix)
{
    return strncmp(text, prefix, strlen(prefix)) == 0;
}

/* Deliberately not the product's code: after the host's name, only a port may follow. */
static bool is_loopback(const char *host)
{
    const char *rest = starts_with(host, "localhost") ? host + strlen("localhost")
                       : starts_with(host, "[::1]")   ? host + strlen("[::1]")
                       : starts_with(host, "127.")    ? host + strspn(host, "0123456789.")
                                                      : NULL;
    return rest != NULL &&
           (rest[0] == 0 || (rest[0] == ':' && rest[1 + strspn(rest + 1, "0123456789")] == 0));
}

static void check_call(const struct sr_call *public_call)
{
    const struct rpc_call *call = (const struct rpc_call *)public_call; /* its first member */
    const char *host = rpc_transfer_header(call, "host");
    const char *origin = rpc_transfer_header(call, "origin");
    sr_check(public_call->is_console && public_call->operations == &rpc_web_operations);
    sr_check(call->method == RPC_POST && call->content_type.size >= strlen("application/json"));
    sr_check(host != NULL && (strcmp(host, HOST) == 0 || is_loopback(host)));
    if (origin != NULL && strcmp(origin, ORIGIN) != 0) {
        const char *separator = strstr(origin, "://");
        sr_check(is_loopback(host) && separator != NULL && strcmp(separator + 3, host) == 0);
    }
}

/* Serves one page of each kind: a static file with its own security policy, and a built one. */
static bool on_page(const void *arg, void *handler_arg, struct sr_rpc_console_page *page)
{
    static const uint8_t file[100000]; /* more than the initial window of an HTTP/2 stream */
    (void)arg;
    (void)handler_arg;
    sr_check(strchr(page->path, '?') == NULL);
    page->type = "text/plain";
    if (strcmp(page->path, "/") == 0) {
        page->file = (struct sr_bytes){file, sizeof(file)};
        sr_buf_append_text(&page->security_policy, "default-src 'self'");
        sr_buf_append_u8(&page->security_policy, 0);
        return true;
    }
    sr_buf_append_text(&page->body, "{}");
    return strcmp(page->path, "/config.json") == 0;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static char origin[] = ORIGIN;
    static char *const urls[] = {origin};
    static const struct sr_rpc_console_options options = {
        .urls = urls, .url_count = 1, .on_page = on_page};
    static const struct fuzz_port console_port = {.console = &options, .check_call = check_call};
    fuzz_server_connection(&console_port, data, size);
    return 0;
}
