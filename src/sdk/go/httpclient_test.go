package hapax_test

import (
	"context"
	"io"
	"net/http"
	"strings"
	"testing"

	"hapax"
	"hapax/internal/testkit"
)

type roundTrip func(*http.Request) (*http.Response, error)

func (f roundTrip) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

func TestCallsGoThroughTheApplicationsClient(t *testing.T) {
	var paths []string
	own := roundTrip(func(r *http.Request) (*http.Response, error) {
		if paths = append(paths, r.URL.Path); len(paths) == 1 {
			return &http.Response{StatusCode: http.StatusBadGateway, Body: io.NopCloser(strings.NewReader(""))}, nil
		}
		return http.DefaultTransport.RoundTrip(r)
	})
	c := testkit.Client(t, hapax.Config{HTTPClient: &http.Client{Transport: own}})
	_, err := hapax.Execute(context.Background(), c, "op", "k", 1, func(context.Context, *hapax.Run) (int, error) { return 7, nil })
	testkit.Is(t, err, nil)
	testkit.Equal(t, []string{paths[0], paths[1], paths[len(paths)-1]}, []string{"/v1/claim", "/v1/claim", "/v1/complete"})
}
