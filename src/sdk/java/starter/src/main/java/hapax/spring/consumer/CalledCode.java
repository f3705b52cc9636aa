package hapax.spring.consumer;

import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.stream.Stream;
import org.springframework.asm.ClassReader;
import org.springframework.util.ClassUtils;

/**
 * Reads from class files which classes an application's code uses. A static holder or helper shows in no wiring and no field.
 * The application is what shares a jar, or the first two parts of its package, with a given class.
 */
final class CalledCode {
    /** The tags of a constant pool's references to a field, a method and an interface's method. */
    private static final Set<Integer> MEMBER_TAGS = Set.of(9, 10, 11);

    private static final ClassValue<List<Class<?>>> USED = new ClassValue<>() {
        @Override
        protected List<Class<?>> computeValue(Class<?> type) {
            return read(type);
        }
    };

    private final Class<?> ofApplication;
    private final Set<Class<?>> seen = new HashSet<>();

    CalledCode(Class<?> ofApplication) {
        this.ofApplication = ofApplication;
    }

    /** The classes whose members {@code start} uses, directly or through the application. Each is returned only once. */
    List<Class<?>> from(Class<?> start) {
        var found = new ArrayList<Class<?>>();
        var unread = new ArrayDeque<Class<?>>(List.of(ClassUtils.getUserClass(start)));

        while (!unread.isEmpty()) {
            Class<?> type = unread.pop();
            if (isOfApplication(type)) {
                List<Class<?>> unseen = USED.get(type).stream().filter(seen::add).toList();
                found.addAll(unseen);
                unread.addAll(unseen);
            }
        }
        return found;
    }

    private boolean isOfApplication(Class<?> type) {
        return organisation(type).equals(organisation(ofApplication))
                || Objects.equals(type.getProtectionDomain().getCodeSource(), ofApplication.getProtectionDomain().getCodeSource());
    }

    private static List<String> organisation(Class<?> type) {
        return Stream.of(type.getPackageName().split("\\.")).limit(2).toList();
    }

    private static List<Class<?>> read(Class<?> type) {
        try (InputStream file = type.getResourceAsStream(ClassUtils.getClassFileName(type))) {
            // A proxy or a lambda has no file.
            return file == null ? List.of() : ownersOfMembers(new ClassReader(file), type.getClassLoader());
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private static List<Class<?>> ownersOfMembers(ClassReader file, ClassLoader loader) {
        var names = new HashSet<String>();
        var buffer = new char[file.getMaxStringLength()];
        for (int item = 1; item < file.getItemCount(); item++) {
            int offset = file.getItem(item); // 0 for the second half of a long or a double.
            if (offset > 0 && MEMBER_TAGS.contains(file.readByte(offset - 1))) {
                names.add(file.readClass(offset, buffer).replace('/', '.'));
            }
        }

        var owners = new ArrayList<Class<?>>();
        for (String name : names) {
            // Java's types would match any bean, and code that is not on the class path cannot run.
            if (!name.startsWith("java.") && !name.startsWith("[") && ClassUtils.isPresent(name, loader)) {
                owners.add(ClassUtils.resolveClassName(name, loader));
            }
        }
        return owners;
    }
}
