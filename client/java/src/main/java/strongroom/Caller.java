// SPDX-License-Identifier: Apache-2.0
package strongroom;

import java.time.Duration;
import java.util.Base64;
import java.util.HashMap;
import java.util.Map;
import java.util.function.Function;
import java.util.regex.Pattern;

/** What a view of a client adds to each of its calls. It is immutable, so later pages and retries cannot name another end user. */
record Caller(Dispatcher dispatcher, Map<String, String> metadata, long timeoutMs, String repeatedId) {
    private static final Duration TIMEOUT_MAX = Duration.ofDays(36_500); // so that no deadline overflows
    // More than the JSON of the largest request that any policy allows.
    private static final int BODY_BYTES_MAX = 6 << 20;
    private static final Pattern INVALID_TEXT =
            Pattern.compile("^ | $|[\\p{Cc}\\x{2028}-\\x{202e}\\x{2066}-\\x{2069}]");

    static long millisOf(Duration timeout) {
        return timeout.isNegative() ? 0 : (timeout.compareTo(TIMEOUT_MAX) > 0 ? TIMEOUT_MAX : timeout).toMillis();
    }

    /** Replaces one item of the metadata, or removes it if the value is empty. */
    Caller with(String name, String value) {
        Map<String, String> changed = new HashMap<>(metadata);
        changed.compute(name, (same, old) -> value.isEmpty() ? null : value);
        return new Caller(dispatcher, changed, timeoutMs, repeatedId);
    }

    /** The text is sent in base64, because a header cannot have other scripts than Latin. The rules are those of proto/attribution.h. */
    Caller withText(String name, String text) {
        byte[] encoded = Bytes.of(text).data;
        if (encoded.length > 255) { // a huge header would end the connection, and the calls of other end users
            throw StrongroomException.invalid("an end user, a purpose, and a correlation ID have at most 255 bytes");
        }
        if (INVALID_TEXT.matcher(text).find()) {
            throw StrongroomException.invalid(
                    "an end user, a purpose, and a correlation ID must not have control characters or a space at"
                            + " either end");
        }
        return with(name + "-Bin", Base64.getEncoder().encodeToString(encoded));
    }

    Caller retained() {
        return with("Strongroom-Retained", "true");
    }

    Caller withTimeout(Duration timeout) {
        return new Caller(dispatcher, metadata, millisOf(timeout), repeatedId);
    }

    Caller repeating(String requestId) {
        if (!RequestIds.withoutMark(requestId).matches("[0-9a-f]{32}(-[0-9]{1,20})?")) {
            throw StrongroomException.invalid("the request ID is not from this library");
        }
        return new Caller(dispatcher, metadata, timeoutMs, requestId);
    }

    /** That of a record would print the end user's token. */
    @Override
    public String toString() {
        return "Caller" + metadata.keySet();
    }

    /** No node accepts a larger request, so it is rejected before it is sent. */
    private static byte[] encode(Message request) {
        byte[] body = request.encode();
        if (body.length > BODY_BYTES_MAX) {
            throw StrongroomException.invalid("the request is too large; store a large value as a blob");
        }
        return body;
    }

    /** Starts a call that is harmless to execute twice: a read, or a step of an upload. */
    <T> CallFuture<T> read(String path, Message request, Function<Message, T> decode) {
        Call.Kind kind = request.flag("serializable") ? Call.Kind.STALE_READ : Call.Kind.READ;
        return dispatcher.submit(new Call(kind, path, encode(request), metadata, null, timeoutMs), decode);
    }

    <T> CallFuture<T> write(String path, Message request, Function<Message, T> decode) {
        String id = repeatedId != null ? RequestIds.digitsOf(repeatedId) : dispatcher.requestIds.create();
        Call call = new Call(Call.Kind.WRITE, path, encode(request), metadata, id, timeoutMs);
        if (repeatedId != null) {
            call.markRepeated(dispatcher.requestIds.ageMs(id));
            call.cancelsId = !RequestIds.withoutMark(repeatedId).equals(repeatedId);
            call.clusterId.set(RequestIds.clusterOf(repeatedId));
        }
        return dispatcher.submit(call, decode);
    }
}
