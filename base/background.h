/* SPDX-License-Identifier: Apache-2.0
 *
 * Threads whose work can wait. They get the processor and disk time that the others leave.
 */
#ifndef SR_BASE_BACKGROUND_H
#define SR_BASE_BACKGROUND_H

/* Permanently lowers the calling thread's priority to nice 10 and the idle I/O class, if the I/O
 * scheduler has classes (neither mq-deadline nor bfq starves it). Errors are ignored. Never call
 * this in a thread that holds locks that other threads wait for. */
void sr_background_thread(void);

#endif
