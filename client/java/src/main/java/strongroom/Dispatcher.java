// SPDX-License-Identifier: Apache-2.0
package strongroom;

import java.net.http.HttpRequest;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ScheduledFuture;
import java.util.concurrent.Semaphore;
import java.util.concurrent.ThreadLocalRandom;
import java.util.function.Consumer;
import java.util.function.Function;

/**
 * Runs each call until it has a result: it waits for a node and a token, sends an attempt, and retries or fails over.
 * Only submit, setPassword, and close are called outside the loop.
 *
 * <p>A call is <i>ready</i> (it waits for one of the slots for attempts), in flight, or <i>parked</i> (it waits for a node, the login,
 * a cancellation, or its backoff). The invariants are:
 *
 * <ul>
 * <li>A call has at most one attempt, and all attempts of a write have the same request ID and bytes.
 * <li>Once an attempt may have taken effect, only a success or a settled error makes the outcome known.
 * <li>A write is not sent while the cancellation of an earlier one is open (decision 0143). That also bounds the number of
 *     cancellations, because a write that was never sent needs none.
 * </ul>
 */
final class Dispatcher {
    private static final int CALLS_MAX = 16_384;
    private static final long TICK_MS = 20;
    private static final long TICK_IDLE_MS = 1000;
    private static final long SLOW_MS = 200; // an attempt that takes this long causes probes
    private static final long STALL_MS = 2000;
    private static final long CLOSE_MS = 1000;
    private static final Failure CLOSED = Failure.local(StrongroomException.Closed::new, "the client is closed");
    private static final Failure CANCELED = Failure.local(StrongroomException.Closed::new, "the call was canceled");
    private static final Failure OTHER_CLUSTER = Failure.local(
            StrongroomException.Replaced::new,
            "the write may have been sent to another cluster, and this one may have its effect without its request ID; "
                    + "check the state before you make the call again");

    final RequestIds requestIds;
    private final Function<String, Consumer<Throwable>> onCall; // may be null
    private final Loop loop = new Loop();
    private final Semaphore capacity = new Semaphore(CALLS_MAX);
    private final CompletableFuture<Void> stopped = new CompletableFuture<>();
    private boolean isClosed; // guarded by this, so that no call is posted after the close

    private final Login login;
    private final Cluster cluster;
    private final int attemptsMax;
    private final Set<Call> calls = new LinkedHashSet<>();
    private final Set<Call> ready = new LinkedHashSet<>();
    private final Set<Call> cancellations = new LinkedHashSet<>();
    private int attempts;
    private long lastOrder;
    private long closeByMs; // 0: the client is open
    private ScheduledFuture<?> timer;
    private long timerMs = Long.MAX_VALUE;

    Dispatcher(
            Cluster.Settings settings,
            Credentials credentials,
            Login login,
            int attemptsMax,
            Function<String, Consumer<Throwable>> onCall) {
        this.onCall = onCall;
        this.attemptsMax = attemptsMax;
        requestIds = new RequestIds(credentials.subject + "\n" + login.user);
        this.login = login;
        cluster = new Cluster(loop, settings, credentials, login, () -> tickWithin(0));
        loop.post(this::tick);
    }

    // ---- On the application's threads ----

    <T> CallFuture<T> submit(Call call, Function<Message, T> decode) {
        call.assignCluster(cluster.id); // the application may read the request ID before the first attempt
        CallFuture<T> future =
                new CallFuture<>(call.requestId, call.clusterId::get, () -> loop.post(() -> cancel(call)));
        if (onCall != null) {
            Consumer<Throwable> end = onCall.apply(call.path);
            future.whenComplete((value, error) -> end.accept(error));
        }
        call.onEnd = (response, failure) -> {
            capacity.release();
            if (failure != CANCELED) { // the thread that cancels a call completes its future
                loop.workers.execute(() -> deliver(call, future, decode, response, failure));
            }
        };
        synchronized (this) {
            if (isClosed) {
                future.deliver(null, call.exception(CLOSED));
            } else if (!capacity.tryAcquire()) {
                future.deliver(
                        null,
                        call.exception(Failure.local(StrongroomException.Limit::new, CALLS_MAX + " calls are open")));
            } else {
                loop.post(() -> start(call));
            }
        }
        return future;
    }

    private static <T> void deliver(
            Call call, CallFuture<T> future, Function<Message, T> decode, Message response, Failure failure) {
        try {
            future.deliver(
                    failure == null ? decode.apply(response) : null, failure == null ? null : call.exception(failure));
        } catch (StrongroomException rejected) {
            future.deliver(null, rejected);
        } catch (RuntimeException malformed) { // its message could quote a record
            future.deliver(
                    null, call.exception(Failure.local(StrongroomException.Protocol::new, "the response is invalid")));
        } catch (OutOfMemoryError tooLarge) { // the call has no deadline anymore, so its future would never complete
            future.deliver(
                    null,
                    call.exception(Failure.local(StrongroomException.Limit::new, "the response exceeds the heap")));
        }
    }

    void setPassword(String password) {
        loop.post(() -> login.setPassword(password));
    }

