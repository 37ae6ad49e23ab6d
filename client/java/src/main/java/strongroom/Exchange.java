// SPDX-License-Identifier: Apache-2.0
package strongroom;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.Flow;
import java.util.function.BiConsumer;
import java.util.function.Supplier;
import javax.net.ssl.SSLException;

/**
 * One HTTP request and its response. It adds what failover needs, and HttpClient does not report: whether the request can
 * have left this process, and when the last bytes of the response arrived.
 */
final class Exchange {
    // A node's largest response has 256 MiB before its conversion to JSON.
    private static final int RESPONSE_BYTES_MAX = 1 << 30;

    final long startedMs = Loop.nowMs();
    volatile long heardMs = startedMs;
    long uploadAllowanceMs; // the time in which this request, and those ahead of it, may still be on their way

    private final Loop loop;
    private final byte[] body;
    private final BiConsumer<Message, Failure> onEnd;
    private volatile CompletableFuture<?> pending;
    private boolean hasEnded; // guarded by this, as is transmissions
    private int transmissions;

    /** onEnd runs once on the loop, with a response or a failure, unless the loop has aborted the exchange. */
    Exchange(Loop loop, byte[] body, BiConsumer<Message, Failure> onEnd) {
        this.loop = loop;
        this.body = body;
        this.onEnd = onEnd;
    }

    /** onData runs on any thread, whenever a part of the response arrives. */
    void start(Supplier<HttpClient> http, HttpRequest.Builder request, Runnable onData) {
        try {
            pending = http.get()
                    .sendAsync(request.POST(new Sender()).build(), head -> new Receiver(head.statusCode(), onData));
            pending.whenComplete((response, error) -> {
                if (error != null) {
                    fail(error);
                }
            });
        } catch (RuntimeException | InternalError error) { // for example, no descriptor is left for a selector
            fail(error);
        }
    }

    /** How often the body was released to a connection. It is final once the exchange has finished. */
    synchronized int transmissions() {
        return transmissions;
    }

    void abort() {
        if (markEnded() && pending != null) {
            pending.cancel(true);
        }
    }

    private synchronized boolean markEnded() {
        boolean isFirst = !hasEnded;
        hasEnded = true;
        return isFirst;
    }

    private synchronized boolean mayTransmit() {
        transmissions += hasEnded ? 0 : 1;
        return !hasEnded;
    }

    private void end(Message response, Failure failure) {
        loop.post(() -> {
            if (markEnded()) {
                onEnd.accept(response, failure);
            }
        });
    }

    /** Only the messages of TLS errors are kept, because the others can quote headers or data. */
    private void fail(Throwable error) {
        Throwable shown = error instanceof CompletionException && error.getCause() != null ? error.getCause() : error;
        String text = shown.getClass().getSimpleName();
        for (Throwable cause = shown; cause != null; cause = cause.getCause()) {
            text = cause instanceof SSLException ? "TLS: " + cause.getMessage() : text;
        }
        end(null, Failure.broken("the connection failed (" + text + ")"));
    }

    /** Withholds the body after an abort. HttpClient cancels asynchronously, and could send a write that was reported as unsent. */
    private final class Sender implements HttpRequest.BodyPublisher {
        @Override
        public long contentLength() {
            return body.length;
        }

        @Override
        public void subscribe(Flow.Subscriber<? super ByteBuffer> subscriber) {
            if (mayTransmit()) {
                HttpRequest.BodyPublishers.ofByteArray(body).subscribe(subscriber);
                return;
            }
            subscriber.onSubscribe(new Flow.Subscription() {
                @Override
                public void request(long count) {}

                @Override
                public void cancel() {}
            });
            subscriber.onError(new IOException("the request was aborted"));
        }
    }

    /** Delivers the response itself, because the future of sendAsync completes in the common pool, which the application may block. */
    private final class Receiver implements HttpResponse.BodySubscriber<Void> {
        private final CompletableFuture<Void> done = new CompletableFuture<>();
        private final ByteArrayOutputStream received = new ByteArrayOutputStream();
        private final int status;
        private final Runnable onData;
        private Flow.Subscription subscription;

        Receiver(int status, Runnable onData) {
            this.status = status;
            this.onData = onData;
        }

        @Override
        public CompletionStage<Void> getBody() {
            return done;
        }

        @Override
        public void onSubscribe(Flow.Subscription started) {
            subscription = started;
            subscription.request(Long.MAX_VALUE);
        }

        @Override
        public void onNext(List<ByteBuffer> buffers) {
            heardMs = Loop.nowMs();
            onData.run();
            for (ByteBuffer buffer : buffers) {
                if (buffer.remaining() > RESPONSE_BYTES_MAX - received.size()) {
                    end(null, Failure.local(StrongroomException.Limit::new, "the response is larger than 1 GiB"));
                    subscription.cancel();
                    done.complete(null);
                    return;
                }
                byte[] part = new byte[buffer.remaining()];
                buffer.get(part);
                received.writeBytes(part);
            }
        }

        @Override
        public void onError(Throwable error) {
            fail(error);
            done.completeExceptionally(error);
        }

        @Override
        public void onComplete() {
            // Otherwise HttpClient would queue a task in the common pool for each response.
            if (pending != null) {
                pending.complete(null);
            }
            done.complete(null);
            try {
                Message response = Message.parse(received.toString(StandardCharsets.UTF_8));
                if (status == 200 && !response.clusterId().isEmpty()) {
                    end(response, null);
                } else {
                    end(null, Failure.decode(status, response));
                }
            } catch (RuntimeException malformed) {
                end(null, Failure.unrecognized(status));
            }
        }
    }
}
