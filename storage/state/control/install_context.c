/* SPDX-License-Identifier: Apache-2.0
 *
 * Lets one install serve both kinds of takeover. A restore and a recovery have a store of their
 * own, which they discard after a failure. A promotion installs on every member, within one log
 * entry:
 *
 *   - nothing may be flushed before the entry ends, or a crash would leave half of it;
 *   - all members must choose the same keys;
 *   - an error would stop all members, now and at each restart. So a change that the state cannot
 *     take is omitted, and reported.
 */
#include "storage/audit/key_list.h"
#include "storage/state/control/install_internal.h"

int sr_control_install_flush(struct sr_control_install *install, struct sr_err *err)
{
    return install->command != NULL ? SR_OK : sr_store_flush_offline(install->store, err);
}

int sr_control_install_flush_if_full(struct sr_control_install *install, struct sr_err *err)
{
    return install->command != NULL ? SR_OK : sr_store_flush_if_full(install->store, err);
}

void sr_control_install_random(struct sr_control_install *install, uint8_t ret[SR_KEY_BYTES])
{
    uint8_t number[8];
    sr_put_u64(number, install->derived++);
    sr_subject_derive(install->seed, SR_DERIVE_INSTALL, (struct sr_bytes){number, sizeof(number)},
                      ret);
}

/* The entry omits the text of the error, which can differ between the members' versions. */
int sr_control_install_omit(struct sr_control_install *install, int status, const char *what,
                            struct sr_bytes subject, struct sr_err *err)
{
    if (status == SR_LIMIT && install->command == NULL) {
        return sr_err_prefix(err, "the sources cannot be combined (exclude a cluster with "
                                  "--distrust, and use `strongroom access merge` afterward)");
    }
    /* A failure of OpenSSL is this node's own. */
    if (status == SR_OK || status == SR_CRYPTO || install->command == NULL) {
        return status;
    }
    SR_AUTO(sr_audit_description_close) struct sr_audit_description description = {0};
    install->omitted++;
    sr_audit_detail_text(&description, "omitted", what);
    if (subject.size > 0) {
        sr_audit_keys_add_prefix(&description.keys, SR_AUDIT_ABOUT, subject);
    }
    return sr_audit_record_merge(install->store, install->origin, &description.detail,
                                 sr_buf_bytes(&description.keys), err);
}
