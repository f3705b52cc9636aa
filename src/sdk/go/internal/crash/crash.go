// Package crash lets a test stop a flow at each place at which its process could die.
package crash

import (
	"context"
	"errors"
	"sync"

	"hapax/internal/wire"
)

// Err stands for the death of the process. The attempt makes no further call.
var Err = errors.New("the test has let the flow crash")

// An Attempt is a granted attempt at a flow.
type Attempt struct {
	Client  *wire.Client
	Address wire.Address
	Token   uint64
	// Resume runs the flow as a worker does that has seen this token.
	Resume func(context.Context) error
}

// A Plan follows one attempt.
type Plan interface {
	// NoteStep says that a step with an effect is about to run, if end is nil, or has ended.
	NoteStep(name string, end *wire.End)
	// Crashes reports whether the attempt must crash at this place.
	Crashes(place string) bool
}

var planners sync.Map // of func(Attempt) Plan, by flow

// Watch asks planner for the plan of each attempt at a flow, until stop is called. It reports false if the flow is watched already.
func Watch(flow any, planner func(Attempt) Plan) (stop func(), ok bool) {
	_, isWatched := planners.LoadOrStore(flow, planner)
	return func() { planners.Delete(flow) }, !isWatched
}

// PlanOf returns the plan of an attempt, which is nil outside of a test.
func PlanOf(flow any, attempt Attempt) Plan {
	if planner, ok := planners.Load(flow); ok {
		return planner.(func(Attempt) Plan)(attempt)
	}
	return nil
}
