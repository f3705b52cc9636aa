package hapax_test

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"math"
	"os"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"hapax"
	"hapax/internal/testkit"
	"hapax/internal/wire"
)

// The types of cases.json. A member that they lack fails the test.
type (
	step struct {
		Execute, Stopped          *members
		Members                   members
		Call, Faults, Reply, Save string
		Answer                    map[string]any
		Meanwhile                 *step
		After                     millis `json:"after_ms"`
		Value                     json.RawMessage
		Replayed                  *bool
		Error                     string
		Current, Revision         json.RawMessage
		Listed                    map[string]string
		Reconcile                 bool
	}
	members struct {
		Request, Result                              json.RawMessage
		Tenant, Token, Verdict, Reason, Mode, Faults string
		Outcome                                      hapax.Outcome
		Revision                                     *int64     `json:"revision,string"`
		Expect                                       *int64     `json:"expect,string"`
		KeyEncoding                                  string     `json:"key_encoding"`
		Wait                                         *millis    `json:"wait_ms"`
		Lease                                        millis     `json:"lease_ms"`
		Within                                       millis     `json:"within_ms"`
		FirstSent                                    *time.Time `json:"first_sent"`
		FirstSentFrom                                string     `json:"first_sent_from"`
		Mark                                         *bool
		Force, Recover                               bool
		Nodes                                        []string
		Work                                         workScript
	}
	workScript struct {
		Return, With, Checkpoint json.RawMessage
		Raise                    string
		Mark                     bool
		Calls                    []step
		MarkAndCheckpoint        json.RawMessage `json:"mark_and_checkpoint"`
		Takes                    millis          `json:"takes_ms"`
		UntilLost                millis          `json:"until_lost_ms"`
		LostWithin               millis          `json:"lost_within_ms"`
	}
	millis int64
)

func (ms millis) duration() time.Duration { return time.Duration(ms) * time.Millisecond }

type Declined struct{}

func (Declined) Error() string { return "no money" }

var errorsByName = map[string]error{
	"Broken": errBroken, "InDoubt": hapax.ErrInDoubt, "InFlight": hapax.ErrInFlight, "LostLease": hapax.ErrLostLease,
	"Mismatch": hapax.ErrMismatch, "Rejected": hapax.ErrRejected, "Spent": hapax.ErrSpent, "TryAgain": hapax.ErrTryAgain,
	"Unavailable": hapax.ErrUnavailable, "Unrecorded": hapax.ErrUnrecorded,
	"Superseded": hapax.ErrSuperseded, "RevisionConflict": hapax.ErrRevisionConflict,
}

const stoppedCommand = "work-until-stopped"

func TestMain(m *testing.M) {
	if len(os.Args) == 5 && os.Args[1] == stoppedCommand {
		log.Fatal(workUntilStopped(os.Args[2], os.Args[3], os.Args[4]))
	}
	os.Exit(testkit.RunWithNodes(m))
}

func workUntilStopped(key, request, lease string) error {
	client, clientErr := hapax.New(hapax.Config{Tenant: "default"})
	length, leaseErr := time.ParseDuration(lease)
	if err := errors.Join(clientErr, leaseErr); err != nil {
		return err
	}
	work := func(context.Context, *hapax.Run) ([]byte, error) {
		fmt.Println("works")
		return io.ReadAll(os.Stdin)
	}
	_, err := hapax.Execute(bg, client, operation, key, json.RawMessage(request), work, hapax.Lease(length))
	return err
}

func TestCases(t *testing.T) {
	t.Parallel()
	data, err := os.ReadFile("../cases.json")
	testkit.Is(t, err, nil)
	var cases []struct {
		Name   string
		Steps  []step
		KeyAge *millis `json:"key_age_ms"`
	}
	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.DisallowUnknownFields()
	testkit.Is(t, decoder.Decode(&cases), nil)
	for _, c := range cases {
		t.Run(c.Name, func(t *testing.T) {
			t.Parallel()
			p := player{t: t, key: wire.Nonce()}
			if c.KeyAge != nil {
				p.key = fmt.Sprintf("%012x7%s", time.Now().Add(-c.KeyAge.duration()).UnixMilli(), strings.ReplaceAll(p.key, "-", "")[13:])
			}
			for _, s := range c.Steps {
				p.play(s)
			}
		})
	}
}

// A player plays one case.
type player struct {
	t     *testing.T
	key   string
	token uint64
}

