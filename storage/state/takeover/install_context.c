/* SPDX-License-Identifier: Apache-2.0
 *
 * Lets one install serve both kinds of takeover. An install repeats the later changes of access,
 * such as deleted users and erasures, in the first state of a new cluster (install.h). A restore
 * and a recovery have a store of their own, without a flush thread, which they discard after a
 * failure. A promotion, for which install->command is set, installs on every member, within one log
 * entry:
 *
 *   - nothing may be flushed before the entry ends, or a crash would leave half of it;
 *   - all members must choose the same keys;
 *   - an error would stop all members, now and at each restart. So a change that the state cannot
 *     take is omitted, and reported.
 */
#include "storage/audit/key_list.h"
#include "storage/state/takeover/install_internal.h"

/* Without a flush thread, the changes reach the disk only through these two functions. The second
 * is for loops of small changes, where it bounds the memory without a disk write for each. */
int sr_control_install_flush(struct sr_control_install *install, struct sr_err *err)
{
    return install->command != NULL ? SR_OK : sr_store_flush_offline(install->store, err);
}

int sr_control_install_flush_if_full(struct sr_control_install *install, struct sr_err *err)
{
    return install->command != NULL ? SR_OK : sr_store_flush_if_full(install->store, err);
}

/* In a promotion, the seed comes from the command. The counter makes each value different, so all
 * members must call this in the same order. */
void sr_control_install_random(struct sr_control_install *install, uint8_t ret[SR_KEY_BYTES])
{
    uint8_t number[8];
    sr_put_u64(number, install->derived++);
    sr_subject_derive(install->seed, SR_DERIVE_INSTALL, (struct sr_bytes){number, sizeof(number)},
                      ret);
}

/* @status must come from a change that reads nothing from the disk, and has no effect if it fails.
 * Such a change fails on all members alike and leaves a valid state, which makes it safe to
 * continue. A restore or a recovery returns the error instead, because the operator can run it
 * again with other sources.
 *
 * The audit entry is replicated state, so it omits the text of the error, which can differ between
 * the members' versions. */
int sr_control_install_omit(struct sr_control_install *install, int status, const char *what,
                            struct sr_bytes subject, struct sr_err *err)
{
    /* Running the restore again would fail too, so the message names the remedy. */
    if (status == SR_LIMIT && install->command == NULL) {
        return sr_err_prefix(err, "the sources cannot be combined (exclude a cluster with "
                                  "--distrust, and use `strongroom takeover merge` afterward)");
    }
    /* A failure of OpenSSL is this node's own. The other members make the change, so omitting it
     * would let this one diverge. */
    if (status == SR_OK || status == SR_CRYPTO || install->command == NULL) {
        return status;
    }
    SR_AUTO(sr_audit_description_close) struct sr_audit_description description = {0};
    /* With any omission, the backups count as unread, which blocks erasures until they are
     * reviewed. The omitted change, such as a policy, may have protected the records. */
    install->omitted++;
    sr_audit_detail_text(&description, "omitted", what);
    /* This lets a search of the audit log for the person find the omission. */
    if (subject.size > 0) {
        sr_audit_keys_add_prefix(&description.keys, SR_AUDIT_ABOUT, subject);
    }
    return sr_audit_record_merge(install->store, install->origin, &description.detail,
                                 sr_buf_bytes(&description.keys), err);
}
