/* SPDX-License-Identifier: Apache-2.0
 *
 * Changes the subjects that a file or the cluster lists, for --from and `strongroom erase due`.
 */
#ifndef SR_CLI_ERASURE_ERASE_LIST_H
#define SR_CLI_ERASURE_ERASE_LIST_H

#include <stdio.h>

#include "cli/core/command.h"
#include "proto/erasure.pb-c.h"

/* Zero it at first. */
struct erase_list {
    struct sr_buf text;
    char **subjects; /* point into the text; without duplicates */
    size_t count;
    int64_t revision;      /* for EraseRequest.unchanged_since; 0: none */
    const char *reference; /* likewise; NULL: none */

    /* The results of erase_list_query. */
    int64_t legacy_revision; /* the highest of ErasureQueryResponse */
    int64_t last_request;    /* the highest revision of the pending erasures */
    bool may_read_status;

    /* The results of erase_list_send so far. */
    size_t retained;       /* changed within their retention period */
    size_t maybe_retained; /* changed, although it is unknown whether that period has ended */
    size_t changed;
    size_t undecided; /* only recorded, because they need an approval */
    size_t empty;     /* of those, the ones without current records */
    size_t hidden;    /* of those, the ones that were hidden or shown, and not erased */
    size_t skipped;   /* not canceled or confirmed, because they were not hidden */
    size_t erased;    /* before this command, of all subjects */
    size_t visible;   /* likewise, without any erasure */
    /* Not erased, because the cluster cannot check that they are unchanged. */
    size_t too_large;
    size_t blocked; /* by a legal hold, or by a change since their review */
    uint64_t records;
    uint64_t last_erasure;    /* its number */
    const char *last_subject; /* of that erasure; NULL: none */
    struct sr_buf in_steps;   /* const char *: the subjects for which erase_is_in_steps */
};

/* Whether the subject of @response is hidden only because it is too large to erase at once. */
static inline bool erase_is_in_steps(const Strongroom__V1__EraseResponse *response)
{
    return response->hidden != NULL && response->hidden->grace_period_ms == 0;
}

/* Reads one subject from each nonempty line of @path, which is "-" for standard input. SR_INVALID:
 * there is none, or the file is not text. Or as sr_file_read. */
int erase_list_read(struct erase_list *list, const char *path, struct sr_err *err);
/* Prints the subjects that are due, and lists them. Exits if a call fails. */
void erase_list_fetch_due(struct erase_list *list, struct command_context *ctx);
/* Lists only @subject, which it borrows. */
void erase_list_set(struct erase_list *list, char *subject);
/* Queries each subject, and sorts them for erase_list_send. Prints each pending erasure to @review,
 * unless that is NULL. Returns as erase_list_send does. */
int erase_list_query(struct erase_list *list, struct command_context *ctx, FILE *review);
/* Calls @method of the Erasure service for each subject, and shows the progress. Returns EXIT_DONE,
 * or prints the first error and returns its exit code. */
int erase_list_send(struct erase_list *list, struct command_context *ctx, enum sr_method_id method,
                    const char *reason);
void erase_list_close(struct erase_list *list);

#endif
