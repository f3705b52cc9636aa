package hapax.internal;

import java.lang.reflect.GenericArrayType;
import java.lang.reflect.ParameterizedType;
import java.lang.reflect.Type;
import java.lang.reflect.TypeVariable;
import java.lang.reflect.WildcardType;
import java.util.List;
import java.util.stream.Stream;

/** The declared types of the parts of a result. */
final class Types {
    /** The member that names a record of a sealed interface. */
    static final String TAG = "$type";

    private record Generic(Class<?> getRawType, List<Type> arguments) implements ParameterizedType {
        @Override
        public Type[] getActualTypeArguments() {
            return arguments.toArray(Type[]::new);
        }

        @Override
        public Type getOwnerType() {
            return null;
        }
    }

    private Types() {}

    /** Object if the type has no such argument. */
    static Type argument(Type type, int index) {
        Type[] arguments = type instanceof ParameterizedType generic ? generic.getActualTypeArguments() : new Type[0];
        Type argument = index < arguments.length ? arguments[index] : Object.class;
        return argument instanceof WildcardType wildcard ? wildcard.getUpperBounds()[0] : argument;
    }

    /** The type of a member of {@code owner}, with the owner's arguments in place of its variables. */
    static Type within(Type owner, Type member) {
        if (member instanceof TypeVariable<?> variable) {
            int index = List.of(Decoder.erase(owner).getTypeParameters()).indexOf(variable);
            return index < 0 ? Object.class : argument(owner, index);
        } else if (member instanceof WildcardType wildcard) {
            return within(owner, wildcard.getUpperBounds()[0]);
        } else if (member instanceof GenericArrayType array) {
            return within(owner, array.getGenericComponentType()) instanceof Class<?> item ? item.arrayType() : member;
        } else if (member instanceof ParameterizedType generic) {
            List<Type> arguments = Stream.of(generic.getActualTypeArguments()).map(it -> within(owner, it)).toList();
            return new Generic(Decoder.erase(generic), arguments);
        }
        return member;
    }

    static boolean isSealed(Class<?> type) {
        return type.isInterface() && type.isSealed();
    }

    /** The classes below a sealed interface, with the arguments that it gives them. Any other type is its own only variant. */
    static List<Type> variants(Type type) {
        Class<?> raw = Decoder.erase(type);
        return isSealed(raw)
                ? Stream.of(raw.getPermittedSubclasses()).flatMap(it -> variants(below(type, it)).stream()).distinct().toList()
                : List.of(type);
    }

    private static Type below(Type parent, Class<?> child) {
        List<Type> passed = Stream.of(child.getGenericInterfaces()).filter(it -> Decoder.erase(it) == Decoder.erase(parent))
                .flatMap(it -> it instanceof ParameterizedType generic ? Stream.of(generic.getActualTypeArguments()) : Stream.of())
                .toList();
        return new Generic(child, Stream.of(child.getTypeParameters())
                .map(it -> passed.contains(it) ? argument(parent, passed.indexOf(it)) : Object.class).toList());
    }

    /** For a result whose declared type is not known: the type under which every reader can rebuild it. */
    static Type widest(Object value) {
        if (!(value instanceof Record)) {
            return Object.class;
        }
        return Stream.of(value.getClass().getInterfaces()).filter(Types::isSealed).findFirst().orElse(value.getClass());
    }
}
