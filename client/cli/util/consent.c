/* SPDX-License-Identifier: Apache-2.0
 *
 * Prints the losses of a takeover, and compares their digest with --accept.
 */
#include "client/cli/util/consent.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/hex.h"
#include "client/cli/util/output.h"
#include "client/cli/util/progress.h"
#include "storage/encryption/curves.h"

#define DIGEST_BYTES 6 /* it prevents mistakes, not attacks, and an operator types it */

void losses_add(struct losses *losses, const char *detail, const char *format, ...)
{
    char text[2 * SR_ERR_TEXT_MAX];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(text, sizeof(text), format, args); /* NOLINT: args is set */
    va_end(args);
    sr_buf_append(&losses->texts, text, strlen(text) + 1);
    losses->count++;

    json_t *json = json_pack("{ss}", "type", "loss");
    sr_json_set_text(json, "text", text);
    sr_json_set_text(json, "detail", detail != NULL ? detail : "");
    progress_clear();
    output_result(json, "  LOSS         %s%s%s\n", text, detail != NULL ? "\n               " : "",
                  detail != NULL ? detail : "");
}

bool losses_include(const struct losses *losses, const char *text)
{
    const char *at = (const char *)losses->texts.data;
    for (size_t i = 0; i < losses->count; i++, at += strlen(at) + 1) {
        if (strcmp(at, text) == 0) {
            return true;
        }
    }
    return false;
}

static bool agrees_on_terminal(void)
{
    char line[16];
    if (isatty(STDIN_FILENO) != 1) {
        return false;
    }
    fputs("Type yes to accept these losses: ", stderr);
    return fgets(line, sizeof(line), stdin) != NULL && strcmp(line, "yes\n") == 0;
}

int losses_get_consent(const struct losses *losses, const char *accepted, struct sr_err *err)
{
    uint8_t digest[SR_SHA256_BYTES];
    char text[2 * DIGEST_BYTES + 1];
    if (losses->count == 0) {
        return SR_OK;
    }
    SR_TRY(sr_sha256(sr_buf_bytes(&losses->texts), digest, err));
    (void)sr_hex(digest, DIGEST_BYTES, text);
    (void)fflush(stdout); /* the list precedes the question */
    if (accepted != NULL ? strcmp(accepted, text) == 0 : agrees_on_terminal()) {
        return SR_OK;
    }
    return sr_err_set(err, SR_REJECTED,
                      "%s. For an exercise, use --rehearsal. Otherwise remove their causes, or add "
                      "--accept %s",
                      accepted != NULL ? "the losses are not those that --accept names"
                                       : "this takeover has the losses that are listed above",
                      text);
}

void losses_close(struct losses *losses)
{
    sr_buf_close(&losses->texts);
}
