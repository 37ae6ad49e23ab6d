/* SPDX-License-Identifier: Apache-2.0
 *
 * strongroom erase: erases a subject, and waits until all members and targets have destroyed its
 * key. See docs/operations/erasure.md.
 */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/clock.h"
#include "client/cli/commands.h"
#include "client/cli/options.h"
#include "client/cli/output.h"
#include "client/cli/remote.h"
#include "client/cli/text.h"
#include "proto/erasure.pb-c.h"
#include "proto/limits.h"
#include "proto/subject.h"

#define COMMAND "strongroom erase"
#define SERVICE "/strongroom.v1.Erasure/"
#define POLL_MS 200

enum { OPTION_REASON = 0x200, OPTION_YES, OPTION_WAIT, OPTION_STATUS };

struct erase {
    struct sr_remote remote;
    char *subject;
    char *reason;
    bool is_sure;
    bool only_status;
    int64_t wait_seconds;
    const Strongroom__V1__ErasureStatusResponse *status; /* the last one */
    struct sr_err err;
};

static void print_help(void)
{
    fputs(
        "usage: strongroom erase SUBJECT --reason TEXT [OPTION]...\n"
        "       strongroom erase --status [OPTION]...\n"
        "\n"
        "Deletes the records of a subject, such as person/4711/, and destroys the key that their\n"
        "values are sealed with. Then nobody can read them in history, logs or backups.\n"
        "This cannot be undone. Backups keep the names of the records, and values that were\n"
        "written before erasure.subjects had their pattern.\n"
        "\n"
        "Exits with 5 if a member or a target still has the key when the time is over. The\n"
        "cluster goes on by itself.\n"
        "\n"
        "  --reason TEXT        why; it goes into the audit log, and stays there\n"
        "  --yes                do not ask\n"
        "  --wait SECONDS       how long to wait for completion (default 120). 0: not at all\n"
        "  --status             print the patterns, and how far erasures are\n" REMOTE_HELP,
        stdout);
}

static int take_option(struct erase *erase, int option)
{
    switch (option) {
    case OPTION_REASON:
        erase->reason = optarg;
        return EXIT_DONE;
    case OPTION_YES:
        erase->is_sure = true;
        return EXIT_DONE;
    case OPTION_STATUS:
        erase->only_status = true;
        return EXIT_DONE;
    case OPTION_WAIT:
        return text_to_number(optarg, 0, 86400, &erase->wait_seconds)
                   ? EXIT_DONE
                   : output_failure(COMMAND, EXIT_USAGE, NULL, "--wait takes 0 to 86400 seconds");
    default:
        return sr_remote_option(&erase->remote, option, optarg);
    }
}

static int parse_options(int argc, char **argv, struct erase *erase)
{
    static const struct option options[] = {REMOTE_OPTIONS,
                                            {"reason", required_argument, NULL, OPTION_REASON},
                                            {"yes", no_argument, NULL, OPTION_YES},
                                            {"wait", required_argument, NULL, OPTION_WAIT},
                                            {"status", no_argument, NULL, OPTION_STATUS},
                                            {"help", no_argument, NULL, 'h'},
                                            {NULL, 0, NULL, 0}};
    for (int option; (option = options_next(argc, argv, options, print_help)) != -1;) {
        if (take_option(erase, option) != EXIT_DONE) {
            return EXIT_USAGE;
        }
    }
    if (erase->only_status ? optind < argc : optind + 1 != argc || erase->reason == NULL) {
        return output_failure(COMMAND, EXIT_USAGE, NULL,
                              "it takes one SUBJECT and --reason TEXT, or --status");
    }
    erase->subject = argv[optind];
    return EXIT_DONE;
}

