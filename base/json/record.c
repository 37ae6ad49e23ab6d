/* SPDX-License-Identifier: Apache-2.0
 *
 * Every member reads the JSON of every indexed put, on the thread that applies all commands.
 * Allocating, hashing, and wiping a node for each value would take longer than the rest of the put.
 * So this scanner makes one pass, and allocates twice, however many values there are:
 *
 *    1. A copy of the text. Strings stay where they are, and their escapes are resolved in place,
 *       which never lengthens them. The copy ends with a NUL. No rule accepts that byte, so no rule
 *       has to check for the end.
 *    2. A table of values. The children of open containers are *stacked* at its start. When a
 *       container ends, its children are *placed* at the table's end, and never move again. They
 *       are thus adjacent, and a path reaches one without passing the others.
 *
 * Each scan_ function follows one rule of RFC 8259. It consumes that and returns true, or returns
 * false, which ends the scan. tests/json_check.h compares the results with those of Jansson.
 */
#include "base/json/record.h"

#include <ctype.h>
#include <endian.h>
#include <errno.h>
#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/secret.h"
#include "base/utf8.h"

/* The members of a larger object are sorted, or finding a duplicate would take quadratic time. */
#define UNSORTED_MEMBERS_MAX 16
/* The NULs after the copy of the text, so that a word can be read at any position. */
#define PADDING_BYTES sizeof(uint64_t)

struct scanner {
    char *at;
    struct sr_json_record *record;
    unsigned depth;
    size_t tokens;
    bool is_rounded;
};

static bool take(struct scanner *scanner, char byte)
{
    bool is_next = *scanner->at == byte;
    scanner->at += is_next;
    return is_next;
}

static bool take_word(struct scanner *scanner, const char *word)
{
    bool is_next = strncmp(scanner->at, word, strlen(word)) == 0;
    scanner->at += is_next ? strlen(word) : 0;
    return is_next;
}

static void skip_blanks(struct scanner *scanner)
{
    char *at = scanner->at;
    while (*at == ' ' || *at == '\n' || *at == '\t' || *at == '\r') {
        at++;
    }
    scanner->at = at;
}

/* ---- Strings ---- */

/* Counts the bytes before the first quote, backslash, control character, or byte beyond ASCII.
 * These are most of a record, so it tests eight at a time. Subtracting N from an ASCII byte sets
 * its high bit if it is below N. The borrow can mark later bytes too, but never an earlier one. */
static size_t count_plain(const char *text)
{
    const uint64_t each = UINT64_C(0x0101010101010101);
    for (size_t count = 0;; count += sizeof(uint64_t)) {
        uint64_t word = 0;
        memcpy(&word, text + count, sizeof(word));
        word = le64toh(word);
        uint64_t quotes = (word ^ (each * '"')) - each;
        uint64_t backslashes = (word ^ (each * '\\')) - each;
        uint64_t controls = word - each * ' ';
        uint64_t marks = (quotes | backslashes | controls | word) & (each * 0x80);
        if (marks != 0) {
            return count + (size_t)__builtin_ctzll(marks) / 8;
        }
    }
}

static bool scan_hex(struct scanner *scanner, uint32_t *ret)
{
    *ret = 0;
    for (int i = 0; i < 4; i++, scanner->at++) {
        unsigned char digit = (unsigned char)*scanner->at;
        if (!isxdigit(digit)) {
            return false;
        }
        *ret = *ret << 4 | (uint32_t)(digit <= '9' ? digit - '0' : (digit | 0x20) - 'a' + 10);
    }
    return true;
}

/* Scans what follows a backslash, and sets @ret to its code point. */
static bool scan_escape(struct scanner *scanner, uint32_t *ret)
{
    static const char letters[] = {'b', 'f', 'n', 'r', 't', '/', '\\', '"'};
    static const uint8_t meanings[] = {'\b', '\f', '\n', '\r', '\t', '/', '\\', '"'};
    const char *letter = memchr(letters, *scanner->at, sizeof(letters));
    if (letter != NULL) {
        scanner->at++;
        *ret = meanings[letter - letters];
        return true;
    }
    if (!take(scanner, 'u') || !scan_hex(scanner, ret)) {
        return false;
    }
    if (*ret < 0xd800 || *ret > 0xdfff) {
        return true;
    }
    uint32_t low = 0;
    if (*ret >= 0xdc00 || !take_word(scanner, "\\u") || !scan_hex(scanner, &low) || low < 0xdc00 ||
        low > 0xdfff) {
        return false;
    }
    *ret = 0x10000 + ((*ret - 0xd800) << 10) + (low - 0xdc00);
    return true;
}

/* Scans what follows an opening quote. The string then starts there, and has @ret_size bytes. */
static bool scan_string(struct scanner *scanner, bool is_name, size_t *ret_size)
{
    const char *start = scanner->at;
    scanner->at += count_plain(start);
    char *out = scanner->at; /* falls behind at the first escape */
    while (!take(scanner, '"')) {
        if (take(scanner, '\\')) {
            uint32_t code = 0;
            if (!scan_escape(scanner, &code) || (is_name && code == 0)) {
                return false;
            }
            out += sr_utf8_encode(code, out);
            continue;
        }
        size_t size = (unsigned char)*scanner->at >= 0x80 ? sr_utf8_strict_size(scanner->at)
                                                          : count_plain(scanner->at);
        if (size == 0) {
            return false;
        }
        memmove(out, scanner->at, size);
        out += size;
        scanner->at += size;
    }
    *out = 0;
    *ret_size = (size_t)(out - start);
    return true;
}

