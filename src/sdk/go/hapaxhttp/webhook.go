package hapaxhttp

import "net/http"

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

// Webhook takes the event's id as the key, and remembers only a 2xx. Each endpoint needs a middleware with an [Operation] of its
// own: with [Strict], an event gets 422 at the second of two endpoints that share one.
func Webhook(sender Sender, onFailure OnFailure) Option {
	return func(c *config) {
		c.require(eventIDs[sender] != "", "Webhook: %q is not Stripe, GitHub, Shopify, Standard, Adyen, Twilio or Svix", sender)
		c.require(onFailure == RetryOnFailure || onFailure == InDoubtOnFailure,
			"Webhook: %q is not RetryOnFailure or InDoubtOnFailure", onFailure)
		c.route.Webhook, c.route.OnFailure = sender, onFailure
	}
}

// Verify checks the signature of a request before its key is claimed. Unless the function returns true, the request gets 400.
// It must not change the body. It does not see requests that are exempt or whose method is not protected.
func Verify(isSigned func(r *http.Request, body []byte) bool) Option {
	return func(c *config) {
		c.require(isSigned != nil, "Verify is nil")
		c.verify = isSigned
	}
}

// KeepBody sets whether a later delivery of an event gets the body of the first response. It needs [Verify].
func KeepBody(keep bool) Option { return func(c *config) { c.route.KeepBody = keep } }

// AnyPath sets whether an id at another path is the same event, as for an endpoint that moves.
func AnyPath(same bool) Option { return func(c *config) { c.route.AnyPath = same } }
