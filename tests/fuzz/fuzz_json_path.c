/* SPDX-License-Identifier: Apache-2.0
 *
 * Fuzzes the parser of paths. An input is the text of one path. fuzz_index.c applies paths to
 * records.
 */
#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "storage/policy/json_path.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    SR_AUTO_PTR(sr_free) char *text = memcpy(sr_zalloc(size + 1), data, size);
    struct sr_json_path path;
    struct sr_path_error error;
    if (!sr_json_path_parse(text, &path, &error)) {
        sr_check(error.position >= 1 && error.position <= strlen(text) + 1);
        sr_check(error.expected != NULL);
        return 0;
    }
    /* An accepted path is shown in JSON output, so it must be UTF-8. */
    json_auto_t *string = json_string(text);
    sr_check(string != NULL && path.text_size < strlen(text));
    sr_check(path.count >= 1 && path.count + path.operand_count <= SR_INDEX_PATH_SEGMENTS_MAX);
    sr_check(sr_json_path_shared(&path, &path) == path.count);
    return 0;
}
