// SPDX-License-Identifier: Apache-2.0
package strongroom;

import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.function.Consumer;

/**
 * Probes the nodes, discovers the members, chooses the node for a call, and detects a replaced cluster. It belongs to the loop.
 *
 * <p>The client binds to the first cluster that responds. Each request names that cluster, so the nodes of any other reject it.
 * The cluster counts as replaced when an endpoint responds for another one while none of its own nodes has a leader. Both must
 * last for a while, so that one wrong endpoint and an election are not mistaken for it.
 *
 * <p>A successor needs no such wait, because it reports a higher generation of the same store (decision 0420). The client moves to
 * it at once, and stops using even a predecessor that still serves, since its writes will be lost.
 */
final class Cluster {
    /** What the application has configured in {@link ClientBuilder}. */
    record Settings(List<URI> endpoints, boolean onlyEndpoints, boolean noFollow, Consumer<Takeover> onTakeover) {}

    private static final String STATUS = "strongroom/cluster/member-status";
    private static final String MEMBERS = "cluster/member/list"; // needs no login, but does not report the leader
    private static final String NO_CLUSTER = "1"; // real IDs are random 64-bit numbers
    private static final long PROBE_ALERT_MS = 200;
    private static final long PROBE_IDLE_MS = 5000;
    private static final long STATUS_DENIED_MS = 60_000; // each rejected probe is an audit entry
    private static final long START_WAIT_MS = 500;
    private static final long CONFIRM_MS = 3000;
    private static final int LARGE_UPLOAD_BYTES = 64 * 1024;
    private static final int NODES_MAX = 64;
    private static final int ID_DIGITS =
            16; // a generation begins with the ID of its store, and ends with that of its cluster

    private final Loop loop;
    private final Credentials credentials;
    private final Login login;
    private final Settings settings;
    private final Runnable onProbed;
    private final List<Node> nodes = new ArrayList<>();
    private final Set<String> predecessors = new HashSet<>();
    private long term;
    private long suspectedMs;
    private long boundMs; // when the first node responded
    private long reloadedMs = Loop.nowMs();
    private boolean hasSuccessor; // only with noFollow
    private String generation = ""; // as in MemberStatusResponse; empty: it is unknown
    volatile String id = ""; // Dispatcher.submit reads it outside the loop
    boolean isUsed; // a call of the application has been sent to this cluster
    Failure replacement; // not null while the cluster counts as replaced

    Cluster(Loop loop, Settings settings, Credentials credentials, Login login, Runnable onProbed) {
        this.loop = loop;
        this.credentials = credentials;
        this.login = login;
        this.settings = settings;
        this.onProbed = onProbed;
        settings.endpoints().forEach(address -> nodes.add(new Node(address, true, credentials, loop.workers)));
    }

    // ---- Choosing a node ----

    private boolean isPartitioned(Node node) {
        return node.isLeaderless || node.term != 0 && node.term < term;
    }

    boolean canServe(Node node, Call call) {
        return node.isResponsive() && (call.kind == Call.Kind.STALE_READ || !isPartitioned(node));
    }

    /** Returns the best node other than excluded, or null if none can serve the call. */
    Node choose(Call call, Node excluded) {
        Node best = null;
        for (Node node : nodes) {
            if (node != excluded && canServe(node, call) && (best == null || rank(node) > rank(best))) {
                best = node;
            }
        }
        return best;
    }

    /** Higher is better. Among avoided nodes, the one whose failure is the oldest wins, so that retries reach all of them. */
    private long rank(Node node) {
        long avoidedMs = node.avoidUntilMs - Loop.nowMs();
        return avoidedMs > 0
                ? -avoidedMs
                : (isPartitioned(node) ? 0 : 8)
                        + (node.isLearner ? 0 : 4)
                        + (node.isUnlisted ? 0 : 2)
                        + (node.isLeader ? 1 : 0);
    }

    /** Whether writes must still wait, because an endpoint may be about to report a successor of the first cluster. */
    boolean isStarting() {
        return !id.isEmpty()
                && Loop.nowMs() - boundMs < START_WAIT_MS
                && nodes.stream().anyMatch(node -> node.isConfigured && node.probedMs == 0);
    }

    String describeProblems() {
        StringBuilder text = new StringBuilder();
        for (Node node : nodes) {
            if (!node.isResponsive()) {
                text.append("; ")
                        .append(node.address)
                        .append(": ")
                        .append(node.problem != null ? node.problem : "not responding");
            } else if (isPartitioned(node)) {
                text.append("; ").append(node.address).append(": no leader");
            }
        }
        return text.toString();
    }

    // ---- Probes ----

