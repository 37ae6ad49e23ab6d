// SPDX-License-Identifier: Apache-2.0
package strongroom;

import java.net.URI;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.Callable;
import java.util.function.Consumer;
import java.util.function.Function;
import javax.net.ssl.SSLContext;

/** Configures a {@link Client}. It is for one thread at a time. */
public final class ClientBuilder {
    private List<String> endpoints = List.of();
    private boolean onlyEndpoints;
    private boolean noFollow;
    private Consumer<Takeover> onTakeover;
    private Function<String, Consumer<Throwable>> onCall;
    private Path ca;
    private Path certificate;
    private Path privateKey;
    private SSLContext sslContext;
    private String user = "";
    private String password = "";
    private Path tokenFile;
    private Callable<String> tokenProvider;
    private Duration timeout = Duration.ofSeconds(10);
    private int maxInFlight = 96;

    ClientBuilder() {}

    /**
     * Takes the settings in STRONGROOM_ENDPOINTS, STRONGROOM_CACERT, STRONGROOM_CERT, STRONGROOM_KEY, STRONGROOM_USER,
     * STRONGROOM_PASSWORD, and STRONGROOM_TOKEN_FILE. A variable that is unset or empty changes nothing.
     */
    public ClientBuilder environment() {
        variable("ENDPOINTS").ifPresent(this::endpoints);
        ca = variable("CACERT").map(Path::of).orElse(ca);
        certificate = variable("CERT").map(Path::of).orElse(certificate);
        privateKey = variable("KEY").map(Path::of).orElse(privateKey);
        user = variable("USER").orElse(user);
        password = variable("PASSWORD").orElse(password);
        tokenFile = variable("TOKEN_FILE").map(Path::of).orElse(tokenFile);
        return this;
    }

    private static Optional<String> variable(String name) {
        return Optional.ofNullable(System.getenv("STRONGROOM_" + name)).filter(value -> !value.isEmpty());
    }

    /** Sets the nodes to contact first, such as "https://n1:2379". Each argument may list several, with commas. */
    public ClientBuilder endpoints(String... urls) {
        endpoints = List.of(String.join(",", urls).strip().split("\\s*,\\s*"));
        return this;
    }

    /** Uses only the endpoints, and not the addresses that the members advertise. Set it behind a proxy or a load balancer. */
    public ClientBuilder onlyEndpoints() {
        onlyEndpoints = true;
        return this;
    }

    /**
     * Sets a function that runs each time that the client has followed a promotion, a restore, or a recovery. The new cluster may
     * lack the last writes, so drop your caches. It runs on one of the client's threads, may block, and does not delay calls.
     */
    public ClientBuilder onTakeover(Consumer<Takeover> listener) {
        onTakeover = Objects.requireNonNull(listener);
        return this;
    }

    /**
     * Sets a function that runs at the start of each call, page, or chunk, on the calling thread, with a method such as "kv/put".
     * Its result runs once after all retries, on any thread, with the error or null. Use them to start and end a span. If the first
     * throws, the call is not made. An exception of the second is ignored.
     */
    public ClientBuilder onCall(Function<String, Consumer<Throwable>> observer) {
        onCall = Objects.requireNonNull(observer);
        return this;
    }

    /** Never follows a takeover. Calls fail with {@link StrongroomException.Replaced} instead. */
    public ClientBuilder noFollow() {
        noFollow = true;
        return this;
    }

    /** Trusts only the authorities in this PEM file, instead of the JDK's trust store. The client notices changes of the file. */
    public ClientBuilder ca(Path file) {
        ca = Objects.requireNonNull(file);
        return this;
    }

    /**
     * Sets the PEM files of the client's certificate chain and its unencrypted key, in PKCS #8, SEC 1, or PKCS #1. The client
     * notices a renewal within seconds, if the subject stays the same.
     */
    public ClientBuilder certificate(Path certificateFile, Path privateKeyFile) {
        certificate = Objects.requireNonNull(certificateFile);
        privateKey = Objects.requireNonNull(privateKeyFile);
        return this;
    }

    /** Uses this context instead of any PEM files. It must always present the same identity, or a retry could take effect twice. */
    public ClientBuilder sslContext(SSLContext context) {
        sslContext = Objects.requireNonNull(context);
        return this;
    }

    /** Logs in as this user, and again whenever the token expires. */
    public ClientBuilder login(String userName, String userPassword) {
        if (userName.isEmpty()) { // the client would silently have the permissions of its certificate
            throw StrongroomException.invalid("the name of the user is empty");
        }
        user = Bytes.wellFormed(userName);
        password = Bytes.wellFormed(userPassword);
        return this;
    }

    /**
     * Authenticates with the identity token in this file, instead of a login. The file is read again before the token expires, and
     * at least every minute. All of its tokens must be for one account, or a retry could take effect twice.
     */
    public ClientBuilder tokenFile(Path file) {
        tokenFile = Objects.requireNonNull(file);
        return this;
    }

    /**
     * Like {@link #tokenFile}, with a function that returns the token. One call runs at a time, on a thread of its own, which is
     * interrupted after 30 seconds. If the function throws, the client keeps its last token.
     */
    public ClientBuilder tokenProvider(Callable<String> provider) {
        tokenProvider = Objects.requireNonNull(provider);
        return this;
    }

    /** Sets the time for each call, including its retries. The default is 10 seconds. */
    public ClientBuilder timeout(Duration duration) {
        timeout = Objects.requireNonNull(duration);
        return this;
    }

    /**
     * Limits the requests on the network; further calls wait in the client. The default is 96, because many proxies allow 100
     * streams, and HttpClient fails a request beyond that instead of queuing it. A node itself allows far more.
     */
    public ClientBuilder maxInFlight(int requests) {
        if (requests < 1) {
            throw StrongroomException.invalid("maxInFlight must be at least 1");
        }
        maxInFlight = requests;
        return this;
    }

    /**
     * Returns a client, which connects in the background.
     *
     * @throws StrongroomException.Invalid if an endpoint or a PEM file is invalid, or two settings exclude each other
     */
    public Client build() {
        List<URI> addresses =
                endpoints.stream().map(Node::parseAddress).distinct().toList();
        if (addresses.isEmpty() || addresses.stream().anyMatch(Objects::isNull)) {
            throw StrongroomException.invalid(
                    "the endpoints, or STRONGROOM_ENDPOINTS, must be like https://n1:2379,https://n2:2379");
        }
        if (addresses.stream().map(URI::getScheme).distinct().count() > 1) {
            throw StrongroomException.invalid("the endpoints mix http and https");
        }
        TokenSource tokens =
                tokenFile != null || tokenProvider != null ? new TokenSource(tokenFile, tokenProvider) : null;
        if (tokenFile != null && tokenProvider != null || tokens != null && !user.isEmpty()) {
            throw StrongroomException.invalid("tokenFile, tokenProvider, and login are mutually exclusive");
        }
        if (noFollow && onTakeover != null) {
            throw StrongroomException.invalid("noFollow and onTakeover are mutually exclusive");
        }
        Cluster.Settings settings = new Cluster.Settings(
                addresses, onlyEndpoints, noFollow, Objects.requireNonNullElse(onTakeover, takeover -> {}));
        Credentials credentials =
                sslContext != null ? new Credentials(sslContext) : new Credentials(ca, certificate, privateKey);
        Dispatcher dispatcher =
                new Dispatcher(settings, credentials, new Login(user, password, tokens), maxInFlight, onCall);
        return new Client(new Caller(dispatcher, Map.of(), Caller.millisOf(timeout), null), true);
    }
}
