/* SPDX-License-Identifier: Apache-2.0
 *
 * Provides the members' keyrings. They are created once per process, because no check depends on
 * the key values.
 */
#ifndef SR_TESTS_SIMULATION_KEYS_H
#define SR_TESTS_SIMULATION_KEYS_H

#include <stddef.h>

#include "storage/encryption/keyring.h"

/* Returns the keyring of member @at, valid until keys_close. @dir holds its file temporarily. */
struct sr_keyring *keys_of(const char *dir, size_t at);
void keys_close(void);

#endif
