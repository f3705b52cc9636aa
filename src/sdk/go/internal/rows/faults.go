package rows

import (
	"errors"
	"reflect"
	"strings"
)

// A fault is an error of a database that changes what an attempt does next.
type fault int

const (
	other      fault = iota
	duplicate        // of a unique key
	constraint       // any other one is violated
	collision        // a deadlock or a serialization failure, after which the transaction is rolled back
	noTable
)

// faultOf knows the errors of drivers without importing them.
func (db *Database) faultOf(err error) fault {
	for ; err != nil; err = errors.Unwrap(err) {
		var found fault
		switch db.dialect {
		case Postgres:
			found = postgresFault(err)
		case MySQL:
			found = mysqlFault(err)
		case SQLite:
			found = sqliteFault(err)
		}
		if found != other {
			return found
		}
	}
	return other
}

func postgresFault(err error) fault {
	stated, ok := err.(interface{ SQLState() string })
	if !ok {
		return other
	}
	switch state := stated.SQLState(); {
	case state == "23505":
		return duplicate
	case strings.HasPrefix(state, "23"):
		return constraint
	case state == "40001", state == "40P01":
		return collision
	case state == "42P01":
		return noTable
	}
	return other
}

// mysqlFault reads the number of a MySQLError, which has no method for it. MySQL defers no constraint.
func mysqlFault(err error) fault {
	value := reflect.Indirect(reflect.ValueOf(err))
	if value.Kind() != reflect.Struct || value.Type().Name() != "MySQLError" || !value.FieldByName("Number").CanUint() {
		return other
	}
	return map[uint64]fault{1062: duplicate, 1020: collision, 1213: collision, 1146: noTable}[value.FieldByName("Number").Uint()]
}

// sqliteFault reads SQLite's own messages, which are all that its drivers share.
func sqliteFault(err error) fault {
	switch text := err.Error(); {
	case strings.Contains(text, "UNIQUE constraint failed"):
		return duplicate
	case strings.Contains(text, "constraint failed"):
		return constraint
	case strings.Contains(text, "database is locked"):
		return collision
	case strings.Contains(text, "no such table"):
		return noTable
	}
	return other
}