/* Earlier answers are gone afterwards. */
static bool ask_status(struct erase *erase)
{
    Strongroom__V1__ErasureStatusRequest request = STRONGROOM__V1__ERASURE_STATUS_REQUEST__INIT;
    sr_arena_reset(&erase->remote.arena);
    erase->status = (const Strongroom__V1__ErasureStatusResponse *)sr_remote_call(
        &erase->remote, SERVICE "Status", REMOTE_READ, &request.base,
        &strongroom__v1__erasure_status_response__descriptor, NULL, &erase->err);
    if (erase->status != NULL && erase->status->record == NULL) {
        erase->status = NULL;
        (void)sr_err_set(&erase->err, SR_FORMAT, "an answer without a record");
    }
    return erase->status != NULL;
}

/* ---- Printing: people get lines at once, and programs one object at the end ---- */

static json_t *tell_holders(const Strongroom__V1__ErasureStatusResponse *status, uint64_t number)
{
    json_t *list = json_array();
    for (size_t i = 0; status != NULL && i < status->n_holders; i++) {
        const Strongroom__V1__KeyHolder *holder = status->holders[i];
        const char *kind = holder->is_target ? "target" : "member";
        bool is_done = holder->destroyed >= number;
        json_array_append_new(list, json_pack("{ss ss sb ss}", "kind", kind, "name", holder->name,
                                              "destroyed", is_done, "problem", holder->problem));
        output_result(NULL, "  %s %-12s %s%s%s\n", kind, holder->name,
                      is_done ? "has no erased key" : "MAY STILL HAVE AN ERASED KEY",
                      holder->problem[0] != 0 ? ": " : "", holder->problem);
    }
    return list;
}

static json_t *tell_entry(const char *word, const Strongroom__ErasureEntry *entry)
{
    struct strongroom_bytes subject = {(const char *)entry->subject.data, entry->subject.len};
    if (!output_is_json()) {
        printf("%s ", word);
        text_print(subject, false);
        printf(": erasure %" PRIu64 ", %" PRIu64 " records deleted at revision %" PRId64 "\n",
               entry->number, entry->records, entry->revision);
        (void)fflush(stdout);
    }
    return text_to_json(json_pack("{sI sI sI sI sb}", "number", (json_int_t)entry->number,
                                  "records", (json_int_t)entry->records, "revision",
                                  (json_int_t)entry->revision, "time_ms",
                                  (json_int_t)entry->time_ms, "had_key", entry->had_key),
                        "subject", subject);
}

static int tell_status(const Strongroom__V1__ErasureStatusResponse *status)
{
    const Strongroom__ErasureRecord *record = status->record;
    json_t *patterns = json_array();
    json_t *pending = json_array();
    for (size_t i = 0; i < record->n_patterns; i++) {
        const Strongroom__SubjectPattern *pattern = record->patterns[i];
        json_array_append_new(patterns, json_pack("{ss sI}", "pattern", pattern->text,
                                                  "after_revision", (json_int_t)pattern->revision));
        output_result(NULL, "pattern %s: values after revision %" PRId64 " are sealed\n",
                      pattern->text, pattern->revision);
    }
    output_result(NULL, "%s%" PRIu64 " subjects, %" PRIu64 " erasures, %" PRIu64 " complete\n",
                  record->n_patterns == 0 ? "no node has erasure.subjects: " : "", status->subjects,
                  record->erasures, record->completed);
    for (size_t i = 0; i < record->n_pending; i++) {
        json_array_append_new(pending, tell_entry("pending", record->pending[i]));
    }
    output_result(json_pack("{so sI sI sI so so}", "patterns", patterns, "subjects",
                            (json_int_t)status->subjects, "erasures", (json_int_t)record->erasures,
                            "completed", (json_int_t)record->completed, "pending", pending,
                            "holders", tell_holders(status, record->erasures)),
                  "");
    return EXIT_DONE;
}

/* ---- Erasing ---- */

/* Say what this erasure cannot reach. False: no pattern names the subject. */
static bool tell_limits(const Strongroom__ErasureRecord *record, const char *subject)
{
    size_t at = 0;
    while (at < record->n_patterns &&
           sr_subject_size(record->patterns[at]->text, sr_bytes_of(subject)) != strlen(subject)) {
        at++;
    }
    if (at == record->n_patterns) {
        return false;
    }
    if (record->patterns[at]->revision > 1) {
        output_warning("values that were written up to revision %" PRId64
                       " are older than the pattern: they stay in the history until it is "
                       "compacted, and in backups until these expire",
                       record->patterns[at]->revision);
    }
    for (size_t i = 0; i < record->n_former_clusters; i++) {
        output_warning("this cluster was made from cluster %016" PRIx64
                       ", whose disks and targets have the key, too, unless they were cleared",
                       record->former_clusters[i]);
    }
    return true;
}

