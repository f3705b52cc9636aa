// Subject serves the routes of http-cases.json, whose path is its argument, with net/http.
package main

import (
	"net/http"

	"hapax"
	"hapax/hapaxhttp"
	"hapax/internal/subject"
)

func main() {
	mux := http.NewServeMux()
	subject.Serve(mux, func(client *hapax.Client, pattern string, opts []hapaxhttp.Option) {
		mux.Handle(pattern, hapaxhttp.Middleware(client, opts...)(http.HandlerFunc(subject.Handle)))
	})
}
