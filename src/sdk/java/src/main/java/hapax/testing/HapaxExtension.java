package hapax.testing;

import hapax.HapaxClient;
import java.util.function.Supplier;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.junit.jupiter.api.extension.ExtensionContext.Namespace;
import org.junit.jupiter.api.extension.ParameterContext;
import org.junit.jupiter.api.extension.ParameterResolver;

/** For JUnit: fills in parameters of the types {@link TestNode}, one for the run, and {@link HapaxClient}, one for each test. */
@SuppressWarnings({"deprecation", "try"}) // JUnit 5 has nothing in place of what JUnit 6 deprecates.
public final class HapaxExtension implements ParameterResolver {
    private static final Namespace NAMESPACE = Namespace.create(HapaxExtension.class);

    private record Owned(AutoCloseable resource) implements ExtensionContext.Store.CloseableResource, AutoCloseable {
        @Override
        public void close() throws Exception {
            resource.close();
        }
    }

    @Override
    public boolean supportsParameter(ParameterContext parameter, ExtensionContext context) {
        Class<?> type = parameter.getParameter().getType();
        return type == HapaxClient.class || type == TestNode.class;
    }

    @Override
    public Object resolveParameter(ParameterContext parameter, ExtensionContext context) {
        var node = (TestNode) own(context.getRoot(), TestNode.class, TestNode::start);
        if (parameter.getParameter().getType() == TestNode.class) {
            return node;
        }
        // A test shares its client with its @BeforeEach. A constructor has the context of the class, yet runs for each test.
        Object key = context.getTestMethod().isPresent() ? context.getUniqueId() : new Object();
        return own(context, key, () -> node.client().build());
    }

    private static AutoCloseable own(ExtensionContext context, Object key, Supplier<AutoCloseable> create) {
        return context.getStore(NAMESPACE).getOrComputeIfAbsent(key, absent -> new Owned(create.get()), Owned.class).resource;
    }
}
