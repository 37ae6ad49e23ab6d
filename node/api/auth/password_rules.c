/* SPDX-License-Identifier: Apache-2.0
 *
 * Checks a password's length and character classes. Then normalizes it ("P4ssw0rd!2024" becomes
 * "password"), and rejects common passwords and the user's name.
 */
#include "node/api/auth/password_rules.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "base/secret.h"
#include "proto/limits.h"

/* In normalized form. */
/* clang-format off */
static const char *const common_passwords[] = {
    "", "abc", "abcd", "abcdef", "access", "admin", "adminadmin", "administrator", "amanda",
    "andrea", "andrew", "angel", "apple", "arsenal", "asdf", "asdfgh", "asdfghjk", "asdfghjkl",
    "ashley", "bailey", "banana", "baseball", "basketball", "batman", "berlin", "biteme", "buster",
    "changeit", "changeme", "charlie", "cheese", "chelsea", "chocolate", "computer", "cookie",
    "corvette", "daniel", "database", "default", "donald", "dragon", "etcd", "ferrari", "flower",
    "football", "freedom", "friends", "fuckyou", "geheim", "ginger", "google", "guest", "hallo",
    "hannah", "harley", "hello", "helloworld", "hockey", "hunter", "iloveyou", "internet",
    "jennifer", "jessica", "jordan", "joshua", "killer", "kubernetes", "letmein", "liverpool",
    "login", "london", "lovely", "loveme", "maggie", "manager", "martin", "master", "matthew",
    "merlin", "michael", "michelle", "monkey", "mustang", "mypassword", "newpassword", "nicole",
    "oracle", "passphrase", "passport", "passw", "passwd", "password", "passwordpassword",
    "passwort", "patrick", "pepper", "pokemon", "postgres", "princess", "private", "purple",
    "qazwsx", "qwer", "qwert", "qwerty", "qwertyui", "qwertyuiop", "qwertz", "qwertzui", "ranger",
    "robert", "root", "rootroot", "samsung", "schalke", "secret", "secretpassword", "security",
    "server", "api", "shadow", "soccer", "sommer", "starwars", "strongroom", "summer",
    "sunshine", "superman", "superuser", "support", "system", "temp", "test", "testing", "testtest",
    "thomas", "thunder", "tigger", "toor", "trustnoi", "user", "welcome", "whatever", "winter",
    "yankees", "zaqxsw", "zxcvbn", "zxcvbnm",
};
/* clang-format on */
#define COMMON_COUNT (sizeof(common_passwords) / sizeof(common_passwords[0]))

static size_t count_characters(const char *text)
{
    size_t count = 0;
    for (; *text != 0; text++) {
        count += ((unsigned char)*text & 0xc0) != 0x80; /* skips UTF-8 continuation bytes */
    }
    return count;
}

static unsigned count_classes(const char *text)
{
    bool has[4] = {false};
    for (; *text != 0; text++) {
        unsigned char byte = (unsigned char)*text;
        has[islower(byte) ? 0 : isupper(byte) ? 1 : isdigit(byte) ? 2 : 3] = true;
    }
    return (unsigned)has[0] + has[1] + has[2] + has[3];
}

static char letter_of(char character)
{
    static const char substitutions[] = "0o1i3e4a5s7t@a$s!i|l";
    for (size_t i = 0; i + 1 < sizeof(substitutions); i += 2) {
        if (character == substitutions[i]) {
            return substitutions[i + 1];
        }
    }
    return (char)tolower((unsigned char)character);
}

/* Drops everything after the last letter, and maps digits and symbols to similar letters. */
static void normalize(const char *text, char out[SR_PASSWORD_BYTES_MAX + 1])
{
    size_t size = strnlen(text, SR_PASSWORD_BYTES_MAX);
    while (size > 0 && !isalpha((unsigned char)text[size - 1]) &&
           ((unsigned char)text[size - 1] & 0x80) == 0) {
        size--;
    }
    for (size_t i = 0; i < size; i++) {
        out[i] = letter_of(text[i]);
    }
    out[size] = 0;
}

static bool is_common(const char *user, const char *password)
{
    char normalized[SR_PASSWORD_BYTES_MAX + 1];
    SR_AUTO_WIPE(normalized);
    char name[SR_PASSWORD_BYTES_MAX + 1];
    normalize(password, normalized);
    normalize(user, name);
    bool common = strcmp(normalized, name) == 0;
    for (size_t i = 0; i < COMMON_COUNT; i++) {
        common = common || strcmp(normalized, common_passwords[i]) == 0;
    }
    return common;
}

bool sr_password_validate(const struct sr_login_rules *rules, const char *user,
                          const char *password, char text[SR_PASSWORD_TEXT_MAX])
{
    if (strlen(password) > SR_PASSWORD_BYTES_MAX) {
        (void)snprintf(text, SR_PASSWORD_TEXT_MAX,
                       "strongroom: the password is longer than %d bytes", SR_PASSWORD_BYTES_MAX);
        return false;
    }
    if (rules->password_min_length == 0) {
        return true;
    }
    if (count_characters(password) < rules->password_min_length) {
        (void)snprintf(text, SR_PASSWORD_TEXT_MAX,
                       "strongroom: the password needs at least %u characters",
                       rules->password_min_length);
        return false;
    }
    if (count_classes(password) < rules->password_min_classes) {
        (void)snprintf(text, SR_PASSWORD_TEXT_MAX,
                       "strongroom: the password needs at least %u of these: lowercase letters, "
                       "uppercase letters, digits, other characters",
                       rules->password_min_classes);
        return false;
    }
    if (is_common(user, password)) {
        (void)snprintf(text, SR_PASSWORD_TEXT_MAX,
                       "strongroom: the password is too common, or matches the user name");
        return false;
    }
    return true;
}
