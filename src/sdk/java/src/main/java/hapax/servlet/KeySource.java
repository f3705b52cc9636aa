package hapax.servlet;

import hapax.internal.Check;
import jakarta.servlet.http.HttpServletRequest;
import java.util.List;
import java.util.function.BiFunction;
import java.util.stream.Stream;

/** Where the key of a request is. A node reads headers and bodies; the filter finds the other keys. */
sealed interface KeySource {
    record Header(String name) implements KeySource {}

    record Body(String source) implements KeySource {}

    record Variable(String name) implements KeySource {}

    record Computed(BiFunction<HttpServletRequest, byte[], String> finder) implements KeySource {}

    /** A node joins the parts, and gets those in the path from the filter. */
    record Several(List<KeySource> parts) implements KeySource {}

    default List<KeySource> parts() {
        return List.of(this);
    }

    default List<String> headers() {
        return parts().stream().flatMap(part -> part instanceof Header it ? Stream.of(it.name) : Stream.of()).toList();
    }

    default List<String> variables() {
        return parts().stream().flatMap(part -> part instanceof Variable it ? Stream.of(it.name) : Stream.of()).toList();
    }

    /** Whether a node needs the body to find the key. */
    default boolean isInBody() {
        return parts().stream().anyMatch(Body.class::isInstance);
    }

    /** The option {@code key_from} of a node, or null if the filter finds the key. */
    default Object member() {
        if (this instanceof Several) {
            return parts().stream().map(part -> part instanceof Variable it ? "path:" + it.name : part.member()).toList();
        } else if (this instanceof Header header) {
            return "header:" + header.name;
        }
        return this instanceof Body body ? body.source : null;
    }

    static KeySource parse(List<String> sources) {
        Check.that(!sources.isEmpty(), "keyFrom is an empty list");
        return sources.size() == 1 ? parse(sources.get(0)) : new Several(sources.stream().map(KeySource::parse).toList());
    }

    static KeySource parse(String source) {
        String name = source.substring(source.indexOf(':') + 1);
        if (source.startsWith("header:")) {
            return new Header(HeaderNames.comparable("keyFrom", name));
        } else if (source.startsWith("path:")) {
            return new Variable(name);
        }
        Check.that(source.startsWith("json:/") || (source.startsWith("form:") && !name.isEmpty()),
                "keyFrom is not header:NAME, json:/pointer, form:NAME or path:NAME: " + source);
        return new Body(source);
    }
}
