// SPDX-License-Identifier: Apache-2.0
import com.google.gson.JsonParser;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.PrintWriter;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.time.LocalDate;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.Phaser;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import javax.net.ssl.SSLContext;
import strongroom.*;

/** Tests what the conformance suite cannot: the rest of the API, futures, threads, and sockets. It runs in `strongroom dev`. */
public final class Checks {
    private static final Duration TIMEOUT = Duration.ofMinutes(2);

    public static void main(String[] args) throws Exception {
        try (Client client = builder().build()) {
            cursors(client);
            lookupsAndHistory(client);
            subjects(client);
            blobs(client);
            truncatedBlobs(client);
            mistakes(client);
            earlyRejections(client);
            blockingCallbacks(client);
            racingCancellations(client);
        }
        settings();
        futuresAndLimits();
        closeReleasesEverything();
    }

    private static ClientBuilder builder() {
        return Client.builder().environment().timeout(TIMEOUT);
    }

    private static void equal(Object expected, Object actual) {
        if (!expected.equals(actual)) {
            throw new AssertionError("expected " + expected + ", got " + actual);
        }
    }

    private static <E extends Exception> E fails(Class<E> kind, Callable<?> action) throws Exception {
        try {
            throw new AssertionError("expected " + kind + ", got " + action.call());
        } catch (Exception error) {
            if (kind.isInstance(error)) {
                return kind.cast(error);
            }
            throw error;
        }
    }

    private static void eventually(Object expected, Callable<?> actual) throws Exception {
        long start = System.nanoTime();
        while (!expected.equals(actual.call()) && System.nanoTime() - start < TIMEOUT.toNanos()) {
            Thread.sleep(20);
        }
        equal(expected, actual.call());
    }

    private static String values(CallFuture<Page<KeyValue>> first) {
        return first.await().stream().map(record -> record.value().text()).collect(Collectors.joining());
    }

    private static void cursors(Client client) throws Exception {
        client.transaction(
                        List.of(),
                        Stream.of("a", "b", "c", "d")
                                .map(name -> Txn.put("list/" + name, name))
                                .toList())
                .await();
        ListQuery up = ListQuery.of(Keys.prefix("list/")).pageSize(2);
        equal("abc", values(client.list(up.limit(3))));
        equal("dcba", values(client.list(up.descending())));
        equal("", values(client.list(up.keysOnly())));
        String cursor = client.list(up).await().cursor().orElseThrow();
        equal("cd", values(client.list(up.cursor(cursor))));
        fails(
                StrongroomException.Invalid.class,
                () -> client.list(up.descending().cursor(cursor)));
        fails(
                StrongroomException.Invalid.class,
                () -> client.list(
                        ListQuery.of(Keys.range(Bytes.of("x"), Bytes.of("y"))).cursor(cursor)));
        equal(4L, client.count(Keys.prefix("list/")).await());
        equal(
                false,
                client.getStale(Bytes.of("list/a"))
                        .await()
                        .orElseThrow()
                        .toString()
                        .contains("list/"));
        equal(
                true,
                client.transaction(
                                List.of(
                                        Txn.version("list/a").isLessThan(2L),
                                        Txn.createRevision("list/a").isGreaterThan(0L),
                                        Txn.value("list/a").isNotEqualTo(Bytes.EMPTY)),
                                List.of(Txn.get(Keys.prefix("list/"), 1)))
                        .await()
                        .responses()
                        .get(0)
                        .more());
        fails(StrongroomException.Invalid.class, () -> client.put("half \ud800", ""));
    }

