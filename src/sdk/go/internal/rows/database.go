// Package rows runs a transaction once. It first inserts a row under its step's key, and stores its outcome there before it commits.
//
// The row is the witness (F5). Whoever finds it uses its outcome, and a refusal commits a row too (F6).
package rows

import (
	"context"
	_ "embed"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"sync"
)

// A Dialect names a kind of database, as the command hapax sql does.
type Dialect string

// The dialects.
const (
	Postgres Dialect = "postgres"
	MySQL    Dialect = "mysql"
	SQLite   Dialect = "sqlite"
)

// Database is the state behind a hapax.Database.
type Database struct {
	dialect Dialect
	begin   func(context.Context) (Tx, error)
}

// New returns the database whose transactions begin opens.
func New(dialect Dialect, begin func(context.Context) (Tx, error)) *Database {
	return &Database{dialect, begin}
}

// A Tx is an open transaction of a driver.
type Tx interface {
	// Handle returns what the work gets.
	Handle() any
	// Exec returns how many rows have changed.
	Exec(ctx context.Context, statement string, values ...any) (int64, error)
	// Query calls visit for each row.
	Query(ctx context.Context, visit func(Scan) error, statement string, values ...any) error
	Commit(context.Context) error
	// Rollback does nothing once the transaction has ended. If it fails, the connection is broken, and the database rolls back.
	Rollback(context.Context)
}

// Scan reads the columns of a row.
type Scan = func(targets ...any) error

// stepsJSON is a copy of src/sdk/sql/steps.json, since a module cannot embed a file outside of it.
//
//go:embed steps.json
var stepsJSON []byte

type statements struct {
	Insert, Store, Read, Due, Postpone, Delete string

	LimitWait   map[Dialect]string `json:"limit_wait"`
	RestoreWait map[Dialect]string `json:"restore_wait"`
}

var sql = sync.OnceValue(func() (s statements) {
	if err := json.Unmarshal(stepsJSON, &s); err != nil {
		panic(fmt.Errorf("hapax: steps.json: %w", err))
	}
	return s
})

// bound returns the statement with the dialect's placeholders.
func (db *Database) bound(statement string) string {
	for n := 1; db.dialect == Postgres && strings.Contains(statement, "?"); n++ {
		statement = strings.Replace(statement, "?", "$"+strconv.Itoa(n), 1)
	}
	return statement
}

// within calls use in a transaction, which commits if that returns nil, and rolls back also after a panic.
func (db *Database) within(ctx context.Context, use func(Tx) error) error {
	tx, err := db.begin(ctx)
	if err != nil {
		return err
	}
	defer tx.Rollback(ctx)
	if err := use(tx); err != nil {
		return err
	}
	return tx.Commit(ctx)
}
