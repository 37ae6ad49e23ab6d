/* SPDX-License-Identifier: Apache-2.0
 *
 * Elects one of several servers to send visit reminders.
 *
 *      election NAME
 *
 * Start several instances. Stop the leader with Ctrl-C, and the next one takes over immediately.
 * Suspend it with Ctrl-Z, and the next one takes over when the lease expires. The resumed old
 * leader has not yet noticed the loss, but fencing prevents its writes.
 */
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <strongroom.h>

#define TTL_SECONDS 3 /* how long there is no leader after a crash */

/* Prints the error, if any, and frees @result. */
static void finish(const struct strongroom_result *result)
{
    if (result->code != STRONGROOM_OK) {
        fprintf(stderr, "election: %s; %s\n", result->message, result->hint);
    }
    strongroom_result_free(result);
}

/* Does the leader's work once a second. Returns OK on a signal, EXPIRED if leadership is lost. */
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

/* Campaigns, leads, and resigns. The library keeps the lease alive throughout. */
static enum strongroom_code serve_a_term(struct strongroom *client, const char *name,
                                         const sigset_t *stop)
{
    const struct strongroom_options no_timeout = {.timeout_ms = STRONGROOM_FOREVER};
    const struct strongroom_result *result;
    printf("%s waits\n", name);
    pthread_sigmask(SIG_UNBLOCK, stop, NULL); /* a candidate can just exit: its key expires */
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
