// SPDX-License-Identifier: Apache-2.0
package strongroom;

import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledFuture;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.ThreadFactory;
import java.util.concurrent.TimeUnit;

/**
 * The threads of a client. One thread, the loop, owns all state of calls, nodes, and the login, so a cancellation, a retry, a
 * login, and a close never run at the same time. It neither blocks nor runs the application's code.
 *
 * <p>Workers do the I/O and complete the futures. Their pool grows on demand, so a callback that blocks delays no other call.
 */
final class Loop {
    private static final long ORIGIN_NS = System.nanoTime();

    final ExecutorService workers = Executors.newCachedThreadPool(daemons("strongroom-worker"));
    private final ScheduledThreadPoolExecutor thread = new ScheduledThreadPoolExecutor(1, daemons("strongroom-loop"));

    Loop() {
        thread.setRemoveOnCancelPolicy(true);
        thread.setExecuteExistingDelayedTasksAfterShutdownPolicy(false);
    }

    /** A monotonic clock that is always positive. */
    static long nowMs() {
        return (System.nanoTime() - ORIGIN_NS) / 1_000_000 + 1;
    }

    /** The threads serve all end users, so they must not inherit the thread-local variables of the first. */
    static ThreadFactory daemons(String name) {
        return task -> {
            Thread created = new Thread(null, task, name, 0, false);
            created.setDaemon(true);
            return created;
        };
    }

    /** Runs the task on the loop, after all that were posted earlier. Returns false if the loop has stopped. */
    boolean post(Runnable task) {
        return schedule(task, 0) != null;
    }

    /** Returns null if the loop has stopped. */
    ScheduledFuture<?> schedule(Runnable task, long delayMs) {
        try {
            return thread.schedule(() -> runReporting(task), delayMs, TimeUnit.MILLISECONDS);
        } catch (RejectedExecutionException stopped) {
            return null;
        }
    }

    /** The executor would hide the exception in a future that is never read. */
    private static void runReporting(Runnable task) {
        try {
            task.run();
        } catch (RuntimeException | Error unexpected) {
            Thread.currentThread().getUncaughtExceptionHandler().uncaughtException(Thread.currentThread(), unexpected);
        }
    }

    void stop() {
        thread.shutdown();
        workers.shutdown();
    }
}
