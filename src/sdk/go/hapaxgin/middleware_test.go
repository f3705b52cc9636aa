package hapaxgin_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"github.com/gin-gonic/gin"

	"hapax"
	"hapax/hapaxgin"
	"hapax/hapaxhttp"
	"hapax/internal/testkit"
)

var errBank = errors.New("the bank is silent")

func TestMain(m *testing.M) {
	gin.SetMode(gin.TestMode)
	os.Exit(testkit.RunWithNodes(m))
}

func authenticate(c *gin.Context) {
	if c.GetHeader("Authorization") == "" {
		c.AbortWithStatus(401)
	}
	c.Set("merchant", c.GetHeader("Authorization"))
}

func renderErrors(c *gin.Context) {
	c.Next()
	if len(c.Errors) > 0 && !c.Writer.Written() {
		c.JSON(502, "failed")
	}
}

func shop(t *testing.T, opts ...hapaxhttp.Option) *gin.Engine {
	opts = append(opts, hapaxgin.Caller(func(c *gin.Context) string { return c.GetString("merchant") }))
	router := gin.New()
	router.Use(gin.RecoveryWithWriter(io.Discard), renderErrors, authenticate, hapaxgin.Middleware(testkit.Client(t, hapax.Config{}), opts...))
	return router
}

func post(router http.Handler, path, merchant string) *httptest.ResponseRecorder {
	r := httptest.NewRequest("POST", path, strings.NewReader("{"))
	r.Header = http.Header{"Idempotency-Key": {"k"}, "Authorization": {merchant}}
	w := httptest.NewRecorder()
	router.ServeHTTP(w, r)
	return w
}

func TestHowAHandlerEnds(t *testing.T) {
	nothing := hapax.NothingHappened("closed")
	fees, work := testkit.Client(t, hapax.Config{}), func(context.Context, *hapax.Run) (int, error) { return 7, nil }
	challenge := func(c *gin.Context) { c.Header("WWW-Authenticate", "Bearer"); c.Status(401) }
	stream := func(c *gin.Context) { c.Stream(func(io.Writer) bool { c.SSEvent("paid", 1); return false }) }
	for name, test := range map[string]struct {
		handle gin.HandlerFunc
		want   []int // two statuses, and the runs
	}{
		"success":                   {func(c *gin.Context) { c.JSON(201, 7) }, []int{201, 201, 1}},
		"only a status":             {func(c *gin.Context) { c.Status(204) }, []int{204, 204, 1}},
		"declined":                  {func(c *gin.Context) { c.AbortWithStatusJSON(402, "no") }, []int{402, 402, 1}},
		"bad input":                 {func(c *gin.Context) { c.BindJSON(new(int)) }, []int{400, 400, 1}},
		"an error":                  {func(c *gin.Context) { c.Error(errBank) }, []int{502, 409, 1}},
		"an error that is answered": {func(c *gin.Context) { c.Error(errBank); c.JSON(201, 7) }, []int{201, 201, 1}},
		"an error after a success":  {func(c *gin.Context) { c.JSON(201, 7); c.Error(errBank) }, []int{201, 409, 1}},
		"a status after a success":  {func(c *gin.Context) { c.JSON(201, 7); c.AbortWithStatus(500) }, []int{201, 409, 1}},
		"a result without JSON":     {func(c *gin.Context) { c.JSON(201, make(chan int)) }, []int{502, 409, 1}},
		"nothing happened":          {func(c *gin.Context) { c.AbortWithError(503, nothing) }, []int{503, 503, 2}},
		"one step did nothing":      {func(c *gin.Context) { c.Error(errBank); c.Error(nothing) }, []int{502, 409, 1}},
		"nothing, with a body":      {func(c *gin.Context) { c.Error(nothing); c.JSON(503, 7) }, []int{503, 503, 2}},
		"the bank's denial":         {func(c *gin.Context) { c.Error(errBank); c.JSON(401, 7) }, []int{401, 401, 1}},
		"a denial without an error": {func(c *gin.Context) { c.JSON(403, 7) }, []int{403, 403, 1}},
		"nothing, with a 4xx":       {func(c *gin.Context) { c.AbortWithError(403, nothing) }, []int{403, 403, 2}},
		"a challenge":               {challenge, []int{401, 401, 2}},
		"a challenge after Execute": {func(c *gin.Context) { hapax.Execute(c, fees, "fee", "k", 1, work); challenge(c) }, []int{401, 401, 1}},
		"silence":                   {func(c *gin.Context) { c.Abort() }, []int{502, 409, 1}},
		"Fail":                      {func(c *gin.Context) { hapaxhttp.Fail(c, errBank); c.Status(401) }, []int{401, 409, 1}},
		"a quick 503":               {func(c *gin.Context) { c.Status(503) }, []int{503, 409, 1}},
		"a panic":                   {func(*gin.Context) { panic("broken") }, []int{500, 409, 1}},
		"a stream":                  {stream, []int{200, 410, 1}},
	} {
		t.Run(name, func(t *testing.T) {
			runs := 0
			router := shop(t)
			router.POST("/", func(*gin.Context) { runs++ }, test.handle)
			statuses := []int{post(router, "/", "m-1").Code, post(router, "/", "m-1").Code}
			testkit.Equal(t, append(statuses, runs), test.want)
		})
	}
}

func TestAReplayHasItsTypeAndNeedsCredentials(t *testing.T) {
	router := shop(t, hapaxhttp.KeyFrom("path:id"))
	router.POST("/:id", func(c *gin.Context) {
		run, _ := hapaxhttp.RunFrom(c)
		c.JSON(201, run.Address().Key)
	})
	for _, replayed := range []string{"", "true"} {
		w := post(router, "/o-1", "m-1")
		got := []string{w.Body.String(), w.Header().Get("Content-Type"), w.Header().Get("Idempotent-Replayed")}
		testkit.Equal(t, got, []string{`"o-1"`, "application/json; charset=utf-8", replayed})
	}
	testkit.Equal(t, post(router, "/o-1", "").Code, 401)
}

func TestAPathWithoutARouteDoesNotUseUpItsKey(t *testing.T) {
	router := shop(t)
	testkit.Equal(t, post(router, "/new", "m-1").Code, 404)
	router.POST("/new", func(c *gin.Context) { c.Status(201) })
	testkit.Equal(t, post(router, "/new", "m-1").Code, 201)
}

func TestAnUnprotectedRequestIsLeftToOuterHandlers(t *testing.T) {
	router := shop(t, hapaxhttp.Exempt(func(*http.Request) bool { return true }))
	router.POST("/silent", func(*gin.Context) {})
	router.POST("/error", func(c *gin.Context) { c.Error(errBank) })
	testkit.Equal(t, []int{post(router, "/silent", "m-1").Code, post(router, "/error", "m-1").Code}, []int{200, 502})
}

func TestFailFindsAMiddlewareAroundTheEngine(t *testing.T) {
	router := gin.New()
	router.POST("/", func(c *gin.Context) { hapaxhttp.Fail(c, errBank); c.Status(401) })
	around := hapaxhttp.Middleware(testkit.Client(t, hapax.Config{}), hapaxhttp.OneCaller())(router)
	testkit.Equal(t, []int{post(around, "/", "").Code, post(around, "/", "").Code}, []int{401, 409})
}
