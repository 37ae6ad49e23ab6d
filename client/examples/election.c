/* SPDX-License-Identifier: Apache-2.0
 *
 * A leader election: of several servers, one sends the reminders for visits.
 *
 *     election NAME
 *
 * Start it a few times. End the leader with Ctrl-C, and the next one leads at once. Pause it with
 * Ctrl-Z, and the next one leads when the lease has expired. When the old leader wakes, it still
 * believes that it leads. The fence keeps it from writing.
 */
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <strongroom.h>

#define TTL_SECONDS 3 /* for so long nobody leads after a crash */

/* Tell of a failure, and free @result. */
static void finish(const struct strongroom_result *result)
{
    if (result->code != STRONGROOM_OK) {
        fprintf(stderr, "election: %s; %s\n", result->message, result->hint);
    }
    strongroom_result_free(result);
}

/* Do the leader's work once a second. OK: one of @stop has come. EXPIRED: we no longer lead. */
static enum strongroom_code work(struct strongroom *client, const struct strongroom_lock *lock,
                                 const sigset_t *stop)
{
    const struct strongroom_options fenced = {.fence = lock};
    const struct timespec second = {.tv_sec = 1};
    do {
        const struct strongroom_result *result;
        enum strongroom_code code =
            strongroom_counter_add(client, strongroom_text("reminders/round"), 1, &fenced, &result);
        if (code == STRONGROOM_OK) {
            printf("round %" PRId64 "\n", result->number);
        }
        finish(result);
        if (code == STRONGROOM_EXPIRED) {
            return code;
        }
    } while (sigtimedwait(stop, NULL, &second) < 0);
    return STRONGROOM_OK;
}

/* Wait for our turn, lead, and resign. The library keeps the lease alive all the while. */
static enum strongroom_code serve_a_term(struct strongroom *client, const char *name,
                                         const sigset_t *stop)
{
    const struct strongroom_options no_timeout = {.timeout_ms = STRONGROOM_FOREVER};
    const struct strongroom_result *result;
    printf("%s waits\n", name);
    pthread_sigmask(SIG_UNBLOCK, stop, NULL); /* a candidate may just die: its place expires */
    enum strongroom_code code =
        strongroom_campaign(client, strongroom_text("reminders/leader"), strongroom_text(name),
                            TTL_SECONDS, &no_timeout, &result);
    pthread_sigmask(SIG_BLOCK, stop, NULL);
    if (code == STRONGROOM_OK) {
        printf("%s leads with token %" PRId64 "\n", name, result->lock->token);
        code = work(client, result->lock, stop);
        strongroom_release(client, result->lock, NULL, NULL); /* if this fails, it expires */
    }
    finish(result);
    return code;
}

int main(int argc, char **argv)
{
    if (argc != 2) {
        fputs("usage: election NAME\n", stderr);
        return 2;
    }
    setlinebuf(stdout);
    sigset_t stop;
    sigemptyset(&stop);
    sigaddset(&stop, SIGINT);
    sigaddset(&stop, SIGTERM);
    pthread_sigmask(SIG_BLOCK, &stop, NULL);

    struct strongroom *client;
    const struct strongroom_result *result;
    enum strongroom_code code = strongroom_open(NULL, &client, &result);
    finish(result);
    if (code != STRONGROOM_OK) {
        return 1;
    }
    do {
        code = serve_a_term(client, argv[1], &stop);
    } while (code == STRONGROOM_EXPIRED);
    strongroom_close(client);
    return code == STRONGROOM_OK ? 0 : 1;
}
