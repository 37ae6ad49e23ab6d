/* SPDX-License-Identifier: Apache-2.0
 *
 * Converts bytes to and from hexadecimal. The functions keep no copy, so they can handle keys.
 */
#ifndef SR_BASE_HEX_H
#define SR_BASE_HEX_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Writes 2 * @size lowercase digits and a NUL to @out. Returns @out. */
char *sr_hex(const void *data, size_t size, char *out);
/* Parses 2 * @size digits of either case into @out. Returns false at any other character. */
bool sr_hex_parse(const void *text, size_t size, uint8_t *out);

#endif
