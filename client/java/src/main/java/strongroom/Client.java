// SPDX-License-Identifier: Apache-2.0
package strongroom;

import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.time.LocalDate;
import java.util.List;
import java.util.Optional;
import java.util.function.Function;
import java.util.stream.Stream;

/**
 * A client of one cluster. Each call retries on any node until its timeout, and each write takes effect once.
 *
 * <p>Create one client for the process; any number of threads can share it. Methods such as {@link #onBehalfOf} return a
 * <i>view</i>: a cheap client that shares the connections, and need not be closed.
 *
 * <p>Only {@code update} and {@code putBlob} block. A future fails with a {@link StrongroomException}, except that an argument that the library itself finds
 * invalid throws {@link StrongroomException.Invalid} at once. Strings are stored as UTF-8. The audit log stores each
 * {@code reason}, which must therefore not identify the person.
 */
public final class Client implements AutoCloseable {
    private final Caller caller;
    private final boolean ownsConnections;

    Client(Caller caller, boolean ownsConnections) {
        this.caller = caller;
        this.ownsConnections = ownsConnections;
    }

    /** Returns a builder without any settings. */
    public static ClientBuilder builder() {
        return new ClientBuilder();
    }

    /** Returns a client with the settings of {@link ClientBuilder#environment}, which {@code strongroom dev} provides. */
    public static Client fromEnvironment() {
        return builder().environment().build();
    }

    /**
     * Fails the open calls of this client and its views, waits up to a second for the cancellations of writes, and releases the
     * connections and threads. Closing a view does nothing.
     */
    @Override
    public void close() {
        if (ownsConnections) {
            caller.dispatcher().close();
        }
    }

    /** Sets the password for later logins of this client and all of its views. */
    public void setPassword(String password) {
        caller.dispatcher().setPassword(Bytes.wellFormed(password));
    }

    // ---- Views ----

    /**
     * Returns a view whose calls name an end user and a purpose in the audit log, including later pages, retries, and cleanup.
     * Each has at most 255 bytes in any script, without control characters or a space at either end. The purpose may be empty.
     * The view has no correlation ID, since that of this client may belong to another person's request.
     */
    public Client onBehalfOf(String user, String purpose) {
        if (user.isEmpty()) {
            throw StrongroomException.invalid("the end user is empty");
        }
        return viewFor(user, "", purpose);
    }

    /**
     * Like {@link #onBehalfOf}, but the cluster verifies the end user's identity token, and takes the name from it. Each of the two
     * replaces the other. The token is not renewed: if it is invalid or has expired, calls fail with the reason END_USER_REJECTED.
     */
    public Client withEndUserToken(String token, String purpose) {
        return viewFor("", TokenSource.checked(token), purpose);
    }

    private Client viewFor(String user, String token, String purpose) {
        return new Client(
                caller.withText("On-Behalf-Of", user)
                        .with("Strongroom-End-User-Token", token)
                        .withText("Purpose", purpose)
                        .withText("Correlation-Id", ""),
                false);
    }

    /** Returns a view whose audit entries have this ID, which links them to the application's own logs. Call it after onBehalfOf. */
    public Client withCorrelationId(String id) {
        return new Client(caller.withText("Correlation-Id", id), false);
    }

    /** Returns a view with another timeout for each call, page, and chunk. A timeout does not cancel a write that was sent. */
    public Client withTimeout(Duration timeout) {
        return new Client(caller.withTimeout(timeout), false);
    }

    /**
     * Returns a view for making one write again, with the same arguments, certificate, and user, within nine minutes. The write
     * returns its original result, or takes effect now. If it was canceled in time, it fails with {@link StrongroomException.Closed}.
     *
     * @param requestId from {@link StrongroomException.OutcomeUnknown#requestId} or {@link CallFuture#requestId}
     */
    public Client repeating(String requestId) {
        return new Client(caller.repeating(requestId), false);
    }

    // ---- Records ----

    /** Reads a record. The result is empty if the key does not exist. */
    public CallFuture<Optional<KeyValue>> get(String key) {
        return get(Bytes.of(key));
    }

    /** Like {@link #get(String)}, for any key. */
    public CallFuture<Optional<KeyValue>> get(Bytes key) {
        return caller.read("kv/range", new Message().set("key", key), Client::firstRecord);
    }

    /** Reads a record as it was at a revision, such as that of {@link #revisionAt}. 0 is the current one. */
    public CallFuture<Optional<KeyValue>> get(Bytes key, long revision) {
        return caller.retained()
                .read("kv/range", new Message().set("key", key).set("revision", revision), Client::firstRecord);
    }

