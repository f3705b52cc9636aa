package hapax.internal;

import java.lang.reflect.Field;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collection;
import java.util.Collections;
import java.util.IdentityHashMap;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.Spliterator;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Flow;
import java.util.concurrent.Future;
import java.util.function.Supplier;
import java.util.stream.BaseStream;
import java.util.stream.Stream;

/** Values that stand for work still to be done. Storing one would record a success for work that never ran. */
public final class Lazy {
    private static final List<Class<?>> TYPES = List.of(Future.class, CompletionStage.class, BaseStream.class, Iterator.class,
            Spliterator.class, Flow.Publisher.class, Callable.class, Runnable.class, Supplier.class);
    private static final List<String> NAMES = List.of(
            "org.reactivestreams.Publisher",
            "org.springframework.web.context.request.async.DeferredResult",
            "org.springframework.web.context.request.async.WebAsyncTask",
            "org.springframework.web.servlet.mvc.method.annotation.ResponseBodyEmitter",
            "org.springframework.web.servlet.mvc.method.annotation.StreamingResponseBody",
            "io.reactivex.rxjava3.core.CompletableSource", "io.reactivex.rxjava3.core.MaybeSource",
            "io.reactivex.rxjava3.core.ObservableSource", "io.reactivex.rxjava3.core.SingleSource",
            "io.smallrye.mutiny.Uni", "kotlinx.coroutines.Deferred", "kotlinx.coroutines.flow.Flow");
    private static final ClassValue<Boolean> IS_LAZY = new ClassValue<>() {
        @Override
        protected Boolean computeValue(Class<?> type) {
            return !Enum.class.isAssignableFrom(type) && (type.isSynthetic()
                    || TYPES.stream().anyMatch(it -> it.isAssignableFrom(type))
                    || NAMES.stream().anyMatch(it -> inherits(type, it)));
        }
    };

    /** A result is or holds a lazy value. */
    public static final class UnfinishedException extends IllegalStateException {
        private static final long serialVersionUID = 1;

        public UnfinishedException(Class<?> type) {
            super("the result holds a " + type.getName() + ", so the work may not have finished: join or collect it");
        }
    }

    private Lazy() {}

    public static boolean includes(Class<?> type) {
        return IS_LAZY.get(type);
    }

    /** {@code instanceof} for a type that need not be on the class path. */
    public static boolean inherits(Class<?> type, String name) {
        return type != null && (type.getName().equals(name) || inherits(type.getSuperclass(), name)
                || Stream.of(type.getInterfaces()).anyMatch(it -> inherits(it, name)));
    }

    /** Waits for a future, and collects a stream or an iterator into a list. */
    public static Object finish(Object value) {
        if (value instanceof CompletionStage<?> stage) {
            return finish(stage.toCompletableFuture().join());
        } else if (value instanceof Future<?> future) {
            return finish(await(future));
        } else if (value instanceof BaseStream<?, ?> stream) {
            try (stream) {
                return finish(stream.iterator());
            }
        } else if (value instanceof Iterator<?> iterator) {
            var items = new ArrayList<Object>();
            iterator.forEachRemaining(items::add);
            return items;
        }
        return value;
    }

    private static Object await(Future<?> future) {
        try {
            return future.get();
        } catch (ExecutionException e) {
            throw new CompletionException(e.getCause());
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new CompletionException(e);
        }
    }

    /** Searches containers and records, whatever the codec would make of them. */
    static void requireFinished(Object result) {
        Set<Object> seen = Collections.newSetFromMap(new IdentityHashMap<>());
        var pending = new ArrayList<Object>();
        pending.add(result);
        while (!pending.isEmpty()) {
            Object value = pending.remove(pending.size() - 1);
            if (value != null && !Scalars.includes(value.getClass()) && seen.add(value)) {
                if (includes(value.getClass())) {
                    throw new UnfinishedException(value.getClass());
                }
                pending.addAll(parts(value));
            }
        }
    }

    private static Collection<?> parts(Object value) {
        if (value instanceof Collection<?> items) {
            return items;
        } else if (value instanceof Map<?, ?> map) {
            return map.values();
        } else if (value instanceof Object[] array) {
            return Arrays.asList(array);
        } else if (value instanceof Optional<?> optional) {
            return optional.stream().toList();
        } else if (value instanceof Record) {
            return Shape.of(value.getClass()).fields.stream().filter(Field::trySetAccessible)
                    .map(field -> Encoder.read(field, value)).toList();
        }
        return List.of();
    }
}
