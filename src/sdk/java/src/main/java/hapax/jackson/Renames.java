package hapax.jackson;

import com.fasterxml.jackson.annotation.JsonInclude;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.introspect.Annotated;
import com.fasterxml.jackson.databind.introspect.NopAnnotationIntrospector;
import com.fasterxml.jackson.databind.module.SimpleModule;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.IntStream;
import java.util.stream.StreamSupport;

/** Finds a property that was renamed after a result was stored. A lenient mapper would give it null or 0. */
final class Renames {
    private final ObjectMapper mapper;

    Renames(ObjectMapper lenient) {
        mapper = lenient.copy().registerModule(new AllProperties());
    }

    /** Whether {@code value} has lost a member of {@code json}, and has only a default in a property that was not stored. */
    boolean areIn(String json, Object value) {
        try {
            return isRenamed(mapper.readTree(json), mapper.readTree(mapper.writeValueAsString(value)));
        } catch (IOException typeIsOnlyRead) {
            return false;
        }
    }

    private static boolean isRenamed(JsonNode stored, JsonNode read) {
        if (stored.isArray()) {
            return IntStream.range(0, stored.size()).anyMatch(i -> isRenamed(stored.get(i), read.path(i)));
        }

        List<JsonNode> lost = valuesOnlyIn(stored, read);
        boolean hasDefault = false;
        for (JsonNode added : valuesOnlyIn(read, stored)) {
            boolean isAlias = lost.remove(added);
            hasDefault |= !isAlias && isDefault(added);
        }
        return (hasDefault && !lost.isEmpty()) || names(stored).stream().anyMatch(it -> isRenamed(stored.get(it), read.path(it)));
    }

    private static List<JsonNode> valuesOnlyIn(JsonNode object, JsonNode other) {
        return new ArrayList<>(names(object).stream().filter(name -> !other.has(name)).map(object::get).toList());
    }

    private static List<String> names(JsonNode object) {
        var names = new ArrayList<String>();
        object.fieldNames().forEachRemaining(names::add);
        return names;
    }

    private static boolean isDefault(JsonNode value) {
        if (value.isContainerNode()) {
            return StreamSupport.stream(value.spliterator(), false).allMatch(Renames::isDefault);
        }
        return value.isTextual() ? value.asText().isEmpty() : value.asDouble() == 0;
    }

    /** Writes the properties that the application's mapper leaves out when they are null or empty. */
    private static final class AllProperties extends SimpleModule {
        private static final long serialVersionUID = 1;

        @Override
        public void setupModule(SetupContext context) {
            context.insertAnnotationIntrospector(new NopAnnotationIntrospector() {
                private static final long serialVersionUID = 1;

                @Override
                public JsonInclude.Value findPropertyInclusion(Annotated property) {
                    return JsonInclude.Value.construct(JsonInclude.Include.ALWAYS, JsonInclude.Include.ALWAYS);
                }
            });
        }
    }
}
