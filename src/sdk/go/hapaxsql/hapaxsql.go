// Package hapaxsql lets flows and [hapax.ExecuteTransaction] use the transactions of database/sql.
//
//	ledger := hapaxsql.Postgres(db, nil)
//
// The options of a transaction may be nil, as for [sql.DB.BeginTx].
package hapaxsql

import (
	"context"
	"database/sql"

	"hapax"
	"hapax/internal/rows"
)

// A Beginner opens transactions, as a [*sql.DB] does.
type Beginner interface {
	BeginTx(context.Context, *sql.TxOptions) (*sql.Tx, error)
}

// Postgres returns a database of PostgreSQL. The errors of its driver must have the method SQLState, as those of pgx do.
func Postgres(db Beginner, options *sql.TxOptions) *hapax.Database[*sql.Tx] {
	return newDatabase(rows.Postgres, db, options)
}

// MySQL returns a database of MySQL or MariaDB, whose driver is github.com/go-sql-driver/mysql.
func MySQL(db Beginner, options *sql.TxOptions) *hapax.Database[*sql.Tx] {
	return newDatabase(rows.MySQL, db, options)
}

// SQLite returns a database of SQLite. A transaction waits for a frozen holder as long as its busy timeout says.
func SQLite(db Beginner, options *sql.TxOptions) *hapax.Database[*sql.Tx] {
	return newDatabase(rows.SQLite, db, options)
}

func newDatabase(dialect rows.Dialect, db Beginner, options *sql.TxOptions) *hapax.Database[*sql.Tx] {
	return (*hapax.Database[*sql.Tx])(rows.New(dialect, func(ctx context.Context) (rows.Tx, error) {
		tx, err := db.BeginTx(ctx, options)
		return transaction{tx}, err
	}))
}

type transaction struct{ tx *sql.Tx }

func (t transaction) Handle() any { return t.tx }

func (t transaction) Exec(ctx context.Context, statement string, values ...any) (int64, error) {
	result, err := t.tx.ExecContext(ctx, statement, values...)
	if err != nil {
		return 0, err
	}
	return result.RowsAffected()
}

func (t transaction) Query(ctx context.Context, visit func(rows.Scan) error, statement string, values ...any) error {
	found, err := t.tx.QueryContext(ctx, statement, values...)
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

func (t transaction) Commit(context.Context) error { return t.tx.Commit() }

func (t transaction) Rollback(context.Context) { _ = t.tx.Rollback() }
