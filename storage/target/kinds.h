/* SPDX-License-Identifier: Apache-2.0
 *
 * Reports what the rest of the program needs to know about a target without opening it. The scheme
 * of a target's URL selects its kind, such as an S3 bucket or a directory. Code outside
 * storage/target calls these functions instead of comparing schemes, so that a new kind needs no
 * change there. Any thread may call them.
 */
#ifndef SR_STORAGE_TARGET_KINDS_H
#define SR_STORAGE_TARGET_KINDS_H

#include <stdbool.h>

#include "base/err.h"

/* The URLs of all kinds, for help texts and errors. */
#define SR_TARGET_URL_FORMS                                                                        \
    "s3://BUCKET/PREFIX, azure://ACCOUNT/CONTAINER/PREFIX, gs://BUCKET/PREFIX, or "                \
    "file:///DIRECTORY"

struct sr_target_config;

/* Whose protocol and credentials a target uses. SR_CLOUD_AWS includes all S3 servers. */
enum sr_cloud { SR_CLOUD_AWS, SR_CLOUD_AZURE, SR_CLOUD_GOOGLE, SR_CLOUD_NONE };

/* Returns SR_CLOUD_NONE for a directory, or for a URL of no known kind. */
enum sr_cloud sr_target_cloud(const char *url);

/* Returns the feature level that introduced the kind of @url (docs/compatibility.md), or 1 if it is
 * of no known kind. */
unsigned sr_target_feature_level(const char *url);

/* What an operator can do about a setting of a bucket. Each is a static phrase in the imperative.
 */
struct sr_target_remedies {
    const char *soft_delete; /* deleted objects can be restored */
    const char
        *retention; /* deletion is rejected, because of a lock on all objects or a permission */
    const char *object_lock; /* single objects cannot be locked */
    const char *hidden;      /* an object is hidden (sr_target_list_hidden) */
};

/* @url must be valid. */
const struct sr_target_remedies *sr_target_remedies(const char *url);

/* Returns whether @url has the form of a known kind; sr_target_open checks the details. The result
 * depends on @url alone, because all members must agree on whether a policy is valid. */
bool sr_target_url_is_valid(const char *url);

/* Returns whether @url names a directory in the node's file system. Such a target has no endpoint,
 * credentials, or retries, and its region cannot be verified. */
bool sr_target_is_local(const char *url);
/* Returns the path of a local target, which points into @url, or NULL for any other target. */
const char *sr_target_directory(const char *url);

/* Returns whether requests to @url carry MD5 checksums, which OpenSSL may be configured to lack. */
bool sr_target_needs_md5(const char *url);

/* Checks that the credentials_file of @config, if it has one, is usable for at least one kind. It
 * ignores the URL, which a node's own configuration does not have. It reads the file, but contacts
 * no server. Errors: SR_NOT_FOUND, SR_REJECTED (other users can read the file), SR_INVALID. */
int sr_target_check_credentials_file(const struct sr_target_config *config, struct sr_err *err);

#endif
