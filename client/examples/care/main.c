/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements the HTTP server described in care.h. Usage: care-service PORT (0 picks a free port).
 */
#include <netinet/in.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "care.h"

#define CONNECTIONS_MAX  256
#define IDLE_SECONDS_MAX 60

struct body {
    struct upload upload; /* a letter is streamed instead of buffered */
    size_t size;          /* bytes received, which may exceed the buffer */
    char data[65536];
};

/* ---- Replies ---- */

static struct reply reply_text(unsigned status, const char *type, const char *text)
{
    struct reply reply = {.status = status};
    if (text != NULL) {
        reply.response = MHD_create_response_from_buffer(strlen(text), (void *)(uintptr_t)text,
                                                         MHD_RESPMEM_MUST_COPY);
    }
    if (reply.response != NULL) {
        MHD_add_response_header(reply.response, "Content-Type", type);
    }
    return reply;
}

struct reply reply_json(unsigned status, json_t *body)
{
    char *text = json_dumps(body, 0);
    struct reply reply = reply_text(status, "application/json", text);
    free(text);
    json_decref(body);
    return reply;
}

struct reply reply_error(unsigned status, const char *message)
{
    return reply_json(status, json_pack("{ss}", "error", message));
}

struct reply reply_failure(const struct strongroom_result *result)
{
    if (result->code == STRONGROOM_NOT_FOUND) {
        return reply_error(MHD_HTTP_NOT_FOUND, "not found");
    }
    if (result->code == STRONGROOM_DUPLICATE) {
        return reply_error(MHD_HTTP_CONFLICT, "another person has this number");
    }
    if (result->code == STRONGROOM_COMPACTED) {
        return reply_error(MHD_HTTP_GONE, "that time is before the retained history");
    }
    /* These messages contain no keys or values, so they are safe to log. */
    fprintf(stderr, "care-service: %s: %s; %s\n", result->endpoint, result->message, result->hint);
    if (result->code == STRONGROOM_OUTCOME_UNKNOWN || result->code == STRONGROOM_RESPONSE_LOST) {
        return reply_error(MHD_HTTP_GATEWAY_TIMEOUT, "it may have been saved: read the record");
    }
    return reply_error(MHD_HTTP_SERVICE_UNAVAILABLE, "nothing was changed: try again later");
}

/* ---- Requests ---- */

/* Parses a number of up to 18 digits. Returns -1 if @text is invalid. */
static int64_t number_of(const char *text)
{
    size_t digits = strspn(text, "0123456789");
    return digits >= 1 && digits <= 18 && text[digits] == 0 ? strtoll(text, NULL, 10) : -1;
}

/* Builds the entry for @body; the caller frees it. Returns NULL if @body is invalid. */
static char *make_entry(const struct body *body)
{
    json_t *json = json_loadb(body->data, body->size, 0, NULL);
    char *entry = NULL;
    if (json_unpack_ex(json, NULL, JSON_VALIDATE_ONLY, "{ssss!}", "carer", "text") == 0) {
        entry = json_dumps(json, JSON_COMPACT);
    }
    json_decref(json);
    return entry;
}

static struct strongroom_bytes bytes_of(const struct body *body)
{
    return (struct strongroom_bytes){body->data, body->size};
}

static struct strongroom_caller caller_of(struct MHD_Connection *connection)
{
    return (struct strongroom_caller){
        .on_behalf_of = MHD_lookup_connection_value(connection, MHD_HEADER_KIND, "X-User"),
        .purpose = "direct-care"};
}

/* Returns NAME if @path is "/letters/NAME", or else NULL. */
static const char *letter_name(const char *path)
{
    int end = 0;
    (void)sscanf(path, "/letters/%*64[a-z0-9-]%n", &end);
    return end > 0 && path[end] == 0 ? path + strlen("/letters/") : NULL;
}

