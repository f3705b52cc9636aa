package hapax.internal;

import java.math.BigDecimal;
import java.math.BigInteger;
import java.net.URI;
import java.time.Duration;
import java.time.Instant;
import java.time.LocalDate;
import java.time.LocalDateTime;
import java.time.LocalTime;
import java.time.MonthDay;
import java.time.OffsetDateTime;
import java.time.OffsetTime;
import java.time.Period;
import java.time.Year;
import java.time.YearMonth;
import java.time.ZoneId;
import java.time.ZonedDateTime;
import java.util.Currency;
import java.util.Date;
import java.util.Locale;
import java.util.Map;
import java.util.OptionalDouble;
import java.util.OptionalInt;
import java.util.OptionalLong;
import java.util.UUID;
import java.util.function.Function;

/** The types whose {@code toString} is exact, with the function that reads it back. */
final class Scalars {
    static final Map<Class<?>, Function<String, ?>> TEXTS = Map.ofEntries(
            Map.entry(String.class, text -> text),
            Map.entry(UUID.class, UUID::fromString),
            Map.entry(URI.class, URI::create),
            Map.entry(Currency.class, Currency::getInstance),
            Map.entry(Instant.class, Instant::parse),
            Map.entry(Duration.class, Duration::parse),
            Map.entry(Period.class, Period::parse),
            Map.entry(YearMonth.class, YearMonth::parse),
            Map.entry(LocalDate.class, LocalDate::parse),
            Map.entry(LocalTime.class, LocalTime::parse),
            Map.entry(LocalDateTime.class, LocalDateTime::parse),
            Map.entry(OffsetDateTime.class, OffsetDateTime::parse),
            Map.entry(ZonedDateTime.class, ZonedDateTime::parse));

    static final Map<Class<?>, Function<BigDecimal, ?>> NUMBERS = Map.of(
            BigDecimal.class, number -> number,
            BigInteger.class, BigDecimal::toBigIntegerExact,
            Long.class, BigDecimal::longValueExact,
            Integer.class, BigDecimal::intValueExact,
            Short.class, BigDecimal::shortValueExact,
            Byte.class, BigDecimal::byteValueExact,
            Double.class, BigDecimal::doubleValue,
            Float.class, BigDecimal::floatValue);

    private Scalars() {}

    /** What stands for a value of the JDK in a request. Any other value is returned as it is. */
    static Object ofRequest(Object value) {
        if (value instanceof Character || value instanceof ZoneId || value instanceof Year || value instanceof MonthDay
                || value instanceof OffsetTime) {
            return value.toString();
        } else if (value instanceof Locale locale) {
            return locale + " " + locale.toLanguageTag(); // Each leaves out some locales' parts.
        } else if (value instanceof OptionalLong number) {
            return number.isPresent() ? number.getAsLong() : null;
        } else if (value instanceof OptionalInt number) {
            return number.isPresent() ? number.getAsInt() : null;
        } else if (value instanceof OptionalDouble number) {
            return number.isPresent() ? number.getAsDouble() : null;
        } else if (value instanceof Date date) {
            return switch (date.getClass().getName()) {
                case "java.util.Date", "java.sql.Timestamp" -> date.toInstant();
                case "java.sql.Date" -> date.toString(); // Its instant depends on the machine's time zone.
                case "java.sql.Time" -> date + "." + Math.floorMod(date.getTime(), 1000);
                default -> date;
            };
        }
        return value;
    }

    /** Whether its values can be the names of a JSON object. */
    static boolean includes(Class<?> type) {
        return TEXTS.containsKey(type) || NUMBERS.containsKey(type) || Enum.class.isAssignableFrom(type);
    }
}
