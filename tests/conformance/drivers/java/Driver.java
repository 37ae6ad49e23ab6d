// SPDX-License-Identifier: Apache-2.0
import com.google.gson.JsonObject;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Base64;
import java.util.Collections;
import java.util.Locale;
import java.util.Map;
import java.util.concurrent.CancellationException;
import java.util.concurrent.ConcurrentHashMap;
import strongroom.*;

/** Translates the operations of ../../README.md into calls of client/java. Each has a thread, which a cancel interrupts. */
public final class Driver {
    private static final Map<String, Client> CLIENTS = new ConcurrentHashMap<>();
    private static final Map<String, Integer> TAKEOVERS = new ConcurrentHashMap<>();
    private static final Map<Long, Thread> RUNNING = new ConcurrentHashMap<>();
    private static final Map<Long, String> REQUEST_IDS = new ConcurrentHashMap<>();

    private final JsonObject operation;
    private final long id;

    private Driver(JsonObject operation) {
        this.operation = operation;
        id = Lines.number(operation, "id");
    }

    public static void main(String[] args) throws IOException {
        for (JsonObject operation; (operation = Lines.read()) != null; ) {
            Driver driver = new Driver(operation);
            Thread thread = new Thread(driver::respond);
            thread.setDaemon(true);
            RUNNING.put(driver.id, thread);
            thread.start();
        }
    }

    private void respond() {
        try {
            Lines.respond(operation, "result", run());
        } catch (Exception error) {
            Lines.respond(
                    operation,
                    "error",
                    describe(error.getCause() instanceof StrongroomException cause ? cause : error));
        } finally {
            RUNNING.remove(id);
        }
    }

    private Object describe(Exception error) {
        if (error instanceof StrongroomException.OutcomeUnknown unknown) {
            REQUEST_IDS.put(id, unknown.requestId());
        }
        if (error instanceof StrongroomException typed) {
            return Map.of(
                    "kind",
                    lower(typed.getClass().getSimpleName().replaceAll("(?<=.)[A-Z]", "_$0")),
                    "reason",
                    typed.reason(),
                    "outcome",
                    lower(typed.outcome()),
                    "details",
                    typed.details(),
                    "message",
                    typed.getMessage());
        }
        boolean isCanceled = error instanceof CancellationException || error instanceof InterruptedIOException;
        return Map.of(
                "kind",
                isCanceled ? "canceled" : "other",
                "reason",
                "",
                "outcome",
                "unknown",
                "message",
                error.toString());
    }

    private Object run() throws Exception {
        switch (text("op")) {
            case "open" -> CLIENTS.put(text("client"), open());
            case "close" -> CLIENTS.remove(text("client")).close();
            case "takeovers" -> {
                return Map.of("count", TAKEOVERS.getOrDefault(text("client"), 0));
            }
            case "cancel" -> {
                Thread target = RUNNING.get(Lines.number(operation, "target"));
                if (target != null) {
                    target.interrupt();
                    target.join();
                }
            }
            case "cancel_erasure" ->
                view().cancelErasure(text("subject"), text("reason")).await();
            case "hold" ->
                view().hold(text("subject"), text("case"), text("reason")).await();
            default -> {
                return call(view(), Bytes.of(text("key")));
            }
        }
        return Map.of();
    }

    private Client open() {
        ClientBuilder builder =
                Client.builder().endpoints(Lines.texts(operation, "endpoints")).ca(Path.of(text("ca")));
        if (!operation.has("discover")) {
            builder.onlyEndpoints();
        }
        if (operation.has("no_follow")) {
            builder.noFollow();
        } else {
            builder.onTakeover(takeover -> TAKEOVERS.merge(text("client"), 1, Integer::sum));
        }
        if (operation.has("certificate")) {
            builder.certificate(Path.of(text("certificate")), Path.of(text("private_key")));
        }
        if (operation.has("token_file")) {
            builder.tokenFile(Path.of(text("token_file")));
        }
        if (operation.has("token_provider")) {
            builder.tokenProvider(() -> Files.readString(Path.of(text("token_provider"))));
        }
        return (operation.has("user") ? builder.login(text("user"), text("password")) : builder).build();
    }

    private Client view() {
        Client client =
                CLIENTS.get(text("client")).withTimeout(Duration.ofMillis(Lines.number(operation, "timeout_ms")));
        client = operation.has("on_behalf_of") ? client.onBehalfOf(text("on_behalf_of"), text("purpose")) : client;
        if (operation.has("end_users")) {
            for (JsonObject user : Lines.list(operation, "end_users", fields -> fields)) {
                client = user.has("name")
                        ? client.onBehalfOf(Lines.text(user, "name"), text("purpose"))
                        : client.withEndUserToken(Lines.text(user, "token"), text("purpose"));
            }
        }
        return operation.has("repeat") ? client.repeating(REQUEST_IDS.get(Lines.number(operation, "repeat"))) : client;
    }

