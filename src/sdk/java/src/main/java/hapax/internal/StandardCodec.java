package hapax.internal;

import hapax.Codec;
import java.lang.reflect.Type;
import java.util.HashSet;

/** The codec of a client that was given none. */
public final class StandardCodec implements Codec {
    @Override
    public String encode(Object value) {
        return encode(value, Object.class);
    }

    /** A record is named where its declared type is a sealed interface. */
    String encode(Object value, Type declared) {
        return Json.write(Encoder.result(value, declared));
    }

    @Override
    public Object decode(String json, Type type) {
        return Decoder.value(Json.parse(json), type);
    }

    @Override
    public void check(Type type) {
        Decoder.check(type, new HashSet<>());
    }
}
