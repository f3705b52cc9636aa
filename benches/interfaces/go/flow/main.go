// Flow measures a flow whose steps return its order.
package main

import (
	"context"
	"fmt"

	"hapax"
	"interfaces/load"
)

func main() {
	given, client := load.Given(), load.Must(hapax.New(hapax.Config{}))
	defer client.Close()
	flow := hapax.NewFlow(client, "payments.charge", func(ctx context.Context, run *hapax.FlowRun, order load.Order) (load.Order, error) {
		work := func(context.Context, string) (load.Order, error) { return order, nil }
		for step := range given.Steps {
			if _, err := run.Step(ctx, fmt.Sprint("step-", step), work); err != nil {
				return order, err
			}
		}
		return order, nil
	})
	given.Execute(func(order load.Order) load.Order {
		return load.Must(flow.Execute(context.Background(), order.Order, order)).Value
	})
}
