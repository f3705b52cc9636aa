package hapaxhttp

import (
	"fmt"
	"maps"
	"math"
	"net/http"
	"reflect"
	"slices"
	"strconv"
	"time"

	"hapax"
)

// An Option configures a middleware. A later option replaces an earlier one of its kind.
type Option func(*config)

// Strict does nothing: a key is always released only on proof that nothing happened. False is an error.
//
// Deprecated: Leave it out.
func Strict(strict bool) Option {
	return func(c *config) {
		c.require(strict, "Strict(false) would run a request twice: remove it, and let a limiter inside the middleware send "+
			"Hapax-Outcome: release, or name its status in Outcomes")
	}
}

// CallerID is a type that can identify a caller. An array of 16 bytes is a UUID.
type CallerID interface {
	~string | ~int | ~int32 | ~int64 | ~uint | ~uint32 | ~uint64 | ~[16]byte
}

// Caller names the authenticated client of a request. Each caller has its own keys, in a tenant below the middleware's.
// A zero value, a blank string or "<nil>" means that the caller is unknown, and the request is refused. So is a caller that can
// change between tries: a JWT that expires, or what fmt prints of an object or a pointer.
func Caller[ID CallerID](identify func(*http.Request) ID) Option {
	return func(c *config) {
		c.oneCaller, c.caller = false, nil
		if identify != nil {
			c.caller = func(r *http.Request) string { return formatID(reflect.ValueOf(identify(r))) }
		}
	}
}

