package hapax.internal;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.KeyFactory;
import java.security.KeyStore;
import java.security.PrivateKey;
import java.security.cert.Certificate;
import java.security.cert.CertificateFactory;
import java.security.spec.PKCS8EncodedKeySpec;
import java.util.Base64;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import javax.net.ssl.KeyManagerFactory;
import javax.net.ssl.SSLContext;
import javax.net.ssl.TrustManagerFactory;

/** The contents of a security directory. A file that is absent is empty here. */
record Credentials(String authority, String certificate, String key, String token) {
    private static final Pattern PKCS8 = Pattern.compile("-----BEGIN PRIVATE KEY-----([^-]+)-----END");

    static Credentials read(Path directory) throws IOException {
        String own = Files.exists(directory.resolve("own.crt")) ? "own" : "tls";
        var read = new Credentials(file(directory, "ca.crt"), file(directory, own + ".crt"), file(directory, own + ".key"),
                file(directory, "token"));
        Check.that(!read.authority.isEmpty(), "it has no ca.crt");
        Check.that(read.token.matches("[!-~]*"), "its token is not one word");
        return read;
    }

    private static String file(Path directory, String name) throws IOException {
        Path path = directory.resolve(name);
        return Files.exists(path) ? Files.readString(path).replace("\uFEFF", "").strip() : "";
    }

    /** Trusts only the directory's authority. */
    SSLContext context() throws GeneralSecurityException, IOException {
        KeyStore trusted = emptyStore();
        for (Certificate root : certificates(authority)) {
            trusted.setCertificateEntry("ca-" + trusted.size(), root);
        }
        var trust = TrustManagerFactory.getInstance(TrustManagerFactory.getDefaultAlgorithm());
        trust.init(trusted);

        KeyStore own = emptyStore();
        char[] noPassword = {};
        if (!certificate.isEmpty()) {
            Certificate[] chain = certificates(certificate);
            own.setKeyEntry("own", privateKey(chain[0].getPublicKey().getAlgorithm()), noPassword, chain);
        }
        var keys = KeyManagerFactory.getInstance(KeyManagerFactory.getDefaultAlgorithm());
        keys.init(own, noPassword);

        var context = SSLContext.getInstance("TLS");
        context.init(keys.getKeyManagers(), trust.getTrustManagers(), null);
        return context;
    }

    private PrivateKey privateKey(String algorithm) throws GeneralSecurityException {
        Matcher pem = PKCS8.matcher(key);
        Check.that(pem.find(), "its key is missing, or is not PKCS #8: convert it with `openssl pkcs8 -topk8 -nocrypt`");
        return KeyFactory.getInstance(algorithm)
                .generatePrivate(new PKCS8EncodedKeySpec(Base64.getMimeDecoder().decode(pem.group(1))));
    }

    private static Certificate[] certificates(String pem) throws GeneralSecurityException {
        var bytes = new ByteArrayInputStream(pem.getBytes(UTF_8));
        return CertificateFactory.getInstance("X.509").generateCertificates(bytes).toArray(Certificate[]::new);
    }

    private static KeyStore emptyStore() throws GeneralSecurityException, IOException {
        var store = KeyStore.getInstance("PKCS12");
        store.load(null, null);
        return store;
    }

    @Override
    public String toString() {
        return "Credentials[secret]";
    }
}
