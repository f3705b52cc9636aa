package hapaxgin_test

import (
	"context"
	"net/http/httptest"
	"testing"

	"github.com/gin-gonic/gin"

	"hapax"
	"hapax/hapaxgin"
	"hapax/hapaxhttp"
	"hapax/internal/testkit"
)

func refuseErrors(c *gin.Context) {
	c.Next()
	if len(c.Errors) > 0 {
		c.JSON(402, "no funds")
	}
}

func TestARetryThatDoesNotReachItsFlowIsHeldAgainstIt(t *testing.T) {
	t.Parallel()
	for name, early := range map[string]gin.HandlerFunc{
		"a refusal":                     func(c *gin.Context) { c.JSON(402, "no funds") },
		"a refusal with an error":       func(c *gin.Context) { c.AbortWithError(402, errBank) },
		"nothing happened":              func(c *gin.Context) { c.AbortWithError(402, hapax.NothingHappened("no funds")) },
		"an error for an outer handler": func(c *gin.Context) { c.Error(errBank) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			client := testkit.Client(t, hapax.Config{})
			flow := hapax.NewFlow(client, "pay", func(ctx context.Context, run *hapax.FlowRun, _ struct{ N int }) (int, error) {
				paid, err := run.Step(ctx, "psp", func(context.Context, string) (int, error) { return 1, nil })
				if run.Attempt() == 1 {
					return 0, errBank
				}
				return paid, err
			})
			pay := func(c *gin.Context) {
				flow.Execute(c, "order-1", struct{ N int }{1})
				c.Status(201)
			}

			var handler gin.HandlerFunc
			router := gin.New()
			protect := hapaxgin.Middleware(client, hapaxhttp.OneCaller(), hapaxhttp.OnlyFlows())
			router.POST("/pay", refuseErrors, protect, func(c *gin.Context) { handler(c) })
			post := func(next gin.HandlerFunc) int {
				handler = next
				r, w := httptest.NewRequest("POST", "/pay", nil), httptest.NewRecorder()
				r.Header.Set("Idempotency-Key", "k")
				router.ServeHTTP(w, r)
				return w.Code
			}

			testkit.Equal(t, []int{post(pay), post(early)}, []int{409, 409})
			_, err := flow.Execute(t.Context(), "order-1", struct{ N int }{1})
			testkit.Is(t, err, nil)
			testkit.Equal(t, []int{post(early), post(pay)}, []int{410, 201})
		})
	}
}
