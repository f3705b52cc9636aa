package hapax.servlet;

import hapax.Execution;
import hapax.HapaxClient;
import jakarta.servlet.DispatcherType;
import jakarta.servlet.Filter;
import jakarta.servlet.FilterChain;
import jakarta.servlet.ServletException;
import jakarta.servlet.ServletRequest;
import jakarta.servlet.ServletResponse;
import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletResponse;
import java.io.IOException;
import java.util.Optional;

/**
 * Runs a request once per key, and gives every retry the first response. Register it after authentication, with async support,
 * for the dispatcher types REQUEST and ASYNC.
 *
 * <pre>{@code
 * Filter filter = IdempotencyFilter.builder().caller(HttpServletRequest::getRemoteUser).build();
 * }</pre>
 */
public final class IdempotencyFilter implements Filter {
    private final Routes routes;
    private final HapaxClient ownClient;

    /** {@code ownClient} is null if the application gave a client, and so closes it. */
    IdempotencyFilter(Routes routes, HapaxClient ownClient) {
        this.routes = routes;
        this.ownClient = ownClient;
    }

    public static FilterBuilder builder() {
        return new FilterBuilder();
    }

    /** The claim under which this request runs. It is empty if the request runs unprotected. */
    public static Optional<Execution> execution(ServletRequest request) {
        return Exchange.of(request).map(Exchange::execution);
    }

    @Override
    public void doFilter(ServletRequest in, ServletResponse out, FilterChain chain) throws IOException, ServletException {
        if (!(in instanceof HttpServletRequest request) || !(out instanceof HttpServletResponse response)) {
            chain.doFilter(in, out);
        } else if (request.getAttribute(Exchange.ATTRIBUTE) instanceof Exchange running) {
            reenter(running, request, response, chain);
        } else {
            Optional<Routes.Match> match = routes.find(request);
            if (match.isPresent()) {
                protect(match.get(), request, response, chain);
            } else {
                chain.doFilter(request, new OutcomeResponse(response));
            }
        }
    }

    private void protect(Routes.Match match, HttpServletRequest request, HttpServletResponse response, FilterChain chain)
            throws IOException, ServletException {
        Admission.Decision decision = new Admission(match, request).decide();
        if (decision instanceof Admission.Respond respond) {
            Responses.send(Refusals.formatted(respond.answer(), match.route().refusal), response);
        } else if (decision instanceof Admission.Pass pass) {
            var filtered = new OutcomeResponse(response);
            chain.doFilter(new PairedRequest(pass.request(), filtered), filtered);
        } else {
            var exchange = new Exchange(this, match.route(), (Admission.Run) decision, response);
            request.setAttribute(Exchange.ATTRIBUTE, exchange);
            exchange.start(chain);
        }
    }

    private void reenter(Exchange running, HttpServletRequest request, HttpServletResponse response, FilterChain chain)
            throws IOException, ServletException {
        DispatcherType dispatch = request.getDispatcherType();
        if (running.belongsTo(this) && dispatch == DispatcherType.ASYNC) {
            running.dispatch(request, response, chain);
        } else if (!running.belongsTo(this) && dispatch == DispatcherType.REQUEST && routes.find(request).isPresent()) {
            String why = "two IdempotencyFilters protect this request: exempt its path in one of them";
            running.crash(why); // Not a release: a filter between the two may have had an effect.
            throw new IllegalStateException(why);
        } else {
            chain.doFilter(request, response);
        }
    }

    /** Closes the client if the filter created it, which waits for outcomes that are not recorded yet. */
    @Override
    public void destroy() {
        if (ownClient != null) {
            ownClient.close();
        }
    }
}
