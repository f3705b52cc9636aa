package hapax.harness;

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
import java.net.URI;
import java.net.http.HttpRequest;
import java.net.http.HttpRequest.BodyPublishers;
import java.net.http.HttpResponse.BodyHandlers;
import java.time.Duration;
import java.util.Base64;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Collectors;

/** The application that {@code src/sdk/check-frameworks} runs {@code http-cases.json} against. */
public final class Subject {
    private Subject() {}

    public static void main(String[] args) throws Exception {
        FilterBuilder filter = IdempotencyFilter.builder().caller(request -> request.getHeader("X-Caller"));
        Json.object(Json.object(Json.parse(Environment.read("../http-cases.json"))).get("routes"))
                .forEach((path, options) -> filter.route(path, route -> configure(route, Environment.object(options))));
        new App(Integer.parseInt(System.getenv("PORT")), App.DISPATCHES, Subject::handle, filter.build()).await();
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
                case "shed_within_ms" -> route.shedWithin(Duration.ofMillis((Long) value));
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
                case "webhook", "on_failure" -> route.webhook(Webhook.valueOf(upper(options.members().get("webhook"))),
                        OnFailure.valueOf(upper(options.members().get("on_failure"))));
                case "recover_after_ms" -> route.recover(Duration.ofMillis((Long) value), Subject::recover);
                default -> throw new IllegalArgumentException("unknown option " + name);
            }
        });
    }

    private static String upper(Object word) {
        return word.toString().toUpperCase(Locale.ROOT);
    }

    private static void handle(HttpServletRequest request, HttpServletResponse response) throws Exception {
        if (request.getRequestURI().equals("/")) {
            return; // The harness asks whether the subject serves.
        }
        Map<String, Object> seen = seen(request);
        seen.put("token", IdempotencyFilter.execution(request).map(it -> Long.toString(it.token())).orElse(null));
        seen.put("accept_encoding", request.getHeader("Accept-Encoding"));
        Reply instruction = ask("/handle", seen);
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
            instruction = ask("/more", Collections.singletonMap("step", seen.get("step")));
            response.getOutputStream().write(Base64.getDecoder().decode(instruction.text("body").orElse("")));
        }
    }

    private static Optional<Answer> recover(HttpServletRequest request, Doubt doubt) throws Exception {
        return Optional.of(ask("/recover", seen(request))).filter(it -> !it.members().isEmpty()).map(Subject::answer);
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

    private static Reply ask(String path, Map<String, Object> members) throws Exception {
        var request = HttpRequest.newBuilder(URI.create(System.getenv("SCRIPT") + path))
                .header("Content-Type", "application/json").POST(BodyPublishers.ofString(Json.write(members))).build();
        Reply instruction = Environment.object(Json.parse(App.HTTP.send(request, BodyHandlers.ofString()).body()));
        instruction.text("raise").ifPresent(kind -> {
            throw kind.equals("crash") ? new IllegalStateException("as instructed") : new NothingHappenedException("as instructed");
        });
        return instruction;
    }
}
