// SPDX-License-Identifier: Apache-2.0
//
// Writes a record through jetcd, exactly once and on behalf of an end user:
//
//     mvn -q compile exec:java -Dexec.mainClass=Example -Dexec.args="KEY VALUE END_USER"
//
// It reads STRONGROOM_ENDPOINTS, STRONGROOM_CACERT, STRONGROOM_CERT, and STRONGROOM_KEY.
import static java.nio.charset.StandardCharsets.UTF_8;

import com.google.common.util.concurrent.MoreExecutors;
import io.etcd.jetcd.ByteSequence;
import io.etcd.jetcd.Client;
import io.grpc.*;
import java.io.File;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.*;

public class Example {
    static final Context.Key<Map<String, String>> METADATA = Context.keyWithDefault("metadata", Map.of());

    static void addHeader(Metadata headers, String name, String text) {
        if (text.matches("[ -~]*")) {
            headers.put(Metadata.Key.of(name, Metadata.ASCII_STRING_MARSHALLER), text);
        } else { // gRPC would turn the other characters into question marks
            headers.put(Metadata.Key.of(name + "-bin", Metadata.BINARY_BYTE_MARSHALLER), text.getBytes(UTF_8));
        }
    }

    /** Adds the metadata of the calling thread's context to each call. */
    static class AddMetadata implements ClientInterceptor {
        @Override
        public <Q, R> ClientCall<Q, R> interceptCall(MethodDescriptor<Q, R> method, CallOptions options, Channel next) {
            var metadata = METADATA.get();
            return new ForwardingClientCall.SimpleForwardingClientCall<>(next.newCall(method, options)) {
                @Override
                public void start(Listener<R> listener, Metadata headers) {
                    metadata.forEach((name, text) -> addHeader(headers, name, text));
                    super.start(listener, headers);
                }
            };
        }
    }

    /** Runs one write. Every attempt has the same request ID, so a retry cannot apply it twice. */
    static <T> T write(String requestId, String endUser, Callable<CompletableFuture<T>> call) throws Exception {
        var context = Context.current().withValue(METADATA, Map.of(
            "strongroom-request-id", requestId, "on-behalf-of", endUser, "purpose", "direct-care"));
        for (int attempt = 1;; attempt++) {
            // Cancels the attempt at the end. Otherwise jetcd would send it whenever the cluster returns.
            try (var scope = context.withCancellation()) {
                return scope.call(call).get(10, TimeUnit.SECONDS);
            } catch (ExecutionException | TimeoutException failure) {
                boolean isTransient = failure instanceof TimeoutException
                    || Status.fromThrowable(failure).getCode() == Status.Code.UNAVAILABLE;
                if (!isTransient || attempt == 10) {
                    throw failure; // an attempt may have taken effect: repeat the ID within nine minutes to find out
                }
                Thread.sleep(100L * attempt);
            }
        }
    }

    public static void main(String[] args) throws Exception {
        var env = System.getenv();
        try (Client client = Client.builder()
                .endpoints(env.get("STRONGROOM_ENDPOINTS").split(","))
                .sslContext(tls -> tls.trustManager(new File(env.get("STRONGROOM_CACERT")))
                    .keyManager(new File(env.get("STRONGROOM_CERT")), new File(env.get("STRONGROOM_KEY"))))
                .interceptor(new AddMetadata())
                .executorService(MoreExecutors.newDirectExecutorService()) // calls start in the caller's context
                .retryMaxAttempts(0) // jetcd's own retries would lose that context
                .build()) {
            var key = ByteSequence.from(args[0], UTF_8);
            var value = ByteSequence.from(args[1], UTF_8);
            var requestId = UUID.randomUUID().toString();
            for (int repeat = 0; repeat < 2; repeat++) { // the second call shows a retry: it gets the same revision
                var response = write(requestId, args[2], () -> client.getKVClient().put(key, value));
                System.out.println("written at revision " + response.getHeader().getRevision());
            }
        }
    }
}
