/* SPDX-License-Identifier: Apache-2.0
 *
 * The threads here are started in advance: a node under attack may not get any.
 */
#include "node/seal/seal.h"

#include <limits.h>
#include <semaphore.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/log.h"
#include "base/thread.h"
#include "node/datadir/unrecorded.h"
#include "node/seal/wipe.h"

#define EXIT_NO_RESTART 2

static char **arguments;
static char directory[PATH_MAX];
static char note[SR_SEAL_NOTE_BYTES]; /* valid once is_sealing is true */
static pthread_mutex_t beginning = PTHREAD_MUTEX_INITIALIZER;
static atomic_bool is_sealing;
static atomic_bool is_recorded;
static atomic_bool is_urgent;
static sem_t to_seal;
static sem_t to_mark;

static void begin_with(const char *text)
{
    pthread_mutex_lock(&beginning);
    if (!is_sealing) {
        (void)snprintf(note, sizeof(note), "%s", text);
        is_sealing = true;
        sem_post(&to_mark);
        sem_post(&to_seal);
    }
    pthread_mutex_unlock(&beginning);
}

void sr_seal_begin(const char *actor, const char *reason)
{
    char text[SR_SEAL_NOTE_BYTES];
    char now[SR_UNRECORDED_TIME_BYTES];
    (void)snprintf(text, sizeof(text), "%s by %s%s%s", sr_unrecorded_now(now), actor,
                   *reason != '\0' ? ": " : "", reason);
    begin_with(text);
}

void sr_seal_again(const char *text)
{
    is_urgent = true;
    begin_with(text);
    for (;;) {
        pause();
    }
}

const atomic_bool *sr_seal_flag(void)
{
    return &is_sealing;
}

const char *sr_seal_unrecorded(void)
{
    return is_sealing && !is_recorded ? note : NULL;
}

void sr_seal_set_recorded(void)
{
    is_recorded = true;
}

void sr_seal_finish(void)
{
    if (is_sealing) {
        (void)sr_seal_mark(directory, note, &(struct sr_err){0});
    }
}

/* The next program writes the mark, too, and tells if that fails. This one is for a crash. */
static void *run_marker(void *arg)
{
    while (sem_wait(&to_mark) != 0) {
    }
    sr_seal_finish();
    return arg;
}

static void *run_sealer(void *arg)
{
    while (sem_wait(&to_seal) != 0) {
    }
    sr_seal_begin("a signal", "");
    if (!is_urgent) {
        sr_log(SR_LOG_WARN, "node", "sealing", "note=\"%s\"", note);
        usleep(SR_SEAL_GRACE_MS * 1000);
    }
    char where[PATH_MAX + 64];
    char what[SR_SEAL_NOTE_BYTES + 64];
    (void)snprintf(where, sizeof(where), SR_SEAL_DIR_VARIABLE "=%s", directory);
    (void)snprintf(what, sizeof(what), SR_SEAL_NOTE_VARIABLE "=%s%s",
                   is_recorded ? SR_SEAL_RECORDED : "", note);
    size_t count = 0;
    while (environ[count] != NULL) {
        count++;
    }
    char **environment = sr_calloc(count + 3, sizeof(char *));
    environment[0] = where;
    environment[1] = what;
    memcpy(environment + 2, environ, count * sizeof(char *));
    sr_wipe_and_exec(arguments, environment, EXIT_NO_RESTART);
    return arg;
}

static void on_signal(int number)
{
    (void)number;
    sem_post(&to_seal);
}

void sr_seal_listen(void)
{
    sr_check(sem_init(&to_seal, 0, 0) == 0 && sem_init(&to_mark, 0, 0) == 0);
    struct sigaction action = {.sa_handler = on_signal, .sa_flags = SA_RESTART};
    sr_check(sigaction(SIGUSR2, &action, NULL) == 0);
}

void sr_seal_forget_signals(void)
{
    while (sem_trywait(&to_seal) == 0) {
    }
}

void sr_seal_arm(char **argv, const char *data_dir)
{
    arguments = argv;
    (void)snprintf(directory, sizeof(directory), "%s", data_dir);
    sr_wipe_prepare();
    sr_thread_start_detached("sr-seal", run_sealer);
    sr_thread_start_detached("sr-seal-mark", run_marker);
}
