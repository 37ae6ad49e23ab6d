/* SPDX-License-Identifier: Apache-2.0
 *
 * Converts users and roles between etcd's database and proto/users.proto. Internal to storage/etcd.
 *
 *    auth       "authEnabled" -> one byte; "authRevision" -> u64
 *    authRoles  name -> authpb.Role
 *    authUsers  name -> authpb.User
 *
 * etcd supports only bcrypt. Users with other hashes need a new password there.
 */
#ifndef SR_STORAGE_ETCD_USERS_H
#define SR_STORAGE_ETCD_USERS_H

#include "storage/etcd/bolt_reader.h"
#include "storage/etcd/bolt_writer.h"

/* Writes the three buckets from @state, a packed AuthState (empty: no users). If root has no bcrypt
 * password, etcd sees authentication as disabled, because it could never be disabled
 * otherwise. An import still sees it as enabled. */
int etcd_users_write(struct sr_bolt_writer *writer, struct sr_bytes state, struct sr_err *err);

/* Appends the three buckets as a packed AuthState, or nothing if etcd never had users or roles.
 * Errors: SR_CORRUPT; SR_LIMIT if there are too many, or a name is too long. */
int etcd_users_read(struct sr_bolt_reader *reader, struct sr_buf *out, struct sr_err *err);

#endif
