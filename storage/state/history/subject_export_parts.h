/* SPDX-License-Identifier: Apache-2.0
 *
 * Shares the state of a subject's export among its parts:
 *
 *    subject_export.c     the page token, the order of the parts, and the summary
 *    subject_versions.c   versions and blobs
 *    subject_accesses.c   entries of the audit log
 */
#ifndef SR_STORAGE_STATE_HISTORY_SUBJECT_EXPORT_PARTS_H
#define SR_STORAGE_STATE_HISTORY_SUBJECT_EXPORT_PARTS_H

#include "base/json/object.h"
#include "proto/limits.h"
#include "storage/audit/coverage.h"
#include "storage/state/history/subject_export.h"

struct sr_subject_export {
    struct sr_store *store;
    struct sr_view *view;
    struct sr_bytes subject;
    struct sr_subject_page *page;

    /* The rest is kept in the page token. These two are from the first page. */
    uint64_t revision;
    uint64_t erased_epoch;                   /* sr_view_erased_epoch */
    uint64_t compact_revision;               /* the subject's, when versions were last listed */
    uint64_t versions, unreadable, accesses; /* lines so far */
    uint64_t purge_pending;                  /* those of the versions that a pending purge covers */

    bool has_all_versions;    /* except for the rest of a blob */
    struct sr_buf list_token; /* for sr_versions_list */
    struct sr_buf last_key;   /* of the last version */
    uint64_t blob_revision;   /* of that version, if it is a blob with data left; otherwise 0 */
    uint64_t blob_chunk;      /* the next one */

    uint64_t audit_after; /* the entries up to this one have been searched */
    struct sr_audit_coverage coverage;
};

/* Appends @line to the page, and releases it. */
static inline void sr_subject_export_add(struct sr_subject_export *export, json_t *line)
{
    sr_json_dump(line, &export->page->lines);
    sr_buf_append_u8(&export->page->lines, '\n');
}

static inline bool sr_subject_export_is_full(const struct sr_subject_export *export)
{
    return export->page->lines.size >= SR_PAGE_BYTES;
}

/* These add lines until their part is complete (SR_OK), or the page ends (SR_AGAIN). Other errors
 * are those of sr_subject_export. */
int sr_subject_export_versions(struct sr_subject_export *export, struct sr_err *err);
/* When it is complete, this one also sets the fields of @summary that describe the audit log. */
int sr_subject_export_accesses(struct sr_subject_export *export, json_t *summary,
                               struct sr_err *err);

#endif
