/* SPDX-License-Identifier: Apache-2.0
 *
 * Lists what a takeover would lose, and gets the operator's consent to exactly that list.
 *
 * A flag such as --force would also cover a loss that the operator has never seen, and it stays in
 * scripts. So the consent is the digest of the list: another loss needs another consent.
 */
#ifndef SR_CLI_UTIL_CONSENT_H
#define SR_CLI_UTIL_CONSENT_H

#include "base/buf.h"
#include "base/err.h"
#include "storage/backup/takeover/loss.h"

#define ACCEPT_OPTION                                                                              \
    OPTION("--accept DIGEST", "accept the losses that an earlier run has printed with this "       \
                              "digest")

/* Zero it first, and close it. */
struct losses {
    struct sr_buf texts; /* each with a terminating 0 */
    size_t count;
    size_t accepted_count; /* the operator has consented to this many of them */
    bool blocks_erasures;  /* the kind of one of them does */
};

/* Adds @loss to the list and prints it, unless the list has it already. */
void losses_list(struct losses *losses, const struct sr_loss *loss);
/* The same as an sr_loss_cb, whose argument is the list. */
void losses_receive(void *losses, const struct sr_loss *loss);
/* Adds and prints a loss without a kind: one that a node has reported, or that is not a takeover's.
 * Its text enters the digest, so it must be the same when the command is repeated. @detail, which
 * may be NULL, is only printed. */
void losses_add(struct losses *losses, const char *detail, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
bool losses_include(const struct losses *losses, const char *text);
/* Succeeds if there is no loss, if @accepted is the digest of the list, or if the operator agrees
 * on the terminal. @accepted may be NULL. SR_REJECTED names the option that accepts the list. */
int losses_get_consent(struct losses *losses, const char *accepted, struct sr_err *err);
/* The same for a list that may still grow, before long work that a rejection would waste. It
 * succeeds with any @accepted, which may be the digest of the complete list. So losses_get_consent
 * must follow, and prompts again only if the list has grown. */
int losses_get_early_consent(struct losses *losses, const char *accepted, struct sr_err *err);
/* Whether this run could get consent to a loss: it has the digest @accepted, or a terminal. */
bool consent_is_possible(const char *accepted);
void losses_close(struct losses *losses);

/* ---- Lists of other commands ---- */

struct consent_wording {
    const char *action; /* "takeover" */
    const char *noun;   /* "losses" */
    const char *advice; /* a sentence that ends with the option --accept, which is appended */
};

/* As losses_add, but the caller prints @text. */
void losses_add_unprinted(struct losses *losses, const char *text);
/* As losses_get_consent, with @wording in the prompt and in the error. */
int losses_get_consent_as(const struct losses *losses, const struct consent_wording *wording,
                          const char *accepted, struct sr_err *err);

#endif
