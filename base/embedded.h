/* SPDX-License-Identifier: Apache-2.0
 *
 * Describes the files that the build compiles into a program (strongroom_embed in
 * node/CMakeLists.txt). They are constant, so any thread may read them.
 */
#ifndef SR_BASE_EMBEDDED_H
#define SR_BASE_EMBEDDED_H

#include <stddef.h>
#include <stdint.h>

struct sr_embedded_file {
    const char *name;    /* a relative path, such as "pages/person.js"; NULL ends a table */
    const uint8_t *data; /* followed by a NUL, which size does not count */
    size_t size;
};

#endif
