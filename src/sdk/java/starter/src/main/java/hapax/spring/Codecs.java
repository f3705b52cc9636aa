package hapax.spring;

import hapax.Codec;
import hapax.jackson.Jackson3Codec;
import hapax.jackson.JacksonCodec;
import hapax.spring.method.Libraries;
import hapax.spring.method.ResponseCodec;
import java.util.Optional;
import org.springframework.beans.factory.BeanFactory;

/** Chooses the client's codec. A nested class is loaded only if its library is there. */
final class Codecs {
    private Codecs() {}

    /** The application's own, else that of its mapper, else the standard one. */
    static Codec of(BeanFactory beans) {
        boolean hasWeb = Libraries.has("org.springframework.http.ResponseEntity");
        return unique(beans, Codec.class)
                .or(() -> Libraries.has("tools.jackson.databind.ObjectMapper") ? Jackson3.of(beans) : Optional.empty())
                .or(() -> Libraries.has("com.fasterxml.jackson.databind.ObjectMapper") ? Jackson2.of(beans) : Optional.empty())
                .map(codec -> hasWeb ? ResponseCodec.around(codec) : codec)
                .orElseGet(Codec::standard);
    }

    private static <T> Optional<T> unique(BeanFactory beans, Class<T> type) {
        return Optional.ofNullable(beans.getBeanProvider(type).getIfUnique());
    }

    private static final class Jackson2 {
        static Optional<Codec> of(BeanFactory beans) {
            return unique(beans, com.fasterxml.jackson.databind.ObjectMapper.class).map(JacksonCodec::new);
        }
    }

    private static final class Jackson3 {
        static Optional<Codec> of(BeanFactory beans) {
            return unique(beans, tools.jackson.databind.json.JsonMapper.class).map(Jackson3Codec::new);
        }
    }
}
