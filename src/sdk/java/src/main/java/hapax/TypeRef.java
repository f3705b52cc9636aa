package hapax;

import java.lang.reflect.ParameterizedType;
import java.lang.reflect.Type;
import java.util.Objects;

/** Names a generic type: {@code new TypeRef<List<Receipt>>() {}}. */
public abstract class TypeRef<T> {
    private Type given;

    protected TypeRef() {}

    /** For a type that is known only at run time. */
    public static TypeRef<Object> of(Type type) {
        TypeRef<Object> named = new TypeRef<>() {};
        named.given = Objects.requireNonNull(type, "type");
        return named;
    }

    final Type type() {
        return given != null ? given : ((ParameterizedType) getClass().getGenericSuperclass()).getActualTypeArguments()[0];
    }
}
