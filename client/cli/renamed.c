/* SPDX-License-Identifier: Apache-2.0
 *
 * Maps former commands and options to their replacements, so that an error can name the new one.
 */
#include <string.h>

#include "client/cli/commands.h"

/* The first matching row wins. */
static const struct {
    const char *start; /* the first words of the command line */
    const char *word;  /* a later word or option that must be present too, or NULL */
    const char *replacement;
} commands[] = {
    /* clang-format off */
    {"range", NULL, "list"},                      {"drain", NULL, "member drain"},
    {"init", NULL, "cluster init"},               {"reload", NULL, "cluster reload"},
    {"seal", NULL, "cluster seal"},               {"move-leader", NULL, "cluster move-leader"},
    {"recover", NULL, "cluster recover"},         {"import", "--config", "cluster import-etcd"},
    {"check", "disk", "node check-disk"},         {"check", NULL, "node check"},
    {"rebuild", NULL, "node rebuild"},            {"unseal", NULL, "node unseal"},
    {"debug", NULL, "node debug"},                {"snapshot", "now", "backup create"},
    {"snapshot", "list", "backup list"},          {"snapshot", "status", "backup status"},
    {"snapshot", "forget", "backup remove-target"}, {"snapshot", NULL, "backup"},
    {"verify", NULL, "backup verify"},            {"drill", NULL, "backup test"},
    {"restore", NULL, "backup restore"},          {"keygen", "--recovery", "key generate recovery"},
    {"keygen", NULL, "key generate master"},      {"key rotate archive", NULL, "key rotate backup"},
    {"pki", "ca", "cert create-ca"},              {"pki", "node", "cert create-node"},
    {"pki", "client", "cert create-client"},      {"pki", "revoke", "cert revoke"},
    {"pki", "crl", "cert crl"},                   {"pki", NULL, "cert"},
    {"audit adopt", NULL, "policy apply"},  {"evidence", NULL, "audit report"},
    /* clang-format on */
};

static const char *const options[][2] = {
    {"--for", "--wait-timeout"},  {"--repeat", "--request-id"}, {"--only", "--endpoints-only"},
    {"--survivor", "--from-dir"}, {"--refused", "--denied"},    {"--no-proof", "--no-upload"}};

static bool matches(char *const *words, const char *start, const char *word)
{
    for (size_t size = 0; *start != 0; start += size + (start[size] == ' '), words++) {
        size = strcspn(start, " ");
        if (*words == NULL || strlen(*words) != size || memcmp(*words, start, size) != 0) {
            return false;
        }
    }
    for (; word != NULL && *words != NULL; words++) {
        if (strcspn(*words, "=") == strlen(word) && strncmp(*words, word, strlen(word)) == 0) {
            return true;
        }
    }
    return word == NULL;
}

const char *renamed_command(char *const *words)
{
    for (size_t i = 0; i < sizeof(commands) / sizeof(commands[0]); i++) {
        if (matches(words, commands[i].start, commands[i].word)) {
            return commands[i].replacement;
        }
    }
    return NULL;
}

const char *renamed_option(const char *name)
{
    for (size_t i = 0; i < sizeof(options) / sizeof(options[0]); i++) {
        if (strcmp(options[i][0], name) == 0) {
            return options[i][1];
        }
    }
    return NULL;
}
