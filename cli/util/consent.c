/* SPDX-License-Identifier: Apache-2.0
 *
 * Prints the losses of a takeover, and compares their digest with --accept.
 */
#include "cli/util/consent.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/hex.h"
#include "cli/util/output.h"
#include "cli/util/progress.h"
#include "storage/encryption/curves.h"

#define DIGEST_BYTES 6 /* it prevents mistakes, not attacks, and an operator types it */

void losses_add_unprinted(struct losses *losses, const char *text)
{
    sr_buf_append(&losses->texts, text, strlen(text) + 1);
    losses->count++;
}

/* Takes @json. */
static void print_loss(json_t *json, const char *text, const char *detail)
{
    sr_json_set_text(json, "text", text);
    sr_json_set_text(json, "detail", detail != NULL ? detail : "");
    progress_clear();
    output_result(json, "  LOSS         %s%s%s\n", text, detail != NULL ? "\n               " : "",
                  detail != NULL ? detail : "");
}

void losses_list(struct losses *losses, const struct sr_loss *loss)
{
    const struct sr_loss_info *info = sr_loss_info(loss->kind);
    losses->blocks_erasures |= info->blocks_erasures;
    if (!losses_include(losses, loss->text)) {
        losses_add_unprinted(losses, loss->text);
        print_loss(json_pack("{ss ss ss sb}", "type", "loss", "kind", info->name, "remedy",
                             info->remedy, "blocks_erasures", info->blocks_erasures),
                   loss->text, loss->detail);
    }
}

void losses_receive(void *losses, const struct sr_loss *loss)
{
    losses_list(losses, loss);
}

void losses_add(struct losses *losses, const char *detail, const char *format, ...)
{
    char text[2 * SR_ERR_TEXT_MAX];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(text, sizeof(text), format, args); /* NOLINT: args is set */
    va_end(args);
    losses_add_unprinted(losses, text);
    print_loss(json_pack("{ss}", "type", "loss"), text, detail);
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

bool consent_is_possible(const char *accepted)
{
    return accepted != NULL || isatty(STDIN_FILENO) == 1;
}

static bool agrees_on_terminal(const char *noun)
{
    char line[16];
    if (isatty(STDIN_FILENO) != 1) {
        return false;
    }
    fprintf(stderr, "Type yes to accept these %s: ", noun);
    return fgets(line, sizeof(line), stdin) != NULL && strcmp(line, "yes\n") == 0;
}

int losses_get_consent_as(const struct losses *losses, const struct consent_wording *wording,
                          const char *accepted, struct sr_err *err)
{
    uint8_t digest[SR_SHA256_BYTES];
    char text[2 * DIGEST_BYTES + 1];
    if (losses->count == 0) {
        return SR_OK;
    }
    SR_TRY(sr_sha256(sr_buf_bytes(&losses->texts), digest, err));
    (void)sr_hex(digest, DIGEST_BYTES, text);
    (void)fflush(stdout); /* the list precedes the question */
    if (accepted != NULL ? strcmp(accepted, text) == 0 : agrees_on_terminal(wording->noun)) {
        return SR_OK;
    }
    if (accepted != NULL) {
        return sr_err_set(err, SR_REJECTED,
                          "the %s are not those that --accept names. %s --accept %s", wording->noun,
                          wording->advice, text);
    }
    return sr_err_set(err, SR_REJECTED, "this %s has the %s that are listed above. %s --accept %s",
                      wording->action, wording->noun, wording->advice, text);
}

int losses_get_consent(struct losses *losses, const char *accepted, struct sr_err *err)
{
    static const struct consent_wording wording = {
        .action = "takeover",
        .noun = "losses",
        .advice = "For an exercise, use --rehearsal. Otherwise remove their causes, or add"};
    if (losses->count > losses->accepted_count) {
        SR_TRY(losses_get_consent_as(losses, &wording, accepted, err));
    }
    losses->accepted_count = losses->count;
    return SR_OK;
}

int losses_get_early_consent(struct losses *losses, const char *accepted, struct sr_err *err)
{
    return accepted != NULL ? SR_OK : losses_get_consent(losses, NULL, err);
}

void losses_close(struct losses *losses)
{
    sr_buf_close(&losses->texts);
}
