package hapax.harness;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.Map;
import org.junit.platform.launcher.LauncherSession;
import org.junit.platform.launcher.LauncherSessionListener;

/** Runs {@code src/sdk/fixture.py} from the first test that needs a node to the end of all tests. It ends with its input. */
public final class Fixture implements LauncherSessionListener {
    private static final Path SDK = Path.of(System.getProperty("basedir", "."));
    private static final Path LOG = SDK.resolve("target/fixture.log");

    private static Process process;
    private static Map<String, String> variables;
    private static IOException failure;

    static synchronized Map<String, String> variables() {
        if (variables == null && failure == null) {
            try {
                variables = start();
            } catch (IOException e) {
                failure = e;
            }
        }
        if (failure != null) {
            throw new UncheckedIOException(failure.getMessage(), failure);
        }
        return variables;
    }

    @Override
    public void launcherSessionClosed(LauncherSession session) {
        try {
            stop();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private static Map<String, String> start() throws IOException {
        process = new ProcessBuilder("python3", SDK.resolve("../fixture.py").toString()).redirectError(LOG.toFile()).start();

        var printed = new HashMap<String, String>();
        BufferedReader lines = process.inputReader();
        for (String line = lines.readLine(); line != null; line = lines.readLine()) {
            if (line.isEmpty()) {
                return Map.copyOf(printed);
            }
            String[] parts = line.split("=", 2);
            printed.put(parts[0], parts[1]);
        }

        process.onExit().join();
        throw new IOException(Files.readString(LOG).strip());
    }

    private static synchronized void stop() throws IOException {
        if (variables == null) {
            return;
        }
        variables = null;
        process.getOutputStream().close();
        if (process.onExit().join().exitValue() != 0) {
            throw new IOException(Files.readString(LOG).strip());
        }
    }
}