static bool is_confirmed(const char *subject)
{
    char line[SR_KEY_BYTES_MAX + 2] = "";
    if (isatty(STDIN_FILENO) != 1) {
        return false;
    }
    fputs("No backup can bring these records back. Type the subject again: ", stderr);
    if (fgets(line, sizeof(line), stdin) == NULL) {
        return false;
    }
    line[strcspn(line, "\n")] = 0;
    return strcmp(line, subject) == 0;
}

static int await_completion(struct erase *erase, uint64_t number, json_t *result)
{
    uint64_t until_ns =
        sr_clock_monotonic_ns() + (uint64_t)erase->wait_seconds * UINT64_C(1000000000);
    bool is_complete = false;
    while (!(is_complete = ask_status(erase) && erase->status->record->completed >= number) &&
           sr_clock_monotonic_ns() < until_ns) {
        (void)usleep(POLL_MS * 1000);
    }
    json_object_set_new(result, "holders", tell_holders(erase->status, number));
    json_object_set_new(result, "complete", json_boolean(is_complete));
    output_result(result, "%s. The names of the records stay in backups and in the audit log\n",
                  is_complete ? "complete" : "not complete yet");
    if (is_complete || erase->wait_seconds == 0) {
        return EXIT_DONE;
    }
    return output_failure(COMMAND, EXIT_UNKNOWN,
                          "see docs/operations/erasure.md, and follow it with `" COMMAND
                          " --status`",
                          "the records are deleted, but their key is not destroyed everywhere yet");
}

static int erase_subject(struct erase *erase)
{
    if (!tell_limits(erase->status->record, erase->subject)) {
        return output_failure(COMMAND, EXIT_USAGE,
                              "`" COMMAND
                              " --status` prints the patterns. A subject ends with a slash",
                              "no pattern names this subject");
    }
    if (!erase->is_sure && !is_confirmed(erase->subject)) {
        return output_failure(COMMAND, EXIT_USAGE, "confirm it at a terminal, or say --yes",
                              "nothing was erased");
    }
    Strongroom__V1__EraseRequest request = STRONGROOM__V1__ERASE_REQUEST__INIT;
    request.subject = (ProtobufCBinaryData){strlen(erase->subject), (uint8_t *)erase->subject};
    request.reason = erase->reason;
    const Strongroom__V1__EraseResponse *answer =
        (const Strongroom__V1__EraseResponse *)sr_remote_call(
            &erase->remote, SERVICE "Erase", REMOTE_CHANGE, &request.base,
            &strongroom__v1__erase_response__descriptor, NULL, &erase->err);
    if (answer == NULL || answer->erasure == NULL) {
        return sr_remote_fail(&erase->remote, &erase->err);
    }
    if (!answer->erasure->had_key && answer->erasure->records == 0) {
        output_warning("this subject had neither a key nor records: is it spelled right?");
    }
    return await_completion(erase, answer->erasure->number, tell_entry("erased", answer->erasure));
}

int command_erase(int argc, char **argv)
{
    struct erase erase = {.remote = {.command = COMMAND}, .wait_seconds = 120};
    int code = parse_options(argc, argv, &erase);
    if (code == EXIT_DONE) {
        code = sr_remote_open(&erase.remote, COMMAND);
    }
    if (code == EXIT_DONE && !ask_status(&erase)) {
        code = sr_remote_fail(&erase.remote, &erase.err);
    } else if (code == EXIT_DONE) {
        code = erase.only_status ? tell_status(erase.status) : erase_subject(&erase);
    }
    sr_remote_close(&erase.remote);
    return code;
}
