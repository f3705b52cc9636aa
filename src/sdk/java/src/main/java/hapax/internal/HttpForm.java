package hapax.internal;

import hapax.Answer;
import hapax.Reply;
import java.util.Base64;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.regex.Pattern;

/** HTTP messages as the middleware protocol carries them. */
public final class HttpForm {
    public static final String OUTCOME_HEADER = "hapax-outcome";
    public static final Set<String> CREDENTIALS =
            Set.of("authorization", "proxy-authorization", "cookie", "set-cookie", "set-cookie2");

    private static final Pattern NOT_IN_HEADER = Pattern.compile("[^\\t\\x20-\\x7e\\x80-\\xff]");

    private HttpForm() {}

    /** {@code body} is null for a stream. */
    public static Map<String, Object> response(int status, List<Answer.Header> headers, byte[] body) {
        var http = new HashMap<String, Object>();
        http.put("status", status);
        http.put("headers", headers.stream().filter(header -> !CREDENTIALS.contains(header.name()))
                .map(header -> List.of(header.name(), NOT_IN_HEADER.matcher(header.value()).replaceAll(" "))).toList());
        if (body != null && body.length <= Ending.RESULT_BYTES_MAX) {
            http.put("body", Text.base64(body));
        }
        return http;
    }

    /** Logs what a node has to say to the application. */
    public static void logWarnings(Reply reply) {
        reply.list("warnings").forEach(text -> Log.warningOnce(String.valueOf(text)));
    }

    /** The answer for the end client, if the reply has one. */
    public static Optional<Answer> answer(Reply reply) {
        return reply.object("http").map(http -> {
            byte[] body = Base64.getDecoder().decode(http.text("body").orElse(""));
            Answer answer = Answer.of(http.number("status").orElseThrow().intValue(), body);
            for (Object header : http.list("headers")) {
                List<?> pair = (List<?>) header;
                answer = answer.withHeader((String) pair.get(0), (String) pair.get(1));
            }
            return answer;
        });
    }
}
