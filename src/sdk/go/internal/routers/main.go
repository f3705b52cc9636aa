// Routers serves the routes of http-cases.json with Gin or chi: `routers TABLE gin|chi`.
package main

import (
	"net/http"
	"os"
	"strings"

	"github.com/gin-gonic/gin"
	"github.com/go-chi/chi/v5"

	"hapax"
	"hapax/hapaxgin"
	"hapax/hapaxhttp"
	"hapax/internal/subject"
)

func main() {
	map[string]func(){"gin": serveGin, "chi": serveChi}[os.Args[2]]()
}

func serveGin() {
	router := gin.New()
	subject.Serve(router, func(client *hapax.Client, pattern string, opts []hapaxhttp.Option) {
		router.Any(strings.ReplaceAll(pattern, "{id}", ":id"), hapaxgin.Middleware(client, opts...), gin.WrapF(subject.Handle))
	})
}

func serveChi() {
	router := chi.NewRouter()
	subject.Serve(router, func(client *hapax.Client, pattern string, opts []hapaxhttp.Option) {
		router.With(hapaxhttp.Middleware(client, opts...)).Handle(pattern, http.HandlerFunc(subject.Handle))
	})
}
