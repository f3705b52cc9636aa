package hapax.internal;

import hapax.Reply;
import hapax.UnavailableException;
import java.io.IOException;
import java.net.ProtocolException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpTimeoutException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Supplier;
import java.util.regex.Pattern;
import javax.net.ssl.SSLException;

/** Sends a call to one node after the other until one answers it. */
public final class Cluster {
    /** A node holds a waiting claim no longer, so that its death is noticed. */
    public static final long HOLD_MAX_MS = 5000;

    private static final long ANSWER_TIMEOUT_MS = 5000;
    private static final long BACKOFF_MIN_MS = 50;
    private static final long BACKOFF_MAX_MS = 1000;
    private static final int BODY_BYTES_MAX = 1 << 20;
    private static final String TLS_ALERT = "\u0015\u0003";
    private static final String SPEAKS_TLS = "it speaks TLS: use https in HAPAX_NODES, and set HAPAX_SECURITY_DIR";
    /** How the HTTP client quotes an unfinished first line that cannot become a status line. */
    private static final Pattern NOT_HTTP = Pattern.compile("status line, receiving \\[(?!HTTP/|(H|HT|HTT|HTTP)?])");
    private static final Pattern LOOPBACK = Pattern.compile("localhost|127(\\.[0-9]{1,3}){3}|\\[::1]");

    private final List<URI> nodes;
    private final Transport transport;
    private final List<Batches> batches;
    private final AtomicInteger preferred = new AtomicInteger();
    private final Hints hints;

    /** {@code security} and {@code lent}, the application's HTTP client, may be null. */
    public Cluster(List<String> addresses, Path security, boolean isOpen, Supplier<HttpClient> lent) {
        Check.that(!addresses.isEmpty(), "nodes is empty");
        nodes = addresses.stream().map(address -> node(address.strip(), security != null, isOpen)).toList();
        hints = new Hints(nodes, preferred, Clock::now);
        transport = new Transport(security, lent);
        batches = nodes.stream().map(node -> new Batches(transport, node)).toList();
    }

    private static URI node(String address, boolean hasCredentials, boolean isOpen) {
        String notAnAddress = "not an address such as http://127.0.0.1:7431: " + address;
        Check.that(address.matches("https?://[^?#]+"), notAnAddress);
        URI node = URI.create(address.replaceFirst("/+$", ""));
        Check.that(node.getHost() != null, notAnAddress);
        if (node.getScheme().equals("http")) {
            Check.that(!hasCredentials, address + " must begin with https, since there is a security directory");
            Check.that(isOpen || LOOPBACK.matcher(node.getHost()).matches(),
                    address + " is not this machine: use https and a security directory, or set open(true)");
        }
        return node;
    }

    /** Returns the reply, which may be a refusal. Throws {@link UnavailableException} without one, or on an interrupt. */
    public Reply send(Call call, long timeoutMs) {
        return send(call, timeoutMs, new Sends());
    }

    Reply send(Call call, long timeoutMs, Sends sends) {
        try {
            return ask(call, timeoutMs, sends);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw Replies.interrupted(e);
        }
    }

    /** Asks the nodes in turn until one is ready. Returns what each said if none is, and else nothing. */
    public List<String> obstacles(long timeoutMs) throws InterruptedException {
        var obstacles = new ArrayList<String>();
        int first = preferred.get();
        for (int i = 0; i < nodes.size(); i++) {
            URI node = nodes.get((first + i) % nodes.size());
            try {
                int status = transport.send(node, new Call("/readyz", null, null, 0), timeoutMs / nodes.size() + 1).statusCode();
                if (status == 200) {
                    return List.of();
                }
                obstacles.add(node.getAuthority() + ": status " + status);
            } catch (IOException e) {
                obstacles.add(node.getAuthority() + ": " + describe(e));
            }
        }
        return obstacles;
    }

    /** For outcomes, which an interrupt must not lose. The thread keeps its interrupt status. */
    Reply sendUninterruptibly(Call call, long timeoutMs) {
        long until = Clock.now() + timeoutMs;
        boolean wasInterrupted = false;
        try {
            while (true) {
                wasInterrupted |= Thread.interrupted();
                try {
                    return ask(call, until - Clock.now(), new Sends());
                } catch (InterruptedException e) {
                    wasInterrupted = true;
                }
            }
        } finally {
            if (wasInterrupted) {
                Thread.currentThread().interrupt();
            }
        }
    }

