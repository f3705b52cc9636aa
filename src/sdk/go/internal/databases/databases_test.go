// Package databases tests transactions with real drivers and servers. The task test-flows starts those, and runs it.
package databases

import (
	"context"
	"database/sql"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	_ "github.com/go-sql-driver/mysql"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	_ "github.com/jackc/pgx/v5/stdlib"
	_ "github.com/mattn/go-sqlite3"

	"hapax"
	"hapax/hapaxpgx"
	"hapax/hapaxsql"
	"hapax/internal/testkit"
)

var program = os.Getenv("HAPAX_PROGRAM")

func TestMain(m *testing.M) {
	if program == "" || os.Getenv("POSTGRESQL") == "" || os.Getenv("MARIADB") == "" {
		fmt.Fprintln(os.Stderr, "run these tests with src/sdk/go/tasks WORK test-flows, and set HAPAX_PROGRAM")
		os.Exit(1)
	}
	os.Exit(testkit.RunWithNodes(m))
}

// A tx is what the tests need of either kind of transaction.
type tx struct {
	exec             func(statement string) error
	commit, rollback func() error
}

type work = func(tx) (string, error)

// A ledger is a private database with hapax_steps and the table ledger, behind one adapter.
type ledger struct {
	t       *testing.T
	dialect string
	client  *hapax.Client
	direct  *sql.DB // not through the proxy
	proxy   *proxy  // nil for SQLite
	source  string  // of direct

	step    func(context.Context, *hapax.FlowRun, string, work, ...hapax.Option) (string, error)
	execute func(key string, request any, do work, opts ...hapax.Option) (hapax.Executed[string], error)
	prune   func() (int, error)
}

var (
	serverAdapters = []string{"pgx", "postgres", "mysql"}
	allAdapters    = []string{"pgx", "postgres", "mysql", "sqlite"}
	databaseCount  atomic.Int32
)

// each runs a test with each adapter, also under SERIALIZABLE. The adapters take turns, since connections are limited.
func each(t *testing.T, adapters []string, test func(*testing.T, *ledger)) {
	t.Parallel()
	for _, adapter := range adapters {
		t.Run(adapter, func(t *testing.T) { test(t, newLedger(t, adapter, false)) })
		if adapter != "sqlite" { // It knows no other isolation.
			t.Run(adapter+" serializable", func(t *testing.T) { test(t, newLedger(t, adapter, true)) })
		}
	}
}

func newLedger(t *testing.T, adapter string, isSerializable bool) *ledger {
	l := &ledger{t: t, dialect: strings.Replace(adapter, "pgx", "postgres", 1), client: testkit.Client(t, hapax.Config{})}
	driver, source := l.create()
	table, err := exec.Command(program, "sql", l.dialect).Output()
	testkit.Is(t, err, nil)
	for statement := range strings.SplitSeq(string(table)+"CREATE TABLE ledger (name VARCHAR(64))", ";") {
		l.must(statement)
	}

	if adapter == "pgx" {
		pool, err := pgxpool.New(t.Context(), source)
		testkit.Is(t, err, nil)
		t.Cleanup(pool.Close)
		options := pgx.TxOptions{IsoLevel: map[bool]pgx.TxIsoLevel{true: pgx.Serializable}[isSerializable]}
		l.use(hapaxpgx.New(pool, options), func(ctx context.Context, own pgx.Tx) tx {
			exec := func(statement string) error { _, err := own.Exec(ctx, statement); return err }
			return tx{exec, func() error { return own.Commit(ctx) }, func() error { return own.Rollback(ctx) }}
		})
		return l
	}

	adapt := map[string]func(hapaxsql.Beginner, *sql.TxOptions) *hapax.Database[*sql.Tx]{
		"postgres": hapaxsql.Postgres, "mysql": hapaxsql.MySQL, "sqlite": hapaxsql.SQLite,
	}[adapter]
	options := map[bool]*sql.TxOptions{true: {Isolation: sql.LevelSerializable}}[isSerializable]
	l.use(adapt(open(t, driver, source), options), func(ctx context.Context, own *sql.Tx) tx {
		exec := func(statement string) error { _, err := own.ExecContext(ctx, statement); return err }
		return tx{exec, own.Commit, own.Rollback}
	})
	return l
}

