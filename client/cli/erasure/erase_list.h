/* SPDX-License-Identifier: Apache-2.0
 *
 * Changes the subjects that a file or the cluster lists, for --from and `strongroom erase due`.
 */
#ifndef SR_CLIENT_CLI_ERASURE_ERASE_LIST_H
#define SR_CLIENT_CLI_ERASURE_ERASE_LIST_H

#include "client/cli/core/command.h"

/* Zero it at first. */
struct erase_list {
    struct sr_buf text;
    char **subjects; /* point into the text; sorted, without duplicates */
    size_t count;
    int64_t revision; /* at which the cluster began to list them; 0: a file did */

    /* The results so far. */
    size_t changed;
    size_t empty;   /* of those, the ones without current records */
    size_t hidden;  /* of those, the ones that were hidden or shown, and not erased */
    size_t skipped; /* not canceled or confirmed, because they were not hidden */
    size_t erased;  /* before this command, of all subjects */
    size_t visible; /* likewise, without any erasure */
    uint64_t records;
    uint64_t last_erasure; /* its number */
};

/* Reads one subject from each nonempty line of @path, which is "-" for standard input. SR_INVALID:
 * there is none, or the file is not text. Or as sr_file_read. */
int erase_list_read(struct erase_list *list, const char *path, struct sr_err *err);
/* Prints the subjects that are due, and lists them. Exits if a call fails. */
void erase_list_fetch_due(struct erase_list *list, struct command_context *ctx);
/* Calls @method of the Erasure service for each subject, and shows the progress. Returns EXIT_DONE,
 * or prints the first error and returns its exit code. */
int erase_list_send(struct erase_list *list, struct command_context *ctx, const char *method,
                    const char *reason);
void erase_list_close(struct erase_list *list);

#endif
