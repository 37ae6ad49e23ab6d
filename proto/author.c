/* SPDX-License-Identifier: Apache-2.0
 *
 * Writes authors, and finds the identities in them.
 */
#include "proto/author.h"

#include <string.h>

#include "proto/subject.h"

/* Apply calls this for every command, so it avoids snprintf. */
static void append(char out[SR_AUTHOR_CHARS], const char *text)
{
    size_t used = strlen(out);
    size_t size = strnlen(text, SR_AUTHOR_CHARS - 1 - used);
    memcpy(out + used, text, size);
    out[used + size] = 0;
}

char *sr_author_of(const char *actor, const Strongroom__Caller *caller, char out[SR_AUTHOR_CHARS])
{
    const char *user = caller != NULL ? caller->user : "";
    out[0] = 0;
    if (caller != NULL && caller->token != NULL) {
        append(out, user);
        append(out, actor[0] != 0 ? SR_AUTHOR_VIA : "");
    } else if (actor[0] == 0) {
        append(out, SR_REQUESTER_USER_PREFIX);
        append(out, user);
    } else if (caller != NULL && caller->password_revision != 0 && !caller->administrator &&
               strcmp(user, actor) != 0) {
        append(out, user);
        append(out, SR_AUTHOR_VIA);
    }
    append(out, actor);
    return out;
}

/* A name can contain the separator too, so every occurrence is tried. */
bool sr_author_includes(const char *author, const char *name)
{
    const size_t prefix_size = strlen(SR_REQUESTER_USER_PREFIX);
    for (const char *via = strstr(author, SR_AUTHOR_VIA); via != NULL;
         via = strstr(via + 1, SR_AUTHOR_VIA)) {
        size_t user_size = (size_t)(via - author);
        const char *certificate = via + strlen(SR_AUTHOR_VIA);
        size_t kept_size = SR_AUTHOR_CHARS - 1 - (size_t)(certificate - author);
        if ((strlen(name) == user_size && strncmp(author, name, user_size) == 0) ||
            strncmp(certificate, name, kept_size) == 0) {
            return true;
        }
    }
    return strcmp(author, name) == 0 ||
           (strncmp(author, SR_REQUESTER_USER_PREFIX, prefix_size) == 0 &&
            strcmp(author + prefix_size, name) == 0);
}
