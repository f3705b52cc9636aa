package hapaxhttp

import (
	"net/http"
	"slices"
	"strconv"
	"strings"

	"hapax/internal/wire"
)

// A Response is a whole response: the one that a lookup has found, or a refusal in the application's format.
type Response struct {
	Status int
	Header http.Header
	Body   []byte

	// This makes hapax.Reconcile refuse the type, instead of storing it as JSON that no middleware can replay.
	onlyForHapaxhttp struct{}
}

// JSON returns a response whose body is the JSON text data.
func JSON(status int, data []byte) *Response {
	return &Response{Status: status, Header: http.Header{"Content-Type": {"application/json"}}, Body: data}
}

// headers returns the wanted headers, with the Content-Type that net/http would add.
func (r *Response) headers(wanted func(lowered string) bool) [][2]string {
	headers := headerPairs(r.Header, wanted)
	_, isSet := r.Header["Content-Type"]
	stopsSniffing := func(pair [2]string) bool { return pair[0] == "content-type" || pair[0] == "content-encoding" }
	if !isSet && len(r.Body) > 0 && !slices.ContainsFunc(headers, stopsSniffing) {
		headers = append(headers, [2]string{"content-type", http.DetectContentType(r.Body)})
	}
	return headers
}

// describe returns the response for a node. The body is left out if it is incomplete or too large.
func (r *Response) describe(complete bool) wire.Body {
	headers := r.headers(func(name string) bool { return !slices.Contains(credentials, name) })
	described := wire.Body{"status": r.Status, "headers": headers}
	if complete && len(r.Body) <= wire.MaxResult {
		described["body"] = wire.Bytes(r.Body)
	}
	return described
}

// respond sends a replay or a refusal, together with the headers that outer middleware has set.
func respond(w http.ResponseWriter, response *wire.Response) {
	stored := http.Header{"Content-Type": nil} // nil prevents sniffing.
	for _, pair := range response.Headers {
		stored.Add(pair[0], fromLatin1(pair[1]))
	}
	header := w.Header()
	for name, values := range stored {
		switch {
		case name == "Vary", name == "Link", name == "Access-Control-Expose-Headers":
			header[name] = slices.Concat(header[name], values)
		case header[name] == nil || !strings.HasPrefix(name, "Access-Control-"): // The present origin counts, not the first.
			header[name] = values
		}
	}
	// An outer middleware that has announced an encoding will change the length.
	if allowsBody(response.Status) && header.Get("Content-Encoding") == stored.Get("Content-Encoding") {
		header.Set("Content-Length", strconv.Itoa(len(response.Body)))
	}
	w.WriteHeader(response.Status)
	_, _ = w.Write(response.Body) // A client that has gone will retry.
}

func allowsBody(status int) bool {
	return status != http.StatusNoContent && status != http.StatusNotModified
}
