package hapaxhttp

import (
	"net/http"
	"slices"
	"strings"
)

const outcomeHeader = "Hapax-Outcome"

// Names of headers, in lower case.
var (
	overrides    = []string{"x-http-method-override", "x-http-method", "x-method-override"}
	credentials  = []string{"authorization", "proxy-authorization", "set-cookie", "set-cookie2"}
	ofConnection = []string{"connection", "keep-alive", "proxy-connection", "te", "transfer-encoding", "upgrade"}

	neverCompared = slices.Concat(credentials, ofConnection, []string{"cookie"})
	neverDropped  = []string{"content-type", "content-encoding", "grpc-encoding", "grpc-status"}
	neverKept     = slices.Concat(credentials, ofConnection,
		[]string{"content-length", "content-type", "proxy-authenticate", "trailer", "www-authenticate"})
)

func lower(names []string) []string {
	lowered := make([]string, len(names))
	for i, name := range names {
		lowered[i] = strings.ToLower(name)
	}
	return lowered
}

func isHeaderName(lowered string) bool {
	return lowered != "" && strings.Trim(lowered, "abcdefghijklmnopqrstuvwxyz0123456789!#$%&'*+-.^_`|~") == ""
}

// isOverride also accepts underscores, as the gateway does.
func isOverride(lowered string) bool {
	return slices.Contains(overrides, strings.ReplaceAll(lowered, "_", "-"))
}

func mediaType(header http.Header) string {
	essence, _, _ := strings.Cut(header.Get("Content-Type"), ";")
	return strings.ToLower(strings.TrimSpace(essence))
}

func removeOutcome(header http.Header) {
	for name := range header {
		if strings.EqualFold(name, outcomeHeader) {
			delete(header, name)
		}
	}
}

// headerPairs returns the wanted headers for a node. Like net/http, it skips invalid names and turns line breaks into spaces.
func headerPairs(header http.Header, wanted func(lowered string) bool) [][2]string {
	pairs := [][2]string{}
	for name, values := range header {
		if name = strings.ToLower(name); wanted(name) && isHeaderName(name) {
			for _, value := range values {
				pairs = append(pairs, [2]string{name, toLatin1(strings.Trim(lineBreaks.Replace(value), " \t"))})
			}
		}
	}
	slices.SortStableFunc(pairs, func(a, b [2]string) int { return strings.Compare(a[0], b[0]) })
	return pairs
}

var lineBreaks = strings.NewReplacer("\r", " ", "\n", " ")

// toLatin1 returns one character for each byte.
func toLatin1(raw string) string {
	var text strings.Builder
	text.Grow(len(raw))
	for _, b := range []byte(raw) {
		text.WriteRune(rune(b))
	}
	return text.String()
}

func fromLatin1(text string) string {
	raw := make([]byte, 0, len(text))
	for _, char := range text {
		raw = append(raw, byte(char))
	}
	return string(raw)
}

// ownHeaders returns a response's headers without those from outer middleware, such as CORS or compression. They describe one
// request, and that middleware sets them again for a replay.
func ownHeaders(all, outer http.Header) http.Header {
	own := make(http.Header, len(all))
	for name, values := range all {
		before := outer[name]
		if name != "Content-Type" && len(before) <= len(values) && slices.Equal(before, values[:len(before)]) {
			values = values[len(before):]
		}
		own[name] = values
	}
	return own
}

// copyTrailers copies the trailers that dst has announced, and those with http.TrailerPrefix.
func copyTrailers(dst, src http.Header) {
	announced := strings.Split(strings.Join(dst["Trailer"], ","), ",")
	for name, values := range src {
		isNamed := func(item string) bool { return strings.EqualFold(strings.TrimSpace(item), name) }
		if strings.HasPrefix(name, http.TrailerPrefix) || slices.ContainsFunc(announced, isNamed) {
			dst[name] = values
		}
	}
}

func hasHeader(pairs [][2]string, lowered string) bool {
	return slices.ContainsFunc(pairs, func(pair [2]string) bool { return pair[0] == lowered })
}

func hasOutcome(header http.Header) bool {
	return len(headerPairs(header, func(name string) bool { return strings.EqualFold(name, outcomeHeader) })) > 0
}
