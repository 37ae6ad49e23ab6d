/* SPDX-License-Identifier: Apache-2.0
 *
 * Runs the benchmark's load with libpq.
 */
#include <err.h>
#include <libpq-fe.h>
#include <stdlib.h>

#include "load.h"

struct load {
    PGconn **connections;
    const char *text;
};

static PGconn *connect_and_prepare(const json_t *op)
{
    char port[16];
    snprintf(port, sizeof(port), "%d", (int)number_of(op, "port"));
    const char *names[] = {"host",        "port",    "user",   "dbname", "sslmode",
                           "sslrootcert", "sslcert", "sslkey", NULL};
    const char *values[] = {text_of(op, "host"),
                            port,
                            text_of(op, "user"),
                            text_of(op, "database"),
                            "verify-ca",
                            text_of(op, "ca"),
                            text_of(op, "certificate"),
                            text_of(op, "private_key"),
                            NULL};
    PGconn *connection = PQconnectdbParams(names, values, 0);
    PGresult *result = PQprepare(connection, "call", text_of(op, "sql"), 0, NULL);
    if (PQresultStatus(result) != PGRES_COMMAND_OK) {
        errx(1, "%s", PQerrorMessage(connection));
    }
    PQclear(result);
    return connection;
}

static void execute(void *arg, size_t number, const char *key)
{
    const struct load *load = arg;
    const char *values[] = {key, load->text};
    PGresult *result = PQexecPrepared(load->connections[number], "call", 2, values, NULL, NULL, 0);
    if (PQntuples(result) != 1) {
        errx(1, "no row: %s", PQresultErrorMessage(result));
    }
    PQclear(result);
}

int main(void)
{
    for (json_t *op; (op = operation_read()) != NULL; json_decref(op)) {
        size_t count = (size_t)number_of(op, "in_flight");
        struct load load = {calloc(count, sizeof(PGconn *)), text_of(op, "text")};
        for (size_t i = 0; i < count; i++) {
            load.connections[i] = connect_and_prepare(op);
        }
        json_t *result = load_measure(op, execute, &load);
        for (size_t i = 0; i < count; i++) {
            PQfinish(load.connections[i]);
        }
        free(load.connections);
        operation_respond(op, "result", result);
    }
    return 0;
}