    /** Reads a record from one node, even without a quorum. The result may lack acknowledged writes. */
    public CallFuture<Optional<KeyValue>> getStale(Bytes key) {
        return caller.read("kv/range", new Message().set("key", key).set("serializable", true), Client::firstRecord);
    }

    private static Optional<KeyValue> firstRecord(Message response) {
        return response.list("kvs", KeyValue::decode).stream().findFirst();
    }

    /** Writes a record. The result is the revision of the write. */
    public CallFuture<Long> put(String key, String value) {
        return put(Bytes.of(key), Bytes.of(value));
    }

    /** Like {@link #put(String, String)}, for any key and value. */
    public CallFuture<Long> put(Bytes key, Bytes value) {
        return caller.write("kv/put", new Message().set("key", key).set("value", value), Message::revision);
    }

    /** Deletes a record. The result is 1, or 0 if it did not exist. */
    public CallFuture<Long> delete(String key) {
        return delete(Keys.of(key));
    }

    /** Deletes records. The result is their number. */
    public CallFuture<Long> delete(Keys keys) {
        return caller.write("kv/deleterange", keys.deleteRequest(), response -> response.number("deleted"));
    }

    /** Counts records. */
    public CallFuture<Long> count(Keys keys) {
        return caller.read("kv/range", keys.request().set("count_only", true), response -> response.number("count"));
    }

    /** Lists the records with a prefix, as {@link #list(ListQuery)} does. */
    public CallFuture<Page<KeyValue>> list(String prefix) {
        return list(ListQuery.of(Keys.prefix(prefix)));
    }

    /**
     * Lists records in key order. All pages show the revision of the first. If an erasure removes records that are still to come,
     * the next page fails with the reason READ_ERASED: discard the earlier pages, and list again.
     */
    public CallFuture<Page<KeyValue>> list(ListQuery query) {
        return query.read(caller);
    }

    /** Atomically runs the operations if all conditions hold. Check {@link Txn.Result#succeeded}. */
    public CallFuture<Txn.Result> transaction(List<Txn.Condition> conditions, List<Txn.Operation> then) {
        return transaction(conditions, then, List.of());
    }

    /** Atomically runs {@code then} if all conditions hold, and else {@code otherwise}. */
    public CallFuture<Txn.Result> transaction(
            List<Txn.Condition> conditions, List<Txn.Operation> then, List<Txn.Operation> otherwise) {
        Message request = new Message();
        conditions.forEach(condition -> request.add("compare", condition.message));
        then.forEach(operation -> request.add("success", operation.message));
        otherwise.forEach(operation -> request.add("failure", operation.message));
        boolean writes = Stream.concat(then.stream(), otherwise.stream()).anyMatch(Txn.Operation::writes);
        return writes
                ? caller.write("kv/txn", request, Txn.Result::decode)
                : caller.read("kv/txn", request, Txn.Result::decode);
    }

    /**
     * Replaces a record with a value that is computed from it, and returns the revision of the write. It blocks, and an interrupt
     * cancels it. The record keeps its lease.
     *
     * @param modify gets the record, or nothing if the key does not exist. If another write comes first, it runs again with the new
     *     record, so it must have no side effects. It runs on this thread, and can throw to write nothing
     * @throws StrongroomException.Timeout if conflicts outlast the timeout
     * @throws StrongroomException.OutcomeUnknown after which only a read shows whether the value was written
     */
    public long update(String key, Function<Optional<KeyValue>, Bytes> modify) {
        return update(Bytes.of(key), modify);
    }

    /** Like {@link #update(String, Function)}, for any key. */
    public long update(Bytes key, Function<Optional<KeyValue>, Bytes> modify) {
        long deadlineMs = Loop.nowMs() + caller.timeoutMs();
        Txn.Operation read = new Txn.Operation("request_range", new Message().set("key", key));
        Optional<KeyValue> record = get(key).await();
        do {
            Txn.Condition isUnchanged = Txn.modRevision(key)
                    .isEqualTo(record.map(KeyValue::modRevision).orElse(0L));
            long lease = record.map(KeyValue::lease).orElse(0L);
            Message put = new Message()
                    .set("key", key)
                    .set("value", modify.apply(record))
                    .set("lease", lease);
            Txn.Result result = transaction(
                            List.of(isUnchanged), List.of(new Txn.Operation("request_put", put)), List.of(read))
                    .await();
            if (result.succeeded()) {
                return result.revision();
            }
            record = result.responses().getFirst().records().stream().findFirst();
        } while (Loop.nowMs() < deadlineMs);
        throw Failure.local(
                        StrongroomException.Timeout::new, "deadline exceeded: other writes kept changing the record")
                .notApplied();
    }