    private static void lookupsAndHistory(Client client) throws Exception {
        for (int n = 1; n <= 3; n++) {
            client.put("numbered/" + n, "{\"n\":" + n + "}").await();
        }
        equal(
                "{\"n\":3}{\"n\":2}",
                values(client.find(FindQuery.of("n")
                        .range("2", "")
                        .prefix("numbered/")
                        .descending()
                        .pageSize(1))));
        fails(
                StrongroomException.Invalid.class,
                () -> client.find(FindQuery.of("n").range("", "")).await());
        equal(
                true,
                client.find(FindQuery.of("n").all().pageSize(1))
                        .await()
                        .cursor()
                        .orElseThrow()
                        .matches("[0-9a-f]+"));
        List<Long> revisions = Stream.of("1", "2", "3")
                .map(value -> client.put("plan", value).await())
                .toList();
        Instant future = Instant.parse("2200-01-01T00:00:00Z");
        HistoryQuery query = HistoryQuery.of(Keys.of("plan"))
                .oldestFirst()
                .revisions(revisions.get(1), 0)
                .until(future)
                .pageSize(1);
        equal(
                revisions.subList(1, 3),
                client.history(query).await().stream()
                        .map(change -> change.record().modRevision())
                        .toList());
        equal(0L, client.history(query.since(future)).await().stream().count());
        equal(
                "3",
                client.get(Bytes.of("plan"), client.revisionAt(future).await())
                        .await()
                        .orElseThrow()
                        .value()
                        .text());
        equal(
                1,
                client.changes("plan", Bytes.EMPTY, revisions.get(1), 0)
                        .await()
                        .changes()
                        .size());
    }

    private static void subjects(Client client) throws Exception {
        client.withCorrelationId("trace-1").put("person/1/plan", "rest").await();
        client.withCorrelationId("trace-2")
                .onBehalfOf("ann", "")
                .put("person/1/plan", "swim")
                .await();
        client.put("person/2/plan", "walk").await();
        LocalDate until = LocalDate.now().plusYears(30);
        equal(0L, client.setRetention("person/1/", until, "a child").await());
        equal(
                new Retention(Optional.of(until), 0),
                client.retention("person/1/").await());
        long pending = client.removeRetention("person/1/", "a mistake").await();
        equal(
                new Retention(pending == 0 ? Optional.empty() : Optional.of(until), pending),
                client.retention("person/1/").await());
        List<String> lines =
                client.exportSubject("person/1/", true).await().stream().toList();
        equal(
                2,
                JsonParser.parseString(lines.get(lines.size() - 1))
                        .getAsJsonObject()
                        .get("versions")
                        .getAsInt());
        equal(
                List.of(true, true, false),
                Stream.of("trace-1", "\"ann\"", "trace-2")
                        .map(lines.toString()::contains)
                        .toList());

        Page<KeyValue> first =
                client.list(ListQuery.of(Keys.prefix("person/")).pageSize(1)).await();
        client.erase("person/2/", "requested").await();
        equal(
                "READ_ERASED",
                fails(StrongroomException.Rejected.class, () -> first.next().await())
                        .reason());
    }

    private static void blobs(Client client) throws Exception {
        try (BlobWriter abandoned = client.createBlob("scan").await();
                BlobWriter cut = client.createBlob(Bytes.of("scan"), 2, "").await()) {
            abandoned.stream().write(1);
            abandoned.stream().close();
            cut.stream().write(1);
            cut.stream().close();
            fails(IOException.class, cut::commit);
        }
        fails(StrongroomException.NotFound.class, () -> client.openBlob("scan").await());
        try (BlobWriter blob = client.createBlob("scan").await()) {
            blob.stream().write(new byte[] {0, 1, 2, (byte) 255});
            blob.stream().close();
            client.transaction(List.of(), List.of(blob.finish())).await();
        }
        client.transaction(List.of(), List.of(Txn.copyBlob(Bytes.of("scan"), Bytes.of("moved")), Txn.delete("scan")))
                .await();
        equal(true, client.get("moved").await().orElseThrow().isBlob());
        try (BlobReader blob = client.openBlob("moved").await()) {
            client.delete("moved").await();
            equal(List.of(3L, 255, -1), List.of(blob.skip(3), blob.read(), blob.read()));
            blob.seek(1);
            equal(List.of(1, 1L, 255), List.of(blob.read(), blob.skip(1), blob.read()));
        }
    }