// formatID ignores a String method, which may give many callers one name.
func formatID(id reflect.Value) string {
	switch {
	case id.IsZero():
		return ""
	case id.CanInt():
		return strconv.FormatInt(id.Int(), 10)
	case id.CanUint():
		return strconv.FormatUint(id.Uint(), 10)
	case id.Kind() == reflect.Array:
		b := id.Convert(reflect.TypeFor[[16]byte]()).Interface().([16]byte)
		return fmt.Sprintf("%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:])
	}
	return id.String()
}

// OneCaller makes all clients share their keys, and so their responses. Use it for webhooks, or clients that trust each other.
func OneCaller() Option { return func(c *config) { c.oneCaller, c.caller = true, nil } }

// Tenant sets the tenant, instead of the client's.
func Tenant(tenant string) Option { return func(c *config) { c.tenant = tenant } }

// Operation sets the operation, by default "http". Routes with the same operation share their keys and their policy.
func Operation(name string) Option { return func(c *config) { c.operation = name } }

// Methods sets the methods that must bring a key, by default POST and PATCH. Other unsafe methods are protected if they bring one.
func Methods(methods ...string) Option {
	return func(c *config) { c.methods, c.choseMethods = slices.Clone(methods), true }
}

// Exempt passes the requests that match on without protection.
func Exempt(match func(*http.Request) bool) Option { return func(c *config) { c.exempt = match } }

// Required sets whether a request without a key is refused, which is the default, or runs unprotected.
func Required(required bool) Option { return func(c *config) { c.route.Required = required } }

// PassWhenUnavailable sets whether requests run unprotected while the cluster is down. By default they get 503.
func PassWhenUnavailable(pass bool) Option { return func(c *config) { c.passUnavailable = pass } }

// KeyFrom says where the key is: "header:NAME", "json:/POINTER", "form:NAME" or "path:NAME". The default is the header
// Idempotency-Key. A path's value comes from [http.Request.PathValue], so the middleware must then be inside the router.
// Such a key is always required.
func KeyFrom(source string) Option {
	return func(c *config) {
		c.require(source != "", "KeyFrom is empty")
		c.key = keySource{places: []string{source}}
	}
}

// KeyFromAll makes the key of several parts, each named as in [KeyFrom]. A request with only some of them gets 400.
func KeyFromAll(sources ...string) Option {
	return func(c *config) {
		c.require(len(sources) > 0, "KeyFromAll is empty")
		c.key = keySource{places: slices.Clone(sources)}
	}
}

// KeyFunc finds the key with a function, which returns "" if there is none. It must not change the body.
func KeyFunc(find func(r *http.Request, body []byte) string) Option {
	return func(c *config) {
		c.require(find != nil, "KeyFunc is nil")
		c.key = keySource{find: find}
	}
}

// FirstSentFrom says where a request has the time at which it was first sent: in its "key", which must then be a UUID of version 7
// or a ULID, in "header:NAME", or with "header" in Idempotency-First-Sent. A request with a bad time gets 400.
func FirstSentFrom(source string) Option {
	return func(c *config) {
		c.require(source != "", "FirstSentFrom is empty")
		c.route.FirstSentFrom = source
	}
}

// FirstSent finds that time with a function, which must not change the body. If it returns the zero time, [FirstSentFrom] applies.
func FirstSent(find func(r *http.Request, body []byte) time.Time) Option {
	return func(c *config) {
		c.require(find != nil, "FirstSent is nil")
		c.firstSent = find
	}
}

// Only compares just these members of a JSON body, given as pointers such as "/amount".
func Only(pointers ...string) Option {
	return func(c *config) { c.route.Only = slices.Clone(pointers) }
}

// Ignore leaves these members of a JSON body out of the comparison.
func Ignore(pointers ...string) Option {
	return func(c *config) { c.route.Ignore = slices.Clone(pointers) }
}

// FingerprintHeaders adds request headers to the comparison.
func FingerprintHeaders(names ...string) Option {
	return func(c *config) { c.route.FingerprintHeaders = lower(names) }
}

// KeepHeaders adds response headers to those that are stored for replays.
func KeepHeaders(names ...string) Option {
	return func(c *config) { c.route.KeepHeaders = lower(names) }
}

// DropHeaders removes response headers from those that are stored for replays.
func DropHeaders(names ...string) Option {
	return func(c *config) { c.route.DropHeaders = lower(names) }
}

// An Outcome is what a response means for its key. A handler can state it in the response header Hapax-Outcome.
type Outcome string

// The outcomes of a response.
const (
	OutcomeSuccess  Outcome = "success"
	OutcomeRejected Outcome = "rejected"
	OutcomeError    Outcome = "error"
	OutcomeRelease  Outcome = "release"
	OutcomeInDoubt  Outcome = "in_doubt"
)

// Outcomes overrides what these statuses mean.
func Outcomes(byStatus map[int]Outcome) Option {
	return func(c *config) { c.route.Outcomes = maps.Clone(byStatus) }
}

// Wait sets how long a duplicate waits for the first request, up to a minute. The default is 10 seconds.
func Wait(d time.Duration) Option {
	return func(c *config) {
		c.require(d == 0 || d >= time.Millisecond && d <= time.Minute, "Wait is %v, but must be 0, or 1ms to 1m", d)
		c.waitTimeout = d
	}
}

// RequestBytes sets the largest body, which is held in memory. The default is 1 MiB. A body over 1 MiB is compared byte by byte,
// and only [KeyFunc] can find a key in it.
func RequestBytes(limit int64) Option {
	return func(c *config) {
		c.require(limit > 0 && limit < math.MaxInt64, "RequestBytes: %d is not a limit", limit)
		c.requestBytes, c.tooLarge = limit, exceeds(limit)
	}
}

// Refusal gives refusals the application's format. Headers such as Retry-After stay, and so does the status unless the function's
// is 400 or above. After nil or a panic, the client gets the problem document. The request's body may be used up.
func Refusal(format func(*http.Request, Problem) *Response) Option {
	return func(c *config) {
		c.require(format != nil, "Refusal is nil")
		c.refusal = format
	}
}

// Warn sets whether responses have the header Hapax-Would where a policy in observe mode would have stopped the request.
func Warn(warn bool) Option { return func(c *config) { c.warn = warn } }

// Retryable names the errors that mean that nothing happened, if a handler passes them to [Fail] or panics with them.
// A match inside a joined error does not count.
func Retryable(match func(error) bool) Option { return func(c *config) { c.retryable = match } }

// OnlyFlows says that the handler has no effect outside its flows, so that its failure leaves no doubt. A flow can then take the
// request's key, with [hapax.Flow.ExecuteInRequest]. While a flow that has the request's context is unfinished, the client gets 409
// with Retry-After, whatever the handler answers.
func OnlyFlows() Option { return func(c *config) { c.route.OnlyFlows = true } }

// RepeatWithin says that the handler's effect is one call with [hapax.Run.StepKey]. After an unknown outcome, a retry runs the
// handler again, as with [hapax.RepeatWithin].
func RepeatWithin(window time.Duration) Option {
	return func(c *config) {
		c.require(window >= time.Millisecond, "RepeatWithin is %v, but must be at least 1ms", window)
		c.repeatWithin = window
	}
}

// Value states the money at stake in a request, such as "12.34EUR", or "". The function may read the body.
func Value(of func(*http.Request) string) Option { return func(c *config) { c.value = of } }

// Label describes a request to operators; 256 bytes are kept. The function may read the body.
func Label(of func(*http.Request) string) Option { return func(c *config) { c.label = of } }

// Recover resolves the key of a retry that has been in doubt for at least after, by the cluster's clock. Choose a time after which
// the first attempt can no longer take effect. The client needs the role resolver. The middleware must wrap the handler
// of one route, and have an [Operation] of its own.
//
// The function finds out what happened, and may read the body. It returns the response to store, which may be a refusal such as
// 402, or [hapax.NothingHappened]. A nil response, any other error and a panic leave the key in doubt.
func Recover(after time.Duration, lookup func(*http.Request, hapax.Doubt) (*Response, error)) Option {
	return func(c *config) {
		c.require(lookup != nil, "the lookup of Recover is nil")
		c.recoverAfter, c.lookup = after, lookup
	}
}
