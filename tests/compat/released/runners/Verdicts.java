import com.fasterxml.jackson.databind.node.JsonNodeFactory;
import java.io.PrintWriter;
import java.io.StringWriter;
import java.util.stream.Collectors;
import org.junit.platform.engine.TestExecutionResult;
import org.junit.platform.engine.UniqueId;
import org.junit.platform.engine.discovery.DiscoverySelectors;
import org.junit.platform.launcher.TestExecutionListener;
import org.junit.platform.launcher.TestIdentifier;
import org.junit.platform.launcher.core.LauncherDiscoveryRequestBuilder;
import org.junit.platform.launcher.core.LauncherFactory;

/** Runs the JUnit tests of the package {@code hapax}, and prints what {@code unit_tests.py} prints. */
final class Verdicts implements TestExecutionListener {
    private static void report(TestIdentifier test, String verdict, String detail) {
        String name = test.getUniqueIdObject().getSegments().stream().skip(1).map(UniqueId.Segment::getValue)
                .map(part -> part.startsWith("#") ? test.getDisplayName() : part).collect(Collectors.joining(" "));
        var line = JsonNodeFactory.instance.objectNode().put("name", name).put("verdict", verdict).put("detail", detail);
        System.out.println("\nVERDICT " + line);
    }

    @Override
    public void executionSkipped(TestIdentifier test, String reason) {
        report(test, "skipped", reason);
    }

    @Override
    public void executionFinished(TestIdentifier test, TestExecutionResult result) {
        var detail = new StringWriter();
        result.getThrowable().ifPresent(error -> error.printStackTrace(new PrintWriter(detail)));
        String verdict = switch (result.getStatus()) {
            case SUCCESSFUL -> "passed";
            case ABORTED -> "skipped";
            case FAILED -> "failed";
        };
        if (test.isTest() || !verdict.equals("passed")) {
            report(test, verdict, detail.toString());
        }
    }

    public static void main(String[] args) {
        var request = LauncherDiscoveryRequestBuilder.request().selectors(DiscoverySelectors.selectPackage("hapax"))
                .configurationParameter("junit.jupiter.execution.timeout.default", "60s").build();
        LauncherFactory.create().execute(request, new Verdicts());
        System.out.println("FINISHED");
        System.exit(0);
    }
}
