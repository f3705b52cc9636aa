package hapax.internal;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;

/** This process, as a record names it to operators. */
public final class Holder {
    private static final int HOST_BYTES_MAX = 100;

    public static final String NAME = Text.clip(host(), HOST_BYTES_MAX) + ", pid " + ProcessHandle.current().pid();

    private Holder() {}

    /** {@code InetAddress} would ask the name service, which may take seconds. */
    private static String host() {
        try {
            return Files.readString(Path.of("/proc/sys/kernel/hostname")).strip();
        } catch (IOException notLinux) {
            return System.getenv().getOrDefault("HOSTNAME", System.getenv().getOrDefault("COMPUTERNAME", "an unnamed host"));
        }
    }
}
