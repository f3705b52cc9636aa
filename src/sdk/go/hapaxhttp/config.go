package hapaxhttp

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"hapax"
	"hapax/internal/wire"
)

const defaultOperation = "http"

var unsafeMethods = []string{http.MethodPost, http.MethodPatch, http.MethodPut, http.MethodDelete}

var outcomes = []Outcome{OutcomeSuccess, OutcomeRejected, OutcomeError, OutcomeRelease, OutcomeInDoubt}

// route holds the options that the node applies.
type route struct {
	Strict             bool            `json:"strict"`             // always true: a node of 0.3.0 guesses otherwise
	KeyFrom            any             `json:"key_from,omitempty"` // a string, or a []string of several
	FirstSentFrom      string          `json:"first_sent_from,omitempty"`
	Required           bool            `json:"required"`
	Webhook            Sender          `json:"webhook,omitempty"`
	Secret             string          `json:"secret,omitempty"`
	OnFailure          OnFailure       `json:"on_failure,omitempty"`
	OnlyFlows          bool            `json:"only_flows,omitempty"`
	AnyPath            bool            `json:"any_path,omitempty"`
	KeepBody           bool            `json:"keep_body,omitempty"`
	Only               []string        `json:"only,omitempty"`
	Ignore             []string        `json:"ignore,omitempty"`
	FingerprintHeaders []string        `json:"fingerprint_headers,omitempty"`
	KeepHeaders        []string        `json:"keep_headers,omitempty"`
	DropHeaders        []string        `json:"drop_headers,omitempty"`
	Outcomes           map[int]Outcome `json:"outcomes,omitempty"`
}

// config holds the checked options of a middleware, which do not change after newConfig, and what it learns of its place.
type config struct {
	client    *wire.Client
	tenant    string
	operation string
	route     route
	methods   []string
	exempt    func(*http.Request) bool
	caller    func(*http.Request) string
	oneCaller bool
	key       keySource

	// others has the rules for a key with a method outside of methods, if this route's key names an object. Otherwise it is nil.
	others       *config
	choseMethods bool

	requestBytes    int64
	tooLarge        *wire.Response
	verify          func(*http.Request, []byte) bool
	verifiedByProxy bool
	refusal         func(*http.Request, Problem) *Response

	firstSentHeader string
	firstSent       func(*http.Request, []byte) time.Time

	passUnavailable bool
	warn            bool
	retryable       func(error) bool
	value, label    func(*http.Request) string
	lookup          func(*http.Request, hapax.Doubt) (*Response, error)
	recoverAfter    time.Duration
	repeatWithin    time.Duration // 0 for none

	waitTimeout    time.Duration // of a duplicate
	bufferTimeout  time.Duration // after it, an incomplete response is a stream
	handlerTimeout time.Duration // after it, only a stream's lease is renewed

	problems []error

	scope       *scope
	wrapped     atomic.Pointer[string] // the name of the handler, if there is a lookup
	hasServed   atomic.Bool
	wrapsRouter atomic.Bool
}

func newConfig(client *hapax.Client, opts []Option) (*config, error) {
	if client == nil {
		return nil, errors.New("hapaxhttp: the client is nil")
	}
	c := &config{
		client:         (*wire.Client)(client),
		tenant:         (*wire.Client)(client).Tenant(),
		operation:      defaultOperation,
		route:          route{Strict: true, Required: true},
		methods:        []string{http.MethodPost, http.MethodPatch},
		requestBytes:   maxBody,
		tooLarge:       tooLarge(),
		waitTimeout:    10 * time.Second,
		bufferTimeout:  54 * time.Second,
		handlerTimeout: 10 * time.Minute,
	}
	for _, apply := range opts {
		apply(c)
	}
	c.parseKeySource()
	c.parseFirstSentSource()
	c.checkScope()
	c.checkRoute()
	c.checkWebhook()
	if err := errors.Join(c.problems...); err != nil {
		return nil, fmt.Errorf("hapaxhttp: %w", err)
	}
	if c.choseMethods && c.key.header == "" {
		return c, c.addOthers()
	}
	return c, nil
}