/* ---- Numbers ---- */

static bool scan_digits(struct scanner *scanner)
{
    const char *start = scanner->at;
    while (*scanner->at >= '0' && *scanner->at <= '9') {
        scanner->at++;
    }
    return scanner->at > start;
}

/* A number is converted here, and not when a path selects it, because it can be very long, and be
 * selected very often. The C library accepts more than this rule, as in "01", but the caller then
 * rejects what is left. The process never leaves the locale "C", so the decimal point is a dot. */
static bool scan_number(struct scanner *scanner, struct sr_json_value *value)
{
    const char *start = scanner->at;
    (void)take(scanner, '-');
    if (!take(scanner, '0') && !scan_digits(scanner)) {
        return false;
    }
    const char *integer_end = scanner->at;
    if (take(scanner, '.') && !scan_digits(scanner)) {
        return false;
    }
    if (take(scanner, 'e') || take(scanner, 'E')) {
        scanner->at += *scanner->at == '+' || *scanner->at == '-';
        if (!scan_digits(scanner)) {
            return false;
        }
    }
    if (scanner->at == integer_end) {
        errno = 0;
        value->type = JSON_INTEGER;
        value->integer = strtoll(start, NULL, 10);
        if (errno != ERANGE) {
            return true;
        }
        scanner->is_rounded = true;
    }
    value->type = JSON_REAL;
    value->real = strtod(start, NULL);
    return !isinf(value->real);
}

bool sr_json_number_parse(const char *text, struct sr_json_value *ret)
{
    struct scanner scanner = {.at = sr_unconst(text)}; /* only strings are changed in place */
    *ret = (struct sr_json_value){0};
    return scan_number(&scanner, ret) && *scanner.at == 0;
}

/* ---- Members ---- */

/* Orders by size first, which decides most comparisons without reading the names. */
static int compare_names(const void *first, const void *second)
{
    const struct sr_json_value *a = first;
    const struct sr_json_value *b = second;
    if (a->name_size != b->name_size) {
        return a->name_size < b->name_size ? -1 : 1;
    }
    return memcmp(a->name, b->name, a->name_size);
}

static const struct sr_json_value *find_unsorted(const struct sr_json_value *sought,
                                                 const struct sr_json_value *members, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (compare_names(sought, &members[i]) == 0) {
            return &members[i];
        }
    }
    return NULL;
}

static void swap(struct sr_json_value *a, struct sr_json_value *b)
{
    struct sr_json_value first = *a;
    *a = *b;
    *b = first;
}

static void sift_down(struct sr_json_value *heap, size_t count, size_t parent)
{
    for (size_t child; (child = 2 * parent + 1) < count; parent = child) {
        child += child + 1 < count && compare_names(&heap[child], &heap[child + 1]) < 0;
        if (compare_names(&heap[parent], &heap[child]) >= 0) {
            return;
        }
        swap(&heap[parent], &heap[child]);
    }
}

/* A heapsort. qsort would leave the record's numbers in a buffer that it frees without wiping. */
static void sort_members(struct sr_json_value *members, size_t count)
{
    for (size_t i = count / 2; i > 0; i--) {
        sift_down(members, count, i - 1);
    }
    for (size_t last = count - 1; last > 0; last--) {
        swap(&members[0], &members[last]);
        sift_down(members, last, 0);
    }
}

/* Prepares @members for sr_json_member. False: two have the same name. */
static bool arrange_members(struct sr_json_value *members, size_t count)
{
    bool is_sorted = count > UNSORTED_MEMBERS_MAX;
    if (is_sorted) {
        sort_members(members, count);
    }
    for (size_t i = 1; i < count; i++) {
        if (is_sorted ? compare_names(&members[i], &members[i - 1]) == 0
                      : find_unsorted(&members[i], members, i) != NULL) {
            return false;
        }
    }
    return true;
}

const struct sr_json_value *sr_json_member(const struct sr_json_value *object, const char *name,
                                           size_t size)
{
    if (object == NULL || object->type != JSON_OBJECT) {
        return NULL;
    }
    const struct sr_json_value sought = {.name = name, .name_size = (uint32_t)size};
    return object->size > UNSORTED_MEMBERS_MAX
               ? bsearch(&sought, object->children, object->size, sizeof(sought), compare_names)
               : find_unsorted(&sought, object->children, object->size);
}

/* ---- Values ---- */

/* Returns a zeroed value on top of the stacked ones. */
static struct sr_json_value *stack_value(struct sr_json_record *record)
{
    sr_check(record->stacked + record->placed < record->capacity);
    struct sr_json_value *value = &record->table[record->stacked++];
    *value = (struct sr_json_value){0};
    if (record->stacked > record->stacked_max) {
        record->stacked_max = record->stacked;
    }
    return value;
}

