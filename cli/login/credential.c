/* SPDX-License-Identifier: Apache-2.0
 *
 * Uses and refreshes a stored login.
 *
 * A server that receives a token can act as its holder, so it goes only to the cluster for which
 * the person has logged in. A provider may accept each refresh token once, and end the login if it
 * sees one again. So a refresh reads, spends, and replaces it under the lock.
 */
#include "cli/login/credential.h"

#include <ctype.h>
#include <errno.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/file.h"
#include "cli/login/oauth.h"

/* ---- Refreshing ---- */

static bool needs_refresh(const json_t *login, const char *rejected)
{
    const char *token = login_text(login, "tokens", "identity");
    const json_t *at_ms = json_object_get(json_object_get(login, "tokens"), "refresh_at_ms");
    return token != NULL && login_text(login, "tokens", "refresh") != NULL &&
           ((double)sr_clock_wall_ms() >= json_number_value(at_ms) ||
            (rejected != NULL && strcmp(rejected, token) == 0));
}

static int refresh_under_lock(const char *profile, const char *rejected, struct sr_err *err)
{
    SR_AUTO(sr_fd_close) int lock = -1;
    json_auto_t *login = NULL;
    SR_TRY(login_store_lock(profile, &lock, err));
    SR_TRY(login_store_read(profile, &login, err));
    if (!needs_refresh(login, rejected)) {
        return SR_OK; /* another command was faster */
    }
    int status = oauth_refresh(login, err);
    SR_TRY(login_store_write(profile, login, err));
    return status;
}

/* A failure is only a warning: during an outage, the cluster may accept even an expired token. */
static void refresh_if_needed(const char *profile, const json_t *login, const char *rejected)
{
    struct sr_err err = {0};
    if (needs_refresh(login, rejected) && refresh_under_lock(profile, rejected, &err) != SR_OK) {
        output_warning("using the last token, because the login was not refreshed: %s", err.text);
    }
}

/* The `cluster` of the login that this process uses. It is set before any client starts. */
static json_t *chosen_cluster;

static int read_token(const char *profile, const char *rejected, char *out, size_t capacity,
                      struct sr_err *err)
{
    json_auto_t *before = NULL;
    json_auto_t *login = NULL;
    SR_TRY(login_store_read(profile, &before, err));
    refresh_if_needed(profile, before, rejected);
    SR_TRY(login_store_read(profile, &login, err));
    const char *token = login_text(login, "tokens", "identity");
    /* While a watch runs, the profile may get a login for another cluster. */
    if (token == NULL || !json_equal(json_object_get(login, "cluster"), chosen_cluster)) {
        return sr_err_set(err, SR_NOT_FOUND, "the login of profile %s has ended", profile);
    }
    snprintf(out, capacity, "%s", token);
    return SR_OK;
}

bool credential_provide(void *arg, const char *rejected, char *out, size_t capacity)
{
    struct sr_err err = {0};
    if (read_token(arg, rejected, out, capacity, &err) != SR_OK) {
        snprintf(out, capacity, "%s", err.text);
        return false;
    }
    return true;
}

/* ---- Choosing ---- */

/* Returns the first endpoint of *@list without its scheme, and advances to the next one or NULL. */
static struct sr_bytes next_endpoint(const char **list)
{
    static const char scheme[] = "https://";
    const char *start = *list + (strncmp(*list, scheme, strlen(scheme)) == 0 ? strlen(scheme) : 0);
    size_t size = strcspn(start, ",");
    *list = start[size] != 0 ? start + size + 1 : NULL;
    return (struct sr_bytes){(const uint8_t *)start, size};
}

static bool has_endpoint(const char *list, struct sr_bytes endpoint)
{
    while (list != NULL) {
        if (sr_bytes_equal(next_endpoint(&list), endpoint)) {
            return true;
        }
    }
    return false;
}

