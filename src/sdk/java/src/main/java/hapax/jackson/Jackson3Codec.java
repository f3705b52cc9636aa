package hapax.jackson;

import com.fasterxml.jackson.annotation.JsonFormat;
import com.fasterxml.jackson.annotation.JsonInclude;
import hapax.Codec;
import hapax.internal.Check;
import hapax.internal.Encoder;
import hapax.internal.Json;
import hapax.internal.Lazy;
import java.io.IOException;
import java.lang.reflect.Type;
import tools.jackson.core.JacksonException;
import tools.jackson.core.JsonGenerator;
import tools.jackson.databind.BeanDescription;
import tools.jackson.databind.DeserializationFeature;
import tools.jackson.databind.JavaType;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.ObjectMapper;
import tools.jackson.databind.SerializationConfig;
import tools.jackson.databind.SerializationContext;
import tools.jackson.databind.SerializationFeature;
import tools.jackson.databind.ValueSerializer;
import tools.jackson.databind.cfg.MapperConfig;
import tools.jackson.databind.introspect.Annotated;
import tools.jackson.databind.introspect.NopAnnotationIntrospector;
import tools.jackson.databind.module.SimpleModule;
import tools.jackson.databind.ser.Serializers;

/** {@link JacksonCodec} for Jackson 3. Each reads what the other has stored. */
public final class Jackson3Codec implements Codec {
    private final ObjectMapper mapper;
    private final ObjectMapper withAllProperties;

    /** Uses a copy of the mapper that keeps decimals exact, and refuses empty beans, futures and streams. */
    public Jackson3Codec(ObjectMapper mapper) {
        this.mapper = mapper.rebuild().addModule(new LazyValues())
                .enable(SerializationFeature.FAIL_ON_EMPTY_BEANS).enable(DeserializationFeature.USE_BIG_DECIMAL_FOR_FLOATS)
                .disable(DeserializationFeature.FAIL_ON_NULL_FOR_PRIMITIVES) // A type may omit its zeros.
                .build();
        withAllProperties = this.mapper.rebuild().addModule(new AllProperties()).build();
    }

    @Override
    public String encode(Object value) throws IOException {
        try {
            return mapper.writeValueAsString(value);
        } catch (JacksonException e) {
            if (e.getCause() instanceof Lazy.UnfinishedException unfinished) {
                throw unfinished;
            }
            throw new IOException(e.getMessage(), e);
        }
    }

    @Override
    public Object decode(String json, Type type) throws IOException {
        try {
            Object value = mapper.readValue(json, mapper.constructType(type));
            Check.that(!hasChanged(json, value), "a property of " + type.getTypeName() + " was renamed, or added as a primitive");
            return value;
        } catch (JacksonException e) {
            throw new IOException(e.getMessage(), e);
        }
    }

    private boolean hasChanged(String json, Object value) {
        try {
            return Renames.areBetween(json, withAllProperties.writeValueAsString(value))
                    || Zeros.areInvented(json, mapper.writeValueAsString(value));
        } catch (JacksonException | IllegalArgumentException typeIsOnlyRead) {
            return false;
        }
    }

    @Override
    public String encodeRequest(Object request) {
        return Json.write(Encoder.request(request, part -> part instanceof JsonNode ? Json.parse(part.toString()) : part));
    }

    /** Jackson would write a future as a bean with the property {@code done}. */
    private static final class LazyValues extends SimpleModule {
        private static final long serialVersionUID = 1;

        @Override
        public void setupModule(SetupContext context) {
            context.addSerializers(new Serializers.Base() {
                @Override
                public ValueSerializer<?> findSerializer(SerializationConfig config, JavaType type,
                        BeanDescription.Supplier description, JsonFormat.Value format) {
                    return Lazy.includes(type.getRawClass()) ? new Unfinished() : null;
                }
            });
        }
    }

    private static final class Unfinished extends ValueSerializer<Object> {
        @Override
        public void serialize(Object value, JsonGenerator out, SerializationContext context) {
            throw new Lazy.UnfinishedException(value.getClass());
        }
    }

    /** Writes the properties that the application's mapper leaves out when they are null or empty. */
    private static final class AllProperties extends SimpleModule {
        private static final long serialVersionUID = 1;

        @Override
        public void setupModule(SetupContext context) {
            context.insertAnnotationIntrospector(new NopAnnotationIntrospector() {
                private static final long serialVersionUID = 1;

                @Override
                public JsonInclude.Value findPropertyInclusion(MapperConfig<?> config, Annotated property) {
                    return JsonInclude.Value.construct(JsonInclude.Include.ALWAYS, JsonInclude.Include.ALWAYS);
                }
            });
        }
    }
}
