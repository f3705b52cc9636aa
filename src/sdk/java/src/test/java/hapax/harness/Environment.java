package hapax.harness;

import static java.util.Objects.requireNonNull;

import hapax.ClientBuilder;
import hapax.HapaxClient;
import hapax.Reply;
import hapax.internal.Json;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.UUID;

/** The files of the checkout, and the nodes that {@link Fixture} starts. */
public final class Environment {
    private Environment() {}

    /** A variable of the fixture, and never one that the tests have inherited. */
    public static String variable(String name) {
        return requireNonNull(Fixture.variables().get(name), name);
    }

    public static String read(String relativeToSdk) throws IOException {
        return Files.readString(Path.of(System.getProperty("basedir"), relativeToSdk));
    }

    public static Reply object(Object tree) {
        return new Reply(Json.object(tree));
    }

    /** With a new tenant. */
    public static ClientBuilder client() {
        return HapaxClient.builder().nodes(variable("HAPAX_NODES").split(",")).tenant("java-" + UUID.randomUUID());
    }

    /** The address of the node behind a proxy that injects these faults. */
    public static String faulty(String faults) {
        return variable("HAPAX_FAULTY_PROXY") + "/" + UUID.randomUUID() + "/" + faults;
    }
}
