package testkit

import (
	"context"
	"sync"
	"testing"
	"time"

	"hapax"
)

// Serve runs a worker until stop is called or the test ends. Both wait for it.
func Serve(t *testing.T, flows ...hapax.AnyFlow) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var worker sync.WaitGroup
	worker.Go(func() {
		if err := (hapax.Worker{Flows: flows}).Run(ctx); err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(worker.Wait)
	return func() {
		cancel()
		worker.Wait()
	}
}

// Await returns the record once it is as wanted. It ends the test after a minute.
func Await(t *testing.T, client *hapax.Client, address hapax.Address, isWanted func(hapax.Record) bool) hapax.Record {
	t.Helper()
	deadline := time.Now().Add(time.Minute)
	for polls := time.Tick(20 * time.Millisecond); ; <-polls {
		record, err := client.Get(t.Context(), address, hapax.GetParams{})
		Is(t, err, nil)
		if isWanted(record) {
			return record
		}
		if time.Now().After(deadline) {
			t.Fatalf("the record is still %+v, with the flow %+v", record, record.Flow)
		}
	}
}

// IsCompleted is for [Await].
func IsCompleted(record hapax.Record) bool { return record.State == hapax.StateCompleted }
