/* SPDX-License-Identifier: Apache-2.0
 *
 * Shares the state of `strongroom export` among its parts (decision 0249):
 *
 *    export.c         reads the options, and reports the result
 *    export_file.c    creates or resumes the files, and keeps the resume point
 *    export_passes.c  reads the pages
 *    export_lines.c   writes the lines of both formats
 *
 * A function that returns an int returns an exit code, and has printed its error.
 */
#ifndef SR_CLI_KV_EXPORT_H
#define SR_CLI_KV_EXPORT_H

#include "cli/core/command.h"
#include "cli/util/progress.h"
#include "proto/rpc.pb-c.h"

/* The passes through the range, in their order (export_passes.c). */
enum export_pass { PASS_ERASED, PASS_RECORDS, PASS_RECHECK, PASS_LATER_ERASURES, PASS_DONE };

/* What a resumed export must know. The numbers have Jansson's type, since they are stored. */
struct export_state {
    json_int_t cluster_id;
    json_int_t revision;
    json_int_t since_revision; /* 0: all records */
    /* Those of the store when the export began. */
    json_int_t compact_revision;
    json_int_t epoch;

    json_int_t pass;            /* an enum export_pass */
    struct sr_buf after;        /* the pass has handled all keys up to this one */
    struct sr_buf last_key;     /* of the last record that was written, even in part */
    struct sr_buf last_subject; /* that the pass has named */
    json_t *named;              /* the first omitted subjects (subject_set.h) */
    json_int_t named_bytes;     /* about the size of that set */

    json_int_t records;
    json_int_t deletions;
    json_int_t erased;
    json_int_t omitted;
    json_int_t unreadable;
    json_int_t
        not_plain; /* with --plain: the records and deletions that are not among the values */
};

struct range_export {
    struct command_context *ctx;
    struct sr_buf begin, end; /* of the range */
    const char *pattern;      /* "": none */
    bool is_plain;
    FILE *out;
    /* Receives all lines other than plain values. It is `out` in the default format, and NULL for
     * plain values without --file. */
    FILE *rest;
    /* Stores `state`, which must describe exactly what was written. NULL without --file. */
    int (*save_resume_point)(struct range_export *export);
    struct export_state state;
    struct sr_buf line; /* reused for each record */
    struct progress progress;
    uint64_t reported_ms; /* when --progress last printed a line, on the monotonic clock */
};

/* ---- export_file.c ---- */

/* Runs the export into the file of --file. With --resume, it continues an interrupted one. */
int export_to_file(struct range_export *export);

/* ---- export_passes.c ---- */

/* Fixes the revisions of a new export. It writes nothing. */
int export_begin(struct range_export *export);
/* Checks that the cluster still has the history of an export whose state was loaded. */
int export_resume(struct range_export *export);
/* Runs the remaining passes, and writes the summary. It stops early, with EXIT_DONE, if a file has
 * an error and there is no resume point to report it. */
int export_run(struct range_export *export);

/* ---- export_lines.c. Each function also counts its line. ---- */

/* Enlarges the buffer of `out`. Call it before anything is written to that. */
void export_buffer_output(struct range_export *export);
/* Writes the first line of an export in the default format. */
void export_write_header(struct range_export *export);
/* @origin may be NULL. */
void export_write_record(struct range_export *export, const struct strongroom_record *record,
                         const Etcdserverpb__Origin *origin);
/* Writes the blob that @record describes. False: the last result is a failure, and a part of the
 * blob may have been written. */
bool export_write_blob(struct range_export *export, const struct strongroom_record *record);
void export_write_deletion(struct range_export *export, const struct strongroom_record *record);
void export_write_unreadable(struct range_export *export, const struct strongroom_record *record,
                             const struct strongroom_result *failure);
void export_write_erased(struct range_export *export, struct strongroom_bytes subject);
/* @retracts: earlier lines may have records of @subject. */
void export_write_omitted(struct range_export *export, struct strongroom_bytes subject,
                          const char *reason, bool retracts);
/* Returns a new object with the revisions and the counts. */
json_t *export_summary(const struct range_export *export);

#endif
