package hapax.servlet;

import jakarta.servlet.http.HttpServletRequest;

/** Checks the signature of a request before its key is claimed. */
@FunctionalInterface
public interface Verifier {
    /**
     * Returns whether the signature is valid.
     *
     * @throws Exception if it is not, or cannot be checked; the request is refused
     */
    boolean isSigned(HttpServletRequest request, byte[] body) throws Exception;
}
