// Package subject has the routes and the handler of http-cases.json, as src/sdk/README.md describes them.
package subject

import (
	"encoding/json"
	"fmt"
	"log"
	"net/http"
	"os"
	"time"

	"hapax"
	"hapax/hapaxhttp"
)

// Serve calls add for each route of the table that the first argument names, and then serves the router.
func Serve(router http.Handler, add func(client *hapax.Client, pattern string, opts []hapaxhttp.Option)) {
	var table struct {
		Routes map[string]map[string]json.RawMessage
	}
	check(json.Unmarshal(must(os.ReadFile(os.Args[1])), &table))
	client := must(hapax.New(hapax.Config{}))
	for pattern, route := range table.Routes {
		opts := []hapaxhttp.Option{hapaxhttp.Caller(func(r *http.Request) string { return r.Header.Get("X-Caller") })}
		for name := range route {
			opts = append(opts, option(route, name))
		}
		add(client, pattern, opts)
	}
	log.Fatal(http.ListenAndServe("127.0.0.1:"+os.Getenv("PORT"), router))
}

func option(route map[string]json.RawMessage, name string) hapaxhttp.Option {
	switch value := route[name]; name {
	case "caller":
		return hapaxhttp.OneCaller()
	case "operation":
		return hapaxhttp.Operation(as[string](value))
	case "methods":
		return hapaxhttp.Methods(as[[]string](value)...)
	case "required":
		return hapaxhttp.Required(as[bool](value))
	case "unavailable":
		return hapaxhttp.PassWhenUnavailable(as[string](value) == "pass")
	case "key_from":
		if value[0] == '[' {
			return hapaxhttp.KeyFromAll(as[[]string](value)...)
		}
		return hapaxhttp.KeyFrom(as[string](value))
	case "strict":
		return hapaxhttp.Strict(as[bool](value))
	case "wait_ms":
		return hapaxhttp.Wait(as[time.Duration](value) * time.Millisecond)
	case "request_bytes":
		return hapaxhttp.RequestBytes(as[int64](value))
	case "any_path":
		return hapaxhttp.AnyPath(as[bool](value))
	case "keep_body":
		return hapaxhttp.KeepBody(as[bool](value))
	case "verify":
		return hapaxhttp.Verify(func(r *http.Request, _ []byte) bool { return r.Header.Get("X-Signature") == "good" })
	case "refusal":
		return hapaxhttp.Refusal(func(_ *http.Request, problem hapaxhttp.Problem) *hapaxhttp.Response {
			return hapaxhttp.JSON(problem.Status, must(json.Marshal(map[string]string{"code": problem.Reply})))
		})
	case "first_sent_from":
		return hapaxhttp.FirstSentFrom(as[string](value))
	case "secret":
		return hapaxhttp.Secret(as[string](value))
	case "verified_by_proxy":
		return hapaxhttp.VerifiedByProxy(as[bool](value))
	case "webhook", "on_failure":
		if route["on_failure"] == nil {
			return hapaxhttp.Webhook(as[hapaxhttp.Sender](value))
		}
		return hapaxhttp.Webhook(as[hapaxhttp.Sender](route["webhook"]), as[hapaxhttp.OnFailure](route["on_failure"]))
	case "only":
		return hapaxhttp.Only(as[[]string](value)...)
	case "ignore":
		return hapaxhttp.Ignore(as[[]string](value)...)
	case "fingerprint_headers":
		return hapaxhttp.FingerprintHeaders(as[[]string](value)...)
	case "keep_headers":
		return hapaxhttp.KeepHeaders(as[[]string](value)...)
	case "drop_headers":
		return hapaxhttp.DropHeaders(as[[]string](value)...)
	case "outcomes":
		return hapaxhttp.Outcomes(as[map[int]hapaxhttp.Outcome](value))
	case "warn":
		return hapaxhttp.Warn(as[bool](value))
	case "recover_after_ms":
		return hapaxhttp.Recover(as[time.Duration](value)*time.Millisecond, lookUp)
	}
	panic(fmt.Sprintf("unknown option %q", name))
}

func as[T any](data []byte) (value T) {
	check(json.Unmarshal(data, &value))
	return value
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}
