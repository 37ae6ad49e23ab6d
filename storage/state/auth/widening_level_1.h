/* SPDX-License-Identifier: Apache-2.0
 *
 * The part of widening.h that applies only at feature level 1. It uses only its arguments.
 */
#ifndef SR_STORAGE_STATE_AUTH_WIDENING_LEVEL_1_H
#define SR_STORAGE_STATE_AUTH_WIDENING_LEVEL_1_H

#include "proto/users.pb-c.h"
#include "storage/state/auth/key_ranges.h"

/* Whether @user_name, or with NULL any user, has the role @lost, and another role that permits
 * something on @keys for which only @lost requires attribution. @lost is one of the roles of
 * @users, or NULL. */
bool sr_level_1_lifts_attribution(const Strongroom__AuthState *users,
                                  const struct sr_key_ranges *keys, const Strongroom__Role *lost,
                                  const char *user_name);

#endif
