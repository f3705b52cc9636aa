package hapax.servlet;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.Objects.requireNonNullElse;

import jakarta.servlet.http.HttpServletRequest;
import java.net.URLEncoder;
import java.nio.ByteBuffer;
import java.nio.charset.Charset;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Queries, and bodies of the type {@code application/x-www-form-urlencoded}. */
final class Forms {
    record Pair(String name, String value) {}

    private Forms() {}

    static boolean isForm(HttpServletRequest request) {
        return HeaderValues.hasType(request.getContentType(), "application/x-www-form-urlencoded");
    }

    /** The charset of the request's parameters. */
    static Charset charset(HttpServletRequest request) {
        try {
            return Charset.forName(requireNonNullElse(request.getCharacterEncoding(), ISO_8859_1.name()));
        } catch (IllegalArgumentException e) {
            return ISO_8859_1; // As in Tomcat.
        }
    }

    /** {@code text} has one character for each byte, and may be null. */
    static List<Pair> parse(String text, Charset charset) {
        return text == null ? List.of() : Stream.of(text.replace('+', ' ').split("&"))
                .map(pair -> pair.split("=", 2)).filter(pair -> !pair[0].isEmpty())
                .map(pair -> new Pair(unescape(pair[0], charset), pair.length == 2 ? unescape(pair[1], charset) : "")).toList();
    }

    static String without(String text, List<String> names) {
        return Stream.of(text.split("&", -1))
                .filter(pair -> !names.contains(unescape(pair.split("=", 2)[0].replace('+', ' '), UTF_8)))
                .collect(Collectors.joining("&"));
    }

    static byte[] write(List<Pair> pairs, Charset charset) {
        return pairs.stream().map(pair -> URLEncoder.encode(pair.name, charset) + "=" + URLEncoder.encode(pair.value, charset))
                .collect(Collectors.joining("&")).getBytes(ISO_8859_1);
    }

    /** Leaves a malformed escape as it is. */
    static String unescape(String text, Charset charset) {
        var bytes = ByteBuffer.allocate(text.length());
        for (int at = 0; at < text.length();) {
            boolean isEscape = text.charAt(at) == '%' && at + 2 < text.length()
                    && HexFormat.isHexDigit(text.charAt(at + 1)) && HexFormat.isHexDigit(text.charAt(at + 2));
            bytes.put((byte) (isEscape ? HexFormat.fromHexDigits(text, at + 1, at + 3) : text.charAt(at)));
            at += isEscape ? 3 : 1;
        }
        return new String(bytes.array(), 0, bytes.position(), charset);
    }

    /** The request's parameters that are not from its query. Those of the query come first among the values of a name. */
    static List<Pair> beyondQuery(HttpServletRequest request) {
        var inQuery = parse(request.getQueryString(), UTF_8).stream()
                .collect(Collectors.groupingBy(Pair::name, Collectors.counting()));
        var pairs = new ArrayList<Pair>();
        request.getParameterMap().forEach((name, values) ->
                Stream.of(values).skip(inQuery.getOrDefault(name, 0L)).forEach(value -> pairs.add(new Pair(name, value))));
        return pairs;
    }
}
