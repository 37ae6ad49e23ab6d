/* SPDX-License-Identifier: Apache-2.0
 *
 * Installs new TLS bundles on the ports when their files change or on reload, and warns before they
 * expire.
 *
 * Certificates are often renewed by another program, and all nodes get the new files at about the
 * same time. Bad files could therefore take down the entire cluster. So a port switches only to
 * files that pass the checks of tls_faults.c, and otherwise keeps its bundle and reports them.
 */
#include "node/net/certificates.h"

#include <inttypes.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/worker.h"
#include "node/net/tls_revoked.h"
#include "proto/certificate/renewal.h"

#define POLL_INTERVAL_MS 5000
#define DAY_S            86400

struct port {
    struct sr_tls_port *tls;
    char last_error[SR_ERR_TEXT_MAX]; /* the last failure that was logged */
    bool has_passed;          /* the bundle in use passed its checks, and is not rechecked */
    atomic_bool has_fault;    /* in the bundle in use */
    atomic_bool has_rejected; /* the files on disk */
};

struct sr_certificates {
    struct port ports[SR_PORT_COUNT];
    pthread_mutex_t changing; /* held while installing bundles; protects the next two */
    int64_t warned_day;       /* day of the last warnings, counted from 1970 */
    size_t warned_level;      /* counts what was due then, and again what had expired */
    struct sr_certificates_owner owner;
    struct sr_worker worker;
};

static int64_t now_s(void)
{
    return (int64_t)(sr_clock_wall_ms() / 1000);
}

/* ---- Warnings ---- */

static int64_t days_until(int64_t expires_s)
{
    int64_t left_s = expires_s - now_s();
    return left_s >= 0 ? left_s / DAY_S : -((-left_s + DAY_S - 1) / DAY_S);
}

static struct sr_certificate_expiry describe_expiry(const char *port, const char *kind,
                                                    struct sr_tls_validity validity)
{
    int64_t lifetime_s = validity.not_after - validity.not_before;
    int64_t left_s = validity.not_after - now_s();
    int64_t notice_s = strcmp(kind, "crl") == 0 ? sr_crl_notice_s(lifetime_s)
                                                : sr_certificate_notice_s(lifetime_s);
    return (struct sr_certificate_expiry){.port = port,
                                          .kind = kind,
                                          .days = days_until(validity.not_after),
                                          .expires_s = validity.not_after,
                                          .lifetime_s = lifetime_s,
                                          .needs_renewal = left_s < 0 || left_s < notice_s};
}

size_t sr_certificates_expiries(const struct sr_certificates *certificates,
                                struct sr_certificate_expiry out[SR_CERTIFICATE_EXPIRIES_MAX])
{
    size_t count = 0;
    for (enum sr_port i = 0; i < SR_PORT_COUNT; i++) {
        if (certificates->ports[i].tls == NULL) {
            continue;
        }
        struct sr_tls_bundle *bundle = sr_tls_port_get(certificates->ports[i].tls);
        struct sr_tls_expiry expiries = sr_tls_bundle_expiry(bundle);
        sr_tls_bundle_free(bundle);
        const char *name = sr_port_name(i);
        out[count++] = describe_expiry(name, "own", expiries.own);
        if (i != SR_PORT_CONSOLE) { /* the client port reports that CA */
            out[count++] = describe_expiry(name, "ca", expiries.ca);
        }
        if (expiries.crl.not_after != INT64_MAX) {
            out[count++] = describe_expiry(name, "crl", expiries.crl);
        }
        struct sr_tls_due_clients clients = sr_tls_port_due_clients(certificates->ports[i].tls);
        if (clients.count > 0) {
            out[count] = describe_expiry(name, "client", clients.first);
            out[count++].clients = clients;
        }
    }
    return count;
}

/* Rounds down, and uses days only from two days on. */
static void describe_time_left(const struct sr_certificate_expiry *expiry, char *out, size_t size)
{
    int64_t left_s = expiry->expires_s - now_s();
    if (left_s < 0) {
        (void)snprintf(out, size, "has expired");
    } else if (expiry->days >= 2) {
        (void)snprintf(out, size, "expires in %" PRId64 " days", expiry->days);
    } else if (left_s >= 7200) {
        (void)snprintf(out, size, "expires in %" PRId64 " hours", left_s / 3600);
    } else {
        (void)snprintf(out, size, "expires in %" PRId64 " minutes", left_s / 60);
    }
}

