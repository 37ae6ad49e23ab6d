// SPDX-License-Identifier: Apache-2.0
package strongroom;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.math.BigInteger;
import java.security.AlgorithmParameters;
import java.security.GeneralSecurityException;
import java.security.KeyFactory;
import java.security.PrivateKey;
import java.security.PublicKey;
import java.security.interfaces.ECPublicKey;
import java.security.spec.PKCS8EncodedKeySpec;
import java.util.Base64;
import java.util.HexFormat;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Reads a private key in PEM. The JDK knows only PKCS #8, but cert-manager and OpenSSL also write "EC PRIVATE KEY" (SEC 1) and
 * "RSA PRIVATE KEY" (PKCS #1). PKCS #8 is merely an envelope around those, so this class adds it, and the JDK parses the key:
 *
 * <pre>SEQUENCE { INTEGER 0, SEQUENCE { algorithm, parameters }, OCTET STRING key }</pre>
 */
final class PrivateKeys {
    // An encrypted key has another label, or headers with a hyphen, and so does not match.
    private static final Pattern PEM =
            Pattern.compile("-----BEGIN (|EC |RSA )PRIVATE KEY-----([^-]+)-----END \\1PRIVATE KEY-----");
    private static final int SEQUENCE = 0x30;
    private static final int OCTET_STRING = 0x04;
    private static final int LONG_LENGTH = 0x80;
    private static final byte[] VERSION = HexFormat.of().parseHex("020100");
    private static final byte[] EC_PUBLIC_KEY = HexFormat.of().parseHex("06072a8648ce3d0201");
    private static final byte[] RSA_WITHOUT_PARAMETERS = HexFormat.of().parseHex("06092a864886f70d0101010500");

    private PrivateKeys() {}

    /** Returns the first key in the text. The certificate's public key gives the algorithm and the curve. */
    static PrivateKey read(String text, PublicKey publicKey) throws IOException, GeneralSecurityException {
        Matcher pem = PEM.matcher(text);
        if (!pem.find()) {
            throw StrongroomException.invalid(
                    "the private key is not an unencrypted PEM in PKCS #8, SEC 1, or PKCS #1");
        }
        byte[] encoded = Base64.getMimeDecoder().decode(pem.group(2));
        if (!pem.group(1).isEmpty()) {
            encoded = element(SEQUENCE, VERSION, algorithmOf(publicKey), element(OCTET_STRING, encoded));
        }
        return KeyFactory.getInstance(publicKey.getAlgorithm()).generatePrivate(new PKCS8EncodedKeySpec(encoded));
    }

    private static byte[] algorithmOf(PublicKey publicKey) throws IOException, GeneralSecurityException {
        if (publicKey instanceof ECPublicKey ec) {
            AlgorithmParameters curve = AlgorithmParameters.getInstance("EC");
            curve.init(ec.getParams());
            return element(SEQUENCE, EC_PUBLIC_KEY, curve.getEncoded());
        }
        return element(SEQUENCE, RSA_WITHOUT_PARAMETERS);
    }

    /** Encodes one element of DER. */
    private static byte[] element(int tag, byte[]... parts) {
        ByteArrayOutputStream content = new ByteArrayOutputStream();
        for (byte[] part : parts) {
            content.writeBytes(part);
        }
        ByteArrayOutputStream out = new ByteArrayOutputStream();
        out.write(tag);
        int lengthBytes = Math.max((BigInteger.valueOf(content.size()).bitLength() + 7) / 8, 1);
        if (content.size() >= LONG_LENGTH) {
            out.write(LONG_LENGTH | lengthBytes);
        }
        for (int i = lengthBytes - 1; i >= 0; i--) {
            out.write(content.size() >> 8 * i);
        }
        out.writeBytes(content.toByteArray());
        return out.toByteArray();
    }
}
