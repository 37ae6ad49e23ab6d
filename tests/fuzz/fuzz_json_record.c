/* SPDX-License-Identifier: Apache-2.0
 *
 * Compares the scanner of records with Jansson. An input is the value of one record.
 */
#include "tests/json_check.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    (void)compare_with_jansson((struct sr_bytes){data, size});
    return 0;
}
