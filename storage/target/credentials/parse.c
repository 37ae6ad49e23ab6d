/* SPDX-License-Identifier: Apache-2.0
 *
 * Parses S3 credentials in two formats: lines of "name = value" in sections, and a JSON object.
 * Lines are parsed in place, in secret memory. The tree of the JSON is wiped. The functions at the
 * end serve the other clouds too.
 */
#include "storage/target/credentials/parse.h"

#include <ctype.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <time.h>

#include "base/buf.h"
#include "base/json/reader.h"
#include "base/secret.h"

/* ---- Both formats ---- */

static struct sr_bytes trim(struct sr_bytes text)
{
    while (text.size > 0 && isspace(text.data[0])) {
        text.data++;
        text.size--;
    }
    while (text.size > 0 && isspace(text.data[text.size - 1])) {
        text.size--;
    }
    return text;
}

/* Lines may also have the names of environment variables. */
static bool is_name(struct sr_bytes name, const char *text)
{
    return name.size == strlen(text) && strncasecmp((const char *)name.data, text, name.size) == 0;
}

/* Profile names are case-sensitive. "[profile NAME]" is the form used in ~/.aws/config. */
static bool is_profile(struct sr_bytes section, const char *profile)
{
    static const char word[] = "profile ";
    if (section.size > strlen(word) && memcmp(section.data, word, strlen(word)) == 0) {
        section = trim((struct sr_bytes){section.data + strlen(word), section.size - strlen(word)});
    }
    return section.size == strlen(profile) && memcmp(section.data, profile, section.size) == 0;
}

bool sr_credentials_copy(char *out, size_t size_max, struct sr_bytes value)
{
    if (value.size >= size_max) {
        return false;
    }
    for (size_t i = 0; i < value.size; i++) {
        if (value.data[i] <= ' ' || value.data[i] >= 0x7f) { /* it will be part of a header */
            return false;
        }
    }
    memcpy(out, value.data, value.size);
    out[value.size] = 0;
    return true;
}

/* Parses "2026-11-23T10:00:00Z", with any zone and optional fractions. On failure there is no
 * expiry time, and the server's rejection reveals the expiry instead. */
static void parse_time(uint64_t *out_ms, struct sr_bytes value)
{
    char text[40];
    struct tm when = {0};
    struct tm zone = {0};
    const char *rest = sr_credentials_copy(text, sizeof(text), value)
                           ? strptime(text, "%Y-%m-%dT%H:%M:%S", &when)
                           : NULL;
    if (rest != NULL && *rest == '.') {
        rest += 1 + strspn(rest + 1, "0123456789");
    }
    if (rest != NULL && strptime(rest, "%z", &zone) != NULL) { /* RFC 3339 lacks "+0100" */
        *out_ms = (uint64_t)(timegm(&when) - zone.tm_gmtoff) * 1000;
    }
}

/* The names that files, commands, and the credential services of cloud machines use. */
bool sr_credentials_set(struct sr_credentials *ret, struct sr_bytes name, struct sr_bytes value)
{
    value = trim(value);
    if (is_name(name, "aws_access_key_id") || is_name(name, "AccessKeyId")) {
        return sr_credentials_copy(ret->access_key, sizeof(ret->access_key), value);
    }
    if (is_name(name, "aws_secret_access_key") || is_name(name, "SecretAccessKey")) {
        return sr_credentials_copy(ret->secret_key, sizeof(ret->secret_key), value);
    }
    if (is_name(name, "aws_session_token") || is_name(name, "aws_security_token") ||
        is_name(name, "SessionToken") || is_name(name, "Token")) {
        return sr_credentials_copy(ret->session_token, sizeof(ret->session_token), value);
    }
    if (is_name(name, "Expiration")) {
        parse_time(&ret->expires_ms, value);
    }
    return true;
}

/* ---- Lines ---- */

static struct sr_bytes next_line(struct sr_bytes *text)
{
    const uint8_t *end = memchr(text->data, '\n', text->size);
    struct sr_bytes line = {text->data, end == NULL ? text->size : (size_t)(end - text->data)};
    size_t used = line.size + (end != NULL);
    text->data += used;
    text->size -= used;
    return trim(line);
}

