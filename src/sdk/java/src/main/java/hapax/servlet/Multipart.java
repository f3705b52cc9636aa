package hapax.servlet;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.charset.StandardCharsets.UTF_8;

import hapax.Answer;
import jakarta.servlet.ServletContext;
import jakarta.servlet.ServletException;
import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.Part;
import java.io.ByteArrayOutputStream;
import java.io.File;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.Charset;
import java.util.ArrayList;
import java.util.List;
import java.util.TreeSet;

/** Bodies of the type {@code multipart/form-data} (RFC 7578). A container cannot parse one that the filter has read. */
final class Multipart {
    private static final int PARTS_MAX = 1000;
    private static final int BOUNDARY_LENGTH_MAX = 200;
    private static final String CRLF = "\r\n";

    private Multipart() {}

    static boolean isMultipart(HttpServletRequest request) {
        return HeaderValues.hasType(request.getContentType(), "multipart/form-data");
    }

    /** The parts are views of {@code body}. */
    static List<Part> parse(HttpServletRequest request, byte[] body) throws IOException {
        String text = new String(body, ISO_8859_1);
        String delimiter = delimiter(request);
        Charset charset = request.getCharacterEncoding() == null ? UTF_8 : Forms.charset(request);
        var directory = (File) request.getServletContext().getAttribute(ServletContext.TEMPDIR);
        var parts = new ArrayList<Part>();
        int at = find(text, delimiter, 0) + delimiter.length();
        while (!text.startsWith("--", at)) {
            int blankLine = find(text, CRLF + CRLF, at);
            int end = find(text, CRLF + delimiter, blankLine + CRLF.length());
            int start = Math.min(blankLine + 2 * CRLF.length(), end);
            String head = new String(body, at, blankLine - at, charset);
            var part = new BufferedPart(headers(head), body, start, end - start, directory);
            if (part.getName() != null) {
                parts.add(part);
            }
            if (parts.size() > PARTS_MAX) {
                throw new IOException("the multipart body has more than " + PARTS_MAX + " parts");
            }
            at = end + CRLF.length() + delimiter.length();
        }
        return List.copyOf(parts);
    }

    /** The body without the content of these parts. A malformed one stays as it is. */
    static byte[] withEmptied(HttpServletRequest request, byte[] body, List<String> names) {
        var out = new ByteArrayOutputStream();
        int at = 0;
        try {
            for (Part part : parse(request, body)) {
                if (names.contains(part.getName()) && part instanceof BufferedPart view) {
                    out.write(body, at, view.offset() - at);
                    at = view.offset() + view.length();
                }
            }
        } catch (IOException malformed) {
            return body;
        }
        out.write(body, at, body.length - at);
        return out.toByteArray();
    }

    /** Writes the parts that the container has parsed. It stops soon after {@code bytesMax}; without parts it writes nothing. */
    static byte[] rebuild(HttpServletRequest request, int bytesMax) throws IOException, ServletException {
        var out = new ByteArrayOutputStream();
        String delimiter = delimiter(request);
        for (Part part : request.getParts()) {
            var head = new StringBuilder(delimiter).append(CRLF);
            for (String name : new TreeSet<>(part.getHeaderNames())) {
                part.getHeaders(name).forEach(value -> head.append(name).append(": ").append(value).append(CRLF));
            }
            out.write(head.append(CRLF).toString().getBytes(UTF_8));
            try (InputStream content = part.getInputStream()) {
                out.write(content.readNBytes(Math.max(bytesMax - out.size(), 0)));
            }
            out.write(CRLF.getBytes(UTF_8));
        }
        if (out.size() > 0) {
            out.write((delimiter + "--" + CRLF).getBytes(UTF_8));
        }
        return out.toByteArray();
    }

    private static List<Answer.Header> headers(String head) {
        return head.replaceAll("\r\n[ \t]", " ").lines().map(line -> line.split(":", 2)).filter(pair -> pair.length == 2)
                .map(pair -> new Answer.Header(pair[0].strip(), pair[1].strip())).toList();
    }

    private static String delimiter(HttpServletRequest request) throws IOException {
        return "--" + HeaderValues.parameter(request.getContentType(), "boundary").filter(it -> it.length() <= BOUNDARY_LENGTH_MAX)
                .orElseThrow(() -> new IOException("the multipart body has no valid boundary"));
    }

    private static int find(String text, String wanted, int from) throws IOException {
        int at = text.indexOf(wanted, from);
        if (at < 0) {
            throw new IOException("the multipart body is incomplete");
        }
        return at;
    }
}
