// Execute measures hapax.Execute.
package main

import (
	"context"

	"hapax"
	"interfaces/load"
)

func main() {
	client := load.Must(hapax.New(hapax.Config{}))
	defer client.Close()
	load.Given().Execute(func(order load.Order) load.Order {
		work := func(context.Context, *hapax.Run) (load.Order, error) { return order, nil }
		return load.Must(hapax.Execute(context.Background(), client, "payments.charge", order.Order, order, work)).Value
	})
}