    private Reply ask(Call call, long timeoutMs, Sends sends) throws InterruptedException {
        if (call.body() != null && call.body().length > BODY_BYTES_MAX && !call.isOfMiddleware()) {
            return Replies.local("too_large", "the request is over 1 MiB");
        }
        var rounds = new Rounds(preferred, nodes.size());
        long until = Clock.now() + timeoutMs + call.holdMs();
        long backoff = 0; // What fails first may be a connection that the node had closed.
        boolean isOutage = true;
        boolean mayShare = timeoutMs > Batches.ALONE_TIMEOUT_MAX_MS;
        String why = "there was no time";
        for (long left = until - Clock.now(); left > 0; left = until - Clock.now()) {
            if (Thread.interrupted()) {
                throw new InterruptedException();
            }
            int index = rounds.node();
            URI node = nodes.get(index);
            // In the first round each node gets its share of the time, so a silent one cannot use up all of it.
            long patience = Math.min(ANSWER_TIMEOUT_MS, rounds.isFirst() ? timeoutMs / nodes.size() + 1 : timeoutMs);
            try {
                sends.began();
                long tryMs = Math.min(left, call.holdMs() + patience);
                Answered answered = mayShare ? batches.get(index).send(call, tryMs) : batches.get(index).sendAlone(call, tryMs);
                Reply reply = answered.reply();
                sends.got(reply);
                if (!isTransient(answered.status(), reply)) {
                    rounds.answered();
                    hints.answered(index, answered.leader());
                    return reply;
                }
                isOutage &= reply.is("unavailable") || reply.is("deadline");
                why = node.getAuthority() + ": " + reply;
                rounds.failed(Rounds.Failure.BUSY);
            } catch (HttpTimeoutException e) {
                sends.failed(e);
                if (isOutage) { // A later timeout or reset must not hide a mistake.
                    why = node.getAuthority() + ": " + e.getMessage();
                }
                rounds.failed(Rounds.Failure.SILENT);
                until += rounds.isFirst() ? call.holdMs() : 0; // The next node may hold the call for as long again.
            } catch (IOException e) {
                sends.failed(e);
                boolean isMistake = isTlsAlert(e) || isMistake(e) || isMistake(e.getCause());
                if (isOutage || isMistake) {
                    why = node.getAuthority() + ": " + describe(e);
                }
                isOutage &= !isMistake;
                rounds.failed(Rounds.Failure.BROKEN);
            }
            mayShare = false;
            hints.failed(index);
            long pause = ThreadLocalRandom.current().nextLong(backoff / 2, backoff + 1);
            TimeUnit.MILLISECONDS.sleep(Math.min(pause, until - Clock.now()));
            backoff = Math.min(Math.max(backoff * 2, BACKOFF_MIN_MS), BACKOFF_MAX_MS);
        }
        throw new UnavailableException(Replies.local("unavailable", "no node answered in time: " + why), isOutage, null);
    }

    /** Whether the error, which may be null, shows wrong credentials, or a server that is not a node. */
    private static boolean isMistake(Throwable error) {
        return error != null && (error instanceof SSLException || error instanceof ProtocolException
                || NOT_HTTP.matcher(String.valueOf(error.getMessage())).find());
    }

    /** The error, and what to check. */
    private static String describe(IOException error) {
        if (isTlsAlert(error)) {
            return SPEAKS_TLS;
        }
        String text = error.toString();
        if (NOT_HTTP.matcher(text).find() || text.contains("Invalid status line")) {
            return "it does not speak HTTP: " + Answered.WRONG_PORT;
        }
        if (text.contains("PKIX path")) {
            return text + ": HAPAX_SECURITY_DIR must have this cluster's ca.crt";
        }
        return text.contains("plaintext connection") ? text + ": if the node has no TLS, use http in HAPAX_NODES" : text;
    }

    /** The HTTP client quotes what it got in place of a status line. */
    private static boolean isTlsAlert(IOException error) {
        return String.valueOf(error.getMessage()).contains(TLS_ALERT);
    }

    /** A gap is the cluster's answer, and lasts until a person closes it. */
    private static boolean isTransient(int status, Reply reply) {
        return (status == 503 || status == 504) && !reply.text("field").equals(Optional.of("gap"));
    }
}
