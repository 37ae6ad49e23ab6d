/* SPDX-License-Identifier: Apache-2.0
 *
 * A bounded queue and a small thread pool, which limit the CPU that password guessing can use.
 */
#include "node/api/auth/passwords.h"

#include <argon2.h>
#include <crypt.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>

#include <openssl/crypto.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/list.h"
#include "base/secret.h"
#include "base/siphash.h"
#include "base/thread.h"
#include "proto/limits.h"
#include "storage/encryption/aead.h"

/* OWASP's second recommended Argon2id setting: 19 MiB and about 30 ms. */
#define ARGON2_KIB    (19 * 1024)
#define ARGON2_PASSES 2
#define ARGON2_LANES  1
#define SALT_BYTES    16
#define HASH_BYTES    32
#define ENCODED_MAX   128
/* Limits for hashes written by a later version. */
#define ARGON2_KIB_MAX    (256 * 1024)
#define ARGON2_PASSES_MAX 16

#define THREADS           2
/* One certificate may use a quarter of the queue, as may all clients without one together. */
#define WAITING_PER_ACTOR_MAX (SR_PASSWORDS_WAITING_MAX / 4)

struct task {
    struct sr_list all;
    struct sr_password_call call;
    char actor[SR_ACTOR_BYTES_MAX + 1];
    bool is_check;
    char hash[ENCODED_MAX]; /* to check */
    char *password;         /* in secret memory */
    size_t password_size;
};

/* In secret memory: these hashes are fast, and a wrong password is often close to the right one. */
struct wrong_passwords {
    uint8_t key[SR_SIPHASH_KEY_BYTES];
    size_t count;
    uint64_t hashes[SR_WRONG_PASSWORDS_MAX]; /* a ring */
};

struct sr_passwords {
    const struct sr_origins *origins;
    pthread_t threads[THREADS];
    pthread_mutex_t mutex; /* guards all below */
    pthread_cond_t changed;
    struct sr_list waiting;
    size_t waiting_count;
    bool stopping;
    struct wrong_passwords *wrong;
};

/* ---- Hashes ---- */

static void hash_password(const char *password, size_t size, const uint8_t salt[SALT_BYTES],
                          char out[ENCODED_MAX])
{
    sr_check(argon2id_hash_encoded(ARGON2_PASSES, ARGON2_KIB, ARGON2_LANES, password, size, salt,
                                   SALT_BYTES, HASH_BYTES, out, ENCODED_MAX) == ARGON2_OK);
}

static bool is_argon2(const char *hash)
{
    unsigned kib = 0;
    unsigned passes = 0;
    unsigned lanes = 0;
    /* NOLINTNEXTLINE(cert-err34-c): libargon2 rejects a number that overflows */
    return sscanf(hash, "$argon2id$v=19$m=%u,t=%u,p=%u$", &kib, &passes, &lanes) == 3 &&
           kib <= ARGON2_KIB_MAX && passes <= ARGON2_PASSES_MAX && lanes <= 4;
}

bool sr_password_is_bcrypt(const char *hash)
{
    static const char alphabet[] =
        "./ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789";
    return strlen(hash) == 60 && hash[0] == '$' && hash[1] == '2' && strchr("aby", hash[2]) &&
           hash[3] == '$' && hash[6] == '$' && strncmp(hash + 4, "04", 2) >= 0 &&
           strncmp(hash + 4, "12", 2) <= 0 && hash[5] >= '0' && hash[5] <= '9' &&
           strspn(hash + 7, alphabet) == 53;
}

static bool check_bcrypt(const char *password, const char *hash)
{
    SR_AUTO_PTR(sr_free) struct crypt_data *data = sr_zalloc(sizeof(*data));
    const char *found = crypt_r(password, hash, data);
    bool matches = found != NULL && strlen(found) == strlen(hash) &&
                   CRYPTO_memcmp(found, hash, strlen(hash)) == 0;
    sr_secret_wipe(data, sizeof(*data));
    return matches;
}

static bool check_password(const struct task *task)
{
    if (sr_password_is_bcrypt(task->hash)) {
        return check_bcrypt(task->password, task->hash);
    }
    if (is_argon2(task->hash)) {
        return argon2id_verify(task->hash, task->password, task->password_size) == ARGON2_OK;
    }
    /* Take as long as a check, so that the response time does not reveal which users exist. */
    char discarded[ENCODED_MAX];
    SR_AUTO_WIPE(discarded);
    hash_password(task->password, task->password_size, (const uint8_t[SALT_BYTES]){0}, discarded);
    return false;
}

/* ---- Threads ---- */

static void task_free(struct task *task)
{
    sr_secret_free(task->password, task->password_size + 1);
    sr_free(task);
}

static void run_task(const struct sr_passwords *passwords, const struct task *task)
{
    struct sr_mailbox *mailbox = sr_origins_find(passwords->origins, task->call.origin);
    struct sr_result *result = sr_zalloc(sizeof(*result));
    sr_check(mailbox != NULL);
    result->sequence = task->call.sequence;
    result->is_local = true;
    if (task->is_check) {
        result->error = check_password(task) ? SR_API_NONE : SR_API_AUTHENTICATION_FAILED;
    } else {
        char hash[ENCODED_MAX];
        hash_password(task->password, task->password_size, task->call.salt, hash);
        sr_buf_append(&result->body, hash, strlen(hash) + 1);
    }
    sr_mailbox_post(mailbox, &result->msg);
}

