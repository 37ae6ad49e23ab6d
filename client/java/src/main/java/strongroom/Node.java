// SPDX-License-Identifier: Apache-2.0
package strongroom;

import java.net.URI;
import java.net.URISyntaxException;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.time.Duration;
import java.util.concurrent.Executor;

/**
 * An endpoint, its connection, and what its last probe has reported. It belongs to the loop.
 *
 * <p>A node gets calls only after it has responded to a probe. The connection then exists: otherwise, HttpClient would make
 * one TLS handshake for each waiting call. The same applies after a connection has failed.
 */
final class Node {
    static final long SILENCE_MS = 1000; // without any data during a probe: calls fail over
    static final long DEAD_MS = 10_000; // likewise: the connection is replaced
    static final long UPLOAD_BYTES_PER_MS = 8; // the lowest rate that a node accepts
    private static final long DEAD_ESTABLISHED_MS = 5000;

    final URI address;
    final boolean isConfigured;
    String problem = "not responding"; // null: it has responded for the client's cluster
    String memberId = "";
    String otherClusterId; // null, unless it belongs to another cluster; empty if that ID is unknown
    String clusterGeneration; // as reported before the login; null: it was not queried, and empty: it has reported none
    long term; // 0: its status is unknown
    boolean isLeader;
    boolean isLeaderless;
    boolean isLearner;
    boolean isUnlisted;
    boolean hasLostAttempt; // since its last probe, so the connection itself may be dead
    long avoidUntilMs;
    Exchange probe;
    long probedMs; // when the last probe ended; 0: the next is due now
    long statusDeniedUntilMs;
    int failures;
    int attempts; // in flight
    long requestBytes; // of those attempts
    int generation; // counts the connections that were dropped

    private final Credentials credentials;
    private final Executor workers;
    // Each node has its own, because shutting it down is the only way to drop an HTTP/2 connection that is silent.
    private HttpClient http;
    private volatile long heardMs;

    Node(URI address, boolean isConfigured, Credentials credentials, Executor workers) {
        this.address = address;
        this.isConfigured = isConfigured;
        this.credentials = credentials;
        this.workers = workers;
    }

    /** Returns "SCHEME://HOST:PORT", or null if the text is not an endpoint. */
    static URI parseAddress(String text) {
        try {
            URI uri = new URI(text.contains("://") ? text : "https://" + text);
            boolean isValid = ("https".equals(uri.getScheme()) || "http".equals(uri.getScheme()))
                    && uri.getHost() != null
                    && uri.getPort() <= 65535
                    && uri.getUserInfo() == null
                    && uri.getQuery() == null
                    && uri.getPath().length() <= 1;
            return isValid
                    ? new URI(
                            uri.getScheme(),
                            null,
                            uri.getHost(),
                            uri.getPort() < 0 ? 2379 : uri.getPort(),
                            null,
                            null,
                            null)
                    : null;
        } catch (URISyntaxException malformed) {
            return null;
        }
    }

    /** The cluster ID and the token may be empty. */
    HttpRequest.Builder request(String path, String clusterId, String token) {
        HttpRequest.Builder request = HttpRequest.newBuilder(URI.create(address + "/v3/" + path))
                .version(address.getScheme().equals("https") ? HttpClient.Version.HTTP_2 : HttpClient.Version.HTTP_1_1)
                .header("Content-Type", "application/json")
                .header("Grpc-Metadata-Strongroom-Strict", "true");
        if (!clusterId.isEmpty()) {
            request.header("Grpc-Metadata-Strongroom-Cluster-Id", clusterId);
        }
        return token.isEmpty() ? request : request.header("Authorization", token);
    }

    void send(Exchange exchange, HttpRequest.Builder request) {
        exchange.start(this::http, request, () -> heardMs = Loop.nowMs());
    }

    private HttpClient http() {
        if (http == null) {
            http = HttpClient.newBuilder()
                    .sslContext(credentials.context)
                    .executor(workers)
                    .proxy(HttpClient.Builder.NO_PROXY)
                    .connectTimeout(Duration.ofMillis(DEAD_MS))
                    .build();
        }
        return http;
    }

    boolean hasOldCredentials() {
        return http != null && http.sslContext() != credentials.context;
    }

    /** Data for any call counts, because the response to the probe may be queued behind a large one. */
    boolean isSilentFor(long ms) {
        return probe != null && Loop.nowMs() - Math.max(probe.startedMs, heardMs) >= ms;
    }

    /**
     * A connection that has worked is replaced sooner, so that a call outlasts a firewall that drops it silently. A new one needs
     * time for its handshake, and a probe may be queued behind requests on a slow link.
     */
    boolean isDead() {
        return isSilentFor(DEAD_MS)
                || problem == null && isSilentFor(DEAD_ESTABLISHED_MS + requestBytes / UPLOAD_BYTES_PER_MS);
    }

    boolean isResponsive() {
        return problem == null && !isSilentFor(SILENCE_MS);
    }

    void avoid() {
        avoidUntilMs = Loop.nowMs() + 2000;
    }

    /** Sends no more calls here until a probe has succeeded. */
    void suspend(String reason) {
        if (problem == null) {
            probedMs = 0;
        }
        problem = reason;
    }

    void disconnect(String reason) {
        suspend(reason);
        generation++;
        if (probe != null) {
            probe.abort();
            probe = null;
        }
        if (http != null) {
            http.shutdownNow(); // close would block the loop until the open requests have ended
            http = null;
        }
    }
}