    void close() {
        synchronized (this) {
            if (!isClosed) {
                isClosed = true;
                loop.post(() -> {
                    closeByMs = Loop.nowMs() + CLOSE_MS;
                    calls.stream().filter(Call::isFromApplication).toList().forEach(call -> end(call, null, CLOSED));
                    tickWithin(0);
                });
            }
        }
        stopped.join();
    }

    // ---- The start and the end of a call ----

    private void start(Call call) {
        call.order = ++lastOrder;
        if (login.source != null) {
            login.source.replace(call, "");
        }
        calls.add(call);
        ready.add(call);
        tickWithin(TICK_MS);
        sendReady();
    }

    private void end(Call call, Message response, Failure failure) {
        if (calls.remove(call)) {
            ready.remove(call);
            abandonAttempt(call);
            call.onEnd.accept(response, failure);
        }
    }

    /** The call may just have finished with an unknown outcome. The application sees only the cancellation, so that must hold. */
    private void cancel(Call call) {
        end(call, null, CANCELED);
        if (call.outcome == Outcome.UNKNOWN && !call.isCanceled && !stopped.isDone()) {
            call.isCanceled = true;
            Call cancellation = call.cancellation();
            cancellation.onEnd = (response, failure) -> {
                cancellations.remove(cancellation);
                tickWithin(0);
            };
            cancellations.add(cancellation);
            start(cancellation);
        }
    }

    /** Returns why the call must end now, or null. */
    private Failure reasonToEnd(Call call) {
        if (cluster.replacement != null && call.kind != Call.Kind.LOGIN) {
            return cluster.replacement;
        }
        if (Loop.nowMs() >= call.deadlineMs) {
            return Failure.local(
                    StrongroomException.Timeout::new,
                    "deadline exceeded"
                            + (login.isNeeded()
                                    ? " while waiting for " + (login.source != null ? "an identity token" : "the login")
                                    : "")
                            + (followsCancellation(call) ? "; an earlier write is still being canceled" : "")
                            + (call.lastFailure != null ? "; the last attempt: " + call.lastFailure.message() : "")
                            + cluster.describeProblems());
        }
        if (call.hasExpiredId()) {
            return Failure.local(
                    StrongroomException.Timeout::new,
                    "the request ID may have expired, or belongs to another identity");
        }
        // A new client does not know yet whether a repeat is for its cluster, so sendReady parks it.
        if (!cluster.id.isEmpty() && call.isBarredFrom(cluster.id)) {
            return OTHER_CLUSTER;
        }
        // A cancellation outlasts a rejected login. Otherwise, writes with a corrected password could overtake it.
        return call.attempt == null && call.isFromApplication() ? login.rejection(call) : null;
    }

    // ---- Attempts ----

    private boolean followsCancellation(Call call) {
        return call.kind == Call.Kind.WRITE
                && !cancellations.isEmpty()
                && cancellations.iterator().next().order < call.order;
    }

    /** A call that cannot be sent yet is parked, until a tick makes it ready again. */
    private void sendReady() {
        while (attempts < attemptsMax && !ready.isEmpty()) {
            Call call = ready.iterator().next();
            ready.remove(call);
            Failure failure = reasonToEnd(call);
            Node node = cluster.choose(call, null);
            if (failure != null) {
                end(call, null, failure);
            } else if (node != null
                    && !login.holdsBack(call)
                    && !(call.kind == Call.Kind.WRITE && cluster.isStarting())
                    && !followsCancellation(call)
                    && !call.isBarredFrom(cluster.id)) {
                send(call, node);
            }
        }
    }

    private void send(Call call, Node node) {
        String token = login.token();
        String clusterId = cluster.id;
        HttpRequest.Builder request = node.request(call.path, clusterId, token);
        call.addHeaders(request);
        call.assignCluster(clusterId);
        call.markSent();
        cluster.isUsed |= call.isFromApplication();
        attempts++;
        node.attempts++;
        node.requestBytes += call.body.length;
        call.node = node;
        call.nodeGeneration = node.generation;
        call.attempt = new Exchange(loop, call.body, (response, failure) -> {
            if (failure != null) {
                onFailure(call, failure, token);
            } else if (clusterId.isEmpty() || clusterId.equals(cluster.id)) {
                onSuccess(call, response);
            } else { // the client has moved meanwhile, and the new cluster may lack the effect
                onFailure(call, Failure.broken("the cluster has a successor"), token);
            }
            sendReady();
        });
        call.attempt.uploadAllowanceMs = node.requestBytes / Node.UPLOAD_BYTES_PER_MS;
        node.send(call.attempt, request);
    }

    /** Frees the slot of the call's attempt, and returns how often that was transmitted. */
    private int releaseAttempt(Call call) {
        Exchange attempt = call.attempt;
        call.attempt = null;
        attempts--;
        call.node.attempts--;
        call.node.requestBytes -= call.body.length;
        attempt.abort();
        return attempt.transmissions();
    }

