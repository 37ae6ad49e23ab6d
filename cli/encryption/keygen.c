/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements `strongroom key generate`. A master key is written to a file that only its owner may
 * read, so it never passes through a terminal, a pipe, or an argument. Of a recovery key, the
 * public key is written to a file for the nodes, and the private key is printed once and never
 * stored.
 */
#include <errno.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/random.h>
#include <unistd.h>

#include "base/err.h"
#include "base/hex.h"
#include "base/secret.h"
#include "cli/core/command.h"
#include "cli/encryption/keygen.h"
#include "cli/util/newfile.h"
#include "cli/util/output.h"
#include "storage/encryption/archive_key.h"

#define MASTER_KEY_BYTES 32

struct master_key {
    uint8_t bytes[MASTER_KEY_BYTES];
    char text[2 * MASTER_KEY_BYTES + 1]; /* hexadecimal, and a newline instead of the 0 */
};

static int generate_master_key(struct master_key *master_key, struct sr_err *err)
{
    size_t used = 0;
    while (used < MASTER_KEY_BYTES) {
        ssize_t n = getrandom(master_key->bytes + used, MASTER_KEY_BYTES - used, 0);
        if (n < 0 && errno != EINTR) {
            return sr_err_errno(err, SR_CRYPTO, errno, "get random bytes");
        }
        used += n > 0 ? (size_t)n : 0;
    }
    sr_hex(master_key->bytes, MASTER_KEY_BYTES, master_key->text);
    master_key->text[sizeof(master_key->text) - 1] = '\n';
    return SR_OK;
}

int keygen_master(const char *path, struct sr_err *err)
{
    struct master_key *master_key = sr_secret_alloc(sizeof(*master_key));
    SR_AUTO_SECRET_FREE(master_key, sizeof(*master_key));
    SR_TRY(generate_master_key(master_key, err));
    return sr_newfile_write(path, 0400, master_key->text, sizeof(master_key->text), err);
}

static int write_master_key(struct command_context *ctx)
{
    const char *path = option_text(ctx, "--out", "master.key");
    struct sr_err err = {0};
    if (keygen_master(path, &err) != SR_OK) {
        return output_failure(ctx->command, EXIT_FAILED, NULL, "%s", err.text);
    }
    output_result(json_pack("{ss}", "file", path), "%s: new master key\n", path);
    return EXIT_DONE;
}

/* ---- Recovery keys ---- */

/* The two output lines, kept in secret memory. */
struct recovery_texts {
    char private_key[SR_RECOVERY_TEXT_CHARS_MAX + 1];
    char public_key[SR_RECOVERY_TEXT_CHARS_MAX + 1];
};

/* Avoids stdio, which would keep a copy in its buffer. */
static int print_private(const char *text, struct sr_err *err)
{
    size_t size = strlen(text);
    size_t written = 0;
    while (written < size) {
        ssize_t n = write(STDOUT_FILENO, text + written, size - written);
        if (n < 0 && errno != EINTR) {
            return sr_err_errno(err, SR_IO, errno, "print the private key");
        }
        written += n > 0 ? (size_t)n : 0;
    }
    return SR_OK;
}

static int print_private_json(char *line, struct sr_err *err)
{
    line[strcspn(line, "\n")] = 0;
    bool ok =
        print_private("{\"private_key\":\"", err) == SR_OK && print_private(line, err) == SR_OK;
    return ok ? print_private("\"}\n", err) : SR_IO;
}

/* Appends a newline to @text, which must have space for it. */
static void end_line(char *text)
{
    memcpy(text + strlen(text), "\n", 2);
}

static int make_texts(struct recovery_texts *texts, bool no_hybrid, struct sr_err *err)
{
    struct sr_recovery_private *key = NULL;
    SR_TRY(sr_recovery_generate(!no_hybrid && sr_mlkem_check(NULL) == SR_OK, &key, err));
    sr_recovery_private_format(key, texts->private_key);
    sr_recovery_public_format(&key->public_half, texts->public_key);
    sr_recovery_private_free(key);
    end_line(texts->private_key);
    end_line(texts->public_key);
    return SR_OK;
}

/* Writes the public key before it prints the private key, so that any printed key is usable. If
 * printing fails, removes the public key, because backups encrypted for it could never be read. */
static int write_texts(const char *path, bool no_hybrid, struct recovery_texts *texts,
                       struct sr_err *err)
{
    SR_TRY(make_texts(texts, no_hybrid, err));
    SR_TRY(sr_newfile_write(path, 0444, texts->public_key, strlen(texts->public_key), err));
    int status = output_is_json() ? print_private_json(texts->private_key, err)
                                  : print_private(texts->private_key, err);
    if (status != SR_OK) {
        (void)unlink(path);
    }
    return status;
}

int keygen_recovery(const char *private_path, const char *public_path, bool no_hybrid,
                    struct sr_err *err)
{
    struct recovery_texts *texts = sr_secret_alloc(sizeof(*texts));
    SR_AUTO_SECRET_FREE(texts, sizeof(*texts));
    SR_TRY(make_texts(texts, no_hybrid, err));
    SR_TRY(
        sr_newfile_write(private_path, 0400, texts->private_key, strlen(texts->private_key), err));
    return sr_newfile_write(public_path, 0444, texts->public_key, strlen(texts->public_key), err);
}

static int write_recovery(struct command_context *ctx)
{
    const char *path = option_text(ctx, "--out", "recovery.pub");
    struct sr_err err = {0};
    struct recovery_texts *texts = sr_secret_alloc(sizeof(*texts));
    int status = write_texts(path, option_is_set(ctx, "--no-hybrid"), texts, &err);
    sr_secret_free(texts, sizeof(*texts));
    if (status != SR_OK) {
        return output_failure(ctx->command, EXIT_FAILED, NULL, "%s", err.text);
    }
    fprintf(stderr,
            "%s: the public key, for backup.recovery_keys of the policy.\n"
            "The line above is the private key. It is not stored anywhere and not shown again.\n"
            "Keep it where it survives the loss of all nodes, and restrict access to it.\n",
            path);
    return EXIT_DONE;
}

const struct command keygen_commands[] = {
    GROUP("key", "generate, list, and rotate encryption keys",
          "Manages the keys that encrypt disks and backups, while the cluster serves. Without a "
          "MEMBER, a command applies to all members. Recovery keys are rotated in "
          "backup.recovery_keys. See docs/operations/keys.md.\n"
          "    strongroom key rotate data && strongroom key wait"),
    GROUP("key generate", "generate a master key or a recovery key", ""),
    COMMAND("key generate master", "", write_master_key, "generate a master key for a node",
            "Writes a random master key, 64 hexadecimal digits, to a new file with mode 0400. Keep "
            "a copy off the machine: a node's data cannot be read without its master key.",
            OPTIONS(OPTION("--out FILE", "the file to create (default: master.key)"))),
    COMMAND("key generate recovery", "", write_recovery, "generate a recovery key for backups",
            "Writes the public key to a new file, for backup.recovery_keys of the policy, and "
            "prints the private key once, without storing it. The private key decrypts the backups "
            "without any node, and is the only way to read them once the cluster is lost. With "
            "OpenSSL 3.5 or later, the key is hybrid: X25519 with ML-KEM-768.",
            OPTIONS(OPTION("--out FILE", "the file to create (default: recovery.pub)"),
                    KEYGEN_NO_HYBRID_OPTION)),
    {0}};