    private Object call(Client client, Bytes key) throws Exception {
        return switch (text("op")) {
            case "get" ->
                Collections.singletonMap(
                        "record",
                        (operation.has("revision")
                                        ? client.get(key, Lines.number(operation, "revision"))
                                        : client.get(key))
                                .await()
                                .map(Driver::record)
                                .orElse(null));
            case "put" -> Map.of("revision", written(client.put(key, bytes(operation, "value"))));
            case "delete" ->
                Map.of(
                        "deleted",
                        written(client.delete(text("prefix").equals("true") ? Keys.prefix(key) : Keys.of(key))));
            case "txn" -> transaction(client);
            case "list" -> records(client.list(text("prefix")));
            case "find" -> records(client.find(text("index"), Lines.texts(operation, "values")));
            case "history" ->
                Map.of(
                        "changes",
                        client.history(text("key")).await().stream()
                                .map(Driver::version)
                                .toList());
            case "changes" ->
                feed(client.changes(text("keys"), bytes(operation, "position")).await());
            case "put_blob" -> Map.of("revision", client.putBlob(key, Path.of(text("path")), text("media_type")));
            case "get_blob" -> getBlob(client, Path.of(text("path")));
            case "erase" ->
                erasure(client.erase(text("subject"), text("reason")).await());
            case "erasure" -> erasure(client.erasure(text("subject")).await());
            case "release_hold" ->
                Map.of(
                        "pending",
                        client.releaseHold(text("subject"), text("case"), text("reason"))
                                        .await()
                                != 0);
            case "load" -> load(client, bytes(operation, "value"));
            default -> throw new IllegalArgumentException("unknown operation");
        };
    }

    private <T> T written(CallFuture<T> write) {
        try {
            return write.await();
        } catch (CancellationException canceled) {
            write.requestId().ifPresent(requestId -> REQUEST_IDS.put(id, requestId));
            throw canceled;
        }
    }

    private Object transaction(Client client) {
        Txn.Result result = written(client.transaction(
                Lines.list(operation, "if", Driver::condition),
                Lines.list(operation, "then", Driver::step),
                Lines.list(operation, "else", Driver::step)));
        return Map.of(
                "succeeded",
                result.succeeded(),
                "revision",
                result.revision(),
                "records",
                result.responses().stream()
                        .flatMap(response -> response.records().stream())
                        .map(Driver::record)
                        .toList());
    }

    private static Txn.Condition condition(JsonObject fields) {
        String key = Lines.text(fields, "key");
        return fields.has("value")
                ? Txn.value(key).isEqualTo(bytes(fields, "value"))
                : Txn.modRevision(key).isEqualTo(Lines.number(fields, "mod_revision"));
    }

    private static Txn.Operation step(JsonObject fields) {
        String key = Lines.text(fields, "key");
        return switch (Lines.text(fields, "op")) {
            case "get" -> Txn.get(key);
            case "put" -> Txn.put(Bytes.of(key), bytes(fields, "value"));
            default -> Txn.delete(key);
        };
    }

    private Object getBlob(Client client, Path path) throws IOException {
        try (BlobReader blob = client.openBlob(text("key")).await();
                OutputStream file = Files.newOutputStream(path)) {
            blob.transferTo(file);
            return Map.of("size", blob.info().size(), "media_type", blob.info().mediaType());
        }
    }

    private Object load(Client client, Bytes value) throws Exception {
        return Load.run(
                operation,
                text("call").equals("get")
                        ? (loop, key) -> client.get(key).await().orElseThrow()
                        : (loop, key) -> client.put(Bytes.of(key), value).await());
    }

    private static Object records(CallFuture<Page<KeyValue>> first) {
        return Map.of("records", first.await().stream().map(Driver::record).toList());
    }

    private static Object record(KeyValue record) {
        return Map.of(
                "key",
                record.key().text(),
                "value",
                base64(record.value()),
                "create_revision",
                record.createRevision(),
                "mod_revision",
                record.modRevision(),
                "version",
                record.version());
    }

    private static Object version(Change change) {
        return Map.of(
                "mod_revision",
                change.record().modRevision(),
                "value",
                base64(change.record().value()),
                "deleted",
                change.deleted(),
                "author",
                change.author(),
                "on_behalf_of",
                change.onBehalfOf(),
                "purpose",
                change.purpose(),
                "end_user_verified",
                change.endUserVerified());
    }

    private static Object feed(FeedPage page) {
        return Map.of(
                "changes",
                page.changes().stream().map(Driver::change).toList(),
                "position",
                base64(page.position()),
                "more",
                page.more());
    }

    private static Object change(FeedChange change) {
        return Map.of(
                "type",
                lower(change.type()),
                "revision",
                change.revision(),
                "key",
                change.key().text(),
                "subject",
                change.subject().text(),
                "value",
                change.version().map(put -> base64(put.record().value())).orElse(""));
    }

    private static Object erasure(Erasure erasure) {
        return Map.of("state", lower(erasure.state()), "held", erasure.held());
    }

    private String text(String name) {
        return Lines.text(operation, name);
    }

    private static Bytes bytes(JsonObject fields, String name) {
        return Bytes.of(Base64.getDecoder().decode(Lines.text(fields, name)));
    }

    private static String base64(Bytes bytes) {
        return Base64.getEncoder().encodeToString(bytes.toArray());
    }

    private static String lower(Object name) {
        return name.toString().toLowerCase(Locale.ROOT);
    }
}