    // ---- Indexes and history ----

    /** Finds the records that have the values in the first fields of an index. */
    public CallFuture<Page<KeyValue>> find(String index, String... values) {
        return find(FindQuery.of(index, values));
    }

    /** Finds the matching records that the caller may read, in the order of their values. Each page shows the current state. */
    public CallFuture<Page<KeyValue>> find(FindQuery query) {
        return query.read(caller);
    }

    /** Lists the retained versions of a key, newest first. */
    public CallFuture<Page<Change>> history(String key) {
        return history(HistoryQuery.of(Keys.of(key)));
    }

    /** Lists retained versions. All pages show the history as of the first. */
    public CallFuture<Page<Change>> history(HistoryQuery query) {
        return query.read(caller);
    }

    /** Finds the revision that was current at a time. It fails with {@link StrongroomException.Compacted} if that is too old. */
    public CallFuture<Long> revisionAt(Instant time) {
        return caller.read(
                "strongroom/history/revision-at",
                new Message().set("time_ms", Math.max(time.toEpochMilli(), 0)),
                response -> response.number("revision"));
    }

    /** Reads one page of the change feed, as {@link #changes(String, Bytes, long, int)} does with its defaults. */
    public CallFuture<FeedPage> changes(String keys, Bytes position) {
        return changes(keys, position, 0, 0);
    }

    /**
     * Reads one page of the change feed, and does not wait for changes. After {@link StrongroomException.Compacted} or
     * {@link StrongroomException.Replaced}, discard your copy and start again.
     *
     * @param keys a prefix, or a key pattern in which a star stands for one segment
     * @param position that of the previous page for the same keys, or {@link Bytes#EMPTY} to start the feed
     * @param afterRevision where a new feed starts; with 0, it starts with a PUT for each current record
     * @param pageSize the most changes in the page; with 0, as many as fit in about 1 MiB
     */
    public CallFuture<FeedPage> changes(String keys, Bytes position, long afterRevision, int pageSize) {
        // A position is valid only for the same range and pattern, so all clients derive them alike (decision 0268).
        int star = keys.indexOf('*');
        Message request = Keys.prefix(star < 0 ? keys : keys.substring(0, star))
                .request()
                .set("pattern", star < 0 ? "" : keys)
                .set("position", position)
                .set("after_revision", position.size() == 0 ? afterRevision : 0)
                .set("limit", pageSize);
        return caller.read("strongroom/history/changes", request, FeedPage::decode);
    }

    // ---- Blobs ----

    /** Stores a file as a blob, as {@link #putBlob(Bytes, InputStream, long, String)} does. */
    public long putBlob(String key, Path file) throws IOException {
        return putBlob(Bytes.of(key), file, "");
    }

    /** Like {@link #putBlob(String, Path)}, for any key and with a media type. */
    public long putBlob(Bytes key, Path file, String mediaType) throws IOException {
        try (InputStream source = Files.newInputStream(file)) {
            return putBlob(key, source, Files.size(file), mediaType);
        }
    }

    /** Like {@link #putBlob(Bytes, InputStream, long, String)}, with an unknown size and media type. */
    public long putBlob(String key, InputStream source) throws IOException {
        return putBlob(Bytes.of(key), source, 0, "");
    }

    /**
     * Stores the rest of a stream as a blob, waits for that, and returns the revision. The other arguments are those of
     * {@link #createBlob(Bytes, long, String)}. A failure closes the stream, and it is not accepted again: open a new one to retry.
     *
     * @throws IOException if the stream or a chunk fails, so that nothing is published
     * @throws StrongroomException if the start or the publication fails. Only a {@link BlobWriter} can repeat the latter
     */
    public long putBlob(Bytes key, InputStream source, long size, String mediaType) throws IOException {
        if (caller.repeatedId() != null) {
            throw StrongroomException.invalid(
                    "a new upload cannot repeat an earlier one; use createBlob and repeatCommit");
        }
        return BlobSources.upload(source, () -> createBlob(key, size, mediaType).await());
    }

    /** Starts the upload of a blob whose size and media type are unknown. */
    public CallFuture<BlobWriter> createBlob(String key) {
        return createBlob(Bytes.of(key), 0, "");
    }

