package hapaxhttp

import (
	"net/http"
	"slices"
	"strings"
)

// A Sender is a source of webhooks.
type Sender string

// The senders whose event ids the middleware can find.
const (
	Stripe   Sender = "stripe"
	GitHub   Sender = "github"
	Shopify  Sender = "shopify"
	Standard Sender = "standard" // any that follows Standard Webhooks
	Adyen    Sender = "adyen"
	Twilio   Sender = "twilio"
	Svix     Sender = "svix"
)

// OnFailure says what follows when a webhook's handler fails.
type OnFailure string

const (
	// RetryOnFailure runs the next delivery, so an event is handled at least once.
	RetryOnFailure OnFailure = "retry"
	// InDoubtOnFailure leaves the key in doubt, so an event is handled at most once.
	InDoubtOnFailure OnFailure = "in_doubt"
)

// signatureHeaders are those with which a node checks the signature of any sender.
var signatureHeaders = []string{
	"stripe-signature", "x-hub-signature-256", "x-shopify-hmac-sha256", "x-twilio-signature",
	"webhook-id", "webhook-timestamp", "webhook-signature", "svix-id", "svix-timestamp", "svix-signature",
}

// Webhook takes the event's id as the key, and remembers only a 2xx. It needs [Secret], [Verify] or [VerifiedByProxy], and each
// endpoint needs a middleware with an [Operation] of its own. onFailure is at most one, by default [InDoubtOnFailure].
func Webhook(sender Sender, onFailure ...OnFailure) Option {
	return func(c *config) {
		c.require(eventIDs[sender] != "", "Webhook: %q is not Stripe, GitHub, Shopify, Standard, Adyen, Twilio or Svix", sender)
		c.route.Webhook, c.route.OnFailure = sender, InDoubtOnFailure
		for _, chosen := range onFailure {
			c.require(len(onFailure) == 1 && (chosen == RetryOnFailure || chosen == InDoubtOnFailure),
				"Webhook: %q is not RetryOnFailure or InDoubtOnFailure", onFailure)
			c.route.OnFailure = chosen
		}
	}
}

// Secret gives the secret with which a webhook's sender signs, as the sender shows it. A node checks the signature before the key
// is claimed, and a request with a bad one gets 400, whatever its method.
func Secret(secret string) Option {
	return func(c *config) {
		c.require(strings.TrimSpace(secret) != "", "Secret is empty")
		c.route.Secret = secret
	}
}

// VerifiedByProxy declares that a proxy or an outer middleware has checked the signature of every delivery to a webhook.
func VerifiedByProxy(verified bool) Option { return func(c *config) { c.verifiedByProxy = verified } }

// Verify checks the signature of a request before its key is claimed. Unless the function returns true, the request gets 400.
// It must not change the body. For a webhook it sees every request that is not exempt, and otherwise those with a protected method.
func Verify(isSigned func(r *http.Request, body []byte) bool) Option {
	return func(c *config) {
		c.require(isSigned != nil, "Verify is nil")
		c.verify = isSigned
	}
}

// KeepBody sets whether a later delivery of an event gets the body of the first response. It needs [Secret] or [Verify].
func KeepBody(keep bool) Option { return func(c *config) { c.route.KeepBody = keep } }

// AnyPath sets whether an id at another path is the same event, as for an endpoint that moves.
func AnyPath(same bool) Option { return func(c *config) { c.route.AnyPath = same } }

// checksSignatures reports whether the handler relies on the middleware to refuse forged requests.
func (c *config) checksSignatures() bool { return c.verify != nil || c.route.Secret != "" }

func (c *config) checkWebhook() {
	r := c.route
	if r.Webhook == "" {
		c.require(!r.AnyPath && !r.KeepBody && r.Secret == "" && !c.verifiedByProxy,
			"AnyPath, KeepBody, Secret and VerifiedByProxy apply only to a Webhook")
		return
	}

	c.require(c.checksSignatures() || c.verifiedByProxy, "Webhook needs the sender's Secret, or Verify, or VerifiedByProxy(true): "+
		"otherwise a forged delivery could use up an event's id")
	c.require(!r.KeepBody || c.checksSignatures(), "KeepBody needs Verify or Secret, or a forged delivery could read a response")
	// A request that no node sees in full would run unchecked.
	c.require(r.Secret == "" || !c.passUnavailable && r.Required && c.requestBytes <= maxBody,
		"Secret excludes PassWhenUnavailable, Required(false) and RequestBytes over 1 MiB: use Verify")

	c.require(c.operation != defaultOperation, "Webhook needs an Operation of its own")
	c.require(len(slices.Concat(r.Only, r.Ignore, r.FingerprintHeaders, r.KeepHeaders, r.DropHeaders)) == 0,
		"Webhook cannot be combined with Only, Ignore, FingerprintHeaders, KeepHeaders or DropHeaders")
}
