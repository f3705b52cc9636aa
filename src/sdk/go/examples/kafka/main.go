// Kafka charges each payment of the topic "payments" once.
package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"log"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"hapax"
)

var (
	topic = cmp.Or(os.Getenv("QUEUE"), "payments")
	group = cmp.Or(os.Getenv("GROUP"), "shop")
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, os.Interrupt)
	defer stop()
	client := must(hapax.New(hapax.Config{}))
	kafka := must(kgo.NewClient(kgo.SeedBrokers(cmp.Or(os.Getenv("KAFKA"), "127.0.0.1:9092")),
		kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic), kgo.SessionTimeout(10*time.Second),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.AutoCommitMarks()))
	defer kafka.Close()

	for ctx.Err() == nil {
		fetches := kafka.PollRecords(ctx, 20)
		fetches.EachError(func(_ string, _ int32, err error) { log.Print(err) })
		for _, record := range fetches.Records() {
			if !isForAnotherGroup(record) && !settle(ctx, client, kafka, record) {
				break // A later mark would acknowledge this record too.
			}
			kafka.MarkCommitRecords(record)
		}
	}

	ctx, cancel := context.WithTimeout(context.Background(), 25*time.Second)
	defer cancel()
	if err := client.Shutdown(ctx); err != nil {
		log.Print(err)
	}
}

// settle tries until the record may be acknowledged. It reports false if the program stops first.
func settle(ctx context.Context, client *hapax.Client, kafka *kgo.Client, record *kgo.Record) bool {
	doubts := 0
	for failures := 0; ctx.Err() == nil; time.Sleep(time.Second) {
		err := pay(ctx, client, record)
		refusal := new(hapax.Error)
		errors.As(err, &refusal)

		isOver := refusal.Outcome == hapax.OutcomeSuccess || refusal.Outcome == hapax.OutcomeRejected
		if err == nil || isOver && (refusal.Is(hapax.ErrRejected) || refusal.Is(hapax.ErrSpent)) {
			return true
		}
		log.Printf("%s/%d@%d: %v", record.Topic, record.Partition, record.Offset, err)

		place := ".parked"
		switch refusal.Reply {
		case "in_doubt": // After an outage, its outcome may be on its way.
			if doubts++; doubts < 5 {
				continue
			}
		case "mismatch", "spent", "too_old", "rejected": // If it kept coming, it would run when its key has expired.
			place = ".parked-for-review"
		case "invalid", "too_large": // It will never work.
			place = ".parked-for-review"
		case "", "try_again": // The work has failed.
			if failures++; failures < failuresMax {
				continue
			}
		default: // Time lifts it.
			continue
		}

		if err = kafka.ProduceSync(ctx, parked(record, record.Topic+place)).FirstErr(); err == nil {
			if err = kafka.CommitRecords(ctx, record); err != nil { // Marks are committed seconds later.
				log.Print("it may be parked again: ", err)
			}
			return true
		}
		log.Print("not parked: ", err)
	}
	return false
}

func pay(ctx context.Context, client *hapax.Client, record *kgo.Record) error {
	var p payment
	if err := json.Unmarshal(record.Value, &p); err != nil {
		return &hapax.Error{Reply: "invalid", Cause: err}
	}
	_, err := hapax.Execute(ctx, client, "payments.charge", p.Order, p, p.charge,
		hapax.QueuedAt(queuedAt(record)), hapax.Recover(recoverAfter, p.find))
	return err
}
