/* SPDX-License-Identifier: Apache-2.0
 *
 * When preloaded, makes LMDB report version 1.0.
 */
#include <stddef.h>

char *mdb_version(int *major, int *minor, int *patch)
{
    (void)patch;
    *major = 1;
    *minor = 0;
    return NULL;
}
