// SPDX-License-Identifier: Apache-2.0
import com.fasterxml.jackson.databind.ObjectMapper;
import java.time.Duration;
import java.util.Base64;
import java.util.List;
import java.util.Set;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import strongroom.*;

/** Tests what applications combine with the library: Jackson, JSON values, updates, and tracing. It runs in `strongroom dev`. */
public final class Integration {
    private static final Duration TIMEOUT = Duration.ofMinutes(2);

    record Plan(int ward) {}

    public static void main(String[] args) throws Exception {
        try (Client client = Client.builder().environment().timeout(TIMEOUT).build()) {
            resultsWorkWithJackson(client);
            concurrentUpdatesLoseNoChange(client);
        }
        eachCallIsObserved();
    }

    private static void check(boolean condition, Object actual) {
        if (!condition) {
            throw new AssertionError("got " + actual);
        }
    }

    private static void resultsWorkWithJackson(Client client) throws Exception {
        client.put("json/plan", "{\"ward\": 7}").await();
        KeyValue record = client.get("json/plan").await().orElseThrow();
        check(record.json(Plan.class).ward() == 7, record);
        ObjectMapper mapper = new ObjectMapper().findAndRegisterModules(); // with those of Spring Boot
        String value = Base64.getEncoder().encodeToString(record.value().toArray());
        for (Object result : List.of(
                record,
                client.list("json/").await(),
                client.changes("json/", Bytes.EMPTY).await(),
                client.transaction(List.of(), List.of(Txn.get("json/plan"))).await())) {
            String text = mapper.writeValueAsString(result);
            check(text.contains("\"value\":\"" + value + "\""), text);
        }
    }

    private static void concurrentUpdatesLoseNoChange(Client client) {
        Runnable increment = () -> client.update(
                "counter",
                record -> Bytes.of(
                        "" + (record.map(old -> old.json(Integer.class)).orElse(0) + 1)));
        Stream.generate(() -> CompletableFuture.runAsync(increment, task -> new Thread(task).start()))
                .limit(8)
                .toList()
                .forEach(CompletableFuture::join);
        String sum = client.get("counter").await().orElseThrow().value().text();
        check(sum.equals("8"), sum);
    }

    private static void eachCallIsObserved() throws Exception {
        BlockingQueue<String> ended = new LinkedBlockingQueue<>();
        try (Client client = Client.builder()
                .environment()
                .timeout(TIMEOUT)
                .onCall(method -> error -> ended.add(
                        method + (error == null ? "" : " " + error.getClass().getSimpleName())))
                .build()) {
            client.put("observed", "").await();
            client.get(Bytes.of("observed"), Long.MAX_VALUE);
            long seconds = TIMEOUT.toSeconds();
            Set<String> calls = Set.of(ended.poll(seconds, TimeUnit.SECONDS), ended.poll(seconds, TimeUnit.SECONDS));
            check(calls.equals(Set.of("kv/put", "kv/range Invalid")), calls);
        }
    }
}
