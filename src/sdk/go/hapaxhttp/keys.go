package hapaxhttp

import (
	"cmp"
	"net/http"
	"strings"
	"unicode/utf8"
)

const defaultKeyHeader = "idempotency-key"

var eventIDs = map[Sender]string{
	Stripe:   "json:/id",
	GitHub:   "header:x-github-delivery",
	Shopify:  "header:x-shopify-webhook-id",
	Standard: "header:webhook-id",
	Adyen:    "json:/notificationItems", // The node knows the parts.
	Twilio:   "header:i-twilio-idempotency-token",
	Svix:     "header:svix-id",
}

// A keySource says where the key of a request is.
type keySource struct {
	places []string // as the options name them

	// At most one of these is set. With none, the node looks for the key.
	header string
	path   string
	find   func(*http.Request, []byte) string

	// What the node needs for that.
	headers    []string
	parameters []string
	inBody     bool
}

func (c *config) parseKeySource() {
	key := &c.key
	if key.find != nil {
		return
	}

	places := key.places
	if len(places) == 0 {
		places = []string{cmp.Or(eventIDs[c.route.Webhook], "header:"+defaultKeyHeader)}
	}
	for _, place := range places {
		switch kind, name, _ := strings.Cut(place, ":"); {
		case kind == "header":
			key.headers = append(key.headers, strings.ToLower(name))
		case kind == "path" && name != "":
			key.parameters = append(key.parameters, name)
		default:
			key.inBody = true
			c.require(kind == "json" && strings.HasPrefix(name, "/") || kind == "form" && name != "",
				"KeyFrom: %q is not header:NAME, json:/POINTER, form:NAME or path:NAME", place)
		}
	}
	c.checkHeaders("KeyFrom", key.headers, neverCompared, "is a credential or applies to one connection")
	c.require(!key.inBody || c.requestBytes <= maxBody, "RequestBytes over 1 MiB excludes a key in the body, unless KeyFunc finds it")

	switch {
	case len(places) > 1:
		c.route.KeyFrom = places
		return
	case len(key.parameters) == 1:
		key.path, key.parameters = key.parameters[0], nil
		c.require(c.route.Required, "KeyFrom: %q excludes Required(false): a wrong name would protect nothing", places[0])
		return
	case len(key.headers) == 1:
		key.header = key.headers[0]
	}
	if len(key.places) == 1 {
		c.route.KeyFrom = places[0]
	}
}

// findKey reports false if the request is known to have no key. A function needs e.body.
func (e *exchange) findKey() bool {
	switch key := e.key; {
	case key.header != "":
		isPresent := len(e.r.Header.Values(key.header)) > 0
		if !e.config.route.Required && key.header != defaultKeyHeader {
			e.client.NotePlace(e.operation, "the optional key's header "+key.header, isPresent)
		}
		return isPresent || e.hasSpareKey()
	case key.path != "":
		e.address.Key = e.r.PathValue(key.path)
	case key.find != nil:
		e.address.Key = e.ask(func(r *http.Request) string { return key.find(r, e.body) })
	default:
		return true
	}
	return e.address.Key != "" || e.hasSpareKey()
}

// hasSpareKey reports whether a node will take Idempotency-Key if the route's own key is absent. A client that sends it expects protection.
func (e *exchange) hasSpareKey() bool {
	return !e.route.Required && len(e.r.Header.Values(defaultKeyHeader)) > 0
}

// pathValues returns the parts of a key that are in the path. The node refuses a request that lacks one.
func (k keySource) pathValues(r *http.Request) map[string]string {
	values := map[string]string{}
	for _, name := range k.parameters {
		if value := r.PathValue(name); value != "" && utf8.ValidString(value) { // JSON would make different bytes the same.
			values[name] = value
		}
	}
	return values
}
