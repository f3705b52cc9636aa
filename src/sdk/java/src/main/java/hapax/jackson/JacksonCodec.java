package hapax.jackson;

import com.fasterxml.jackson.annotation.JsonInclude;
import com.fasterxml.jackson.core.JsonGenerator;
import com.fasterxml.jackson.databind.BeanDescription;
import com.fasterxml.jackson.databind.DeserializationFeature;
import com.fasterxml.jackson.databind.JavaType;
import com.fasterxml.jackson.databind.JsonMappingException;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.JsonSerializer;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.SerializationConfig;
import com.fasterxml.jackson.databind.SerializationFeature;
import com.fasterxml.jackson.databind.SerializerProvider;
import com.fasterxml.jackson.databind.introspect.Annotated;
import com.fasterxml.jackson.databind.introspect.NopAnnotationIntrospector;
import com.fasterxml.jackson.databind.module.SimpleModule;
import com.fasterxml.jackson.databind.ser.Serializers;
import hapax.Codec;
import hapax.internal.Check;
import hapax.internal.Encoder;
import hapax.internal.Json;
import hapax.internal.Lazy;
import java.io.IOException;
import java.lang.reflect.Type;

/** Stores results and checkpoints with Jackson 2. Requests still count by all of their fields, and may hold a {@link JsonNode}. */
public final class JacksonCodec implements Codec {
    private final ObjectMapper mapper;
    private final ObjectMapper withAllProperties;

    /** Uses a copy of the mapper that keeps decimals exact, and refuses empty beans, futures and streams. */
    public JacksonCodec(ObjectMapper mapper) {
        this.mapper = copy(mapper)
                .enable(SerializationFeature.FAIL_ON_EMPTY_BEANS).enable(DeserializationFeature.USE_BIG_DECIMAL_FOR_FLOATS);
        this.mapper.setSerializerFactory(this.mapper.getSerializerFactory().withAdditionalSerializers(new LazyValues()));
        withAllProperties = copy(this.mapper).registerModule(new AllProperties());
    }

    private static ObjectMapper copy(ObjectMapper mapper) {
        try {
            return mapper.copy();
        } catch (IllegalStateException subclassWithoutCopy) {
            return new ObjectMapper(mapper) {
                private static final long serialVersionUID = 1;
            };
        }
    }

    @Override
    public String encode(Object value) throws IOException {
        try {
            return mapper.writeValueAsString(value);
        } catch (JsonMappingException e) {
            if (e.getCause() instanceof Lazy.UnfinishedException unfinished) {
                throw unfinished;
            }
            throw e;
        }
    }

    @Override
    public Object decode(String json, Type type) throws IOException {
        Object value = mapper.readValue(json, mapper.constructType(type));
        Check.that(!hasChanged(json, value), "a property of " + type.getTypeName() + " was renamed, or added as a primitive");
        return value;
    }

    private boolean hasChanged(String json, Object value) {
        try {
            return Renames.areBetween(json, withAllProperties.writeValueAsString(value))
                    || Zeros.areInvented(json, mapper.writeValueAsString(value));
        } catch (IOException | IllegalArgumentException typeIsOnlyRead) {
            return false;
        }
    }

    @Override
    public String encodeRequest(Object request) {
        return Json.write(Encoder.request(request, part -> part instanceof JsonNode ? Json.parse(part.toString()) : part));
    }

    /** Jackson would write a future as a bean with the property {@code done}. */
    private static final class LazyValues extends Serializers.Base {
        @Override
        public JsonSerializer<?> findSerializer(SerializationConfig config, JavaType type, BeanDescription description) {
            if (!Lazy.includes(type.getRawClass())) {
                return null;
            }
            return new JsonSerializer<Object>() {
                @Override
                public void serialize(Object value, JsonGenerator out, SerializerProvider provider) {
                    throw new Lazy.UnfinishedException(value.getClass());
                }
            };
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
                public JsonInclude.Value findPropertyInclusion(Annotated property) {
                    return JsonInclude.Value.construct(JsonInclude.Include.ALWAYS, JsonInclude.Include.ALWAYS);
                }
            });
        }
    }
}