func (p *player) play(s step) {
	if s.Meanwhile != nil {
		var meanwhile sync.WaitGroup
		meanwhile.Add(1)
		defer meanwhile.Wait()
		time.AfterFunc(s.Meanwhile.After.duration(), func() {
			defer meanwhile.Done()
			p.call(*s.Meanwhile)
		})
	}
	switch {
	case s.Execute != nil:
		p.execute(s)
	case s.Stopped != nil:
		p.stopAtWork(*s.Stopped)
	case s.Listed != nil:
		testkit.Equal(p.t, p.listed(), s.Listed)
	case s.Reconcile:
		testkit.Is(p.t, errorOf(hapax.Reconcile(bg, p.client(members{}), operation, 0, p.lookUp)), nil)
	default:
		p.call(s)
	}
}

func (p *player) client(m members) *hapax.Client {
	faulty := func(faults string) string {
		return testkit.Env(p.t, "HAPAX_FAULTY_PROXY") + "/" + wire.Nonce() + "/" + faults
	}
	config := hapax.Config{Tenant: "default", Timeout: m.Within.duration()}
	for _, name := range m.Nodes {
		nodes := map[string]string{"answers": os.Getenv("HAPAX_NODES"), "gone": testkit.Gone(p.t), "hangs": faulty("claim:hang*")}
		config.Nodes = append(config.Nodes, nodes[name])
	}
	if m.Faults != "" {
		config.Nodes = []string{faulty(m.Faults)}
	}
	return testkit.Client(p.t, config)
}

func (p *player) address(m members) hapax.Address {
	a := hapax.Address{Tenant: m.Tenant, Operation: operation, Key: p.key}
	if m.KeyEncoding == "base64" {
		a.Key += "\xff" // The SDK chooses the encoding.
	}
	return a
}

func (p *player) call(s step) {
	reply, answer, err := p.send(p.client(members{Faults: s.Faults}), s.Call, s.Members)
	if err != nil {
		refusal := asError(p.t, err)
		reply = refusal.Reply
		answer = map[string]any{"current": digits(refusal.Current), "revision": digits(refusal.Revision)}
		if d := refusal.Doubt; d != nil {
			answer["token"], answer["checkpoint"] = d.Token, string(d.Checkpoint)
		}
	}
	testkit.Equal(p.t, reply, s.Reply)
	for name, want := range s.Answer {
		testkit.Equal(p.t, fmt.Sprint(answer[name]), fmt.Sprint(want))
	}
	if s.Save != "" {
		p.token, _ = answer[s.Save].(uint64)
	}
}

func (p *player) send(c *hapax.Client, verb string, m members) (reply string, answer map[string]any, err error) {
	switch a := p.address(m); verb {
	case "claim":
		wait := cmp.Or(m.Wait, new(millis)).duration()
		claimed, err := c.Claim(bg, a, hapax.ClaimParams{
			Request: m.Request, Wait: wait, Revision: m.Revision, Expect: m.Expect,
			ManualMark: m.Mark != nil && !*m.Mark,
		})
		if claimed.Grant == nil {
			return "replayed", nil, err
		}
		g := claimed.Grant
		return "granted", map[string]any{"token": g.Token, "recovered": g.Recovered, "previous": digits(g.Previous)}, err
	case "get":
		r, err := c.Get(bg, a, hapax.GetParams{})
		answer = map[string]any{"token": r.Token, "state": r.State, "attempt": r.Attempt, "marked": r.Marked, "outcome": r.Outcome}
		answer["revisions"] = revisionsOf(r)
		return "state", answer, err
	case "complete":
		return "completed", nil, c.Complete(bg, a, p.token, hapax.CompleteParams{Outcome: m.Outcome, Result: m.Result})
	case "forget":
		return "forgotten", nil, c.Forget(bg, a, p.token, hapax.ForgetParams{Force: m.Force, Reset: m.Mode == "reset"})
	case "resolve":
		params := hapax.ResolveParams{Reason: m.Reason, NothingHappened: m.Verdict == "release"}
		if m.Verdict == "complete" {
			params.Complete = &hapax.CompleteParams{Result: m.Result}
		}
		return "resolved", nil, c.Resolve(bg, a, p.token, params)
	}
	return "", nil, fmt.Errorf("unknown verb %q", verb)
}

