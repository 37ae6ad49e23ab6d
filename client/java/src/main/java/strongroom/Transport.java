// SPDX-License-Identifier: Apache-2.0
package strongroom;

import java.net.http.HttpClient;
import java.time.Duration;
import java.util.Arrays;
import java.util.concurrent.Executor;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import javax.net.ssl.SSLContext;

/**
 * An HttpClient that can be closed. Each node has its own, because closing it is the only way to drop an HTTP/2 connection
 * that no longer responds.
 *
 * <p>Before Java 21, an HttpClient keeps its sockets and its selector thread until it is garbage collected. That thread also
 * closes them when it is interrupted, so this class finds it by its name. If a JDK names it differently, the collector does it.
 */
final class Transport {
    private static final Pattern CLIENT_NUMBER = Pattern.compile("\\((\\d+)\\)$");

    final HttpClient http;
    private final Thread selector;

    Transport(SSLContext tls, Executor workers) {
        http = HttpClient.newBuilder()
                .sslContext(tls)
                .executor(workers)
                .proxy(HttpClient.Builder.NO_PROXY)
                .connectTimeout(Duration.ofMillis(Node.DEAD_MS))
                .build();
        selector = findSelector();
    }

    private Thread findSelector() {
        Matcher number = CLIENT_NUMBER.matcher(http.toString());
        if (!number.find()) {
            return null;
        }
        String name = "HttpClient-" + number.group(1) + "-SelectorManager";
        Thread[] threads = new Thread[2 * Thread.activeCount() + 16];
        int count = Thread.enumerate(threads);
        return Arrays.stream(threads, 0, count)
                .filter(thread -> thread.getName().equals(name))
                .findAny()
                .orElse(null);
    }

    void close() {
        try {
            HttpClient.class.getMethod("shutdownNow").invoke(http);
        } catch (ReflectiveOperationException beforeJava21) {
            if (selector != null) {
                selector.interrupt();
            }
        }
    }
}
