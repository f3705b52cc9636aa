// Package load runs the callers of one row. Each executes a new key when its last one has returned, and checks the answer.
package load

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"log"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// A Load is the program's only argument.
type Load struct {
	Address string
	Callers int
	Lines   int
	Steps   int
	Seconds float64
	WarmUp  float64 `json:"warm_up"`
}

type Line struct {
	SKU      string `json:"sku"`
	Title    string `json:"title"`
	Quantity int    `json:"quantity"`
	Cents    int    `json:"cents"`
	Taxed    bool   `json:"taxed"`
}

type Order struct {
	Order    string `json:"order"`
	Amount   int    `json:"amount"`
	Currency string `json:"currency"`
	Lines    []Line `json:"lines"`
}

func Must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func Given() Load {
	var load Load
	return *Must(&load, json.Unmarshal([]byte(os.Args[1]), &load))
}

func (l Load) OrderLines() []Line {
	lines := make([]Line, l.Lines)
	for n := range lines {
		lines[n] = Line{fmt.Sprintf("sku-%05d", n), fmt.Sprint("Article number ", n), 1 + n%5, 199 + n, n%3 > 0}
	}
	return lines
}

// Execute measures a function that returns its order.
func (l Load) Execute(execute func(Order) Order) {
	lines := l.OrderLines()
	l.Measure(func(key string) {
		if result := execute(Order{key, 1234, "EUR", lines}); result.Order != key || len(result.Lines) != len(lines) {
			log.Fatalf("%s got another result", key)
		}
	})
}

// Measure prints the calls a second after the warm-up, and the processor time for one.
func (l Load) Measure(call func(key string)) {
	var done atomic.Int64
	var isOver atomic.Bool
	var callers sync.WaitGroup
	for range l.Callers {
		callers.Go(func() {
			for !isOver.Load() {
				call(rand.Text())
				done.Add(1)
			}
		})
	}

	time.Sleep(time.Duration(l.WarmUp * float64(time.Second)))
	began, before, usedBefore := time.Now(), done.Load(), processorMicros()
	time.Sleep(time.Duration(l.Seconds * float64(time.Second)))
	count := float64(done.Load() - before)
	fmt.Printf(`{"rate": %f, "processor_us": %f}`+"\n", count/time.Since(began).Seconds(), (processorMicros()-usedBefore)/max(count, 1))
	isOver.Store(true)
	callers.Wait()
}

func processorMicros() float64 {
	var used syscall.Rusage
	Must(&used, syscall.Getrusage(syscall.RUSAGE_SELF, &used))
	return float64(used.Utime.Nano()+used.Stime.Nano()) / 1000
}