/* Moves the top @count stacked values to their final place, and returns that. */
static struct sr_json_value *place_values(struct sr_json_record *record, size_t count)
{
    record->stacked -= count;
    record->placed += count;
    return memmove(record->table + (record->capacity - record->placed),
                   record->table + record->stacked, count * sizeof(*record->table));
}

static bool scan_name(struct scanner *scanner, struct sr_json_value *member)
{
    size_t size = 0;
    skip_blanks(scanner);
    member->name = scanner->at + 1;
    if (!take(scanner, '"') || !scan_string(scanner, true, &size)) {
        return false;
    }
    member->name_size = (uint32_t)size;
    skip_blanks(scanner);
    return take(scanner, ':');
}

static bool scan_value(struct scanner *scanner, struct sr_json_value *value);

/* Scans an object or an array, from its opening bracket on. */
static bool scan_container(struct scanner *scanner, struct sr_json_value *value)
{
    bool is_object = *scanner->at++ == '{';
    char closing = is_object ? '}' : ']';
    value->type = is_object ? JSON_OBJECT : JSON_ARRAY;
    if (++scanner->depth > SR_JSON_RECORD_DEPTH_MAX ||
        ++scanner->tokens > SR_JSON_RECORD_TOKENS_MAX) {
        return false;
    }
    for (skip_blanks(scanner); !take(scanner, closing); skip_blanks(scanner)) {
        if (value->size++ > 0 &&
            (!take(scanner, ',') || ++scanner->tokens > SR_JSON_RECORD_TOKENS_MAX)) {
            return false;
        }
        struct sr_json_value *child = stack_value(scanner->record);
        if ((is_object && !scan_name(scanner, child)) || !scan_value(scanner, child)) {
            return false;
        }
    }
    scanner->depth--;
    struct sr_json_value *children = place_values(scanner->record, value->size);
    value->children = children;
    return !is_object || arrange_members(children, value->size);
}

static bool scan_value(struct scanner *scanner, struct sr_json_value *value)
{
    skip_blanks(scanner);
    switch (*scanner->at) {
    case '"':
        value->type = JSON_STRING;
        value->string = ++scanner->at;
        return scan_string(scanner, false, &value->size);
    case '{':
    case '[':
        return scan_container(scanner, value);
    case 't':
        value->type = JSON_TRUE;
        return take_word(scanner, "true");
    case 'f':
        value->type = JSON_FALSE;
        return take_word(scanner, "false");
    case 'n':
        value->type = JSON_NULL;
        return take_word(scanner, "null");
    default:
        return scan_number(scanner, value);
    }
}

/* ---- Records ---- */

/* Whether @text begins like an object with a member. Other formats, such as RTF, begin with a brace
 * too. */
static bool begins_object(struct sr_bytes text)
{
    const char *expected = "{\"";
    for (size_t at = 0; at < text.size && *expected != 0; at++) {
        if (text.data[at] == (uint8_t)*expected) {
            expected++;
        } else if (!isspace(text.data[at])) {
            break;
        }
    }
    return *expected == 0;
}

bool sr_json_record_parse(struct sr_bytes text, struct sr_json_record *ret)
{
    *ret = (struct sr_json_record){0};
    sr_check(text.size <= UINT32_MAX);
    if (text.size >= 3 && memcmp(text.data, "\xef\xbb\xbf", 3) == 0) { /* a byte order mark */
        text = (struct sr_bytes){text.data + 3, text.size - 3};
    }
    if (!begins_object(text)) {
        return true;
    }
    ret->text = sr_alloc(text.size + PADDING_BYTES);
    ret->text_size = text.size;
    memcpy(ret->text, text.data, text.size);
    memset(ret->text + text.size, 0, PADDING_BYTES);
    /* Each value except the root follows a token of its own. A complete value also has a last byte
     * of its own, and only one value on each level is incomplete. */
    size_t children = text.size / 2 + SR_JSON_RECORD_DEPTH_MAX;
    ret->capacity =
        1 + (children < SR_JSON_RECORD_TOKENS_MAX ? children : SR_JSON_RECORD_TOKENS_MAX);
    ret->table = sr_alloc(ret->capacity * sizeof(*ret->table));

    struct scanner scanner = {.at = ret->text, .record = ret};
    struct sr_json_value *root = stack_value(ret);
    if (!scan_value(&scanner, root)) {
        return false;
    }
    skip_blanks(&scanner);
    ret->is_rounded = scanner.is_rounded;
    ret->root = scanner.at == ret->text + text.size ? root : NULL;
    return ret->root != NULL;
}

void sr_json_record_close(struct sr_json_record *record)
{
    if (record->text != NULL) {
        /* The middle of the table, which is most of it, was never written. */
        sr_secret_wipe(record->table, record->stacked_max * sizeof(*record->table));
        sr_secret_wipe(record->table + (record->capacity - record->placed),
                       record->placed * sizeof(*record->table));
        sr_secret_wipe(record->text, record->text_size);
        sr_free(record->table);
        sr_free(record->text);
    }
    *record = (struct sr_json_record){0};
}