    private static void truncatedBlobs(Client client) throws Exception {
        try (BlobWriter blob = client.createBlob("report").await()) {
            try (PrintWriter text = new PrintWriter(blob.stream())) {
                text.print("x".repeat(20_000));
                fails(IllegalStateException.class, blob::commit);
            }
            blob.commit();
        }
        var source = new ByteArrayInputStream(new byte[3]);
        fails(IOException.class, () -> client.putBlob(Bytes.of("report"), source, 4, ""));
        fails(StrongroomException.Invalid.class, () -> client.putBlob("report", source));
        try (BlobReader blob = client.openBlob("report").await()) {
            equal(20_000L, blob.info().size());
        }
    }

    private static void mistakes(Client client) throws Exception {
        fails(StrongroomException.Invalid.class, () -> client.delete(Keys.prefix("")));
        fails(StrongroomException.Invalid.class, () -> client.delete(Keys.range(Bytes.EMPTY, Bytes.of("z"))));
        fails(StrongroomException.Invalid.class, () -> Txn.delete(Keys.prefix(Bytes.EMPTY)));
        fails(StrongroomException.Invalid.class, () -> client.put(Bytes.of("plan") + "/note", ""));
        fails(StrongroomException.Invalid.class, () -> client.find("n", "" + Bytes.of("1")));
        fails(StrongroomException.Invalid.class, () -> client.put("large", "x".repeat(5 << 20)));
        for (String user : List.of("ann ", " ann", "a\nn", "a\u202en")) {
            fails(StrongroomException.Invalid.class, () -> client.onBehalfOf(user, ""));
        }
        client.put("real (10 bytes)", "").await();
        var second =
                (CallFuture<Long>) client.put("composed", "1").thenCompose(revision -> client.put("composed", "2"));
        second.await();
        equal(Optional.empty(), second.requestId());
    }

    /** The library sends a value of this size, and the node rejects it at its first bytes. */
    private static void earlyRejections(Client client) throws Exception {
        var rejected = fails(
                StrongroomException.class,
                () -> client.put("large", "x".repeat(4_400_000)).await());
        equal(List.of("MESSAGE_TOO_LARGE", Outcome.NOT_APPLIED), List.of(rejected.reason(), rejected.outcome()));
    }

    /** All callbacks block at the same time, and each then needs the client's only slot. */
    private static void blockingCallbacks(Client other) throws Exception {
        try (Client client = builder().maxInFlight(1).build()) {
            var all = new Phaser(16);
            for (int i = 0; i < 16; i++) {
                String key = "callback/" + i;
                // A thread of its own, because a callback runs on the caller's thread if the call is already complete.
                new Thread(() -> client.get(key).thenRun(() -> {
                            all.arriveAndAwaitAdvance();
                            client.put(key, "").await();
                        }))
                        .start();
            }
            eventually(16L, () -> other.count(Keys.prefix("callback/")).await());
            client.get("plan").thenRun(client::close).join();
        }
    }

    /** Whenever the cancellation strikes, the newer write stays the last, and a repeat agrees with the store. */
    private static void racingCancellations(Client client) throws Exception {
        for (int i = 0; i < 40; i++) {
            String key = "race/" + i;
            CallFuture<Long> older = client.put(key, "older");
            older.thenApply(revision -> revision)
                    .orTimeout(100L * i, TimeUnit.MICROSECONDS)
                    .handle((revision, error) -> client.put(key, "newer"))
                    .join()
                    .await();
            List<Change> versions = client.history(key).await().stream().toList();
            equal("newer", versions.get(0).record().value().text());
            CallFuture<Long> repeat =
                    client.repeating(older.requestId().orElseThrow()).put(key, "older");
            if (versions.size() == 2) {
                equal(versions.get(1).record().modRevision(), repeat.await());
            } else {
                equal(
                        Outcome.NOT_APPLIED,
                        fails(StrongroomException.Closed.class, repeat::await).outcome());
            }
        }
        fails(
                StrongroomException.OutcomeUnknown.class,
                () -> client.repeating("0".repeat(32)).put("expired", "").await());
        equal(Optional.empty(), client.get("expired").await());
    }