bool sr_certificate_warning(const struct sr_certificate_expiry *expiry,
                            char out[SR_CERTIFICATE_WARNING_BYTES])
{
    const char *which = strcmp(expiry->kind, "crl") == 0  ? "revocation list"
                        : strcmp(expiry->kind, "ca") == 0 ? "CA certificate"
                                                          : "certificate";
    char when[48];
    char others[48] = "";
    if (!expiry->needs_renewal) {
        return false;
    }
    describe_time_left(expiry, when, sizeof(when));
    if (expiry->clients.count == 0) {
        (void)snprintf(out, SR_CERTIFICATE_WARNING_BYTES, "the %s of the %s port %s", which,
                       expiry->port, when);
        return true;
    }
    if (expiry->clients.count > 1) {
        (void)snprintf(others, sizeof(others), "; %zu clients are due", expiry->clients.count);
    }
    (void)snprintf(out, SR_CERTIFICATE_WARNING_BYTES,
                   "the certificate of %.100s, or its CA, %s (%s port%s)", expiry->clients.name,
                   when, expiry->port, others);
    return true;
}

static void warn_daily(struct sr_certificates *certificates)
{
    struct sr_certificate_expiry expiries[SR_CERTIFICATE_EXPIRIES_MAX];
    size_t count = sr_certificates_expiries(certificates, expiries);
    int64_t today = now_s() / DAY_S;
    size_t level = 0;
    for (size_t i = 0; i < count; i++) {
        level += (size_t)expiries[i].needs_renewal + (expiries[i].days < 0);
    }
    /* Something that has become due or has expired since the last warning does not wait a day. */
    if (certificates->warned_day == today && certificates->warned_level >= level) {
        return;
    }
    certificates->warned_day = today;
    certificates->warned_level = level;
    char text[SR_CERTIFICATE_WARNING_BYTES];
    for (size_t i = 0; i < count; i++) {
        if (sr_certificate_warning(&expiries[i], text)) {
            sr_log(expiries[i].days < 0 ? SR_LOG_ERROR : SR_LOG_WARN, "certificates", text,
                   "days=%" PRId64, expiries[i].days);
        }
    }
}

/* ---- Reloading ---- */

static int check_switch(struct sr_tls_port *port, const struct sr_tls_bundle *old,
                        const struct sr_tls_bundle *fresh, bool is_requested, struct sr_err *err)
{
    SR_TRY(sr_tls_bundle_check_switch(old, fresh, is_requested, err));
    /* If the certificate in use is revoked too, the new one is no worse. */
    return sr_tls_port_revokes(port, fresh) && !sr_tls_port_revokes(port, old)
               ? sr_err_set(err, SR_REJECTED, "certificate %s: the cluster has revoked it",
                            sr_tls_bundle_files(fresh)->certificate)
               : SR_OK;
}

/* Returns whether the content changed. */
static bool install_bundle(struct sr_certificates *certificates, enum sr_port which,
                           struct sr_tls_bundle *bundle)
{
    struct port *port = &certificates->ports[which];
    struct sr_tls_bundle *old = sr_tls_port_get(port->tls);
    bool changed = !sr_tls_bundle_equals(old, bundle);
    sr_tls_bundle_free(old);
    sr_tls_port_set(port->tls, sr_tls_bundle_reference(bundle));
    port->last_error[0] = '\0';
    port->has_rejected = false;
    port->has_passed = false;
    if (changed) {
        certificates->warned_day = 0;
        sr_log(SR_LOG_INFO, "certificates", "reloaded TLS files", "port=%s days=%" PRId64,
               sr_port_name(which), days_until(sr_tls_bundle_expiry(bundle).own.not_after));
    }
    if (changed && certificates->owner.on_reloaded != NULL) {
        certificates->owner.on_reloaded(certificates->owner.arg, which, bundle);
    }
    return changed;
}

int sr_certificates_replace(struct sr_certificates *certificates,
                            struct sr_tls_bundle *bundles[SR_PORT_COUNT],
                            bool ret_changed[SR_PORT_COUNT], struct sr_err *err)
{
    int status = SR_OK;
    pthread_mutex_lock(&certificates->changing);
    /* All ports are checked before any is changed, so a rejected reload changes nothing. */
    for (size_t i = 0; i < SR_PORT_COUNT && status == SR_OK; i++) {
        if (bundles[i] != NULL && certificates->ports[i].tls != NULL) {
            struct sr_tls_bundle *old = sr_tls_port_get(certificates->ports[i].tls);
            status = check_switch(certificates->ports[i].tls, old, bundles[i], true, err);
            sr_tls_bundle_free(old);
        }
    }
    for (enum sr_port i = 0; i < SR_PORT_COUNT && status == SR_OK; i++) {
        if (bundles[i] != NULL && certificates->ports[i].tls != NULL) {
            ret_changed[i] = install_bundle(certificates, i, bundles[i]);
        }
    }
    pthread_mutex_unlock(&certificates->changing);
    return status;
}

/* The certificate and key are written separately, so they may not match at first. The port then
 * keeps its current bundle until the next poll. */
