/* SPDX-License-Identifier: Apache-2.0
 *
 * Users and roles in etcd's database, and ours in proto/users.proto. Inside storage/etcd/ only.
 *
 *   auth       "authEnabled" -> 0 or 1, one byte; "authRevision" -> u64
 *   authRoles  name -> authpb.Role
 *   authUsers  name -> authpb.User
 *
 * etcd knows only bcrypt. Hashes that are none stay here: such users need a new password there.
 */
#ifndef SR_STORAGE_ETCD_USERS_H
#define SR_STORAGE_ETCD_USERS_H

#include "storage/etcd/bolt_reader.h"
#include "storage/etcd/bolt_writer.h"

/* Write the three buckets from @state, a packed AuthState; empty: there are no users. If root
 * has no password that etcd knows, authentication is off there, or nobody could turn it off. */
int etcd_users_write(struct sr_bolt_writer *writer, struct sr_bytes state, struct sr_err *err);

/* Append a packed AuthState with what the three buckets have. Nothing: etcd never had any.
 * SR_CORRUPT; SR_LIMIT when they are too many, or have names that are too long. */
int etcd_users_read(struct sr_bolt_reader *reader, struct sr_buf *out, struct sr_err *err);

#endif