static struct task *next_task(struct sr_passwords *passwords)
{
    struct task *task = NULL;
    pthread_mutex_lock(&passwords->mutex);
    while (!passwords->stopping && sr_list_is_empty(&passwords->waiting)) {
        pthread_cond_wait(&passwords->changed, &passwords->mutex);
    }
    if (!passwords->stopping) {
        task = sr_container(passwords->waiting.next, struct task, all);
        sr_list_remove(&task->all);
        passwords->waiting_count--;
    }
    pthread_mutex_unlock(&passwords->mutex);
    return task;
}

static void *run(void *arg)
{
    struct sr_passwords *passwords = arg;
    struct task *task = NULL;
    while ((task = next_task(passwords)) != NULL) {
        run_task(passwords, task);
        task_free(task);
    }
    return NULL;
}

struct sr_passwords *sr_passwords_new(const struct sr_origins *origins)
{
    struct sr_passwords *passwords = sr_zalloc(sizeof(*passwords));
    passwords->origins = origins;
    passwords->wrong = sr_secret_alloc(sizeof(*passwords->wrong));
    sr_random_bytes(passwords->wrong->key, sizeof(passwords->wrong->key));
    sr_list_init(&passwords->waiting);
    sr_check(pthread_mutex_init(&passwords->mutex, NULL) == 0);
    sr_check(pthread_cond_init(&passwords->changed, NULL) == 0);
    for (size_t i = 0; i < THREADS; i++) {
        sr_check(sr_thread_start(&passwords->threads[i], "sr-password", run, passwords) == 0);
    }
    return passwords;
}

void sr_passwords_free(struct sr_passwords *passwords)
{
    if (passwords == NULL) {
        return;
    }
    pthread_mutex_lock(&passwords->mutex);
    passwords->stopping = true;
    pthread_cond_broadcast(&passwords->changed);
    pthread_mutex_unlock(&passwords->mutex);
    for (size_t i = 0; i < THREADS; i++) {
        sr_check(pthread_join(passwords->threads[i], NULL) == 0);
    }
    while (!sr_list_is_empty(&passwords->waiting)) {
        struct task *task = sr_container(passwords->waiting.next, struct task, all);
        sr_list_remove(&task->all);
        task_free(task);
    }
    pthread_cond_destroy(&passwords->changed);
    pthread_mutex_destroy(&passwords->mutex);
    sr_secret_free(passwords->wrong, sizeof(*passwords->wrong));
    sr_free(passwords);
}

/* ---- Called by event loops ---- */

/* The caller holds the mutex. */
static bool has_space(struct sr_passwords *passwords, const char *actor)
{
    size_t actor_count = 0;
    for (struct sr_list *at = passwords->waiting.next; at != &passwords->waiting; at = at->next) {
        actor_count += strcmp(sr_container(at, struct task, all)->actor, actor) == 0;
    }
    return passwords->waiting_count < SR_PASSWORDS_WAITING_MAX &&
           actor_count < WAITING_PER_ACTOR_MAX;
}

static bool add_task(struct sr_passwords *passwords, const struct sr_password_call *call,
                     const char *password, const char *hash)
{
    struct task *task = sr_zalloc(sizeof(*task));
    sr_list_init(&task->all);
    task->call = *call;
    task->call.actor = NULL;
    (void)snprintf(task->actor, sizeof(task->actor), "%s", call->actor);
    task->is_check = hash != NULL;
    (void)snprintf(task->hash, sizeof(task->hash), "%s", hash == NULL ? "" : hash);
    task->password_size = strlen(password);
    task->password = sr_secret_alloc(task->password_size + 1);
    memcpy(task->password, password, task->password_size);
    pthread_mutex_lock(&passwords->mutex);
    bool accepted = has_space(passwords, task->actor);
    if (accepted) {
        sr_list_append(&passwords->waiting, &task->all);
        passwords->waiting_count++;
        pthread_cond_signal(&passwords->changed);
    }
    pthread_mutex_unlock(&passwords->mutex);
    if (!accepted) {
        task_free(task);
    }
    return accepted;
}

bool sr_passwords_hash(struct sr_passwords *passwords, const struct sr_password_call *call,
                       const char *password)
{
    return add_task(passwords, call, password, NULL);
}

bool sr_passwords_check(struct sr_passwords *passwords, const struct sr_password_call *call,
                        const char *password, const char *hash)
{
    return add_task(passwords, call, password, hash);
}

bool sr_passwords_is_repeated(struct sr_passwords *passwords, const char *user, uint64_t since,
                              const char *password)
{
    struct wrong_passwords *wrong = passwords->wrong;
    uint64_t fields[] = {sr_siphash(wrong->key, sr_bytes_of(user)), since,
                         sr_siphash(wrong->key, sr_bytes_of(password))};
    uint64_t hash = sr_siphash(wrong->key, (struct sr_bytes){(uint8_t *)fields, sizeof(fields)});
    bool is_repeated = false;
    pthread_mutex_lock(&passwords->mutex);
    for (size_t i = 0; i < SR_WRONG_PASSWORDS_MAX; i++) {
        is_repeated |= wrong->hashes[i] == hash;
    }
    if (!is_repeated) {
        wrong->hashes[wrong->count++ % SR_WRONG_PASSWORDS_MAX] = hash;
    }
    pthread_mutex_unlock(&passwords->mutex);
    return is_repeated;
}