static void renew_if_changed(struct sr_certificates *certificates, enum sr_port which)
{
    struct port *port = &certificates->ports[which];
    struct sr_tls_bundle *old = sr_tls_port_get(port->tls);
    struct sr_tls_bundle *fresh = NULL;
    struct sr_err err = {0};
    bool is_current = !sr_tls_bundle_is_stale(old) ||
                      (sr_tls_bundle_load(sr_tls_bundle_files(old), &fresh, &err) == SR_OK &&
                       check_switch(port->tls, old, fresh, false, &err) == SR_OK);
    if (is_current && fresh != NULL) {
        install_bundle(certificates, which, fresh);
    }
    port->has_rejected = !is_current;
    /* Rejected files are tried again at each poll, but each reason is logged only once. */
    if (!is_current && strcmp(err.text, port->last_error) != 0) {
        (void)snprintf(port->last_error, sizeof(port->last_error), "%s", err.text);
        sr_log(SR_LOG_WARN, "certificates", "new TLS files rejected; keeping the previous ones",
               "port=%s reason=\"%s\"", sr_port_name(which), err.text);
    }
    sr_tls_bundle_free(fresh);
    sr_tls_bundle_free(old);
}

/* At startup there are no older files to keep. The node runs with a bad certificate, so that it can
 * report the fault and load the corrected files. */
static void check_in_use(struct port *port, enum sr_port which)
{
    struct sr_tls_faults faults;
    struct sr_tls_bundle *bundle = sr_tls_port_get(port->tls);
    sr_tls_bundle_faults(bundle, &faults);
    sr_tls_bundle_free(bundle);
    size_t first = 0;
    while (first < SR_TLS_FAULT_COUNT && faults.of[first].status == SR_OK) {
        first++;
    }
    port->has_passed = first == SR_TLS_FAULT_COUNT;
    if (!port->has_passed && !port->has_fault) {
        sr_log(SR_LOG_ERROR, "certificates", "members or clients will reject the TLS files in use",
               "port=%s reason=\"%s\"", sr_port_name(which), faults.of[first].text);
    }
    port->has_fault = !port->has_passed;
}

bool sr_certificates_are_failing(const struct sr_certificates *certificates)
{
    bool is_failing = false;
    for (size_t i = 0; i < SR_PORT_COUNT; i++) {
        is_failing |= certificates->ports[i].has_fault || certificates->ports[i].has_rejected;
    }
    return is_failing;
}

void sr_certificates_poll(struct sr_certificates *certificates)
{
    pthread_mutex_lock(&certificates->changing);
    for (enum sr_port i = 0; i < SR_PORT_COUNT; i++) {
        struct port *port = &certificates->ports[i];
        if (port->tls == NULL) {
            continue;
        }
        renew_if_changed(certificates, i);
        /* A fault can end without new files, such as when a certificate becomes valid. */
        if (!port->has_passed) {
            check_in_use(port, i);
        }
    }
    warn_daily(certificates);
    pthread_mutex_unlock(&certificates->changing);
}

static void *watch_certificates(void *arg)
{
    struct sr_certificates *certificates = arg;
    do {
        sr_certificates_poll(certificates);
    } while (sr_worker_sleep(&certificates->worker, POLL_INTERVAL_MS));
    return NULL;
}

/* ---- Start and stop ---- */

const char *sr_port_name(enum sr_port port)
{
    static const char *const names[SR_PORT_COUNT] = {"client", "peer", "admin", "console"};
    return names[port];
}

const char *sr_port_tls_setting(enum sr_port port)
{
    static const char *const names[SR_PORT_COUNT] = {"client.tls", "peer.tls", "admin.tls",
                                                     "console.certificate"};
    return names[port];
}

struct sr_tls_port *sr_certificates_port(const struct sr_certificates *certificates,
                                         enum sr_port port)
{
    return certificates->ports[port].tls;
}

struct sr_certificates *sr_certificates_new(struct sr_tls_bundle *bundles[SR_PORT_COUNT])
{
    struct sr_certificates *certificates = sr_zalloc(sizeof(*certificates));
    for (size_t i = 0; i < SR_PORT_COUNT; i++) {
        certificates->ports[i].tls = bundles[i] == NULL ? NULL : sr_tls_port_new(bundles[i]);
    }
    sr_check(pthread_mutex_init(&certificates->changing, NULL) == 0);
    sr_worker_init(&certificates->worker);
    return certificates;
}

void sr_certificates_start(struct sr_certificates *certificates,
                           const struct sr_certificates_owner *owner)
{
    certificates->owner = *owner;
    sr_worker_start(&certificates->worker, "sr-certificates", watch_certificates, certificates);
}

void sr_certificates_stop(struct sr_certificates *certificates)
{
    if (certificates != NULL) {
        sr_worker_stop(&certificates->worker);
    }
}

void sr_certificates_free(struct sr_certificates *certificates)
{
    if (certificates == NULL) {
        return;
    }
    sr_worker_close(&certificates->worker);
    for (size_t i = 0; i < SR_PORT_COUNT; i++) {
        sr_tls_port_free(certificates->ports[i].tls);
    }
    pthread_mutex_destroy(&certificates->changing);
    sr_free(certificates);
}
