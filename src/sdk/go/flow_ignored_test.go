package hapax_test

import (
	"context"
	"sync/atomic"
	"testing"

	"hapax"
	"hapax/hapaxtest"
	"hapax/internal/testkit"
)

func TestAFlowDoesNotGoPastAStepWhoseErrorItIgnores(t *testing.T) {
	for _, failure := range []error{hapax.NothingHappened("down"), hapax.Reject("declined")} {
		for _, hasNextStep := range []bool{false, true} {
			client := hapaxtest.NewClient(t)
			var later atomic.Int32
			_, err := pay(t, client, func(ctx context.Context, run *hapax.FlowRun, _ purchase) (int, error) {
				_, _ = run.Step(ctx, "book", func(context.Context, string) (int, error) { return 0, failure })
				if hasNextStep {
					_, _ = run.Step(ctx, "mail", counting(&later))
				}
				return 1, nil
			})
			testkit.Is(t, err, hapax.ErrInFlight)
			if later.Load() != 0 || !payRecord(t, client).Flow.Blocked {
				t.Errorf("after %v, %d later steps ran, or the flow is not blocked", failure, later.Load())
			}
		}
	}
}
