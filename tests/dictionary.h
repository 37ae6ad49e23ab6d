/* SPDX-License-Identifier: Apache-2.0
 *
 * Provides a small compression dictionary for unit tests and the simulator. One thread.
 */
#ifndef SR_TESTS_DICTIONARY_H
#define SR_TESTS_DICTIONARY_H

#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "storage/mvcc/compression.h"

/* Compresses well with the dictionary only. */
#define TEST_RECORD                                                                                \
    "{\"resourceType\":\"Observation\",\"status\":\"final\",\"code\":{\"system\":\"http://"        \
    "loinc.org\",\"display\":\"Body Weight\"},\"valueQuantity\":{\"unit\":\"kg\"}}"

/* Returns the content, which is static. */
static inline struct sr_bytes test_dictionary(void)
{
    enum { SAMPLES = 100, SAMPLE_BYTES = sizeof(TEST_RECORD) + 4 };
    static uint8_t content[1024];
    static size_t size;
    if (size == 0) {
        char samples[SAMPLES][SAMPLE_BYTES];
        size_t sizes[SAMPLES];
        for (unsigned i = 0; i < SAMPLES; i++) {
            sizes[i] =
                1 + (size_t)snprintf(samples[i], SAMPLE_BYTES, "%04u%s", i % 100, TEST_RECORD);
        }
        SR_AUTO(sr_buf_close) struct sr_buf trained = {0};
        sr_check(sr_dictionary_train(samples, sizes, SAMPLES, sizeof(content), &trained, NULL) ==
                 SR_OK);
        size = trained.size;
        memcpy(content, trained.data, size);
    }
    return (struct sr_bytes){content, size};
}

#endif