// addOthers gives other methods the defaults. They may change the object that this route's key names many times.
func (c *config) addOthers() (err error) {
	c.others, err = newConfig((*hapax.Client)(c.client), []Option{Tenant(c.tenant), func(others *config) {
		others.caller, others.oneCaller = c.caller, c.oneCaller
		others.refusal = c.refusal
	}})
	return err
}

func (c *config) require(ok bool, format string, args ...any) {
	if !ok {
		c.problems = append(c.problems, fmt.Errorf(format, args...))
	}
}

func (c *config) parseFirstSentSource() {
	switch source := c.route.FirstSentFrom; {
	case source == "header":
		c.firstSentHeader = "idempotency-first-sent"
	case strings.HasPrefix(source, "header:"):
		c.firstSentHeader = strings.ToLower(strings.TrimPrefix(source, "header:"))
	default:
		c.require(source == "" || source == "key", "FirstSentFrom: %q is not key, header or header:NAME", source)
		return
	}
	c.checkHeaders("FirstSentFrom", []string{c.firstSentHeader}, neverCompared, "is a credential or applies to one connection")
	c.require(!slices.Contains(c.route.FingerprintHeaders, c.firstSentHeader),
		"FirstSentFrom: %s is also in FingerprintHeaders", c.firstSentHeader)
}

func (c *config) checkScope() {
	c.problems = append(c.problems,
		wire.CheckTenant(c.tenant), wire.CheckOperation(c.operation), wire.CheckDuration("the time of Recover", c.recoverAfter))
	c.require(c.caller != nil || c.oneCaller, "Caller is required, or OneCaller if all clients may see each other's responses")
	c.require(c.oneCaller || strings.Count(c.tenant, "/")+1 < wire.MaxTenantSegments,
		"the tenant %q leaves no segment for the caller", c.tenant)
	if c.lookup != nil && c.operation == defaultOperation {
		c.problems = append(c.problems, errRecoverScope)
	}
	c.require(len(c.methods) > 0, "Methods is empty")
	for _, method := range c.methods {
		c.require(slices.Contains(unsafeMethods, method), "Methods: %q is not POST, PATCH, PUT or DELETE", method)
	}
}

func (c *config) checkRoute() {
	r := c.route
	c.require(!r.OnlyFlows || c.repeatWithin == 0 && c.lookup == nil,
		"OnlyFlows cannot be combined with RepeatWithin or Recover: give each step its own")
	c.require(len(r.Only) == 0 || len(r.Ignore) == 0, "Only and Ignore cannot be combined")
	for _, pointer := range slices.Concat(r.Only, r.Ignore) {
		c.require(strings.HasPrefix(pointer, "/"), "Only or Ignore: %q is not a JSON pointer such as /amount", pointer)
	}
	c.checkHeaders("FingerprintHeaders", r.FingerprintHeaders, neverCompared, "is a credential or applies to one connection")
	c.checkHeaders("KeepHeaders", r.KeepHeaders, neverKept, "applies to one client or connection, and cannot be stored")
	c.checkHeaders("DropHeaders", r.DropHeaders, neverDropped, "is needed to read a replay")
	for _, name := range r.DropHeaders {
		c.require(!slices.Contains(r.KeepHeaders, name), "DropHeaders: %s is also in KeepHeaders", name)
	}
	for status, outcome := range r.Outcomes {
		c.require(status >= 200 && status <= 999, "Outcomes: %d is not a status from 200 to 999", status)
		c.require(slices.Contains(outcomes, outcome), "Outcomes: %q is not success, rejected, error, release or in_doubt", outcome)
		c.require(r.Webhook == "" || status/100 == 2 || outcome == OutcomeRelease || outcome == OutcomeInDoubt,
			"Outcomes: %d must be release or in_doubt, since a webhook remembers only a 2xx", status)
	}
}

func (c *config) checkHeaders(option string, names, refused []string, why string) {
	for _, name := range names {
		c.require(isHeaderName(name), "%s: %q is not a header name", option, name)
		c.require(!slices.Contains(refused, name), "%s: %s %s", option, name, why)
	}
}
