// Once charges an order, and gets the same receipt when it tries again.
package main

import (
	"context"
	"fmt"
	"log"

	"hapax"
)

type Order struct {
	ID     string
	Amount int64
}

type Receipt struct{ Number int }

func main() {
	client, err := hapax.New(hapax.Config{})
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()

	order := Order{ID: "019b8d5e-7c40-7a31-9f2e-5b6c1d0e8a47", Amount: 1234}
	charge := func(ctx context.Context, run *hapax.Run) (Receipt, error) {
		fmt.Println("charging", order.Amount) // call the bank here
		return Receipt{Number: 7}, nil
	}
	for range 2 {
		done, err := hapax.Execute(context.Background(), client, "payments.charge", order.ID, order, charge)
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println("receipt", done.Value.Number, "replayed", done.Replayed)
	}
}
