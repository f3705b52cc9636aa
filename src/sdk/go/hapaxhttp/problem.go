package hapaxhttp

import (
	"encoding/json"
	"net/http"
	"slices"

	"hapax/internal/wire"
)

// A Problem is the document with which the middleware refuses a request.
type Problem struct {
	Status int    `json:"status"`
	Reply  string `json:"reply"` // the stable name, such as "in_flight" or "mismatch"
	Title  string `json:"title"`
	Detail string `json:"detail"`

	// Document has all members, as JSON.
	Document json.RawMessage `json:"-"`
}

// formatted returns a refusal as the option Refusal wants it, and a replay as it is.
func (c *config) formatted(r *http.Request, original *wire.Response) *wire.Response {
	if c.refusal == nil || hasHeader(original.Headers, "idempotent-replayed") {
		return original
	}
	own := c.askForRefusal(r, original)
	if own == nil {
		return original
	}

	response := &wire.Response{Status: original.Status, Headers: own.headers(func(string) bool { return true }), Body: own.Body}
	if own.Status >= http.StatusBadRequest && own.Status <= 999 { // A refusal must not look like a success.
		response.Status = own.Status
	}
	for _, pair := range original.Headers {
		if pair[0] != "content-type" && own.Header.Get(pair[0]) == "" {
			response.Headers = append(response.Headers, pair)
		}
	}
	return response
}

func (c *config) askForRefusal(r *http.Request, original *wire.Response) *Response {
	defer func() {
		if p := recover(); p != nil {
			c.log(r).Error("hapax: the function of Refusal panicked, so the client gets the problem document", "panic", p)
		}
	}()
	problem := Problem{Document: slices.Clone(original.Body)}
	if json.Unmarshal(original.Body, &problem) != nil {
		return nil
	}
	return c.refusal(r, problem)
}