    /** isAlert: a call is waiting or slow, so the state of the nodes is needed soon. */
    void tick(boolean isAlert) {
        long now = Loop.nowMs();
        if (now - reloadedMs >= PROBE_IDLE_MS) {
            reloadedMs = now;
            loop.workers.execute(credentials::reload);
        }
        for (Node node : List.copyOf(nodes)) {
            long intervalMs = isAlert || suspectedMs != 0 && replacement == null
                    ? PROBE_ALERT_MS << Math.min(node.failures / 4, 2)
                    : PROBE_IDLE_MS;
            if (node.isUnlisted && node.attempts == 0) {
                node.disconnect("not a member");
                nodes.remove(node);
            } else if (node.isDead()) {
                node.disconnect("not responding");
            } else if (node.hasOldCredentials()) {
                node.disconnect("reconnecting with the renewed certificate");
            } else if (node.probe == null
                    && !hasSuccessor
                    && (node.probedMs == 0 || now - node.probedMs >= intervalMs)) {
                if (generation.isEmpty() && login.isNeeded() && node.clusterGeneration == null) {
                    readGeneration(node);
                } else {
                    probe(node, id);
                }
            }
        }
        checkReplacement(now);
    }

    void probeAllSoon() {
        for (Node node : nodes) {
            node.probedMs = 0;
            node.statusDeniedUntilMs = 0;
        }
    }

    /**
     * MemberStatus needs a login, so a takeover could precede its first response, and would not be recognized. A node also reports
     * its generation when it rejects a call for another cluster, which needs none.
     */
    private void readGeneration(Node node) {
        node.probe = new Exchange(loop, new Message().encode(), (response, failure) -> {
            node.probe = null;
            node.clusterGeneration = failure == null ? "" : failure.metadata().getOrDefault("generation", "");
            onProbed.run();
        });
        node.send(node.probe, node.request(STATUS, NO_CLUSTER, ""));
    }

    private static String clusterIn(String generation) {
        String digits = generation.substring(generation.length() - ID_DIGITS);
        return Long.toUnsignedString(Long.parseUnsignedLong(digits, 16));
    }

    private void probe(Node node, String namedId) {
        boolean isStatus = !login.isNeeded() && Loop.nowMs() >= node.statusDeniedUntilMs;
        String token = isStatus ? login.token() : "";
        HttpRequest.Builder request = node.request(isStatus ? STATUS : MEMBERS, namedId, token);
        // On the same connection, the probe would wait behind the upload, and a slow link would look like a frozen
        // node. HTTP/1.1 makes HttpClient use a second connection.
        if (node.requestBytes >= LARGE_UPLOAD_BYTES && node.problem == null && !node.hasLostAttempt) {
            request.version(HttpClient.Version.HTTP_1_1);
        }
        node.hasLostAttempt = false;
        node.probe = new Exchange(loop, new Message().encode(), (response, failure) -> {
            node.probe = null;
            node.probedMs = Loop.nowMs();
            if (failure == null) {
                onResponse(node, response, isStatus);
            } else if (failure.isOtherCluster() && !namedId.isEmpty()) {
                onOtherCluster(node, failure.metadata().getOrDefault("generation", ""));
            } else if (failure.isFromServer()) {
                onRejection(node, failure, token, namedId);
            } else {
                node.problem = failure.message();
                node.otherClusterId = null;
                node.failures++;
            }
            onProbed.run();
        });
        node.send(node.probe, request);
    }

    private void onOtherCluster(Node node, String reported) {
        if (!isOfSameStore(reported)) {
            markOther(node, Objects.requireNonNullElse(node.otherClusterId, ""));
            probe(
                    node,
                    ""); // to learn its ID, and whether it is a promoted cluster of 0.9.0, which reports no generation
            return;
        }
        markOther(node, clusterIn(reported));
        if (reported.compareTo(generation) > 0) {
            onSuccessor(node, reported);
        } else {
            predecessors.add(node.otherClusterId);
        }
    }

    /** A node that rejects probes still gets calls, so that the application sees the reason instead of a timeout. */
    private void onRejection(Node node, Failure failure, String token, String namedId) {
        boolean isOwn = namedId.equals(id);
        if (isOwn) {
            markOwn(node);
        } else if (node.otherClusterId == null) { // the client has bound to a cluster during the probe
            node.probedMs = 0;
            return;
        }
        if (login.source != null && token.isEmpty()) {
            // Without a certificate, even the member list is rejected, which must not delay a probe with the token.
            return;
        }
        if (!(isOwn && login.refresh(failure, token, 0)) && failure.has("retry", "never")) {
            node.statusDeniedUntilMs = Loop.nowMs() + STATUS_DENIED_MS;
        }
    }

    private void onResponse(Node node, Message response, boolean isStatus) {
        bind(response);
        if (!response.clusterId().equals(id)) {
            markOther(node, response.clusterId());
            // The probe may have been sent before the client was bound, and so was not rejected.
            String reported = response.has("generation")
                    ? response.text("generation")
                    : Objects.requireNonNullElse(node.clusterGeneration, "");
            boolean isHigher = isOfSameStore(reported)
                    && reported.compareTo(generation) > 0
                    && clusterIn(reported).equals(response.clusterId());
            if (isHigher || response.texts("predecessors").contains(id)) {
                onSuccessor(node, isHigher ? reported : response.text("generation"));
            }
            return;
        }
        markOwn(node);
        node.memberId = response.message("header").text("member_id");
        List<Message> members = response.list("members", member -> member);
        if (isStatus) {
            predecessors.addAll(response.texts("predecessors"));
            generation = response.has("generation") ? response.text("generation") : generation;
            node.term = response.message("header").number("raft_term");
            node.isLeaderless = !response.has("leader");
            node.isLeader = response.text("leader").equals(node.memberId);
            node.isLearner = members.stream()
                    .noneMatch(m ->
                            m.text("id").equals(node.memberId) && m.text("role").equals("VOTER"));
            term = node.isLeaderless ? term : Math.max(term, node.term);
        }
        if (!settings.onlyEndpoints()) {
            discover(node, members, isStatus);
        }
    }

