/* SPDX-License-Identifier: Apache-2.0
 *
 * Makes one call from storage/ to LMDB, to the file system, or to the cipher fail. The linker
 * redirects these calls (CMakeLists.txt). A test repeats an operation with the first, the second,
 * and each further call failing, until the operation makes fewer calls than that.
 */
#ifndef SR_TESTS_UNIT_STORAGE_FAULTS_INJECT_H
#define SR_TESTS_UNIT_STORAGE_FAULTS_INJECT_H

#include <stdbool.h>

enum fault {
    FAULT_DISK = 1, /* a read, write, or sync fails with EIO, or data fails authentication */
    FAULT_READ,     /* a read fails with EIO */
    FAULT_WRITE,    /* a write or sync fails with EIO */
    FAULT_FULL      /* a write or sync fails with ENOSPC */
};

/* Makes the @nth next call that @fault applies to fail, on any thread. 1: the next call. */
void fault_arm(enum fault fault, unsigned nth);
/* Returns whether a call has failed since fault_arm. No further call fails. */
bool fault_disarm(void);
/* Returns the call to fail after the @nth. A long operation repeats the same calls, so outside a
 * soak the steps grow. */
unsigned fault_after(unsigned nth);
/* Returns the name of the function that failed last. */
const char *fault_function(void);

#endif
