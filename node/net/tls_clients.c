/* SPDX-License-Identifier: Apache-2.0
 *
 * Remembers the clients of a port whose certificates are due for renewal (decision 0462). A node
 * sees a client's certificate only in a handshake, and the client may present its next one to
 * another node. So a warning ends in either of two ways:
 *
 *   - its name connects to this port with a certificate that is not due, or
 *   - its certificate has not been used here for a quarter of the notice period, or for a day.
 *
 * The replicas of an application share a name, and one of them may fail to renew. If an older
 * certificate appears after a newer one, only the second way applies. Otherwise, each connection of
 * a healthy replica would end the warning, and an alert would never last long enough to fire.
 *
 * A full table keeps the certificates that expire first.
 */
#include <stdio.h>
#include <string.h>

#include "base/clock.h"
#include "node/net/tls_internal.h"
#include "proto/certificate/renewal.h"

#define UNUSED_MAX_S 86400

static int64_t now_s(void)
{
    return (int64_t)(sr_clock_wall_ms() / 1000);
}

static int64_t notice_s(struct sr_tls_validity validity)
{
    return sr_certificate_notice_s(validity.not_after - validity.not_before);
}

bool sr_tls_is_due(struct sr_tls_validity validity)
{
    return validity.not_after - now_s() < notice_s(validity);
}

/* The second condition drops an entry from a time at which the clock was wrong. */
static bool is_in_use(const struct tls_due_client *client)
{
    int64_t unused_s = now_s() - client->used_s;
    return client->used_s != 0 && sr_tls_is_due(client->validity) && unused_s <= UNUSED_MAX_S &&
           unused_s <= notice_s(client->validity) / 4;
}

/* Returns the entry of @name, or else the unused one that is oldest, or else the one that expires
 * last. */
static struct tls_due_client *find_entry(struct sr_tls_port *port, const char *name)
{
    struct tls_due_client *spare = NULL;
    struct tls_due_client *last = &port->due[0];
    for (struct tls_due_client *at = port->due; at < port->due + TLS_DUE_CLIENTS_MAX; at++) {
        if (at->used_s != 0 && strcmp(at->name, name) == 0) {
            return at;
        }
        if (!is_in_use(at)) {
            spare = spare != NULL && spare->used_s <= at->used_s ? spare : at;
        } else if (at->validity.not_after > last->validity.not_after) {
            last = at;
        }
    }
    return spare != NULL ? spare : last;
}

/* Records that the name of @entry has used a certificate with @validity. */
static void update_entry(struct tls_due_client *entry, struct sr_tls_validity validity)
{
    entry->has_replicas = entry->has_replicas && is_in_use(entry);
    bool is_due = sr_tls_is_due(validity);
    /* This is a healthy replica, which must not end the warning about the other. */
    if (entry->has_replicas && (!is_due || validity.not_after > entry->validity.not_after)) {
        return;
    }
    if (is_due && validity.not_after < entry->validity.not_after) {
        entry->has_replicas = true;
    }
    entry->validity = validity;
    entry->used_s = now_s();
}

void sr_tls_port_note_client(struct sr_tls_port *port, const char *name,
                             struct sr_tls_validity validity)
{
    bool is_due = sr_tls_is_due(validity);
    pthread_mutex_lock(&port->mutex);
    struct tls_due_client *entry = find_entry(port, name);
    if (entry->used_s != 0 && strcmp(entry->name, name) == 0) {
        update_entry(entry, validity);
    } else if (is_due && (!is_in_use(entry) || validity.not_after < entry->validity.not_after)) {
        *entry = (struct tls_due_client){.validity = validity, .used_s = now_s()};
        (void)snprintf(entry->name, sizeof(entry->name), "%s", name);
    }
    pthread_mutex_unlock(&port->mutex);
}

struct sr_tls_due_clients sr_tls_port_due_clients(struct sr_tls_port *port)
{
    struct sr_tls_due_clients due = {0};
    pthread_mutex_lock(&port->mutex);
    for (const struct tls_due_client *at = port->due; at < port->due + TLS_DUE_CLIENTS_MAX; at++) {
        if (is_in_use(at) && (due.count++ == 0 || at->validity.not_after < due.first.not_after)) {
            due.first = at->validity;
            memcpy(due.name, at->name, sizeof(due.name));
        }
    }
    pthread_mutex_unlock(&port->mutex);
    return due;
}