    private static void markOwn(Node node) {
        node.problem = null;
        node.otherClusterId = null;
        node.failures = 0;
        node.term = 0;
        node.isLeaderless = false;
        node.isLeader = false;
    }

    private static void markOther(Node node, String clusterId) {
        node.problem = "belongs to another cluster";
        node.otherClusterId = clusterId;
        node.memberId = "";
        node.failures++;
    }

    /** The list of a learner or a partitioned node may be stale, so it can add endpoints, but not remove them. */
    private void discover(Node reporter, List<Message> members, boolean isStatus) {
        Set<URI> listed = new LinkedHashSet<>();
        for (Message member : members) {
            String memberId = member.text(isStatus ? "id" : "ID");
            if (nodes.stream()
                    .noneMatch(node -> node.isConfigured && node.problem == null && node.memberId.equals(memberId))) {
                member.texts(isStatus ? "client_urls" : "clientURLs")
                        .forEach(url -> listed.add(Node.parseAddress(url)));
            }
        }
        boolean isCurrent = isStatus && !reporter.isLearner && !isPartitioned(reporter);
        for (Node node : nodes) {
            boolean isListed = listed.remove(node.address);
            node.isUnlisted = !isListed && !node.isConfigured && (isCurrent || node.isUnlisted);
        }
        for (URI address : listed) {
            if (address != null
                    && address.getScheme().equals(reporter.address.getScheme())
                    && nodes.size() < NODES_MAX) {
                nodes.add(new Node(address, false, credentials, loop.workers));
            }
        }
    }

    // ---- Replacement ----

    void bind(Message response) {
        if (!id.isEmpty()) {
            return;
        }
        id = response.clusterId();
        boundMs = Loop.nowMs();
        for (Node node : nodes) {
            String reported = Objects.requireNonNullElse(node.clusterGeneration, "");
            if (reported.length() >= ID_DIGITS && clusterIn(reported).equals(id)) {
                generation = reported;
            }
        }
    }

    /** Records evidence that the client's cluster has a leader. A predecessor stays replaced, since its writes will be lost. */
    void markAlive() {
        suspectedMs = 0;
        replacement = hasSuccessor ? replacement : null;
    }

    private void checkReplacement(long now) {
        Node other = null;
        for (Node node : nodes) {
            if (node.isResponsive() && node.term != 0 && !isPartitioned(node)) {
                markAlive();
                return;
            }
            other = node.otherClusterId != null && !predecessors.contains(node.otherClusterId) ? node : other;
        }
        if (other == null) {
            suspectedMs = 0;
        } else if (suspectedMs == 0) {
            suspectedMs = now;
        } else if (now - suspectedMs >= CONFIRM_MS && replacement == null) {
            leaveFor(other);
        }
    }

    private boolean isOfSameStore(String other) {
        return !generation.isEmpty() && other.startsWith(generation.substring(0, ID_DIGITS));
    }

    private void onSuccessor(Node successor, String reported) {
        if (settings.noFollow() && isUsed) {
            hasSuccessor = true;
            replacement = replacedBy(successor);
            return;
        }
        Takeover takeover = Takeover.between(id, successor.otherClusterId);
        moveTo(successor.otherClusterId, reported);
        loop.workers.execute(() -> settings.onTakeover().accept(takeover));
    }

    /** A client that has not used its cluster has nothing to discard: a node of the old one was merely the first to respond. */
    private void leaveFor(Node other) {
        if (isUsed || !other.isConfigured || other.otherClusterId.isEmpty()) {
            replacement = replacedBy(other);
        } else {
            login.reset();
            moveTo(other.otherClusterId, "");
        }
    }

    private static Failure replacedBy(Node other) {
        return Failure.local(
                StrongroomException.Replaced::new,
                "the cluster was replaced: " + other.address
                        + " belongs to another one, which may lack the last writes");
    }

    /** Dropping the connections makes the dispatcher send their calls again. */
    private void moveTo(String nextId, String nextGeneration) {
        predecessors.add(id);
        id = nextId;
        generation = nextGeneration;
        term = 0;
        markAlive();
        for (Node node : nodes) {
            node.disconnect("connecting to the new cluster");
            node.otherClusterId = null;
        }
        probeAllSoon();
    }

    void close() {
        nodes.forEach(node -> node.disconnect("the client is closed"));
    }
}