/* The CA alone would not do, because it may sign the nodes of several clusters. */
static bool is_for_cluster(const json_t *login, const char *const settings[SETTING_COUNT])
{
    const char *ca = login_text(login, "cluster", "cacert");
    const char *rest = settings[SETTING_ENDPOINTS];
    bool is_same = rest != NULL && ca != NULL && settings[SETTING_CA] != NULL &&
                   strcmp(ca, settings[SETTING_CA]) == 0;
    while (is_same && rest != NULL) {
        is_same = has_endpoint(login_text(login, "cluster", "endpoints"), next_endpoint(&rest));
    }
    return is_same;
}

static int choose_login(struct sr_remote *remote, const char *profile, struct sr_err *err)
{
    json_auto_t *login = NULL;
    SR_TRY(login_store_read(profile, &login, err));
    if (login_text(login, "tokens", "identity") == NULL) {
        return SR_OK;
    }
    if (!is_for_cluster(login, remote->settings)) {
        output_warning(
            "the login of profile %s is not used: it is for other endpoints or another CA",
            profile);
        return SR_OK;
    }
    remote->login = profile;
    remote->settings[SETTING_USER] = remote->settings[SETTING_TOKEN_FILE] = NULL;
    if (chosen_cluster == NULL) {
        chosen_cluster = json_incref(json_object_get(login, "cluster"));
    }
    /* Later, a provider that hangs would use up the timeout of the first call. */
    refresh_if_needed(profile, login, NULL);
    return SR_OK;
}

static int read_end_user_token(struct sr_remote *remote, struct sr_err *err)
{
    static struct sr_buf text;
    /* The error omits the path, in case that is the token itself. */
    int status =
        sr_file_read(remote->end_user_token_file, (size_t)2 * STRONGROOM_TOKEN_MAX, &text, err);
    if (status != SR_OK) {
        return sr_err_set(err, SR_INVALID, "--end-user-token-file: %s", sr_status_text(status));
    }
    while (text.size > 0 && isspace(text.data[text.size - 1])) {
        text.data[--text.size] = 0;
    }
    const char *token = (const char *)text.data;
    remote->caller.end_user_token = token + strspn(token, " \t\r\n");
    return SR_OK;
}

/* A pipe, as from --token-file <(COMMAND), can be read only once, but each client of a command
 * reads the file. So this replaces *@path by that of a copy in memory, which lasts until exit. */
static int keep_piped_token(const char **path, struct sr_err *err)
{
    static char copy_path[32];
    struct stat status;
    if (*path == NULL || stat(*path, &status) != 0 || !S_ISFIFO(status.st_mode)) {
        return SR_OK;
    }
    if (copy_path[0] == 0) {
        SR_AUTO(sr_buf_wipe) struct sr_buf token = {0};
        SR_TRY(sr_file_read(*path, (size_t)2 * STRONGROOM_TOKEN_MAX, &token, err));
        int fd = memfd_create("token", MFD_CLOEXEC);
        if (fd < 0 || write(fd, token.data, token.size) != (ssize_t)token.size) {
            return sr_err_errno(err, SR_IO, errno, "keep the token of --token-file");
        }
        snprintf(copy_path, sizeof(copy_path), "/proc/self/fd/%d", fd);
    }
    *path = copy_path;
    return SR_OK;
}

int credential_choose(struct sr_remote *remote, struct sr_err *err)
{
    const char **settings = remote->settings;
    const char *profile = SR_TAKE(remote->login);
    if (remote->skip_login) {
        settings[SETTING_USER] = settings[SETTING_TOKEN_FILE] = NULL;
    } else if (profile != NULL) {
        SR_TRY(choose_login(remote, profile, err));
    }
    if (settings[SETTING_USER] != NULL && settings[SETTING_TOKEN_FILE] != NULL) {
        return sr_err_set(err, SR_INVALID, "--user and --token-file are mutually exclusive");
    }
    SR_TRY(keep_piped_token(&settings[SETTING_TOKEN_FILE], err));
    return remote->end_user_token_file != NULL ? read_end_user_token(remote, err) : SR_OK;
}