/* Sets the prefix of @person from @url. Returns the rest of @url, or NULL if it has no valid ID. */
static const char *parse_person(const char *url, struct person *person)
{
    char id[65]; /* contains no slash, so prefixes cannot nest */
    int end = 0;
    if (sscanf(url, "/people/%64[a-z0-9-]%n", id, &end) != 1) {
        return NULL;
    }
    snprintf(person->prefix, sizeof(person->prefix), "care/%s/", id);
    return url + end;
}

static struct reply route_write(const struct person *person, const char *method, const char *path,
                                const struct body *body)
{
    if (strcmp(method, "DELETE") == 0 && *path == 0) {
        return erase_person(person);
    }
    if (strcmp(method, "PUT") == 0 && strcmp(path, "/number") == 0) {
        return set_number(person, bytes_of(body));
    }
    bool is_note = strcmp(method, "POST") == 0 && strcmp(path, "/notes") == 0;
    bool is_plan = strcmp(method, "PUT") == 0 && strncmp(path, "/plan/", 6) == 0;
    int64_t version = is_plan ? number_of(path + 6) : 0;
    if (!is_note && version < 1) {
        return reply_error(MHD_HTTP_NOT_FOUND, "no such path");
    }
    char *entry = make_entry(body);
    if (entry == NULL) {
        return reply_error(MHD_HTTP_BAD_REQUEST, "body: send JSON with the strings carer and text");
    }
    struct reply reply = is_note ? add_note(person, entry) : revise_plan(person, version, entry);
    free(entry);
    return reply;
}

static struct reply route_read(const struct person *person, struct MHD_Connection *connection,
                               const char *path)
{
    if (*path == 0) {
        const char *at = MHD_lookup_connection_value(connection, MHD_GET_ARGUMENT_KIND, "at");
        int64_t at_ms = at != NULL ? number_of(at) : -1;
        return at == NULL || at_ms >= 0
                   ? read_record(person, at_ms)
                   : reply_error(MHD_HTTP_BAD_REQUEST, "at: expected milliseconds since 1970");
    }
    if (strcmp(path, "/plan") == 0) {
        return read_plan_history(person);
    }
    if (letter_name(path) != NULL) {
        return read_letter(person, letter_name(path));
    }
    if (strcmp(path, "/changes") != 0) {
        return reply_error(MHD_HTTP_NOT_FOUND, "no such path");
    }
    const char *seen = MHD_lookup_connection_value(connection, MHD_HEADER_KIND, "Last-Event-ID");
    if (seen == NULL) {
        seen = MHD_lookup_connection_value(connection, MHD_GET_ARGUMENT_KIND, "after");
    }
    if (seen != NULL && number_of(seen) < 0) {
        return reply_error(MHD_HTTP_BAD_REQUEST, "after: expected a revision");
    }
    return follow_changes(person, seen != NULL ? number_of(seen) + 1 : 0);
}

static struct reply route(struct strongroom *client, struct MHD_Connection *connection,
                          const char *method, const char *url, const struct body *body)
{
    bool is_get = strcmp(method, "GET") == 0;
    if (is_get && strcmp(url, "/") == 0) {
        return reply_text(MHD_HTTP_OK, "text/html", page);
    }
    if (body->size > sizeof(body->data)) {
        return reply_error(MHD_HTTP_CONTENT_TOO_LARGE, "body: send 64 KiB at most");
    }
    struct person person = {.client = client, .caller = caller_of(connection)};
    if (strcmp(method, "POST") == 0 && strcmp(url, "/search") == 0) {
        return find_people(&person, bytes_of(body)); /* a URL would be logged */
    }
    const char *path = parse_person(url, &person);
    if (path == NULL) {
        return reply_error(MHD_HTTP_NOT_FOUND,
                           "a person ID is 1 to 64 characters of a-z, 0-9, and '-'");
    }
    return is_get ? route_read(&person, connection, path)
                  : route_write(&person, method, path, body);
}

/* Returns NULL if out of memory. */
static struct body *begin_body(struct strongroom *client, struct MHD_Connection *connection,
                               const char *method, const char *url)
{
    struct body *body = calloc(1, sizeof(*body));
    struct person person = {.client = client, .caller = caller_of(connection)};
    const char *path = parse_person(url, &person);
    if (body != NULL && strcmp(method, "PUT") == 0 && path != NULL && letter_name(path) != NULL) {
        upload_begin(&body->upload, &person, letter_name(path));
    }
    return body;
}

