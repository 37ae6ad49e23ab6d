/* SPDX-License-Identifier: Apache-2.0
 *
 * Puts the key argv[1] until the file "stop" exists, and prints how often. Any failed call ends it.
 */
#include <stdio.h>
#include <strongroom.h>
#include <unistd.h>

/* Short enough that each restart meets calls. Without it, the load takes all processors. */
#define PAUSE_US 5000

int main(int argc, char **argv)
{
    struct strongroom *client;
    const struct strongroom_result *result;
    unsigned count = 0;
    strongroom_open(NULL, &client, &result);
    for (; result->code == STRONGROOM_OK && access("stop", F_OK) != 0; count++) {
        strongroom_result_free(result);
        strongroom_put(client, strongroom_text(argv[argc - 1]), strongroom_text("x"), NULL,
                       &result);
        usleep(PAUSE_US);
    }
    if (result->code != STRONGROOM_OK) {
        printf("failed: %s\n", result->message);
        return 1;
    }
    printf("%u\n", count);
    return 0;
}
