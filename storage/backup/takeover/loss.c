/* SPDX-License-Identifier: Apache-2.0
 *
 * Builds the losses of a takeover from the table in loss.h.
 */
#include "storage/backup/takeover/loss.h"

#include <stdarg.h>
#include <stdio.h>

#define ROW(kind, blocks_erasures, format, remedy) {#kind, blocks_erasures, remedy},
static const struct sr_loss_info rows[] = {SR_LOSSES(ROW)};

const struct sr_loss_info *sr_loss_info(enum sr_loss_kind kind)
{
    return &rows[kind];
}

const struct sr_loss *sr_loss_init(struct sr_loss *loss, enum sr_loss_kind kind, const char *format,
                                   const char *detail, ...)
{
    va_list args;
    loss->kind = kind;
    va_start(args, detail);
    (void)vsnprintf(loss->text, sizeof(loss->text), format, args);
    va_end(args);
    (void)snprintf(loss->detail, sizeof(loss->detail), "%s",
                   detail != NULL ? detail : rows[kind].remedy);
    return loss;
}