/* Called by libmicrohttpd for the headers, for each chunk of the body, and at its end. */
static enum MHD_Result on_request(void *client, struct MHD_Connection *connection, const char *url,
                                  const char *method, const char *version, const char *chunk,
                                  size_t *chunk_size, void **state)
{
    struct body *body = *state;
    (void)version;
    if (body == NULL) {
        *state = begin_body(client, connection, method, url);
        return *state != NULL ? MHD_YES : MHD_NO;
    }
    if (*chunk_size > 0) {
        if (body->upload.result != NULL) {
            upload_add(&body->upload, (struct strongroom_bytes){chunk, *chunk_size});
        } else if (body->size + *chunk_size <= sizeof(body->data)) {
            memcpy(body->data + body->size, chunk, *chunk_size);
        }
        body->size += *chunk_size;
        *chunk_size = 0;
        return MHD_YES;
    }
    struct reply reply = body->upload.result != NULL ? upload_finish(&body->upload)
                                                     : route(client, connection, method, url, body);
    if (reply.response == NULL) {
        return MHD_NO;
    }
    MHD_add_response_header(reply.response, "Cache-Control", "no-store");
    enum MHD_Result queued = MHD_queue_response(connection, reply.status, reply.response);
    MHD_destroy_response(reply.response);
    return queued;
}

static void on_completed(void *arg, struct MHD_Connection *connection, void **state,
                         enum MHD_RequestTerminationCode reason)
{
    (void)arg, (void)connection, (void)reason;
    struct body *body = *state;
    if (body != NULL) {
        upload_close(&body->upload);
    }
    free(body);
}

/* ---- The process ---- */

/* Serves until a signal in @stop arrives. Returns the exit code. */
static int serve(struct strongroom *client, uint16_t port, const sigset_t *stop)
{
    struct sockaddr_in address = {
        .sin_family = AF_INET, .sin_port = htons(port), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    struct MHD_Daemon *server = MHD_start_daemon(
        MHD_USE_THREAD_PER_CONNECTION | MHD_USE_AUTO_INTERNAL_THREAD, port, NULL, NULL, on_request,
        client, MHD_OPTION_SOCK_ADDR, &address, MHD_OPTION_NOTIFY_COMPLETED, on_completed, NULL,
        MHD_OPTION_CONNECTION_LIMIT, CONNECTIONS_MAX, MHD_OPTION_CONNECTION_TIMEOUT,
        IDLE_SECONDS_MAX, MHD_OPTION_END);
    if (server == NULL) {
        fprintf(stderr, "care-service: cannot listen on port %d; use another port\n", port);
        return 1;
    }
    printf("http://127.0.0.1:%d\n", MHD_get_daemon_info(server, MHD_DAEMON_INFO_BIND_PORT)->port);
    fflush(stdout);
    int number;
    sigwait(stop, &number);
    strongroom_shutdown(client); /* wakes the threads that wait for changes */
    MHD_stop_daemon(server);
    return 0;
}

int main(int argc, char **argv)
{
    int64_t port = argc == 2 ? number_of(argv[1]) : -1;
    if (port < 0 || port > UINT16_MAX) {
        fputs("usage: care-service PORT\n", stderr);
        return 2;
    }
    sigset_t stop;
    sigemptyset(&stop);
    sigaddset(&stop, SIGINT);
    sigaddset(&stop, SIGTERM);
    pthread_sigmask(SIG_BLOCK, &stop, NULL);

    struct strongroom *client;
    const struct strongroom_result *result;
    int code = 1;
    if (strongroom_open(NULL, &client, &result) == STRONGROOM_OK) {
        code = serve(client, (uint16_t)port, &stop);
    } else {
        fprintf(stderr, "care-service: %s; %s\n", result->message, result->hint);
    }
    strongroom_result_free(result);
    strongroom_close(client);
    return code;
}
