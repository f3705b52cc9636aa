package hapax.spring.method;

import hapax.Codec;
import java.io.IOException;
import java.lang.reflect.ParameterizedType;
import java.lang.reflect.Type;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.TreeMap;
import org.springframework.core.ResolvableType;
import org.springframework.http.ResponseEntity;

/** Stores a {@link ResponseEntity} as its status, headers and body, and leaves all else to another codec. */
public final class ResponseCodec implements Codec {
    /** The stored form. */
    public record StoredResponse<T>(int status, Map<String, List<String>> headers, T body) {}

    private final Codec inner;

    private ResponseCodec(Codec inner) {
        this.inner = inner;
    }

    public static Codec around(Codec inner) {
        return new ResponseCodec(inner);
    }

    /** Whether its status leaves doubt, as under the filter. */
    static boolean isFailure(Object response) {
        int status = response instanceof ResponseEntity<?> it ? it.getStatusCode().value() : 0;
        return status >= 500 || status == 408 || status == 429;
    }

    /** What a lookup has found. Another status, such as a bank's 404, is no result. */
    static Optional<Object> ifSuccess(Object response) {
        return Optional.of((ResponseEntity<?>) response).filter(it -> it.getStatusCode().is2xxSuccessful()).map(it -> stored(it));
    }

    private static Object stored(ResponseEntity<?> response) {
        var headers = new TreeMap<String, List<String>>(String.CASE_INSENSITIVE_ORDER);
        response.getHeaders().forEach(headers::put);
        headers.remove("set-cookie"); // Other clients get the response too.
        return new StoredResponse<>(response.getStatusCode().value(), headers, response.getBody());
    }

    /** Null unless the type is a response. */
    private static Type storedType(Type type) {
        if ((type instanceof ParameterizedType generic ? generic.getRawType() : type) != ResponseEntity.class) {
            return null;
        }
        Type body = type instanceof ParameterizedType generic ? generic.getActualTypeArguments()[0] : Object.class;
        return ResolvableType.forClassWithGenerics(StoredResponse.class, ResolvableType.forType(body)).getType();
    }

    @Override
    public String encode(Object value) throws IOException {
        return inner.encode(value instanceof ResponseEntity<?> response ? stored(response) : value);
    }

    @Override
    public Object decode(String json, Type type) throws IOException {
        Type storedType = storedType(type);
        if (storedType == null) {
            return inner.decode(json, type);
        }

        var stored = (StoredResponse<?>) inner.decode(json, storedType);
        if (stored == null) {
            return null;
        }
        var response = ResponseEntity.status(stored.status());
        if (stored.headers() != null) { // A mapper may leave out an empty map.
            stored.headers().forEach((name, values) -> response.header(name, values.toArray(String[]::new)));
        }
        return response.body(stored.body());
    }

    @Override
    public String encodeRequest(Object request) throws IOException {
        return inner.encodeRequest(request);
    }

    @Override
    public void check(Type type) {
        inner.check(Objects.requireNonNullElse(storedType(type), type));
    }
}
