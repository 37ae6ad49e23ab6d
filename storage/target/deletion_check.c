/* SPDX-License-Identifier: Apache-2.0
 *
 * Stores a test object, removes it, and lists its copies. The copies are also listed before the
 * removal, because an empty listing proves nothing if the server never lists any.
 *
 * The result is the first that applies: a copy remains that should have been removed, the listings
 * cannot be trusted, or a soft-deleted copy remains. Otherwise the deletion is permanent.
 */
#include "storage/target/deletion_check.h"

#include <inttypes.h>
#include <stdio.h>
#include <sys/random.h>

#define DAY_MS (UINT64_C(24) * 3600 * 1000)

struct copies {
    unsigned soft_deleted;
    unsigned others;
    uint64_t days; /* for which a soft-deleted copy is kept; 0: unknown */
};

static int count_copy(void *arg, const struct sr_target_object *object, struct sr_err *err)
{
    struct copies *copies = arg;
    (void)err;
    if (object->copy != SR_TARGET_COPY_SOFT_DELETED) {
        copies->others++;
        return SR_OK;
    }
    copies->soft_deleted++;
    if (object->modified_ms != 0 && object->expires_ms > object->modified_ms) {
        copies->days = (object->expires_ms - object->modified_ms + DAY_MS / 2) / DAY_MS;
    }
    return SR_OK;
}

/* Whether @status shows a property of the bucket, rather than an outage. */
static bool is_conclusive(int status)
{
    return status == SR_OK || status == SR_REJECTED || status == SR_FORMAT;
}

static void describe(const struct sr_target *target, uint64_t days, struct sr_deletion_check *check)
{
    const struct sr_target_remedies *remedies = sr_target_remedies(sr_target_title(target));
    char duration[48] = "";
    if (days > 0) {
        (void)snprintf(duration, sizeof(duration), " for %" PRIu64 " day%s", days,
                       days == 1 ? "" : "s");
    }
    switch (check->outcome) {
    case SR_DELETION_PERMANENT:
        break;
    case SR_DELETION_DELAYED:
        (void)snprintf(check->text, sizeof(check->text), "soft delete keeps deleted objects%s: %s",
                       duration, remedies->soft_delete);
        break;
    case SR_DELETION_REJECTED:
        (void)snprintf(check->text, sizeof(check->text), "objects cannot be deleted: %s",
                       remedies->retention);
        break;
    case SR_DELETION_UNVERIFIED:
        (void)snprintf(check->text, sizeof(check->text),
                       "the copies of deleted objects cannot be listed: run `strongroom backup "
                       "check-target` for the reason");
        break;
    }
}

int sr_target_check_deletion(struct sr_target *target, const char *prefix,
                             struct sr_deletion_check *ret, struct sr_err *err)
{
    static const char content[] = "Strongroom deletion probe.\n";
    const struct sr_target_put_options options = {.replace = true};
    struct copies before = {0}, after = {0};
    char name[SR_TARGET_NAME_MAX];
    uint64_t random = 0;
    *ret = (struct sr_deletion_check){0};
    if (getrandom(&random, sizeof(random), 0) != sizeof(random)) {
        return sr_err_set(err, SR_CRYPTO, "failed to get random bytes");
    }
    (void)snprintf(name, sizeof(name), "%sprobe-%016" PRIx64, prefix, random);
    SR_TRY(sr_target_put_bytes(target, name, content, strlen(content), &options, err));
    /* All three run in any case, so that a failed listing does not leave the test object behind. */
    int listed = sr_target_list_versions(target, name, count_copy, &before, &ret->cause);
    int removed = sr_target_remove(target, name, &ret->cause);
    int relisted = sr_target_list_versions(target, name, count_copy, &after, &ret->cause);
    if (!is_conclusive(listed) || !is_conclusive(removed) || !is_conclusive(relisted)) {
        return sr_err_set(err, ret->cause.status, "%s", ret->cause.text);
    }
    if (removed != SR_OK || after.others > 0) {
        ret->outcome = SR_DELETION_REJECTED;
    } else if (listed != SR_OK || relisted != SR_OK || before.others == 0) {
        ret->outcome = SR_DELETION_UNVERIFIED;
    } else if (after.soft_deleted > 0) {
        ret->outcome = SR_DELETION_DELAYED;
    }
    describe(target, after.days, ret);
    return SR_OK;
}

bool sr_target_lists_soft_deleted(const struct sr_target *target)
{
    enum sr_cloud cloud = sr_target_cloud(sr_target_title(target));
    return cloud == SR_CLOUD_AZURE || cloud == SR_CLOUD_GOOGLE;
}
