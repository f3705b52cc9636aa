package hapax

// HasStopped reports whether the attempt cannot go on.
func (r *FlowRun) HasStopped() bool { return r.stopped() != nil }
