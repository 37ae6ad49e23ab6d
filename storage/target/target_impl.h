/* SPDX-License-Identifier: Apache-2.0
 *
 * What all kinds of targets share, and the table of functions that each kind implements. target.c
 * checks names, states and options once, so these functions can rely on them. Inside
 * storage/target only.
 */
#ifndef SR_STORAGE_TARGET_TARGET_IMPL_H
#define SR_STORAGE_TARGET_TARGET_IMPL_H

#include <stdatomic.h>
#include <strings.h>

#include "storage/target/target.h"

struct sr_target_put {
    struct sr_target *target;
    char name[SR_TARGET_NAME_MAX];
    struct sr_target_put_options options;
    uint64_t size; /* so far */
    bool failed;   /* only abort is left */
};

/* Selects the entries of a listing. */
struct sr_target_query {
    const char *prefix;
    const char *after; /* only later names are listed; NULL: all */
    bool has_versions; /* noncurrent versions are listed too */
};

/* As sr_target_each_cb, with the ID of the version, which is "" or meaningless for a current one.
 */
typedef int (*sr_target_version_cb)(void *arg, const struct sr_target_object *object,
                                    const char *id, struct sr_err *err);

/* Each function works as its counterpart in target.h. Errors come without the prefix of target and
 * operation. A put embeds struct sr_target_put, and its kind frees it. */
struct sr_target_operations {
    void (*close)(struct sr_target *target);
    void (*wake)(struct sr_target *target); /* any thread: canceled is set */
    int (*probe)(struct sr_target *target, struct sr_err *err);
    /* SR_REJECTED: the bucket supports no locks. Otherwise sets @ret_is_known to whether the server
     * has stated that it does. NULL: this kind has no locks. */
    int (*probe_locks)(struct sr_target *target, bool *ret_is_known, struct sr_err *err);
    int (*put_begin)(struct sr_target *target, const char *name,
                     const struct sr_target_put_options *options, struct sr_target_put **ret,
                     struct sr_err *err);
    int (*put_write)(struct sr_target_put *put, const void *data, size_t size, struct sr_err *err);
    int (*put_finish)(struct sr_target_put *put, struct sr_target_object *ret, struct sr_err *err);
    void (*put_abort)(struct sr_target_put *put);
    int (*get)(struct sr_target *target, const char *name, uint64_t offset, uint64_t size,
               sr_target_data_cb on_data, void *arg, struct sr_err *err);
    int (*head)(struct sr_target *target, const char *name, struct sr_target_object *ret,
                struct sr_err *err);
    int (*list)(struct sr_target *target, const char *prefix, sr_target_each_cb each, void *arg,
                struct sr_err *err);
    int (*remove)(struct sr_target *target, const char *name, struct sr_err *err);
    /* NULL: remove already leaves the decision to the server. */
    int (*remove_unchecked)(struct sr_target *target, const char *name, struct sr_err *err);
    int (*list_versions)(struct sr_target *target, const char *prefix, sr_target_each_cb each,
                         void *arg, struct sr_err *err); /* NULL: this kind keeps no versions */
    int (*list_hidden)(struct sr_target *target, const char *prefix, const char *after,
                       sr_target_each_cb each, void *arg, struct sr_err *err); /* likewise */
    int (*clean)(struct sr_target *target, const char *prefix, uint64_t before_ms,
                 uint64_t *ret_count, struct sr_err *err); /* NULL: the service does it */

    /* For versions.h. A kind without versions and locks leaves them zero. */
    /* Lists in the order of the names. The versions of one name are sorted by their age. */
    int (*list_from)(struct sr_target *target, const struct sr_target_query *query,
                     sr_target_version_cb each, void *arg, struct sr_err *err);
    bool lists_newest_first;
    bool can_seek; /* the server skips the names up to query->after */
    int (*set_lock)(struct sr_target *target, const char *name, uint64_t until_ms,
                    struct sr_err *err);
};

struct sr_target_selection {
    const char *name;
    const char *id; /* NULL: no version is selected */
};

struct sr_target {
    const struct sr_target_operations *operations;
    char title[SR_TARGET_TITLE_MAX];
    char region[64];
    enum sr_target_lock lock_mode;
    bool is_lock_optional;
    bool putting;
    struct sr_target_guard guard;
    struct sr_target_selection selected; /* during sr_target_try_versions */
    atomic_bool canceled;
    struct sr_target_stats stats;
    atomic_ullong moved_bytes;
};

/* Returns the ID of the version of @name to which get, head, and set_lock must refer, or NULL for
 * the current one. */
const char *sr_target_selected_version(const struct sr_target *target, const char *name);

/* Returns the mode that a server's @text stands for, given its word for the mode compliance. */
static inline enum sr_target_lock sr_target_lock_from_text(const char *text, const char *compliance)
{
    if (text[0] == 0) {
        return SR_TARGET_LOCK_NONE;
    }
    return strcasecmp(text, compliance) == 0 ? SR_TARGET_LOCK_COMPLIANCE
                                             : SR_TARGET_LOCK_GOVERNANCE;
}

/* Whether @name is of the form that target.h describes. */
bool sr_target_name_is_valid(const char *name);

/* Calls the function below that the table in kinds.c has for the URL. SR_INVALID: it has none. */
int sr_target_open_by_scheme(const struct sr_target_config *config, struct sr_target **ret,
                             struct sr_err *err);

/* These open one kind of target. @config is for this kind of target, and its residency is checked.
 * The caller sets title and region. *@ret is an object whose first member is a struct sr_target. */
int sr_target_open_file(const struct sr_target_config *config, struct sr_target **ret,
                        struct sr_err *err);
int sr_target_open_azure(const struct sr_target_config *config, struct sr_target **ret,
                         struct sr_err *err);
int sr_target_open_gcs(const struct sr_target_config *config, struct sr_target **ret,
                       struct sr_err *err);
int sr_target_open_s3(const struct sr_target_config *config, struct sr_target **ret,
                      struct sr_err *err);

#endif
