/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements strongroom_text, which the higher layers use as well as applications.
 */
#include <string.h>

#include "client/lib/strongroom.h"

struct strongroom_bytes strongroom_text(const char *text)
{
    return (struct strongroom_bytes){text, text == NULL ? 0 : strlen(text)};
}
