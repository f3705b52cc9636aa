package hapax;

import static java.nio.charset.StandardCharsets.UTF_8;

import hapax.internal.Json;
import java.io.Serializable;
import java.util.Base64;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** A response of the HTTP API, or an object within one. The OpenAPI document defines the members. */
public record Reply(Map<String, Object> members) implements Serializable {
    public Reply {
        members = Collections.unmodifiableMap(new LinkedHashMap<>(members));
    }

    /** The member {@code reply}, such as {@code granted}. It is empty for an inner object. */
    public String name() {
        return text("reply").orElse("");
    }

    /** Whether this is the reply's name. */
    public boolean is(String name) {
        return name().equals(name);
    }

    public Optional<String> text(String member) {
        return get(member, String.class);
    }

    public Optional<Long> number(String member) {
        return get(member, Long.class);
    }

    /** A {@code previous}, {@code current} or {@code revision}, which a node writes as digits. */
    public OptionalLong revision(String member) {
        return text(member).stream().mapToLong(Long::parseLong).findFirst();
    }

    /** Those of a state or a row; empty for a plain key. */
    public Optional<Revisions> revisions() {
        return object("revisions")
                .map(it -> new Revisions(it.revision("last").orElseThrow(), it.revision("current"), it.revision("floor")));
    }

    /** False if it is absent. */
    public boolean flag(String member) {
        return get(member, Boolean.class).orElse(false);
    }

    public Optional<Reply> object(String member) {
        return get(member, Map.class).map(Json::object).map(Reply::new);
    }

    /** Empty if it is absent. */
    public List<?> list(String member) {
        return members.get(member) instanceof List<?> items ? Collections.unmodifiableList(items) : List.of();
    }

    /** A {@code key}, {@code result} or {@code checkpoint}, whatever its encoding. */
    public Optional<byte[]> bytes(String member) {
        return switch (text(member + "_encoding").orElse("utf-8")) {
            case "json" -> Optional.of(Json.write(members.get(member)).getBytes(UTF_8));
            case "base64" -> text(member).map(Base64.getDecoder()::decode);
            default -> text(member).map(text -> text.getBytes(UTF_8));
        };
    }

    private <T> Optional<T> get(String member, Class<T> type) {
        return Optional.ofNullable(members.get(member)).filter(type::isInstance).map(type::cast);
    }

    /** The name and its explanation, without any result. */
    @Override
    public String toString() {
        return Stream.of("reply", "state", "title", "detail", "advice").flatMap(member -> text(member).stream())
                .collect(Collectors.joining(": "));
    }
}
