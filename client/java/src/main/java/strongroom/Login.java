// SPDX-License-Identifier: Apache-2.0
package strongroom;

import java.util.Map;

/**
 * The token that all calls of a client share. It belongs to the loop, and at most one login is in flight.
 *
 * <p>Ten wrong passwords lock a user out on all machines. So after a rejection, calls fail at once for a while, and only a later
 * call causes another login.
 */
final class Login {
    private static final long PAUSE_MS = 100;
    private static final long PAUSE_IDLE_MS = 5000; // if only probes need the token
    private static final long PAUSE_REJECTED_MS = 30_000; // doubled with each rejection
    private static final long TIMEOUT_MS = 60_000;

    final String user;
    final TokenSource source; // null, unless identity tokens take the place of logins
    private String password;
    private boolean isRunning;
    private long endedMs = -PAUSE_IDLE_MS;
    private Failure rejection;
    private int rejections;
    private String token = ""; // also empty if the cluster needs none
    private boolean isNeeded;

    Login(String user, String password, TokenSource source) {
        this.source = source;
        this.user = user;
        this.password = password;
        reset();
    }

    String token() {
        return source != null ? source.token : token;
    }

    boolean isNeeded() {
        return source != null ? source.token.isEmpty() : isNeeded;
    }

    boolean holdsBack(Call call) {
        return source != null ? source.holdsBack(call) : isNeeded && call.kind != Call.Kind.LOGIN;
    }

    void reset() {
        token = "";
        isNeeded = !user.isEmpty();
    }

    void setPassword(String changed) {
        password = changed;
        rejection = null;
        rejections = 0;
    }

    /** Returns the failure of a call that needs a token now, or null if it has one or should wait for one. */
    Failure rejection(Call call) {
        return source != null ? source.rejection(call) : rejection();
    }

    private Failure rejection() {
        return rejection != null && Loop.nowMs() - endedMs < PAUSE_REJECTED_MS << Math.min(rejections - 1, 4)
                ? rejection
                : null;
    }

    /** Returns a login for the dispatcher to start, or null if none is due. */
    Call begin(boolean isAwaited, Runnable onToken) {
        boolean isPaused = Loop.nowMs() - endedMs < (isAwaited ? PAUSE_MS : PAUSE_IDLE_MS)
                || (isAwaited ? rejection() : rejection) != null;
        if (!isNeeded || isRunning || isPaused) {
            return null;
        }
        isRunning = true;
        String used = password;
        byte[] body = new Message().set("name", user).set("password", used).encode();
        Call call = new Call(Call.Kind.LOGIN, "auth/authenticate", body, Map.of(), null, TIMEOUT_MS);
        call.onEnd = (response, failure) -> {
            isRunning = false;
            endedMs = Loop.nowMs();
            if (failure == null || failure.reason().equals("AUTH_NOT_ENABLED")) {
                token = failure == null ? response.text("token") : "";
                isNeeded = false;
                rejection = null;
                rejections = 0;
                onToken.run();
            } else if (failure.isFromServer() && used.equals(password)) {
                // This does not copy the metadata, which is about the login, and not about the calls that wait for it.
                rejection = new Failure(
                        StrongroomException.Unauthenticated::new,
                        failure.message(),
                        failure.reason(),
                        failure.code(),
                        Map.of());
                rejections++;
            }
        };
        return call;
    }

    /** Returns whether another login may cure the failure of a request with this token, and then requests one. */
    boolean refresh(Failure failure, String usedToken, int retries) {
        boolean helps = !user.isEmpty()
                && switch (failure.reason()) {
                    case "INVALID_TOKEN", "AUTH_REVISION_OLD" -> true;
                    // Authentication may have been enabled since the login.
                    case "USER_EMPTY", "PERMISSION_DENIED" -> usedToken.isEmpty() && retries < 3;
                    default -> false;
                };
        if (helps && usedToken.equals(token)) { // a late rejection of the previous token must not discard the new one
            reset();
        }
        return helps;
    }
}
