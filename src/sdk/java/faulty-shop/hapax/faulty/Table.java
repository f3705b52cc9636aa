package hapax.faulty;

import hapax.Answer;
import hapax.Doubt;
import hapax.NothingHappenedException;
import hapax.Reply;
import hapax.internal.HttpForm;
import hapax.internal.Json;
import hapax.internal.Text;
import hapax.servlet.FilterBuilder;
import hapax.servlet.IdempotencyFilter;
import hapax.servlet.OnFailure;
import hapax.servlet.Outcome;
import hapax.servlet.Webhook;
import hapax.servlet.WhenUnavailable;
import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletResponse;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Base64;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Collectors;

/** The routes and the handler of {@code http-cases.json}, for the subjects of filter and starter. */
public final class Table {
    private Table() {}

    public static void addRoutes(FilterBuilder filter) {
        filter.caller(request -> request.getHeader("X-Caller"));
        try {
            Object table = Json.parse(Files.readString(Path.of(System.getProperty("basedir"), "../http-cases.json")));
            Json.object(Json.object(table).get("routes"))
                    .forEach((path, options) -> filter.route(path, route -> configure(route, new Reply(Json.object(options)))));
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private static void configure(FilterBuilder route, Reply options) {
        options.members().forEach((name, value) -> {
            String[] list = options.list(name).toArray(String[]::new);
            switch (name) {
                case "caller" -> route.oneCaller();
                case "operation" -> route.operation((String) value);
                case "methods" -> route.methods(list);
                case "required" -> route.required((Boolean) value);
                case "unavailable" -> route.unavailable(WhenUnavailable.valueOf(upper(value)));
                case "only" -> route.only(list);
                case "ignore" -> route.ignore(list);
                case "fingerprint_headers" -> route.fingerprintHeaders(list);
                case "keep_headers" -> route.keepHeaders(list);
                case "drop_headers" -> route.dropHeaders(list);
                case "outcomes" -> route.outcomes(Json.object(value).entrySet().stream()
                        .collect(Collectors.toMap(it -> Integer.valueOf(it.getKey()),
                                it -> Outcome.valueOf(upper(it.getValue())))));
                case "secret" -> route.secret((String) value);
                case "verified_by_proxy" -> route.verifiedByProxy((Boolean) value);
                case "warn" -> route.warn((Boolean) value);
                case "key_from" -> route.keyFrom(value instanceof String one ? List.of(one) : List.of(list));
                case "strict" -> route.strict((Boolean) value);
                case "wait_ms" -> route.waitUpTo(Duration.ofMillis((Long) value));
                case "request_bytes" -> route.requestBytes(((Long) value).intValue());
                case "refusal" -> route.refusal(document -> Answer.json(200, Json.write(Map.of("code", document.name()))));
                case "verify" -> route.verify((request, body) -> "good".equals(request.getHeader("X-Signature")));
                case "keep_body" -> route.keepBody((Boolean) value);
                case "any_path" -> route.anyPath((Boolean) value);
                case "first_sent_from" -> route.firstSentFrom((String) value);
                case "webhook", "on_failure" -> {
                    Webhook sender = Webhook.valueOf(upper(options.members().get("webhook")));
                    options.text("on_failure").ifPresentOrElse(it -> route.webhook(sender, OnFailure.valueOf(upper(it))),
                            () -> route.webhook(sender));
                }
                case "recover_after_ms" -> route.recover(Duration.ofMillis((Long) value), Table::recover);
                default -> throw new IllegalArgumentException("unknown option " + name);
            }
        });
    }

    private static String upper(Object word) {
        return word.toString().toUpperCase(Locale.ROOT);
    }

    public static Reply instruction(HttpServletRequest request) throws IOException {
        Map<String, Object> seen = seen(request);
        seen.put("token", IdempotencyFilter.execution(request).map(it -> Long.toString(it.token())).orElse(null));
        seen.put("accept_encoding", request.getHeader("Accept-Encoding"));
        return Order.call("SCRIPT", "/handle", seen, 0);
    }

    public static void obey(Reply first, HttpServletRequest request, HttpServletResponse response) throws IOException {
        Reply instruction = unlessRaised(first);
        if (instruction.flag("mark")) {
            IdempotencyFilter.execution(request).orElseThrow().mark();
        } else if (instruction.flag("checkpoint")) {
            IdempotencyFilter.execution(request).orElseThrow().checkpoint(1);
        }

        Answer answer = answer(instruction);
        response.setStatus(answer.status());
        answer.headers().forEach(header -> response.addHeader(header.name(), header.value()));
        response.getOutputStream().write(answer.body());
        while (instruction.flag("more")) {
            response.flushBuffer();
            instruction = ask("/more", Collections.singletonMap("step", request.getHeader("X-Step")));
            response.getOutputStream().write(Base64.getDecoder().decode(instruction.text("body").orElse("")));
        }
    }

    private static Optional<Answer> recover(HttpServletRequest request, Doubt doubt) throws Exception {
        return Optional.of(ask("/recover", seen(request))).filter(it -> !it.members().isEmpty()).map(Table::answer);
    }

    private static Map<String, Object> seen(HttpServletRequest request) throws IOException {
        var seen = new HashMap<String, Object>();
        seen.put("step", request.getHeader("X-Step"));
        seen.put("body_sha256", Text.sha256(request.getInputStream().readAllBytes()));
        return seen;
    }

    private static Answer answer(Reply instruction) {
        return HttpForm.answer(new Reply(Map.of("http", instruction.members()))).orElseThrow();
    }

    private static Reply ask(String path, Map<String, Object> members) {
        return unlessRaised(Order.call("SCRIPT", path, members, 0));
    }

    private static Reply unlessRaised(Reply instruction) {
        instruction.text("raise").ifPresent(kind -> {
            throw kind.equals("crash") ? new IllegalStateException("as instructed") : new NothingHappenedException("as instructed");
        });
        return instruction;
    }
}
