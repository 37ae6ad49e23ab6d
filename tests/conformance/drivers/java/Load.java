// SPDX-License-Identifier: Apache-2.0
import com.google.gson.JsonObject;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.ThreadLocalRandom;

/** The benchmark's loops, with one thread for each call in flight, as in a servlet container. */
final class Load {
    interface Step {
        void run(int loop, String key) throws Exception;
    }

    static Map<String, Object> run(JsonObject operation, Step step) throws Exception {
        String[] keys = Lines.texts(operation, "keys");
        long start = System.nanoTime();
        long durationNs = (long) (operation.get("seconds").getAsDouble() * 1e9);
        List<Future<Long>> loops = new ArrayList<>();
        ExecutorService threads = Executors.newCachedThreadPool();
        for (int i = 0; i < Lines.number(operation, "in_flight"); i++) {
            int loop = i;
            loops.add(threads.submit(() -> {
                long calls = 0;
                do {
                    step.run(loop, keys[ThreadLocalRandom.current().nextInt(keys.length)]);
                    calls++;
                } while (System.nanoTime() - start < durationNs);
                return calls;
            }));
        }
        threads.shutdown();
        long calls = 0;
        for (var loop : loops) {
            calls += loop.get();
        }
        return Map.of("calls", calls, "seconds", (System.nanoTime() - start) / 1e9);
    }
}