    private static void settings() throws Exception {
        Path ca = Path.of(System.getenv("STRONGROOM_CACERT"));
        for (ClientBuilder wrong : List.of(
                Client.builder(),
                builder().endpoints("https://app:secret@n1"),
                builder().endpoints("n1,http://n2"),
                builder().certificate(ca, Path.of("secret")),
                builder().certificate(ca, Path.of(System.getenv("STRONGROOM_KEY"))))) {
            equal(
                    false,
                    fails(StrongroomException.Invalid.class, wrong::build)
                            .toString()
                            .contains("secret"));
        }
        try (Client untrusting = builder()
                .sslContext(SSLContext.getDefault())
                .timeout(Duration.ofMillis(100))
                .build()) {
            eventually(
                    true,
                    () -> fails(
                                    StrongroomException.Timeout.class,
                                    () -> untrusting.put("k", "").await())
                            .getMessage()
                            .contains("TLS"));
        }
    }

    private static void futuresAndLimits() throws Exception {
        Client client = builder()
                .endpoints("127.0.0.1:1")
                .timeout(Duration.ofSeconds(Long.MAX_VALUE))
                .build();
        List<CallFuture<Long>> calls =
                Stream.generate(() -> client.put("k", "")).limit(16_384).toList();
        fails(StrongroomException.Limit.class, () -> client.put("k", "").await());
        equal(
                List.of(true, false),
                List.of(calls.get(0).copy().cancel(true), calls.get(0).isDone()));
        equal(
                List.of(true, true),
                List.of(
                        calls.get(0).thenRun(() -> {}).cancel(true),
                        calls.get(0).isCancelled()));
        client.close();
        equal(
                Outcome.NOT_APPLIED,
                fails(StrongroomException.Closed.class, calls.get(1)::await).outcome());
        fails(StrongroomException.Closed.class, () -> client.get("k").await());
    }

    /** Also closes clients during their handshake and their login. */
    private static void closeReleasesEverything() throws Exception {
        for (int i = 0; i < 8; i++) {
            CallFuture<Long> open;
            try (Client client =
                    builder().login("app", "authentication is disabled").build()) {
                if (i % 2 == 0) {
                    client.onBehalfOf("dr-jones", "").close();
                    client.get("plan").await();
                }
                open = client.put("closing", "");
                Thread.sleep(i);
            }
            eventually(true, open::isDone);
        }
        eventually(
                List.of(),
                () -> Thread.getAllStackTraces().keySet().stream()
                        .map(Thread::getName)
                        .filter(name -> name.startsWith("strongroom") || name.startsWith("HttpClient"))
                        .toList());
        eventually(List.of(), Checks::tcpSockets);
    }

    /** Returns the kernel's lines for the TCP sockets of this process. */
    private static List<String> tcpSockets() throws IOException {
        Set<String> open = new HashSet<>();
        for (var descriptor : Path.of("/proc/self/fd").toFile().listFiles()) {
            try {
                open.add(Files.readSymbolicLink(descriptor.toPath()).toString());
            } catch (IOException closed) {
                // It was the descriptor of the listing itself.
            }
        }
        List<String> lines = new ArrayList<>();
        for (Path table : List.of(Path.of("/proc/self/net/tcp"), Path.of("/proc/self/net/tcp6"))) {
            lines.addAll(Files.exists(table) ? Files.readAllLines(table) : List.of());
        }
        return lines.stream()
                .filter(line -> open.contains("socket:[" + line.strip().split(" +")[9] + "]"))
                .toList();
    }
}
