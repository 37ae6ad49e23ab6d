/* SPDX-License-Identifier: Apache-2.0
 *
 * Writes the Prometheus text format, version 0.0.4. Modules keep their metrics in structs; a table
 * of families gives the name and offset of each field.
 */
#ifndef SR_NODE_ADMIN_EXPOSITION_H
#define SR_NODE_ADMIN_EXPOSITION_H

#include <stddef.h>

#include "base/buf.h"
#include "base/metrics.h"

#define SR_EXPOSITION_TYPE "text/plain; version=0.0.4; charset=utf-8"

enum sr_family_kind { SR_FAMILY_COUNTER, SR_FAMILY_GAUGE, SR_FAMILY_HISTOGRAM };

struct sr_family {
    const char *name; /* "strongroom_" is prepended, except to etcd_, process_, grpc_server_ */
    const char *help;
    enum sr_family_kind kind;
    size_t offset; /* of the struct sr_counter, sr_gauge or sr_histogram */
};

/* For tables: SR_FAMILY(COUNTER, struct sr_store_metrics, puts, "puts_total", "Puts applied."). */
#define SR_FAMILY(kind_, type, member, name_, help_)                                               \
    {                                                                                              \
        .name = (name_), .help = (help_), .kind = SR_FAMILY_##kind_,                               \
        .offset = offsetof(type, member)                                                           \
    }

/* One instance of the struct that a table describes. */
struct sr_series {
    const void *object;
    const char *labels; /* built by sr_labels_add, or "" */
};

/* Writes every family, with one sample or histogram for each of @series. */
void sr_exposition_families(struct sr_buf *page, const struct sr_family *families,
                            size_t family_count, const struct sr_series *series,
                            size_t series_count);

/* Write a family without a table: first HELP and TYPE, then each sample. */
void sr_exposition_header(struct sr_buf *page, const char *name, const char *help,
                          enum sr_family_kind kind);
void sr_exposition_integer(struct sr_buf *page, const char *name, const char *labels,
                           long long value);
void sr_exposition_real(struct sr_buf *page, const char *name, const char *labels, double value);
/* Writes a family with one sample and no labels. */
void sr_exposition_single(struct sr_buf *page, const char *name, const char *help,
                          enum sr_family_kind kind, long long value);

/* Appends `name="value"` to @labels, escaping @value. The text is NUL-terminated; the terminator
 * does not count toward the buffer's size. */
void sr_labels_add(struct sr_buf *labels, const char *name, const char *value);

#endif
