// SPDX-License-Identifier: Apache-2.0
package strongroom;

import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Base64;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.regex.Pattern;

/**
 * Keeps a client's identity token current. It belongs to the loop. One renewal runs at a time, on a thread of its own, and only a
 * call without a usable token waits for it.
 *
 * <p>A failed renewal keeps the last token, even an expired one: the cluster accepts that during an outage of its issuer.
 */
final class TokenSource {
    private static final long PAUSE_MS = 1000;
    private static final long TIMEOUT_MS = 30_000;
    private static final long POLL_MS = 60_000; // for a file, and for a token without an expiry
    private static final long INTERVAL_MAX_MS = 24 * 3_600_000;
    private static final Pattern TOKEN = Pattern.compile("[!-~]{1,16384}");
    private static final Set<String> REJECTIONS =
            Set.of("TOKEN_EXPIRED", "TOKEN_REJECTED", "INVALID_TOKEN", "LOG_IN_AGAIN");

    private final Callable<String> provider;
    private final boolean isFile;
    private Thread running;
    private long dueMs; // of the next renewal, or of the interruption of the running one
    private long endedMs = -PAUSE_MS;
    private long renewals; // that have ended
    private boolean isWanted;
    private String problem; // of the last renewal
    String token = ""; // the value of the header Authorization; empty until the first success

    /** Exactly one argument is null. */
    TokenSource(Path file, Callable<String> provider) {
        isFile = file != null;
        this.provider = isFile ? () -> Files.readString(file) : provider;
    }

    /** Returns the text without surrounding whitespace. HttpClient would quote an invalid header, and a huge one ends the connection. */
    static String checked(String text) {
        if (text == null || !TOKEN.matcher(text.strip()).matches()) {
            throw StrongroomException.invalid("a token must have 1 to 16384 visible ASCII characters");
        }
        return text.strip();
    }

    // ---- Calls ----

    static boolean isRejection(Failure failure) {
        return REJECTIONS.contains(failure.reason());
    }

    /** Makes the call wait for one renewal, unless there already is another token than this one. */
    void replace(Call call, String unusable) {
        call.unusableToken = unusable;
        call.awaitedRenewal = token.equals(unusable) ? renewals + 1 : 0;
        isWanted |= token.equals(unusable);
    }

    boolean holdsBack(Call call) {
        return token.isEmpty() || renewals < call.awaitedRenewal;
    }

    /** Returns the failure of a call whose renewal has given it no other token, or null. */
    Failure rejection(Call call) {
        if (renewals < call.awaitedRenewal || !token.equals(call.unusableToken)) {
            return null;
        }
        return token.isEmpty()
                ? Failure.local(StrongroomException.Unauthenticated::new, "cannot get an identity token: " + problem)
                : call.lastFailure;
    }

    // ---- Renewals ----

    /** onToken runs on the loop when the token has changed. */
    void tick(Loop loop, Runnable onToken) {
        long now = Loop.nowMs();
        if (running == null && (isWanted || now >= dueMs) && now >= endedMs + PAUSE_MS) {
            dueMs = now + TIMEOUT_MS;
            Thread thread = Loop.daemons("strongroom-token").newThread(() -> fetch(loop, onToken));
            thread.start();
            running = thread;
        } else if (now >= dueMs) {
            interrupt();
        }
    }

    void interrupt() {
        if (running != null) {
            running.interrupt();
        }
    }

    /** Runs outside the loop. The message of the provider's exception is dropped, because it may contain a secret. */
    private void fetch(Loop loop, Runnable onToken) {
        try {
            String fresh = "Bearer " + checked(provider.call());
            loop.post(() -> end(fresh, null, onToken));
        } catch (StrongroomException.Invalid malformed) {
            loop.post(() -> end(token, malformed.getMessage(), onToken));
        } catch (Throwable error) { // even after an Error, the next renewal must run
            String text = (isFile ? "tokenFile: " : "tokenProvider: ")
                    + error.getClass().getSimpleName();
            loop.post(() -> end(token, text, onToken));
        }
    }

    private void end(String fresh, String failure, Runnable onToken) {
        boolean hasChanged = !fresh.equals(token);
        token = fresh;
        problem = failure;
        running = null;
        isWanted = false;
        renewals++;
        endedMs = Loop.nowMs();
        dueMs = endedMs + Math.min(intervalMs(), isFile ? POLL_MS : INTERVAL_MAX_MS);
        if (hasChanged) {
            onToken.run();
        }
    }

    /** Returns two thirds of the token's remaining lifetime. */
    private long intervalMs() {
        try {
            Message claims = Message.parse(
                    new String(Base64.getUrlDecoder().decode(token.split("\\.")[1]), StandardCharsets.UTF_8));
            return (long) ((Double.parseDouble(claims.text("exp")) * 1000 - System.currentTimeMillis()) * 2 / 3);
        } catch (RuntimeException malformed) { // the server will state what is wrong with it
            return POLL_MS;
        }
    }
}
