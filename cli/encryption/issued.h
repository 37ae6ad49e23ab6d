/* SPDX-License-Identifier: Apache-2.0
 *
 * Finds and renews the certificates in a directory of `strongroom cluster init`, or in that of a CA
 * (decision 0158).
 */
#ifndef SR_CLI_ENCRYPTION_ISSUED_H
#define SR_CLI_ENCRYPTION_ISSUED_H

#include <glob.h>
#include <jansson.h>
#include <limits.h>
#include <stdint.h>

#include "cli/encryption/certificate.h"

#define ISSUED_NAME_BYTES   256
#define ISSUED_OPTIONS_FILE "operator/init.json" /* the options of `cluster init` */

struct issued {
    char path[PATH_MAX];   /* ends with ".crt"; its key ends with ".key" */
    char ca_dir[PATH_MAX]; /* has ca.crt, and perhaps ca.key and ca.crl */
    bool is_on_node;       /* it is DIR/NAME/tls/node.crt */
    bool is_for_monitoring;
    enum sr_certificate_kind kind;
    char name[ISSUED_NAME_BYTES];   /* the common name */
    char member[ISSUED_NAME_BYTES]; /* with is_on_node: NAME */
    /* The first list also has the URIs. */
    char dns_names[SR_SAN_MAX][ISSUED_NAME_BYTES], addresses[SR_SAN_MAX][ISSUED_NAME_BYTES];
    size_t dns_count, address_count;
    bool has_other_names;   /* which a renewal would lose, such as an email address */
    bool has_other_subject; /* it is not only a common name */
    int64_t expires_s;      /* since 1970 */
    bool is_due;            /* for renewal, by the rule of proto/certificate/renewal.h */
    bool is_revoked;
    bool has_valid_predecessor; /* it is revoked, but one from before a renewal still works */
    bool is_foreign;            /* the CA in ca_dir has not issued it */
};

/* Follows a certificate's path in those of its earlier versions. */
#define ISSUED_EARLIER ".[0-9]*"

/* Finds the files whose paths are the literal @prefix and a match of the glob @pattern. Zero
 * @ret first, and free it with globfree. */
void issued_glob(const char *prefix, const char *pattern, glob_t *ret);
/* Reads all certificates in @dir into the array @ret, which the caller frees with sr_free, also
 * after a failure. SR_NOT_FOUND: there are none. SR_INVALID: a file cannot be read. */
int issued_find(const char *dir, struct issued **ret, size_t *ret_count, struct sr_err *err);
/* Gets the Helm release and the namespace that `cluster init --kubernetes` has saved in @dir. Both
 * are valid names, and belong to the result, which the caller frees. NULL: @dir is of another kind.
 */
json_t *issued_read_release(const char *dir, const char **ret_name, const char **ret_namespace);
/* Fills only the names of @ret, from the certificate at @path. SR_INVALID: it cannot be read. */
int issued_read_names(const char *path, struct issued *ret, struct sr_err *err);
/* Adds the DNS names and addresses of @one to @request, which has none yet, and borrows them. */
void issued_copy_hosts(const struct issued *one, struct sr_certificate_request *request);
/* Checks that @one can be renewed with the key file @ca_key, or with ca.key if that is NULL.
 * SR_INVALID, or as issuer_open. */
int issued_check(const struct issued *one, const char *ca_key, struct sr_err *err);
/* Replaces the certificate, and the key if it is a node's, and keeps the old certificate as PATH.N,
 * so that it can be revoked. After a change of the CA, a node's directory also gets the new ca.crt.
 * Updates expires_s. Repeat it after an interruption. Fails as sr_certificate_make. */
int issued_renew(struct issued *one, const char *ca_key, unsigned days, struct sr_err *err);
/* Checks that a signing request can be written for @one. SR_INVALID. */
int issued_check_request(const struct issued *one, struct sr_err *err);
/* Writes a signing request for the names and the key of @one, and gets its path. Keeps a copy of
 * the certificate, and updates ca.crt, as issued_renew does. SR_NOT_FOUND: the key is elsewhere,
 * and @one is not on a node. Other errors as of sr_certificate_write_request. */
int issued_request(const struct issued *one, char ret_path[PATH_MAX], struct sr_err *err);

#endif
