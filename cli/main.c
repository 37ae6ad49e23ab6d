/* SPDX-License-Identifier: Apache-2.0
 *
 * The entry point of `strongroom`: parses the command line and runs one command.
 */
#include <string.h>
#include <sys/stat.h>

#include "base/secret.h"
#include "cli/commands.h"

static int run(char **words, int count)
{
    static struct command_context ctx;
    parse_words(&ctx, words, count);
    int code = parse_validate(&ctx);
    if (code == EXIT_DONE && option_is_set(&ctx, "--help")) {
        help_print(stdout, ctx.definition);
    } else if (code == EXIT_DONE) {
        code = command_prepare(&ctx) == EXIT_DONE ? ctx.definition->run(&ctx) : EXIT_USAGE;
    }
    if (code == EXIT_DONE && output_has_pending() && option_is_set(&ctx, "--detailed-exit-code")) {
        code = EXIT_PENDING;
    }
    command_close(&ctx);
    return code;
}

int main(int argc, char **argv)
{
    const char *first = argc > 1 ? argv[1] : "";
    callers_umask = umask(077);
    /* `dev` has only disposable secrets, and its child command would inherit the ban on core dumps.
     */
    if (strcmp(first, "dev") != 0) {
        sr_secret_protect_process();
    }
    if (argc > 3 && strcmp(first, "completion") == 0 && strcmp(argv[2], "--words") == 0) {
        return completion_print(argv + 3, argc - 3);
    }
    static char help[] = "--help";
    static char version[] = "version";
    if (strcmp(first, "help") == 0 || strcmp(first, "--version") == 0) {
        argv[1] = *first == 'h' ? help : version;
    }
    int code = run(argv + 1, argc - 1);
    if (code == EXIT_DONE && (fflush(stdout) != 0 || ferror(stdout))) {
        return output_failure("strongroom", EXIT_NO_RESPONSE,
                              "check that the destination of the output has free space",
                              "failed to print the result");
    }
    return code;
}
