package hapaxhttp

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"hapax/internal/wire"
)

const (
	maxBody    = 1 << 20 // that a node takes
	maxDiscard = 16 << 20
)

var safeMethods = []string{http.MethodGet, http.MethodHead, http.MethodOptions, http.MethodTrace}

// rulesFor returns the rules that apply to r, or nil if it passes. isOwn is false if they apply only because r may bring a key.
func (c *config) rulesFor(r *http.Request) (rules *config, isOwn bool) {
	isOwn = c.route.Webhook != "" && c.checksSignatures() // Its handler relies on the check, whatever the method.
	var isUnsafe bool
	for _, method := range append(methodOverrides(r), r.Method) {
		method = strings.ToUpper(strings.TrimSpace(method))
		isOwn = isOwn || slices.Contains(c.methods, method)
		isUnsafe = isUnsafe || method != "" && !slices.Contains(safeMethods, method)
	}

	switch {
	case !isOwn && !isUnsafe, c.exempts(r):
		return nil, false
	case !isOwn && c.others != nil:
		return c.others, false
	}
	return c, isOwn
}

func (c *config) exempts(r *http.Request) bool { return c.exempt != nil && c.exempt(r) }

// isGRPC reports whether r is a call whose body and response may be endless streams.
func isGRPC(r *http.Request) bool {
	t := mediaType(r.Header)
	return r.ProtoMajor == 2 && (t == "application/grpc" || strings.HasPrefix(t, "application/grpc+"))
}

func methodOverrides(r *http.Request) []string {
	if r.Method == http.MethodOptions {
		return nil
	}
	var methods []string
	for name, values := range r.Header {
		if isOverride(strings.ToLower(name)) {
			methods = append(methods, strings.Split(strings.Join(values, ","), ",")...)
		}
	}
	for name, values := range r.URL.Query() {
		if strings.EqualFold(name, "_method") {
			methods = append(methods, values...)
		}
	}
	return methods
}

// describe returns what a node needs to compare r with other requests.
func (c *config) describe(r *http.Request, body []byte) wire.Body {
	headers := headerPairs(r.Header, func(name string) bool {
		return name == "content-type" || name == "content-encoding" || name == c.firstSentHeader || isOverride(name) ||
			name == defaultKeyHeader || slices.Contains(c.key.headers, name) || slices.Contains(c.route.FingerprintHeaders, name) ||
			c.route.Secret != "" && slices.Contains(signatureHeaders, name)
	})
	if slices.Contains(c.route.FingerprintHeaders, "host") { // net/http moves it out of the header.
		headers = append(headers, [2]string{"host", r.Host})
	}
	described := wire.Body{"method": r.Method, "host": r.Host, "target": target(r), "headers": headers, "body": []byte{}}
	if len(c.key.parameters) > 0 {
		described["parameters"] = c.key.pathValues(r)
	}

	switch {
	case c.route.Webhook != "" && c.route.Secret == "" && !c.key.inBody: // Deliveries are not compared.
	case len(body) > maxBody:
		described["body_sha256"] = wire.Digest(withoutBoundary(r.Header, body))
	default:
		described["body"] = wire.Bytes(body)
	}
	return described
}

// withoutBoundary removes the boundary from a multipart body, since a retry has another one.
func withoutBoundary(header http.Header, body []byte) []byte {
	essence, parameters, _ := mime.ParseMediaType(header.Get("Content-Type"))
	if !strings.HasPrefix(essence, "multipart/") || parameters["boundary"] == "" {
		return body
	}
	return bytes.ReplaceAll(body, []byte("--"+parameters["boundary"]), []byte("--"))
}

// target returns the path and query as they were sent, in ASCII. Unlike URL, RequestURI is not changed by http.StripPrefix.
func target(r *http.Request) string {
	sent := r.RequestURI
	if !strings.HasPrefix(sent, "/") {
		absolute, err := url.ParseRequestURI(sent)
		if err != nil {
			absolute = r.URL
		}
		sent = absolute.RequestURI()
	}
	var ascii strings.Builder
	for _, b := range []byte(sent) {
		if b <= ' ' || b > '~' || strings.IndexByte("\"#<>`", b) >= 0 { // net/http accepts these, and takes # for data.
			fmt.Fprintf(&ascii, "%%%02X", b)
		} else {
			ascii.WriteByte(b)
		}
	}
	return ascii.String()
}

// readBody returns the whole body, or else the refusal.
func (c *config) readBody(r *http.Request) ([]byte, *wire.Response) {
	if r.Body == nil {
		return nil, nil
	}
	body := bytes.NewBuffer(make([]byte, 0, min(max(r.ContentLength, 0), maxBody)+bytes.MinRead))
	_, err := body.ReadFrom(io.LimitReader(r.Body, c.requestBytes+1))
	var outerLimit *http.MaxBytesError
	switch {
	case errors.As(err, &outerLimit):
		return nil, exceeds(outerLimit.Limit)
	case int64(body.Len()) > c.requestBytes:
		_, _ = io.CopyN(io.Discard, r.Body, maxDiscard) // A client that is still sending might not get the refusal.
		return nil, c.tooLarge
	case err != nil:
		return nil, unreadable()
	case body.Len() == 0 && (r.ContentLength != 0 || len(r.PostForm) > 0 || r.MultipartForm != nil),
		int64(body.Len()) < r.ContentLength && r.Header.Get("Content-Encoding") == "":
		// All such requests would look the same. An empty body of unknown length cannot be told from a consumed one.
		c.log(r).Error("hapax: the request is refused, because an earlier handler seems to have consumed its body")
		return nil, unreadable()
	}
	return body.Bytes(), nil
}

// withBody returns a copy of r from which body can be read. Call removeUploads for it after use.
func withBody(ctx context.Context, r *http.Request, body []byte) *http.Request {
	r = r.WithContext(ctx)
	r.Body = io.NopCloser(bytes.NewReader(body))
	return r
}

// removeUploads deletes the temporary files of a copy's form. net/http does that only for the original.
func removeUploads(copied, original *http.Request) {
	if form := copied.MultipartForm; form != nil && form != original.MultipartForm {
		_ = form.RemoveAll()
	}
}
