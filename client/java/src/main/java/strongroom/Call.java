// SPDX-License-Identifier: Apache-2.0
package strongroom;

import java.net.http.HttpRequest;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.BiConsumer;

/** One request, and what its attempts so far imply. Once it is submitted, only the loop uses its mutable fields. */
final class Call {
    enum Kind {
        READ,
        STALE_READ,
        WRITE,
        CANCELLATION,
        LOGIN
    }

    /**
     * The writes whose effects a takeover keeps only together with their request IDs. It merges other changes from the backups
     * without their IDs, so a retry at the new cluster would apply those twice (decision 0420).
     */
    private static final Set<String> CONTINUE_AFTER_TAKEOVER = Set.of("kv/put", "kv/deleterange", "kv/txn");

    final Kind kind;
    final String path;
    final byte[] body; // the same bytes in each attempt, as deduplication requires
    final Map<String, String> metadata;
    final String requestId; // only for a write and its cancellation
    final long deadlineMs;
    // Of a write that must stay with one cluster. Empty: it is unknown. The call's future reads it on any thread.
    final AtomicReference<String> clusterId = new AtomicReference<>("");

    BiConsumer<Message, Failure> onEnd; // runs once on the loop, with one of the two
    long order; // increases with each call that the loop accepts
    Exchange attempt; // the one in flight, or null
    Node node; // of that attempt
    int nodeGeneration; // when that attempt was sent
    long wakeMs; // the end of its backoff
    int retries;
    int failovers;
    Failure lastFailure;
    String unusableToken = ""; // the identity token that was rejected in this call, if any
    long awaitedRenewal; // it is not sent before the TokenSource has finished this many renewals
    boolean isCanceled;
    boolean cancelsId; // it is never executed, but gets the stored result of its request ID if there is one
    Outcome outcome = Outcome.NOT_APPLIED;

    // When the first attempt that may have taken effect was sent. The monotonic clock stops while the machine is
    // suspended, and the wall clock can jump backward, so both count.
    private long firstSentMs;
    private long firstSentWallMs;

    Call(Kind kind, String path, byte[] body, Map<String, String> metadata, String requestId, long timeoutMs) {
        this.kind = kind;
        this.path = path;
        this.body = body;
        this.metadata = metadata;
        this.requestId = requestId;
        deadlineMs = Loop.nowMs() + timeoutMs;
    }

    void markRepeated(long ageMs) {
        outcome = Outcome.UNKNOWN;
        firstSentMs = Loop.nowMs() - ageMs;
        firstSentWallMs = System.currentTimeMillis() - ageMs;
    }

    private boolean staysInCluster() {
        return requestId != null && !CONTINUE_AFTER_TAKEOVER.contains(path);
    }

    /** Records the client's cluster, unless an attempt may have taken effect. */
    void assignCluster(String id) {
        if (staysInCluster() && outcome == Outcome.NOT_APPLIED) {
            clusterId.set(id);
        }
    }

    /** Whether the write may have taken effect at a cluster that is not known to be this one, and must stay with that. */
    boolean isBarredFrom(String id) {
        return staysInCluster() && outcome == Outcome.UNKNOWN && (id.isEmpty() || !id.equals(clusterId.get()));
    }

    void markSent() {
        if (outcome == Outcome.NOT_APPLIED) {
            firstSentMs = Loop.nowMs();
            firstSentWallMs = System.currentTimeMillis();
        }
    }

    /** Records that an attempt was sent, and that nothing shows whether it took effect. */
    void markUnknown() {
        if (requestId != null) {
            outcome = Outcome.UNKNOWN;
        }
    }

    /** A rejection implies nothing about an earlier attempt, unless the server reports it as settled. */
    void markRejected(Failure failure) {
        if (failure.has("outcome", "applied")) {
            outcome = Outcome.APPLIED;
        } else if (!failure.has("outcome", "not_applied")) {
            markUnknown();
        } else if (failure.has("settled", "true")) {
            outcome = Outcome.NOT_APPLIED;
        }
    }

    private long ageMs() {
        return Math.max(Loop.nowMs() - firstSentMs, System.currentTimeMillis() - firstSentWallMs);
    }

    /** Whether a further attempt could take effect a second time. */
    boolean hasExpiredId() {
        return outcome == Outcome.UNKNOWN && ageMs() >= RequestIds.WINDOW_MS;
    }

    boolean isFromApplication() {
        return kind != Kind.LOGIN && kind != Kind.CANCELLATION;
    }

    /** It has the same message, because it continues as a retry if the write came first. */
    Call cancellation() {
        Call cancellation = new Call(Kind.CANCELLATION, path, body, metadata, requestId, RequestIds.WINDOW_MS);
        cancellation.markRepeated(ageMs());
        cancellation.cancelsId = true;
        cancellation.clusterId.set(clusterId.get());
        return cancellation;
    }

    void addHeaders(HttpRequest.Builder request) {
        metadata.forEach((name, value) -> request.header("Grpc-Metadata-" + name, value));
        long leftMs = Math.max(deadlineMs - Loop.nowMs(), 1);
        if (leftMs < 100_000_000) { // the header has at most eight digits
            request.header("Grpc-Timeout", leftMs + "m");
        }
        if (kind != Kind.STALE_READ) { // a node without a leader then rejects the call, instead of holding it
            request.header("Grpc-Metadata-Hasleader", "true");
        }
        if (requestId != null) {
            request.header("Grpc-Metadata-Strongroom-Request-Id", requestId);
        }
        if (cancelsId) {
            request.header("Grpc-Metadata-Strongroom-Request-Cancel", "true");
        }
    }

    StrongroomException exception(Failure failure) {
        if (outcome == Outcome.UNKNOWN) {
            String id = RequestIds.withCluster(requestId, clusterId.get());
            return new StrongroomException.OutcomeUnknown(failure, cancelsId ? RequestIds.markCanceled(id) : id);
        }
        return failure.kind().create(failure, outcome);
    }
}