// create makes an empty database, and returns how an application reaches it.
func (l *ledger) create() (driver, source string) {
	name := fmt.Sprintf("test_%d_%d", os.Getpid(), databaseCount.Add(1))
	if l.dialect == "sqlite" {
		l.source = "file:" + filepath.Join(l.t.TempDir(), name) + "?_journal=WAL&_sync=OFF&_busy_timeout=100"
		l.direct = open(l.t, "sqlite3", l.source)
		return "sqlite3", l.source
	}

	driver, variable, form := "pgx", "POSTGRESQL", "postgres://test@%s/postgres?sslmode=disable&search_path=%s"
	if l.dialect == "mysql" {
		driver, variable, form = "mysql", "MARIADB", "test@tcp(%s)/%s"
	}
	server, err := url.Parse(strings.TrimPrefix(os.Getenv(variable), "jdbc:"))
	testkit.Is(l.t, err, nil)
	l.direct = open(l.t, driver, fmt.Sprintf(form, server.Host, ""))
	l.must("CREATE SCHEMA " + name)
	l.direct.Close()

	l.source, l.proxy = fmt.Sprintf(form, server.Host, name), newProxy(l.t, server.Host)
	l.direct = open(l.t, driver, l.source)
	return driver, fmt.Sprintf(form, l.proxy.address, name)
}

func open(t *testing.T, driver, source string) *sql.DB {
	db, err := sql.Open(driver, source)
	testkit.Is(t, err, nil)
	t.Cleanup(func() { db.Close() })
	return db
}

func (l *ledger) use[Tx any](db *hapax.Database[Tx], adapt func(context.Context, Tx) tx) {
	l.step = func(ctx context.Context, run *hapax.FlowRun, name string, do work, opts ...hapax.Option) (string, error) {
		return run.Transaction(ctx, name, db, func(ctx context.Context, own Tx) (string, error) { return do(adapt(ctx, own)) }, opts...)
	}
	l.execute = func(key string, request any, do work, opts ...hapax.Option) (hapax.Executed[string], error) {
		untyped := func(ctx context.Context, _ *hapax.Run, own Tx) (string, error) { return do(adapt(ctx, own)) }
		return hapax.ExecuteTransaction(l.t.Context(), l.client, "pay", key, request, db, untyped, opts...)
	}
	l.prune = func() (int, error) { return l.client.Prune(l.t.Context(), db) }
}

func (l *ledger) must(statement string) {
	l.t.Helper()
	_, err := l.direct.Exec(statement)
	testkit.Is(l.t, err, nil)
}

// column returns the first column of a query, joined by spaces.
func (l *ledger) column(query string) string {
	l.t.Helper()
	rows, err := l.direct.Query(query)
	testkit.Is(l.t, err, nil)
	defer rows.Close()
	var texts []string
	for rows.Next() {
		var text string
		testkit.Is(l.t, rows.Scan(&text), nil)
		texts = append(texts, text)
	}
	testkit.Is(l.t, rows.Err(), nil)
	return strings.Join(texts, " ")
}

func (l *ledger) booked() string { return l.column("SELECT name FROM ledger ORDER BY name") }

func (l *ledger) record(key string) hapax.Record {
	l.t.Helper()
	record, err := l.client.Get(l.t.Context(), hapax.Address{Operation: "pay", Key: key}, hapax.GetParams{})
	testkit.Is(l.t, err, nil)
	return record
}

// lapse ends the running claim as the end of its lease would.
func (l *ledger) lapse(key string) {
	l.t.Helper()
	record := l.record(key)
	testkit.Is(l.t, l.client.Release(l.t.Context(), record.Address, record.Token, hapax.ReleaseParams{Reason: "a test"}), nil)
}

// book returns work that books this name, and returns it.
func book(name string) work {
	return func(tx tx) (string, error) { return name, tx.exec("INSERT INTO ledger VALUES ('" + name + "')") }
}

// bookThen returns work that books this name, and then ends as told.
func bookThen(name string, then func(tx) error) work {
	return func(tx tx) (string, error) {
		if _, err := book(name)(tx); err != nil {
			return "", err
		}
		return name, then(tx)
	}
}

type order struct {
	ID string `json:"id"`
}

// flowOf returns a flow of one transaction.
func (l *ledger) flowOf(do work, opts ...hapax.Option) *hapax.Flow[order, string] {
	return hapax.NewFlow(l.client, "pay", func(ctx context.Context, run *hapax.FlowRun, _ order) (string, error) {
		return l.step(ctx, run, "book", do)
	}, opts...)
}

// inFlow runs such a flow for the key.
func (l *ledger) inFlow(key string, do work, opts ...hapax.Option) (hapax.Executed[string], error) {
	return l.flowOf(do, opts...).Execute(l.t.Context(), key, order{key})
}

// inOneStep is inFlow for the one-step form.
func (l *ledger) inOneStep(key string, do work, opts ...hapax.Option) (hapax.Executed[string], error) {
	return l.execute(key, order{key}, do, opts...)
}

type form = func(key string, do work, opts ...hapax.Option) (hapax.Executed[string], error)

// forms returns both, each with a key of its own.
func (l *ledger) forms() map[string]form {
	return map[string]form{"flow": l.inFlow, "one": l.inOneStep}
}