    /**
     * Starts the upload of a blob of up to 32 GiB.
     *
     * @param key where {@link BlobWriter#commit} publishes it
     * @param size in bytes, or 0 if it is unknown. A blob that cannot fit fails at once, and one of another size is never published
     * @param mediaType such as "application/pdf", or empty
     */
    public CallFuture<BlobWriter> createBlob(Bytes key, long size, String mediaType) {
        return caller.read(
                "strongroom/blob/create",
                new Message().set("key", key).set("size", size).set("media_type", mediaType),
                response -> new BlobWriter(caller, key, response.bytes("upload"), size));
    }

    /** Opens the current version of a blob. It fails with {@link StrongroomException.NotFound} if the key does not exist. */
    public CallFuture<BlobReader> openBlob(String key) {
        return openBlob(Bytes.of(key), 0);
    }

    /** Opens a blob as it was at a revision. 0 is the current one. */
    public CallFuture<BlobReader> openBlob(Bytes key, long revision) {
        return caller.read(
                "strongroom/blob/read",
                new Message().set("key", key).set("revision", revision),
                response -> new BlobReader(caller, key, response));
    }

    // ---- Subjects ----

    private static Message about(String subject) {
        return new Message().set("subject", Bytes.of(subject));
    }

    private static long pendingId(Message response) {
        return response.number("pending_id");
    }

    /**
     * Reads everything about a subject, such as "person/4711/", as the JSON lines of {@code strongroom export --subject}, without
     * their line feeds. The last is a summary: check its "unreadable", "purge_pending", and "audit". The caller needs read permission for the subject
     * and, with accesses, for the audit log.
     */
    public CallFuture<Page<String>> exportSubject(String subject, boolean accesses) {
        return Paging.ALL.read(
                caller,
                "strongroom/subject/export",
                size -> about(subject).set("no_audit", !accesses),
                response -> response.text("lines").lines().toList());
    }

    /**
     * Hides a subject, such as "person/4711/". After the cluster's grace period, its records are deleted and its key is destroyed.
     * If the erasure needs an approval, the request is only recorded, and the call fails with the reason ERASURE_PENDING.
     */
    public CallFuture<Erasure> erase(String subject, String reason) {
        return caller.write("strongroom/erasure/erase", about(subject).set("reason", reason), Erasure::decodeErase);
    }

    /** Makes a hidden subject visible again. */
    public CallFuture<Void> cancelErasure(String subject, String reason) {
        return caller.write("strongroom/erasure/cancel", about(subject).set("reason", reason), response -> null);
    }

    /** Reads the state of a subject's last erasure. */
    public CallFuture<Erasure> erasure(String subject) {
        return caller.read("strongroom/erasure/query", about(subject), Erasure::decodeQuery);
    }

    /** Places a case's legal hold, which blocks or suspends the erasure of a subject with records, and retains its history. */
    public CallFuture<Void> hold(String subject, String caseName, String reason) {
        return caller.write(
                "strongroom/policy/hold",
                about(subject).set("case_name", caseName).set("reason", reason),
                response -> null);
    }

    /** Requests the release of a case's hold. The result is the ID of the pending action, or 0 if the hold is released. */
    public CallFuture<Long> releaseHold(String subject, String caseName, String reason) {
        return caller.write(
                "strongroom/policy/release-hold",
                about(subject).set("case_name", caseName).set("reason", reason),
                Client::pendingId);
    }

    /**
     * Retains a subject with records through a day in UTC, instead of for its period. The result is 0 if the date is in effect, or
     * the ID of the pending action if it shortens the retention.
     */
    public CallFuture<Long> setRetention(String subject, LocalDate until, String reason) {
        return caller.write(
                "strongroom/policy/set-retention",
                about(subject).set("retain_until", until.toString()).set("reason", reason),
                Client::pendingId);
    }

    /** Removes a subject's retain-until date, so that its period applies again. The result is as for {@link #setRetention}. */
    public CallFuture<Long> removeRetention(String subject, String reason) {
        return caller.write(
                "strongroom/policy/set-retention",
                about(subject).set("remove", true).set("reason", reason),
                Client::pendingId);
    }

    /** Reads a subject's retain-until date. It fails if the subject has no records, or is hidden. */
    public CallFuture<Retention> retention(String subject) {
        return caller.read("strongroom/policy/get-retention", about(subject), Retention::decode);
    }
}
