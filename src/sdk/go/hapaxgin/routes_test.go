package hapaxgin_test

import (
	"net/http"
	"testing"

	"github.com/gin-gonic/gin"

	"hapax"
	"hapax/hapaxgin"
	"hapax/hapaxhttp"
	"hapax/internal/testkit"
)

func created(c *gin.Context) { c.Status(201) }

func TestARouteThatUseHasMissedStopsTheEngine(t *testing.T) {
	byPath := hapaxhttp.Exempt(func(r *http.Request) bool { return r.URL.Path == "/early" })
	byRoute := hapaxhttp.Exempt(func(r *http.Request) bool { return hapaxgin.Context(r).FullPath() == "/early/:id" })
	for name, test := range map[string]struct {
		before func(router *gin.Engine, own gin.HandlerFunc)
		opts   []hapaxhttp.Option
		status int
	}{
		"a route":         {func(e *gin.Engine, _ gin.HandlerFunc) { e.POST("/early", created) }, nil, 500},
		"a group":         {func(e *gin.Engine, _ gin.HandlerFunc) { e.Group("/early").PUT("/:id", created) }, nil, 500},
		"a safe method":   {func(e *gin.Engine, _ gin.HandlerFunc) { e.GET("/early", created) }, nil, 201},
		"with its own":    {func(e *gin.Engine, own gin.HandlerFunc) { e.POST("/early", own, created) }, nil, 201},
		"exempt by path":  {func(e *gin.Engine, _ gin.HandlerFunc) { e.POST("/early", created) }, []hapaxhttp.Option{byPath}, 201},
		"exempt by route": {func(e *gin.Engine, _ gin.HandlerFunc) { e.POST("/early/:id", created) }, []hapaxhttp.Option{byRoute}, 201},
	} {
		var log testkit.Log
		c, router := testkit.Client(t, hapax.Config{Logger: log.Logger()}), gin.New()
		test.before(router, hapaxgin.Middleware(c, hapaxhttp.OneCaller()))
		router.Use(hapaxgin.Middleware(c, append(test.opts, hapaxhttp.OneCaller())...))
		router.POST("/late", created)
		testkit.Equal(t, []any{name, post(router, "/late", "").Code, log.Count("/early") > 0}, []any{name, test.status, test.status == 500})
	}
}

func TestRecoverJudgesOnlyOneRoute(t *testing.T) {
	findsCharge := hapaxhttp.Recover(0, func(*http.Request, hapax.Doubt) (*hapaxhttp.Response, error) {
		return hapaxhttp.JSON(201, []byte(`"charge"`)), nil
	})
	fails := func(c *gin.Context) { c.Status(502) }
	for name, test := range map[string]struct {
		declare func(router *gin.Engine, once gin.HandlerFunc)
		want    []int
	}{
		"one route":   {func(e *gin.Engine, once gin.HandlerFunc) { e.Any("/a", once, fails); e.POST("/b", created) }, []int{502, 201}},
		"the engine":  {func(e *gin.Engine, once gin.HandlerFunc) { e.Use(once).POST("/a", fails) }, []int{500, 500}},
		"a group":     {func(e *gin.Engine, once gin.HandlerFunc) { e.Group("/", once).POST("/a", fails).POST("/b", fails) }, []int{500, 500}},
		"two methods": {func(e *gin.Engine, once gin.HandlerFunc) { e.POST("/a", once, fails).DELETE("/a", once, created) }, []int{500, 500}},
	} {
		router := gin.New()
		test.declare(router, hapaxgin.Middleware(testkit.Client(t, hapax.Config{}), hapaxhttp.OneCaller(), hapaxhttp.Operation("charges"), findsCharge))
		testkit.Equal(t, []any{name, []int{post(router, "/a", "").Code, post(router, "/a", "").Code}}, []any{name, test.want})
	}
}
