// SPDX-License-Identifier: Apache-2.0
package strongroom;

import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ExecutionException;
import java.util.function.Supplier;

/**
 * The result of a call. Canceling it stops the call, as does completing it in any other way, such as with {@code orTimeout}.
 *
 * <p>A canceled write that was already sent may take effect, but not after a write that the same client starts afterward.
 * Canceling a dependent future, such as that of {@code thenApply}, cancels this call too, but not a call that the
 * function of {@code thenCompose} has started. Use {@link #copy} to share a result without that effect.
 *
 * @param <T> the type of the result
 */
public final class CallFuture<T> extends CompletableFuture<T> {
    private final CallFuture<?> source; // the future of the call, which may be this one
    private final String requestId;
    private final Supplier<String> clusterId; // of a write that must stay with one cluster, or ""
    private volatile Runnable stop; // null after the call, so that a future that is kept does not keep the request

    CallFuture(String requestId, Supplier<String> clusterId, Runnable stop) {
        this.source = this;
        this.requestId = requestId;
        this.clusterId = clusterId;
        this.stop = stop;
    }

    private CallFuture(CallFuture<?> source) {
        this.source = source;
        this.requestId = null;
        this.clusterId = null;
    }

    /**
     * Returns, for a write, the ID with which {@link Client#repeating} reveals its outcome after a cancellation. A repeat with
     * this ID never executes the write. A dependent future has no ID, because it may stand for another write, as with {@code thenCompose}.
     * Read it after the cancellation: the ID of an erasure, a hold, or a retain-until date names the cluster that the write was sent to.
     */
    public Optional<String> requestId() {
        return Optional.ofNullable(requestId)
                .map(id -> RequestIds.markCanceled(RequestIds.withCluster(id, clusterId.get())));
    }

    /**
     * Waits for the result. Unlike {@code join}, it throws the call's own exception, and can be interrupted.
     *
     * @throws StrongroomException if the call fails
     * @throws CancellationException if the call is canceled. An interrupt cancels it, and the thread stays interrupted
     */
    public T await() {
        try {
            get();
        } catch (InterruptedException interrupted) {
            cancel(true);
            Thread.currentThread().interrupt();
        } catch (ExecutionException failed) {
            // It is thrown below, as is a failure that has won the race with an interrupt.
        }
        try {
            return join();
        } catch (CompletionException failed) {
            throw failed.getCause() instanceof RuntimeException cause ? cause : failed;
        }
    }

    @Override
    public boolean cancel(boolean mayInterruptIfRunning) {
        return endEarly(() -> super.cancel(mayInterruptIfRunning));
    }

    @Override
    public boolean complete(T value) {
        return endEarly(() -> super.complete(value));
    }

    @Override
    public boolean completeExceptionally(Throwable error) {
        Objects.requireNonNull(error);
        return endEarly(() -> super.completeExceptionally(error));
    }

    /** Stops the call first, because the completion runs dependent actions, which may start the next write. */
    private boolean endEarly(Supplier<Boolean> completion) {
        Runnable stopCall = isDone() ? null : source.stop;
        if (stopCall == null) {
            return completion.get();
        }
        stopCall.run();
        source.stop = null;
        boolean result = completion.get();
        source.cancel(false);
        return result;
    }

    @Override
    public <U> CompletableFuture<U> newIncompleteFuture() {
        return new CallFuture<>(source);
    }

    /** Returns a future with the same result, whose cancellation does not affect the call. */
    @Override
    public CompletableFuture<T> copy() {
        return CompletableFuture.completedFuture(null).thenCompose(ignored -> this);
    }

    void deliver(T value, StrongroomException error) {
        if (error == null) {
            super.complete(value);
        } else {
            super.completeExceptionally(error);
        }
        stop = null;
    }
}
