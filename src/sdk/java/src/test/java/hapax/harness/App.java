package hapax.harness;

import jakarta.servlet.DispatcherType;
import jakarta.servlet.Filter;
import jakarta.servlet.MultipartConfigElement;
import jakarta.servlet.ServletException;
import jakarta.servlet.http.HttpServlet;
import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletResponse;
import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.nio.file.Files;
import java.util.EnumSet;
import java.util.logging.Level;
import java.util.logging.Logger;
import org.apache.catalina.Context;
import org.apache.catalina.LifecycleException;
import org.apache.catalina.startup.ExpandWar;
import org.apache.catalina.startup.Tomcat;

/** A Tomcat with some filters before one handler. */
public final class App implements AutoCloseable {
    public static final HttpClient HTTP = HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();
    public static final EnumSet<DispatcherType> DISPATCHES = EnumSet.of(DispatcherType.REQUEST, DispatcherType.ASYNC);

    private static final Logger TOMCAT_LOG = Logger.getLogger("org.apache");

    public interface Handler {
        void handle(HttpServletRequest request, HttpServletResponse response) throws Exception;
    }

    private final Tomcat tomcat = new Tomcat();

    public App(int port, EnumSet<DispatcherType> dispatches, Handler handler, Filter... filters)
            throws IOException, LifecycleException {
        TOMCAT_LOG.setLevel(Level.SEVERE);
        tomcat.setBaseDir(Files.createTempDirectory("tomcat").toString());
        tomcat.setPort(port);
        tomcat.getConnector().setProperty("address", "127.0.0.1");
        tomcat.getConnector().setProperty("maxKeepAliveRequests", "-1");
        tomcat.getConnector().setEncodedSolidusHandling("passthrough");
        tomcat.addContext("", null).addServletContainerInitializer((classes, context) -> {
            for (Filter filter : filters) {
                var registration = context.addFilter(filter.toString(), filter);
                registration.setAsyncSupported(true);
                registration.addMappingForUrlPatterns(dispatches, true, "/*");
            }
            var servlet = context.addServlet("handler", servlet(handler));
            servlet.setAsyncSupported(true);
            servlet.setMultipartConfig(new MultipartConfigElement(""));
            servlet.addMapping("/");
        }, null);
        tomcat.start();
    }

    private static HttpServlet servlet(Handler handler) {
        return new HttpServlet() {
            @Override
            protected void service(HttpServletRequest request, HttpServletResponse response) throws ServletException {
                try {
                    handler.handle(request, response);
                } catch (Exception e) {
                    throw new ServletException(e); // As Spring does.
                }
            }
        };
    }

    public HttpRequest.Builder request(String target) {
        return HttpRequest.newBuilder(URI.create("http://127.0.0.1:" + tomcat.getConnector().getLocalPort() + target));
    }

    /** As Tomcat 11 does by default. */
    public void suspendAfterForward() {
        ((Context) tomcat.getHost().findChild("")).setSuspendWrappedResponseAfterForward(true);
    }

    public void await() {
        tomcat.getServer().await();
    }

    @Override
    public void close() throws LifecycleException {
        tomcat.stop();
        tomcat.destroy();
        ExpandWar.delete(tomcat.getServer().getCatalinaBase());
    }
}
