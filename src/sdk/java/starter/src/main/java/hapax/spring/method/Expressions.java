package hapax.spring.method;

import hapax.internal.Check;
import java.lang.reflect.Method;
import java.math.BigInteger;
import java.time.LocalDate;
import java.time.YearMonth;
import java.util.HashMap;
import java.util.Map;
import java.util.UUID;
import java.util.function.Function;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.springframework.beans.factory.BeanFactory;
import org.springframework.context.expression.BeanFactoryResolver;
import org.springframework.core.DefaultParameterNameDiscoverer;
import org.springframework.expression.EvaluationContext;
import org.springframework.expression.spel.ExpressionState;
import org.springframework.expression.spel.SpelNode;
import org.springframework.expression.spel.ast.CompoundExpression;
import org.springframework.expression.spel.ast.OpPlus;
import org.springframework.expression.spel.ast.Operator;
import org.springframework.expression.spel.ast.PropertyOrFieldReference;
import org.springframework.expression.spel.ast.StringLiteral;
import org.springframework.expression.spel.ast.VariableReference;
import org.springframework.expression.spel.standard.SpelExpression;
import org.springframework.expression.spel.standard.SpelExpressionParser;
import org.springframework.expression.spel.support.StandardEvaluationContext;

/** Turns the expressions of one method into functions of its arguments. */
final class Expressions {
    private static final SpelExpressionParser PARSER = new SpelExpressionParser();

    private final Map<String, Integer> positions = new HashMap<>();
    private final StandardEvaluationContext shared = new StandardEvaluationContext();
    private final String[] names;

    Expressions(Method method, BeanFactory beans) {
        names = new DefaultParameterNameDiscoverer().getParameterNames(method);
        for (int i = 0; i < method.getParameterCount(); i++) {
            positions.put("p" + i, i);
            positions.put("a" + i, i);
        }
        for (int i = 0; names != null && i < names.length; i++) {
            positions.put(names[i], i);
        }
        shared.setBeanResolver(new BeanFactoryResolver(beans));
    }

    EvaluationContext context(Object[] arguments) {
        var context = new StandardEvaluationContext() {
            @Override
            public Object lookupVariable(String name) {
                return arguments[positions.get(name)];
            }
        };
        shared.applyDelegatesTo(context); // They cache what reflection finds.
        context.setBeanResolver(shared.getBeanResolver());
        return context;
    }

    Function<EvaluationContext, Object> value(String attribute, String text) {
        return parse(attribute, text)::getValue;
    }

    Function<EvaluationContext, Object> key(String text) {
        Check.that(variables(parse("key", text).getAST()).findAny().isPresent(), "key names no parameter: " + remedy());
        return id("key", text);
    }

    /** Each part of a concatenation must be an id too: SpEL would write null as "null", and so give two requests one key. */
    Function<EvaluationContext, Object> id(String attribute, String text) {
        SpelNode root = parse(attribute, text).getAST();
        return context -> id(attribute, root, new ExpressionState(context));
    }

    private static Object id(String attribute, SpelNode node, ExpressionState state) {
        if (node instanceof OpPlus && node.getChildCount() == 2) {
            Object left = id(attribute, node.getChild(0), state);
            Object right = id(attribute, node.getChild(1), state);
            Check.that((left instanceof String || right instanceof String) && !(left instanceof byte[] || right instanceof byte[]),
                    attribute + " adds values that are no text: join ids as in #a + ':' + #b");
            return left.toString() + right;
        }

        Object value = node.getValue(state);
        if (value instanceof Enum<?> constant) {
            return constant.name();
        } else if (node instanceof StringLiteral || isId(value)) {
            return value;
        }
        throw new IllegalArgumentException(node.toStringAST() + " in " + attribute + " is "
                + (value == null || value instanceof String || value instanceof byte[] ? "null or empty"
                        : "a " + value.getClass().getName() + ": name a string, a UUID or an integer in it"));
    }

    private static boolean isId(Object value) {
        return (value instanceof String text && !text.isBlank()) || (value instanceof byte[] bytes && bytes.length > 0)
                || value instanceof UUID || value instanceof Integer || value instanceof Long || value instanceof BigInteger
                || value instanceof LocalDate || value instanceof YearMonth;
    }

    private SpelExpression parse(String attribute, String text) {
        Check.that(!text.isBlank(), attribute + " is empty");
        SpelExpression expression = PARSER.parseRaw(text);
        variables(expression.getAST()).forEach(name ->
                Check.that(positions.containsKey(name), "#" + name + " in " + attribute + " is no parameter: " + remedy()));

        SpelNode first = expression.getAST();
        while (first instanceof CompoundExpression || first instanceof Operator) {
            first = first.getChild(0);
        }
        Check.that(!(first instanceof PropertyOrFieldReference), attribute + " is an expression: write #parameter, or 'text'");
        return expression;
    }

    private static Stream<String> variables(SpelNode node) {
        return node instanceof VariableReference ? Stream.of(node.toStringAST().substring(1)).filter(it -> !it.equals("this"))
                : IntStream.range(0, node.getChildCount()).mapToObj(node::getChild).flatMap(Expressions::variables);
    }

    private String remedy() {
        if (names == null) {
            return "compile with -parameters, or use #p0";
        }
        return names.length == 0 ? "pass the key to the method" : "use #" + String.join(" or #", names);
    }
}
