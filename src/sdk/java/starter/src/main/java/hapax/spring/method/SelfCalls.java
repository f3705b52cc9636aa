package hapax.spring.method;

import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.util.Collections;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.Map;
import java.util.Set;
import java.util.WeakHashMap;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.springframework.aop.support.AopUtils;
import org.springframework.asm.ClassReader;
import org.springframework.asm.ClassVisitor;
import org.springframework.asm.MethodVisitor;
import org.springframework.asm.Opcodes;
import org.springframework.asm.SpringAsmInfo;
import org.springframework.util.ClassUtils;

/**
 * Finds in the class files of a bean a call of an annotated method through {@code this}, which no proxy sees. That includes calls
 * from lambdas, method references, inner classes, superclasses and default methods.
 */
final class SelfCalls extends ClassVisitor {
    private static final Set<Class<?>> CHECKED = Collections.synchronizedSet(Collections.newSetFromMap(new WeakHashMap<>()));

    /** The annotated methods, by each name and descriptor under which they can be called. */
    private final Map<String, Method> annotated;
    private final Class<?> owner;
    private final Set<String> ownTypes;
    private final boolean isOfBean;

    private SelfCalls(Map<String, Method> annotated, Class<?> owner, Set<Class<?>> hierarchy) {
        super(SpringAsmInfo.ASM_VERSION);
        this.annotated = annotated;
        this.owner = owner;
        ownTypes = hierarchy.stream().map(Class::descriptorString).collect(Collectors.toSet());
        isOfBean = hierarchy.contains(owner);
    }

    /** Throws if the bean's own code calls one of these methods past its proxy. */
    static void refuse(Class<?> bean, Set<Method> methods) {
        if (methods.isEmpty() || CHECKED.contains(bean)) {
            return;
        }
        Class<?> type = ClassUtils.getUserClass(bean);
        var hierarchy = new LinkedHashSet<Class<?>>();
        addHierarchy(type, hierarchy);

        var annotated = new HashMap<String, Method>();
        for (Method method : methods) {
            hierarchy.stream().flatMap(it -> Stream.of(it.getDeclaredMethods()))
                    .filter(it -> it.getName().equals(method.getName()) && !Modifier.isPrivate(it.getModifiers())
                            && AopUtils.getMostSpecificMethod(it, type).equals(AopUtils.getMostSpecificMethod(method, type)))
                    .forEach(it -> annotated.put(it.getName() + org.springframework.asm.Type.getMethodDescriptor(it), method));
        }

        hierarchy.stream().filter(SelfCalls::mayRunOnBean).flatMap(SelfCalls::withInnerClasses).distinct()
                .forEach(owner -> new SelfCalls(annotated, owner, hierarchy).read());
        CHECKED.add(bean);
    }

    private static void addHierarchy(Class<?> type, Set<Class<?>> hierarchy) {
        if (type != null && hierarchy.add(type)) {
            addHierarchy(type.getSuperclass(), hierarchy);
            Stream.of(type.getInterfaces()).forEach(it -> addHierarchy(it, hierarchy));
        }
    }

    /** A bean that is a Consumer does not call {@code andThen}, whose lambda calls {@code accept}. */
    private static boolean mayRunOnBean(Class<?> type) {
        return !type.getName().startsWith("java.") && !(type.isInterface() && type.getName().startsWith("org.springframework."));
    }

    private static Stream<Class<?>> withInnerClasses(Class<?> type) {
        return Stream.concat(Stream.of(type),
                Stream.of(type.getNestMembers()).filter(it -> it.getName().startsWith(type.getName() + "$")));
    }

    private void read() {
        try (InputStream file = owner.getResourceAsStream(ClassUtils.getClassFileName(owner))) {
            if (file != null) { // A proxy has no file.
                new ClassReader(file).accept(this, ClassReader.SKIP_DEBUG | ClassReader.SKIP_FRAMES);
            }
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    @Override
    public MethodVisitor visitMethod(int access, String name, String descriptor, String signature, String[] exceptions) {
        if ((access & Opcodes.ACC_BRIDGE) != 0) {
            return null;
        }
        boolean hasBean = isOfBean && (access & Opcodes.ACC_STATIC) == 0;
        return new ThisFlow(hasBean, ownTypes, (called, isSuper) -> {
            Method method = annotated.get(called);
            boolean continuesOverride = isSuper && method == annotated.get(name + descriptor);
            if (method != null && !continuesOverride) {
                throw IdempotentAdvisor.refusal(method, owner.getName() + "." + name + " calls it through this, "
                        + "which no proxy sees: call it through another bean, or through a @Lazy reference to this one");
            }
        });
    }
}
