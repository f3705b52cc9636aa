package hapaxhttp

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"hapax/internal/wire"
)

const (
	maxBody    = 1 << 20
	maxDiscard = 16 << 20
	maxCaller  = 63 // A longer name could equal the hash of another.
)

// protects reports whether the middleware applies to r.
func (c *config) protects(r *http.Request) bool {
	if r.ProtoMajor == 2 {
		if t := mediaType(r.Header); t == "application/grpc" || strings.HasPrefix(t, "application/grpc+") {
			return false
		}
	}
	isProtected := func(method string) bool {
		return slices.Contains(c.methods, strings.ToUpper(strings.TrimSpace(method)))
	}
	return (isProtected(r.Method) || slices.ContainsFunc(methodOverrides(r), isProtected)) && (c.exempt == nil || !c.exempt(r))
}

// warnOfIgnoredKey logs, once for each method, that a request with a key passes because of Methods.
func (c *config) warnOfIgnoredKey(r *http.Request) {
	if !slices.Contains(unsafeMethods, r.Method) || slices.Contains(c.methods, r.Method) || r.Header.Get(c.keyHeader) == "" {
		return
	}
	if _, protected := RunFrom(r.Context()); protected || c.exempt != nil && c.exempt(r) {
		return
	}
	if _, warned := c.warnedMethods.LoadOrStore(r.Method, true); !warned {
		c.log(r).Warn("hapax: a request with a key runs unprotected, because its method is not in Methods")
	}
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

func (c *config) tenantOf(r *http.Request) (tenant string, ok bool) {
	if c.oneCaller {
		return c.tenant, true
	}
	caller := c.caller(r)
	if strings.TrimSpace(caller) == "" || caller == "<nil>" { // fmt makes that of a missing id.
		return "", false
	}
	if !wire.IsName(caller, maxCaller) {
		caller = wire.Digest([]byte(caller))
	}
	return c.tenant + "/" + caller, true
}

// describe returns what a node needs to compare r with other requests.
func (c *config) describe(r *http.Request, body []byte) wire.Body {
	headers := headerPairs(r.Header, func(name string) bool {
		return name == "content-type" || name == "content-encoding" || name == c.keyHeader || name == c.firstSentHeader ||
			isOverride(name) || slices.Contains(c.route.FingerprintHeaders, name)
	})
	if slices.Contains(c.route.FingerprintHeaders, "host") { // net/http moves it out of the header.
		headers = append(headers, [2]string{"host", r.Host})
	}
	return wire.Body{"method": r.Method, "host": r.Host, "target": target(r), "headers": headers, "body": wire.Bytes(body)}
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
	_, err := body.ReadFrom(io.LimitReader(r.Body, maxBody+1))
	switch {
	case body.Len() > maxBody, errors.As(err, new(*http.MaxBytesError)):
		_, _ = io.CopyN(io.Discard, r.Body, maxDiscard) // A client that is still sending might not get the refusal.
		return nil, tooLarge()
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
