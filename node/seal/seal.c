/* SPDX-License-Identifier: Apache-2.0
 *
 * Seals the process. The threads are started in advance, because a node under attack may be unable
 * to create any.
 */
#include "node/seal/seal.h"

#include <limits.h>
#include <semaphore.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/buf.h"
#include "base/check.h"
#include "base/file.h"
#include "base/log.h"
#include "base/thread.h"
#include "node/datadir/audit_spool.h"
#include "node/seal/wipe.h"

#define EXIT_NO_RESTART 2

static char **arguments;
static char directory[PATH_MAX];
static char note[SR_SEAL_NOTE_BYTES]; /* valid once is_sealing is true */
static pthread_mutex_t start_mutex = PTHREAD_MUTEX_INITIALIZER;
static atomic_bool is_sealing;
static atomic_bool is_audited;
static atomic_bool is_urgent;
static sem_t seal_sem;
static sem_t marker_sem;
static sem_t *seal_observer; /* under start_mutex */

static void start_seal(const char *text)
{
    pthread_mutex_lock(&start_mutex);
    if (!is_sealing) {
        (void)snprintf(note, sizeof(note), "%s", text);
        is_sealing = true;
        sem_post(&marker_sem);
        sem_post(&seal_sem);
        if (seal_observer != NULL) {
            sem_post(seal_observer);
        }
    }
    pthread_mutex_unlock(&start_mutex);
}

void sr_seal_set_observer(sem_t *observer)
{
    pthread_mutex_lock(&start_mutex);
    seal_observer = observer;
    pthread_mutex_unlock(&start_mutex);
}

void sr_seal_begin(const char *actor, const char *reason)
{
    char text[SR_SEAL_NOTE_BYTES];
    char now[SR_AUDIT_SPOOL_TIME_BYTES];
    (void)snprintf(text, sizeof(text), "%s by %s%s%s", sr_audit_spool_now(now), actor,
                   *reason != '\0' ? ": " : "", reason);
    start_seal(text);
}

void sr_seal_again(const char *text)
{
    is_urgent = true;
    start_seal(text);
    for (;;) {
        pause();
    }
}

const atomic_bool *sr_seal_flag(void)
{
    return &is_sealing;
}

const char *sr_seal_pending_audit(void)
{
    return is_sealing && !is_audited ? note : NULL;
}

void sr_seal_set_audited(void)
{
    is_audited = true;
}

void sr_seal_finish(void)
{
    if (is_sealing) {
        (void)sr_seal_marker_write(directory, note, &(struct sr_err){0});
    }
}

/* Writes the marker in case of a crash. The re-executed process writes it too, and reports
 * errors. */
static void *run_marker(void *arg)
{
    while (sem_wait(&marker_sem) != 0) {
    }
    sr_seal_finish();
    return arg;
}

static void *run_seal(void *arg)
{
    while (sem_wait(&seal_sem) != 0) {
    }
    sr_seal_begin("a signal", "");
    if (!is_urgent) {
        sr_log(SR_LOG_WARN, "node", "sealing the node (emergency stop)", "note=\"%s\"", note);
        usleep(SR_SEAL_GRACE_MS * 1000);
    }
    char dir_variable[PATH_MAX + 64];
    char note_variable[SR_SEAL_NOTE_BYTES + 64];
    (void)snprintf(dir_variable, sizeof(dir_variable), SR_SEAL_DIR_VARIABLE "=%s", directory);
    (void)snprintf(note_variable, sizeof(note_variable), SR_SEAL_NOTE_VARIABLE "=%s%s",
                   is_audited ? SR_SEAL_AUDITED : "", note);
    size_t count = 0;
    while (environ[count] != NULL) {
        count++;
    }
    char **environment = sr_calloc(count + 3, sizeof(char *));
    environment[0] = dir_variable;
    environment[1] = note_variable;
    memcpy(environment + 2, environ, count * sizeof(char *));
    sr_wipe_and_exec(arguments, environment, EXIT_NO_RESTART);
    return arg;
}

static void on_signal(int number)
{
    (void)number;
    sem_post(&seal_sem);
}

void sr_seal_listen(void)
{
    sr_check(sem_init(&seal_sem, 0, 0) == 0 && sem_init(&marker_sem, 0, 0) == 0);
    struct sigaction action = {.sa_handler = on_signal, .sa_flags = SA_RESTART};
    sr_check(sigaction(SIGUSR2, &action, NULL) == 0);
}

void sr_seal_discard_signals(void)
{
    while (sem_trywait(&seal_sem) == 0) {
    }
}

static char **read_arguments(void)
{
    static struct sr_buf text; /* the result points into it */
    size_t count = 0;
    /* Without /proc, a sealed node exits. */
    (void)sr_file_read("/proc/self/cmdline", SIZE_MAX, &text, NULL);
    for (size_t i = 0; i < text.size; i++) {
        count += text.data[i] == 0;
    }
    char **all = sr_calloc(count + 1, sizeof(char *));
    char *next = (char *)text.data;
    for (size_t i = 0; i < count; i++) {
        all[i] = next;
        next += strlen(next) + 1;
    }
    return all;
}

char *const *sr_seal_arguments(void)
{
    if (arguments == NULL) {
        arguments = read_arguments();
    }
    return arguments;
}

void sr_seal_arm(const char *data_dir)
{
    (void)sr_seal_arguments(); /* a seal must not depend on reading them */
    (void)snprintf(directory, sizeof(directory), "%s", data_dir);
    sr_wipe_prepare();
    sr_thread_start_detached("sr-seal", run_seal);
    sr_thread_start_detached("sr-seal-mark", run_marker);
}
