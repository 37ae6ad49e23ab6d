/* SPDX-License-Identifier: Apache-2.0
 *
 * Formats the numbers, dates, and names in the sentences of the compliance report. The report owns
 * the results, so that one sentence can use several.
 *
 * A set of names is a JSON object whose values are null. Names come from clients, so a set limits
 * their number and their length. A full set ignores further names, and its sentence has "at
 * least".
 */
#include <inttypes.h>

#include "base/duration.h"
#include "base/rfc3339.h"
#include "node/report/report.h"

/* A sentence lists at most this many names. The tables have the others. */
#define LISTED_NAMES_MAX 6
#define NAME_BYTES_MAX   256

/* Takes ownership of the string @text. */
static const char *keep(struct report *report, json_t *text)
{
    json_array_append_new(report->temporaries, text);
    return json_string_value(text);
}

const char *report_count(struct report *report, uint64_t count, const char *noun)
{
    return keep(report, json_sprintf("%" PRIu64 " %s%s", count, noun, count == 1 ? "" : "s"));
}

const char *report_date(struct report *report, uint64_t ms)
{
    char text[SR_RFC3339_CHARS];
    if (ms == 0) {
        return "an unknown date";
    }
    (void)sr_rfc3339_text(ms, text);
    return keep(report, json_sprintf("%.10s %.5s UTC", text, text + sizeof("YYYY-MM-DD")));
}

const char *report_period(struct report *report, uint64_t ms)
{
    static const struct {
        uint64_t ms;
        const char *name;
    } units[] = {{SR_YEAR_MS, "year"}, {SR_DAY_MS, "day"}, {3600000, "hour"}, {60000, "minute"}};
    for (size_t i = 0; ms > 0 && i < sizeof(units) / sizeof(units[0]); i++) {
        if (ms % units[i].ms == 0) {
            return report_count(report, ms / units[i].ms, units[i].name);
        }
    }
    return keep(report, json_sprintf("%.10g s", (double)ms / 1000));
}

json_t *report_new_names(struct report *report)
{
    json_t *names = json_object(); /* it keeps the order of its keys */
    json_array_append_new(report->temporaries, names);
    return names;
}

void report_add_name(json_t *names, struct sr_bytes name)
{
    if (json_object_size(names) < REPORT_ENTRIES_MAX) {
        /* The cut can split a character, and a key need not be text at all. Jansson would reject
         * such a name, so it is escaped. */
        json_t *text =
            report_json_bytes(name.data, name.size < NAME_BYTES_MAX ? name.size : NAME_BYTES_MAX);
        json_object_set_new(names, json_string_value(text), json_null());
        json_decref(text);
    }
}

const char *report_names(struct report *report, json_t *names)
{
    size_t count = json_object_size(names);
    const char *list = "none";
    void *at = json_object_iter(names);
    for (size_t i = 0; i < count && i < LISTED_NAMES_MAX; i++) {
        const char *name = json_object_iter_key(at);
        const char *separator = i + 1 < count ? ", " : count == 2 ? " and " : ", and ";
        list = i == 0 ? name : keep(report, json_sprintf("%s%s%s", list, separator, name));
        at = json_object_iter_next(names, at);
    }
    if (count <= LISTED_NAMES_MAX) {
        return list;
    }
    return keep(report, json_sprintf("%s, and %s%zu more", list,
                                     count == REPORT_ENTRIES_MAX ? "at least " : "",
                                     count - LISTED_NAMES_MAX));
}
