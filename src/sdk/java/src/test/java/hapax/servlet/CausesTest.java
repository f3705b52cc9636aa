package hapax.servlet;

import static org.junit.jupiter.api.Assertions.assertEquals;

import com.fasterxml.jackson.core.JsonParseException;
import java.io.UncheckedIOException;
import java.net.SocketTimeoutException;
import org.junit.jupiter.api.Test;
import org.springframework.http.HttpStatus;
import org.springframework.web.client.HttpClientErrorException;
import org.springframework.web.client.HttpServerErrorException;

class CausesTest extends InTomcat {
    private void assertAdvised(String state, int status, Exception cause) throws Exception {
        serve((request, response) -> {
            request.setAttribute("org.springframework.web.servlet.DispatcherServlet.EXCEPTION", new IllegalStateException(cause));
            response.setStatus(status);
        });
        post("/");
        assertEquals(state, state("/"));
    }

    @Test
    void anotherServicesDenialReleasesNothing() throws Exception {
        assertAdvised("in_doubt", 401, new HttpClientErrorException(HttpStatus.UNAUTHORIZED));
    }

    @Test
    void aTimeoutIsNoRefusal() throws Exception {
        assertAdvised("in_doubt", 400, new UncheckedIOException(new SocketTimeoutException()));
    }

    @Test
    void norIsAnotherServicesFailure() throws Exception {
        assertAdvised("in_doubt", 400, new HttpServerErrorException(HttpStatus.GATEWAY_TIMEOUT));
    }

    @Test
    void itsDeclineIsOne() throws Exception {
        assertAdvised("completed", 402, new HttpClientErrorException(HttpStatus.PAYMENT_REQUIRED));
    }

    @Test
    void soIsBadInput() throws Exception {
        assertAdvised("completed", 400, new JsonParseException(null, "unexpected end"));
    }
}
