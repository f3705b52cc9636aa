// Package hapaxpgx lets flows and [hapax.ExecuteTransaction] use the transactions of pgx. It is a module of its own.
//
//	ledger := hapaxpgx.New(pool, pgx.TxOptions{})
package hapaxpgx

import (
	"context"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"hapax"
	"hapax/internal/rows"
)

// New returns the database of a pool. It takes no single connection, which may be within a transaction, and which a worker's flows
// cannot share.
func New(pool *pgxpool.Pool, options pgx.TxOptions) *hapax.Database[pgx.Tx] {
	return (*hapax.Database[pgx.Tx])(rows.New(rows.Postgres, func(ctx context.Context) (rows.Tx, error) {
		tx, err := pool.BeginTx(ctx, options)
		return transaction{tx}, err
	}))
}

type transaction struct{ tx pgx.Tx }

func (t transaction) Handle() any { return t.tx }

func (t transaction) Exec(ctx context.Context, statement string, values ...any) (int64, error) {
	tag, err := t.tx.Exec(ctx, statement, values...)
	return tag.RowsAffected(), err
}

func (t transaction) Query(ctx context.Context, visit func(rows.Scan) error, statement string, values ...any) error {
	found, err := t.tx.Query(ctx, statement, values...)
	if err != nil {
		return err
	}
	defer found.Close()
	for found.Next() {
		if err := visit(found.Scan); err != nil {
			return err
		}
	}
	return found.Err()
}

func (t transaction) Commit(ctx context.Context) error { return t.tx.Commit(ctx) }

func (t transaction) Rollback(ctx context.Context) { _ = t.tx.Rollback(ctx) }