func (p *player) execute(s step) {
	t, m := p.t, *s.Execute
	isDeclined := func(err error) bool { return errors.Is(err, Declined{}) }
	opts := []hapax.Option{hapax.Tenant(m.Tenant), hapax.Lease(m.Lease.duration()), hapax.Rejected(isDeclined)}
	if m.Wait != nil {
		opts = append(opts, hapax.Wait(m.Wait.duration()))
	}
	if m.Mark != nil && !*m.Mark {
		opts = append(opts, hapax.ManualMark())
	}
	if m.FirstSent != nil {
		opts = append(opts, hapax.FirstSent(*m.FirstSent))
	}
	if m.FirstSentFrom == "key" {
		opts = append(opts, hapax.FirstSentFromKey())
	}
	opts = append(opts, p.revisionOptions(m)...)
	runs, wantRuns, begun := 0, 1, time.Now()
	if string(m.Work.Return) == "8" {
		wantRuns = 0
	}
	work := func(ctx context.Context, run *hapax.Run) (any, error) {
		runs++
		return p.work(ctx, run, m.Work, begun)
	}
	request := p.value(m.Request)
	if request == nil {
		request = m.Request // A nil request is a mistake, so null is raw JSON.
	}
	done, err := hapax.Execute(bg, p.client(m), operation, p.address(m).Key, request, work, opts...)

	testkit.Equal(t, runs, wantRuns)
	if (err == nil) != (s.Error == "") {
		t.Fatalf("got error %v, want %q", err, s.Error)
	}
	for name, kind := range errorsByName {
		if errors.Is(err, kind) != (name == s.Error) {
			t.Fatalf("got error %v, want %q and no other kind", err, s.Error)
		}
	}
	checkRevisionError(t, s, err)
	if s.Error == "Rejected" {
		testkit.Is(t, asError(t, err).Result.Decode(&done.Value), nil)
	}
	if s.Value != nil {
		testkit.Equal(t, done.Value, p.value(s.Value))
	}
	if s.Replayed != nil {
		testkit.Equal(t, done.Replayed, *s.Replayed)
	}
}

func (p *player) work(ctx context.Context, run *hapax.Run, w workScript, begun time.Time) (any, error) {
	lostWithin := func(ms millis) bool {
		wait, cancel := context.WithTimeout(ctx, ms.duration())
		defer cancel()
		<-wait.Done()
		return context.Cause(ctx) == hapax.ErrLostLease
	}
	if w.Checkpoint != nil {
		if err := run.Checkpoint(ctx, p.value(w.Checkpoint)); err != nil {
			return nil, err
		}
	}
	if w.Mark {
		testkit.Is(p.t, run.Mark(ctx), nil)
	}
	if w.MarkAndCheckpoint != nil {
		marked := make(chan error)
		go func() { marked <- run.Mark(ctx) }()
		testkit.Is(p.t, errors.Join(run.Checkpoint(ctx, w.MarkAndCheckpoint), <-marked), nil)
	}
	if w.Takes > 0 && lostWithin(w.Takes) {
		p.t.Error("the lease was lost")
	}
	if w.UntilLost > 0 && (!lostWithin(w.UntilLost*10/9) || time.Since(begun) < w.UntilLost.duration()) {
		p.t.Errorf("after %v: the loss was not reported in the last tenth of the lease", time.Since(begun))
	}
	for _, s := range w.Calls {
		p.call(s)
	}
	if w.LostWithin > 0 && !lostWithin(w.LostWithin) {
		p.t.Error("the loss was not reported")
	}
	if w.Raise != "" {
		return nil, map[string]error{
			"Broken": errBroken, "Declined": Declined{}, "Mismatch": &hapax.Error{Reply: "mismatch"},
			"NothingHappened": hapax.NothingHappened("the bank is closed"), "Reject": hapax.Reject(w.With),
		}[w.Raise]
	}
	value := p.value(w.Return)
	if value == "revisions" {
		return digits(optional(run.Revision())) + " after " + digits(optional(run.Previous())), nil
	}
	if value == "last_checkpoint" {
		_, err := run.LastCheckpoint(&value)
		return value, err
	}
	return value, nil
}

func (p *player) value(data json.RawMessage) (value any) {
	testkit.Is(p.t, (&hapax.Result{Data: data, JSON: true}).Decode(&value), nil)
	if object, ok := value.(map[string]any); ok && object["$bytes"] != nil {
		decoded, err := base64.StdEncoding.DecodeString(object["$bytes"].(string))
		testkit.Is(p.t, err, nil)
		return decoded
	}
	switch value {
	case "something without a JSON form":
		return math.NaN()
	case "300000 characters":
		return strings.Repeat("x", 300_000)
	case "500 lists, one in another":
		return p.value([]byte(strings.Repeat("[", 500) + strings.Repeat("]", 500)))
	}
	return value
}

func (p *player) stopAtWork(m members) {
	testkit.Env(p.t, "HAPAX_NODES")
	child := exec.Command(os.Args[0], stoppedCommand, p.key, string(m.Request), m.Lease.duration().String())
	child.Stderr = os.Stderr
	_, inErr := child.StdinPipe()
	output, outErr := child.StdoutPipe()
	testkit.Is(p.t, errors.Join(inErr, outErr, child.Start()), nil)
	defer child.Wait()
	defer child.Process.Signal(syscall.SIGTERM)
	line, _ := bufio.NewReader(output).ReadString('\n')
	testkit.Equal(p.t, line, "works\n")
}
