/* SPDX-License-Identifier: Apache-2.0
 *
 * Names the facts in control rows, for the lists that `takeover merge` and `takeover recover` print
 * before they get consent. These functions cannot fail, and append no terminating 0.
 */
#ifndef SR_CLI_ACCESS_ROW_TEXT_H
#define SR_CLI_ACCESS_ROW_TEXT_H

#include "base/buf.h"
#include "storage/state/control/values.h"

/* Appends the trusted @label, and then the escaped @name. */
void row_text_append(struct sr_buf *text, const char *label, struct sr_bytes name);
/* Appends the escaped name of the fact @value, such as "user ann". @value must be a result of
 * sr_control_value_unpack. */
void row_text_describe(const Strongroom__ControlValue *value, struct sr_buf *text);

#endif
