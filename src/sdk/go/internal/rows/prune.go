package rows

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"hapax/internal/wire"
)

type dueRow struct {
	stepKey string
	flow    *string // nil once a review has found it ended
	keepMS  int64
}

// Prune deletes the rows whose flows have ended long ago (F13), and returns their number.
//
// A row is reviewed twice. The first review that finds its flow ended cuts it loose, and the second comes a whole memory later.
func Prune(ctx context.Context, client *wire.Client, db *Database) (deleted int, err error) {
	for beganMS := time.Now().UnixMilli(); ; {
		due, err := db.due(ctx, beganMS)
		if err != nil || len(due) == 0 {
			return deleted, err
		}

		var loose, kept []dueRow
		for _, row := range due {
			if row.flow == nil {
				loose = append(loose, row)
				continue
			}
			isUnfinished, err := isUnfinished(ctx, client, *row.flow)
			if err != nil {
				return deleted, err
			}
			if !isUnfinished {
				row.flow = nil
			}
			kept = append(kept, row)
		}

		count, err := db.review(ctx, loose, kept)
		if err != nil {
			return deleted, err
		}
		deleted += count
	}
}

func (db *Database) due(ctx context.Context, nowMS int64) (due []dueRow, err error) {
	collect := func(scan Scan) error {
		var row dueRow
		err := scan(&row.stepKey, &row.flow, &row.keepMS)
		due = append(due, row)
		return err
	}
	err = db.within(ctx, func(tx Tx) error { return tx.Query(ctx, collect, db.bound(sql().Due), nowMS) })
	return due, err
}

// review deletes the loose rows, and sets the next review of the kept ones.
func (db *Database) review(ctx context.Context, loose, kept []dueRow) (deleted int, err error) {
	nowMS := time.Now().UnixMilli() // Not earlier: a flow may have ended just before it was asked about.
	err = db.within(ctx, func(tx Tx) error {
		for _, row := range loose {
			changed, err := tx.Exec(ctx, db.bound(sql().Delete), row.stepKey)
			if err != nil {
				return err
			}
			deleted += int(changed)
		}
		for _, row := range kept {
			if _, err := tx.Exec(ctx, db.bound(sql().Postpone), row.flow, nowMS+max(row.keepMS, 1), row.stepKey); err != nil {
				return err
			}
		}
		return nil
	})
	return deleted, err
}

func isUnfinished(ctx context.Context, client *wire.Client, text string) (bool, error) {
	var flow owner
	if err := json.Unmarshal([]byte(text), &flow); err != nil {
		return false, fmt.Errorf("a row of hapax_steps names no flow: %w", err)
	}
	address := wire.Address{Tenant: flow.Tenant, Operation: flow.Operation, Key: string(flow.Key)}
	record, err := client.Call(ctx, "get", address.Body(nil), client.Timeout())
	if wire.Is(err, "forbidden", "invalid") { // It may be another service's, and must not hold up the rows behind it.
		client.Log(address).WarnContext(ctx, "hapax: a row of hapax_steps is kept, since its flow cannot be read", "error", err)
		return true, nil
	}
	if err != nil {
		return false, err
	}

	isOwn := record.Revisions == nil && flow.Revision == nil ||
		record.Revisions != nil && flow.Revision != nil && record.Revisions.Last == *flow.Revision
	isErasedDoubt := record.State == "spent" && record.UntilMS == 0
	return isOwn && (isErasedDoubt || slices.Contains([]string{"claimed", "open", "in_doubt"}, record.State)), nil
}
