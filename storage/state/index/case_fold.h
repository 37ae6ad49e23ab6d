/* SPDX-License-Identifier: Apache-2.0
 *
 * Folds the case of strings, for the fields of an index that ignore case. Thread-safe.
 */
#ifndef SR_STORAGE_STATE_INDEX_CASE_FOLD_H
#define SR_STORAGE_STATE_INDEX_CASE_FOLD_H

#include "base/buf.h"

/* Appends the full case folding of the UTF-8 @text in Unicode 14 to @out, followed by a NUL that
 * the size excludes. The result can be three times as long. Bytes that are not UTF-8 are copied.
 * @out leaves no copy in freed memory, so the caller only has to wipe it. */
void sr_case_fold(struct sr_bytes text, struct sr_buf *out);

#endif