    private void abandonAttempt(Call call) {
        if (call.attempt == null) {
            return;
        }
        call.node.hasLostAttempt |= Loop.nowMs() >= Math.min(call.deadlineMs, call.attempt.heardMs + Node.SILENCE_MS);
        if (releaseAttempt(call) > 0) {
            call.markUnknown();
        }
    }

    private void onSuccess(Call call, Message response) {
        releaseAttempt(call);
        cluster.bind(response);
        if (call.kind != Call.Kind.STALE_READ) {
            cluster.markAlive();
        }
        call.outcome = call.requestId != null ? Outcome.APPLIED : Outcome.NOT_APPLIED;
        end(call, response, null);
    }

    private void onFailure(Call call, Failure failure, String token) {
        int transmissions = releaseAttempt(call);
        if (transmissions > 1) { // HttpClient has retried by itself, and the response is only about its last request
            call.markUnknown();
        }
        if (transmissions > 0) {
            call.markRejected(failure);
        }
        if (login.source != null && TokenSource.isRejection(failure)) {
            onTokenRejected(call, failure, token);
            return;
        }
        boolean isElsewhere = failure.has("retry", "other_node")
                || failure.isOtherCluster()
                || failure.reason().equals("NO_SPACE") && call.retries < 2; // perhaps only this node is full
        if (isElsewhere || failure.reason().equals("NO_LEADER")) { // without a token, probes cannot show the latter
            call.node.avoid();
        }
        if (failure.isOtherCluster() || isElsewhere && !failure.isFromServer()) {
            call.node.suspend(failure.message());
        }
        boolean needsLogin = call.kind != Call.Kind.LOGIN && login.refresh(failure, token, call.retries);
        if (isElsewhere
                || needsLogin
                || failure.has("retry", "any_node")
                || failure.code() == Failure.DEADLINE_EXCEEDED) {
            long backoffMs = Math.min(10L << Math.min(call.retries++, 6), 500);
            call.wakeMs = Loop.nowMs() + ThreadLocalRandom.current().nextLong(backoffMs / 2, backoffMs);
            call.lastFailure = failure;
        } else {
            end(call, null, failure);
        }
    }

    /** A call gets one more try, with another identity token. A cancellation continues, or later writes could overtake it. */
    private void onTokenRejected(Call call, Failure failure, String token) {
        if (call.unusableToken.isEmpty() || !call.isFromApplication()) {
            call.lastFailure = failure;
            login.source.replace(call, token);
        } else {
            end(call, null, failure);
        }
    }

    /**
     * Abandons an attempt whose node is frozen, is partitioned, or responds to probes but not to this call, if another node could
     * serve it. Each failover doubles the time for the next attempt, so that a call that is merely slow completes eventually.
     */
    private void checkAttempt(Call call, long now) {
        int doublings = Math.min(call.failovers, 10);
        long quietMs = now - call.attempt.heardMs;
        long limitMs = cluster.canServe(call.node, call)
                ? (STALL_MS << doublings) + call.attempt.uploadAllowanceMs
                : Node.SILENCE_MS / 2 << doublings;
        if (call.nodeGeneration != call.node.generation
                || quietMs >= limitMs && cluster.choose(call, call.node) != null) {
            abandonAttempt(call);
            call.node.avoid();
            call.failovers++;
            call.lastFailure = Failure.broken(call.node.address + " did not respond");
        }
    }

    // ---- The timer ----

    private void tickWithin(long delayMs) {
        long dueMs = Loop.nowMs() + delayMs;
        if (dueMs < timerMs) {
            if (timer != null) {
                timer.cancel(false);
            }
            timerMs = dueMs;
            timer = loop.schedule(this::tick, delayMs);
        }
    }

    private void tick() {
        long now = Loop.nowMs();
        if (closeByMs != 0 && (cancellations.isEmpty() || now >= closeByMs)) {
            stop();
            return;
        }
        timerMs = Long.MAX_VALUE;
        tickWithin(calls.isEmpty() ? TICK_IDLE_MS : TICK_MS); // first, so that deadlines outlast an exception below
        boolean isAlert = false;
        for (Call call : List.copyOf(calls)) {
            Failure failure = reasonToEnd(call);
            if (failure != null) {
                end(call, null, failure);
                continue;
            }
            if (call.attempt != null) {
                checkAttempt(call, now);
            }
            isAlert |= call.attempt == null ? !ready.contains(call) : now - call.attempt.heardMs >= SLOW_MS;
            if (call.attempt == null && now >= call.wakeMs) {
                ready.add(call);
            }
        }
        cluster.tick(isAlert);
        if (login.source != null) {
            login.source.tick(loop, cluster::probeAllSoon);
        }
        Call authentication = login.begin(!calls.isEmpty(), cluster::probeAllSoon);
        if (authentication != null) {
            start(authentication);
        }
        sendReady();
    }

    private void stop() {
        try {
            List.copyOf(calls).forEach(call -> end(call, null, CLOSED));
            if (login.source != null) {
                login.source.interrupt();
            }
            cluster.close();
        } finally {
            loop.stop();
            stopped.complete(null);
        }
    }
}
