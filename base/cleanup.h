/* SPDX-License-Identifier: Apache-2.0
 *
 * Releases a local variable's resource when the variable goes out of scope, so that a function can
 * return at any point (decision 0160):
 *
 *     SR_AUTO(sr_buf_close) struct sr_buf packed = {0};
 *     SR_AUTO_PTR(sr_free) char *name = sr_strdup(text);
 *
 * Such a variable needs an initializer that its destructor accepts. Variables are released in the
 * reverse order of their declarations, after the return value has been computed.
 */
#ifndef SR_BASE_CLEANUP_H
#define SR_BASE_CLEANUP_H

#include <stddef.h>

/* Calls @destructor with the address of the variable. */
#define SR_AUTO(destructor) __attribute__((cleanup(destructor)))

/* Calls @destructor with the value of the pointer variable, unless that is NULL. */
#define SR_AUTO_PTR(destructor) __attribute__((cleanup(destructor##_auto)))

/* Makes @destructor available to SR_AUTO_PTR, for variables of the pointer type @type. Use it below
 * the destructor's declaration. */
#define SR_DEFINE_AUTO_PTR(destructor, type)                                                       \
    static inline void destructor##_auto(__typeof__(type) *variable)                               \
    {                                                                                              \
        if (*variable != NULL) {                                                                   \
            destructor(*variable);                                                                 \
        }                                                                                          \
    }                                                                                              \
    struct sr_requires_semicolon

/* Transfers ownership: returns the value of the pointer or struct @variable, and zeroes it. */
#define SR_TAKE(variable)                                                                          \
    ({                                                                                             \
        __typeof__(variable) sr_taken = (variable);                                                \
        (variable) = (__typeof__(variable)){0};                                                    \
        sr_taken;                                                                                  \
    })

#endif
