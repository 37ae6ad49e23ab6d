// SPDX-License-Identifier: Apache-2.0
package strongroom;

import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.KeyStore;
import java.security.PrivateKey;
import java.security.Signature;
import java.security.cert.Certificate;
import java.security.cert.CertificateFactory;
import java.security.cert.X509Certificate;
import java.util.List;
import java.util.concurrent.atomic.AtomicBoolean;
import javax.net.ssl.KeyManager;
import javax.net.ssl.KeyManagerFactory;
import javax.net.ssl.SSLContext;
import javax.net.ssl.TrustManager;
import javax.net.ssl.TrustManagerFactory;

/** The TLS context of a client: the application's own, or one from PEM files, which are read again to notice a renewal. */
final class Credentials {
    private final Path ca;
    private final Path certificate;
    private final Path privateKey;
    private final AtomicBoolean isReloading = new AtomicBoolean();
    private List<List<Certificate>> loaded;
    volatile SSLContext context;
    volatile String subject = ""; // of the certificate, if it is from a file

    Credentials(SSLContext context) {
        ca = certificate = privateKey = null;
        this.context = context;
    }

    /** Without a CA, the JDK's trust store applies. Without a certificate, the client presents none. */
    Credentials(Path ca, Path certificate, Path privateKey) {
        if ((certificate == null) != (privateKey == null)) {
            throw StrongroomException.invalid("the certificate and the private key must be set together");
        }
        this.ca = ca;
        this.certificate = certificate;
        this.privateKey = privateKey;
        load();
    }

    /** Reads the files, so it must not run on the loop. */
    void reload() {
        if ((ca != null || certificate != null) && isReloading.compareAndSet(false, true)) {
            try {
                load();
            } catch (StrongroomException.Invalid incomplete) {
                // A renewal may have replaced only one file so far. The previous context stays in use.
            } finally {
                isReloading.set(false);
            }
        }
    }

    private void load() {
        List<Certificate> authorities = readCertificates(ca, "the CA");
        List<Certificate> chain = readCertificates(certificate, "the certificate");
        String name = chain.isEmpty()
                ? ""
                : ((X509Certificate) chain.getFirst()).getSubjectX500Principal().getName();
        // Under another identity, the cluster would not recognize the retry of a write.
        if (loaded != null && (loaded.equals(List.of(authorities, chain)) || !name.equals(subject))) {
            return;
        }
        try {
            SSLContext created = SSLContext.getInstance("TLS");
            created.init(
                    chain.isEmpty() ? null : keyManagers(chain), ca == null ? null : trustManagers(authorities), null);
            context = created;
        } catch (IOException | GeneralSecurityException | IllegalArgumentException error) {
            throw unreadable("the private key", error);
        }
        subject = name;
        loaded = List.of(authorities, chain);
    }

    /** The path and the cause are omitted, because a common mistake is to set the contents of a key instead of its path. */
    private static StrongroomException unreadable(String what, Exception error) {
        return StrongroomException.invalid(
                "cannot read the PEM file of " + what + " (" + error.getClass().getSimpleName() + ")");
    }

    private static List<Certificate> readCertificates(Path file, String what) {
        if (file == null) {
            return List.of();
        }
        try (InputStream in = Files.newInputStream(file)) {
            List<Certificate> found =
                    List.copyOf(CertificateFactory.getInstance("X.509").generateCertificates(in));
            if (found.isEmpty()) {
                throw StrongroomException.invalid("the PEM file of " + what + " is empty");
            }
            return found;
        } catch (IOException | GeneralSecurityException error) {
            throw unreadable(what, error);
        }
    }

    private KeyManager[] keyManagers(List<Certificate> chain) throws IOException, GeneralSecurityException {
        PrivateKey key = PrivateKeys.read(
                Files.readString(privateKey, StandardCharsets.ISO_8859_1),
                chain.getFirst().getPublicKey());
        checkPair(key, chain.getFirst());
        KeyStore store = emptyStore();
        store.setKeyEntry("client", key, new char[0], chain.toArray(Certificate[]::new));
        KeyManagerFactory factory = KeyManagerFactory.getInstance(KeyManagerFactory.getDefaultAlgorithm());
        factory.init(store, new char[0]);
        return factory.getKeyManagers();
    }

    /** Java does not check this, and every handshake would fail without an explanation. */
    private static void checkPair(PrivateKey key, Certificate leaf) throws GeneralSecurityException {
        Signature signature = Signature.getInstance(
                switch (key.getAlgorithm()) {
                    case "EC" -> "SHA256withECDSA";
                    case "RSA" -> "SHA256withRSA";
                    default -> key.getAlgorithm();
                });
        signature.initSign(key);
        byte[] signed = signature.sign();
        signature.initVerify(leaf.getPublicKey());
        if (!signature.verify(signed)) {
            throw StrongroomException.invalid("the private key does not belong to the certificate");
        }
    }

    private static TrustManager[] trustManagers(List<Certificate> authorities)
            throws IOException, GeneralSecurityException {
        KeyStore store = emptyStore();
        for (Certificate authority : authorities) {
            store.setCertificateEntry("ca" + store.size(), authority);
        }
        TrustManagerFactory factory = TrustManagerFactory.getInstance(TrustManagerFactory.getDefaultAlgorithm());
        factory.init(store);
        return factory.getTrustManagers();
    }

    /** The store exists only in memory, so the slow key derivation of PKCS #12 would protect nothing. */
    private static KeyStore emptyStore() throws IOException, GeneralSecurityException {
        KeyStore store = KeyStore.getInstance("JKS");
        store.load(null, null);
        return store;
    }
}