static int parse_lines(struct sr_bytes text, const char *profile, struct sr_credentials *ret,
                       struct sr_err *err)
{
    bool in_profile = true; /* before any section */
    bool found = false;
    for (unsigned number = 1; text.size > 0; number++) {
        struct sr_bytes line = next_line(&text);
        if (line.size == 0 || line.data[0] == '#' || line.data[0] == ';') {
            continue;
        }
        if (line.data[0] == '[' && line.data[line.size - 1] == ']' && line.size > 2) {
            in_profile = is_profile(trim((struct sr_bytes){line.data + 1, line.size - 2}), profile);
            continue;
        }
        const uint8_t *equals = memchr(line.data, '=', line.size);
        if (equals == NULL && in_profile) {
            return sr_err_set(err, SR_INVALID, "line %u has no \"=\"", number);
        }
        if (in_profile) {
            size_t before = (size_t)(equals - line.data);
            found = true;
            if (!sr_credentials_set(ret, trim((struct sr_bytes){line.data, before}),
                                    (struct sr_bytes){equals + 1, line.size - before - 1})) {
                return sr_err_set(err, SR_INVALID, "line %u has an invalid value", number);
            }
        }
    }
    return found ? SR_OK : sr_err_set(err, SR_NOT_FOUND, "there is no profile [%s]", profile);
}

/* ---- JSON ---- */

#define DEPTH_MAX 4

/* Also accept credentials in an inner object, as AssumeRole returns them. */
static bool parse_object(json_t *object, struct sr_credentials *ret, unsigned depth)
{
    bool good = depth < DEPTH_MAX;
    for (void *at = json_object_iter(object); good && at != NULL;
         at = json_object_iter_next(object, at)) {
        json_t *value = json_object_iter_value(at);
        if (json_is_object(value)) {
            good = parse_object(value, ret, depth + 1);
        } else if (json_is_string(value)) {
            good =
                sr_credentials_set(ret, sr_bytes_of(json_object_iter_key(at)), sr_json_utf8(value));
        }
    }
    return good;
}

static int parse_json(struct sr_bytes text, struct sr_credentials *ret, struct sr_err *err)
{
    struct sr_json_tree tree;
    int status = sr_json_parse(text, &tree, err);
    bool is_valid = status == SR_OK && tree.size >= text.size && parse_object(tree.root, ret, 0);
    json_decref(tree.root);
    SR_TRY(status);
    return is_valid ? SR_OK
                    : sr_err_set(err, SR_INVALID, "the JSON does not contain valid credentials");
}

static int parse_text(const char *profile, struct sr_bytes all, struct sr_credentials *ret,
                      struct sr_err *err)
{
    SR_TRY(all.size > 0 && all.data[0] == '{' ? parse_json(all, ret, err)
                                              : parse_lines(all, profile, ret, err));
    if (ret->access_key[0] == 0 || ret->secret_key[0] == 0) {
        return sr_err_set(err, SR_INVALID, "access key or secret key is missing");
    }
    return SR_OK;
}

int sr_credentials_parse(const char *text, size_t size, const char *profile,
                         struct sr_credentials *ret, struct sr_err *err)
{
    struct sr_bytes all = trim((struct sr_bytes){(const uint8_t *)text, size});
    memset(ret, 0, sizeof(*ret));
    int status = parse_text(profile, all, ret, err);
    if (status != SR_OK) {
        sr_secret_wipe(ret, sizeof(*ret));
    }
    return status;
}

/* ---- All clouds ---- */

const char *sr_credentials_variable(const char *name)
{
    const char *value = getenv(name);
    return value != NULL && *value != 0 ? value : NULL;
}

char *sr_credentials_trim(char *text)
{
    struct sr_bytes trimmed = trim(sr_bytes_of(text));
    char *start = sr_unconst(trimmed.data);
    start[trimmed.size] = 0;
    return start;
}

int sr_credentials_parse_object(struct sr_bytes text, json_t **ret, struct sr_err *err)
{
    struct sr_json_tree tree;
    text = trim(text);
    SR_TRY(sr_json_parse(text, &tree, err));
    *ret = tree.root;
    return json_is_object(tree.root) && tree.size >= text.size
               ? SR_OK
               : sr_err_set(err, SR_INVALID, "the JSON is not a single object");
}

const char *sr_credentials_string(const json_t *object, const char *name)
{
    const char *value = json_string_value(json_object_get(object, name));
    return value != NULL ? value : "";
}
