"""A dump by a real client gives exactly the table's records, or the import stops and names the cause.

Each client dumps each table in each of its usual modes. A dump is imported without `--format`, and with the one for its mode."""

import base64
import json
import os
import re
import tempfile
import unittest
from dataclasses import dataclass
from pathlib import Path

from compat.harness import cluster
from compat.harness.processes import run

from .harness import servers

#: Rows of a key, a note that is not imported, and a result. One odd value can hide another, so each kind has a table.
TABLES = {
    "harmless": [("a", "x", "1"), ("b", "y z", "paid"), ("c", "ü €", "ok")],
    "open_quote": [("a", '"Big sale', "1"), ("b", "x", "2"), ("c", 'TV 55"', "3"), ('"d"', "y", "4")],
    "open_quote_and_break": [("a", '"Big sale', "1"), ("b", "x\ny", "2"), ("c", 'TV 55"', "3")],
    "quoted_key": [("a", "x", "1"), ('"d"', "y", "2")],
    "inner_quotes": [('a"b', "it's", 'say "hi"'), ('c"', '55"', '"')],
    "json": [("a", "x", '{"id": "ch_1", "n": [1, 2]}'), ("b", "y", '{"text": "a\\n\\"b\\" \\\\ \\u00e9"}')],
    "indented_json": [("a", "x", '{\n "a": [1, 2],\n "b": [3, 4],\n "c": [5, 6, 7]}')],
    "two_separators": [("a", "x", "1,2,3"), ("b", "y", "4,5,6")],
    "backslash": [("dom\\new", "x", "1"), ("b", "y", "C:\\temp")],
    "last_backslash": [("a\\", "x\\", "1\\"), ("b", "y", "2")],
    "separators": [("a\tb", "x,y", "1|2"), ("c,d", "x;y", "3\t4")],
    "breaks": [("a", "x\ny", "1"), ("b", "z", "two\nlines"), ("c", "z", "d\r\ne")],
    "last_break": [("a", "x", "paid\n"), ("b", "y", "ok")],
    "last_return": [("a", "x", "ok"), ("b", "y", "paid\r"), ("c", "z", "ok")],
}
TABLES["everything"] = [(f"{i}{key}", note, result) for i, rows in enumerate(TABLES.values()) for key, note, result in rows]
#: Commas without quoting make these dumps the very bytes of another table's ordinary CSV, so they are not tried.
TWINS = {"-separator ,": ("indented_json", "last_break", "last_return")}
CAUSES = re.compile(r"--format|--columns|--separator|--trim|as CSV|quotes of CSV|JSON Lines")


@dataclass(frozen=True)
class Mode:
    #: Writes the rows of `$ROWS` to standard output, or to the file `$OUT`.
    command: str
    #: The `--format` that reads it, if one does.
    format: str | None
    has_header: bool = True


def literal(text, form):
    return form.format(text.encode().hex())


def statements(form):
    """The SQL that makes the tables; `form` turns hex digits into a text."""
    for name, rows in TABLES.items():
        values = ", ".join(f"({i}, {', '.join(literal(it, form) for it in row)})" for i, row in enumerate(rows))
        yield f"CREATE TABLE t_{name} (i integer, k text, note text, res text); INSERT INTO t_{name} VALUES {values};"


class Dumps:
    """The tests. A subclass has the modes of one client."""

    maxDiff = None

    def setUp(self):
        self.program = Path(os.environ["MIGRATING_PROGRAM"])
        self.directory = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="hapax-dumps-", dir="/var/tmp")))
        cluster.write_configs(self.directory / "nodes", 1)
        self.cluster = self.enterContext(cluster.serving(self.program, self.directory / "nodes"))
        self.env = self.make_tables()

    def dump(self, mode, table, name):
        out = Path(self.env.get("OUTFILES", self.directory)) / name
        env = {**self.env, "ROWS": f"SELECT k, note, res FROM t_{table} ORDER BY i", "OUT": str(out)}
        run("bash", "-ec", mode.command if "$OUT" in mode.command else f'{mode.command} > "$OUT"', env=env)
        return out

    def load(self, file, mode, operation, options):
        options = [*options, *([] if mode.has_header else ["--columns=k,note,res"])]
        options += [
            "--key=k",
            "--result=res",
            "--as-written=k",
            "--content-type=text/plain",
            "--replay-unchecked",
            "--state=success",
        ]
        return run(
            self.program, "import", file, f"--operation={operation}", "--timeout=60s", *options, env=self.cluster.env, check=False
        )

    def records(self):
        found = {}
        for line in run(self.program, "export", "--timeout=60s", env=self.cluster.env).stdout.split("\n")[1:-2]:
            record = json.loads(line)
            key, result = (
                base64.b64decode(record[it]).decode() if f"{it}_encoding" in record else record.get(it) for it in ("key", "result")
            )
            found.setdefault(record["operation"], {})[key] = result
        return found

    def test_a_dump_gives_the_records_of_its_table_or_stops(self):
        imports = []
        for number, mode in enumerate(self.MODES):
            twins = [table for option, tables in TWINS.items() if option in mode.command for table in tables]
            for table in (it for it in TABLES if it not in twins):
                file = self.dump(mode, table, name := f"{number}.{table}")
                imports.append((mode, table, None, name, self.load(file, mode, name, [])))
                if mode.format:
                    ran = self.load(file, mode, f"{name}.stated", [f"--format={mode.format}"])
                    imports.append((mode, table, mode.format, f"{name}.stated", ran))

        records = self.records()
        for mode, table, stated, operation, ran in imports:
            with self.subTest(mode.command, table=table, format=stated):
                output = ran.stdout + ran.stderr
                if ran.returncode == 0 or self.must_be_read(mode, table, stated):
                    self.assertEqual(records.get(operation), {key: result for key, _, result in TABLES[table]}, output)
                else:
                    self.assertEqual((ran.returncode, records.get(operation)), (1, None), output)
                    self.assertRegex(output, CAUSES)

    @staticmethod
    def must_be_read(mode, table, stated):
        """Stopping is no answer for ordinary CSV, or for a stated format that can hold the table."""
        if table == "two_separators" and not mode.has_header:
            return False
        if stated == "plain":
            return not any(re.search("[\t\n,|]", value) for row in TABLES[table] for value in row)
        is_ordinary = mode.format == "csv" and "\\t" not in mode.command
        return stated is not None or is_ordinary or (table == "harmless" and mode.format is not None and mode.has_header)


class Psql(Dumps, unittest.TestCase):
    MODES = (
        Mode('psql --csv -c "$ROWS"', "csv"),
        Mode(r'psql -c "\copy ($ROWS) TO STDOUT CSV"', "csv", has_header=False),
        Mode(r'psql -c "\copy ($ROWS) TO STDOUT CSV HEADER FORCE QUOTE *"', "csv"),
        Mode(r'''psql -c "\copy ($ROWS) TO STDOUT CSV HEADER DELIMITER E'\t'"''', "csv"),
        Mode(r'psql -c "\copy ($ROWS) TO STDOUT"', "postgres", has_header=False),
        Mode(r'''psql -c "\copy ($ROWS) TO STDOUT DELIMITER '|'"''', "postgres", has_header=False),
        Mode(r'psql -c "\copy (SELECT row_to_json(t) FROM ($ROWS) t) TO STDOUT"', "escaped-jsonl"),
        Mode('psql -At -c "SELECT row_to_json(t) FROM ($ROWS) t"', "jsonl"),
        Mode('psql -A -c "$ROWS"', "plain"),
        Mode(r'''psql -At -F $'\t' -c "$ROWS"''', "plain", has_header=False),
        Mode('psql -c "$ROWS"', None),
    )

    def make_tables(self):
        env = self.enterContext(servers.postgresql())
        run("psql", "-c", "".join(statements("convert_from('\\x{}', 'UTF8')")), env=env)
        return env


class Sqlite(Dumps, unittest.TestCase):
    MODES = (
        Mode('sqlite3 -header -csv "$DB" "$ROWS"', "csv"),
        Mode('sqlite3 -header "$DB" ".mode csv" "$ROWS"', "csv"),
        Mode('sqlite3 -header -tabs "$DB" "$ROWS"', "plain"),
        Mode('sqlite3 -header "$DB" "$ROWS"', "plain"),
        Mode('sqlite3 "$DB" "$ROWS"', "plain", has_header=False),
        Mode('sqlite3 -header -separator , "$DB" "$ROWS"', "plain"),
        Mode('sqlite3 -quote "$DB" "$ROWS"', None, has_header=False),
        Mode('sqlite3 -json "$DB" "$ROWS"', None),
        Mode('sqlite3 -markdown "$DB" "$ROWS"', None),
        Mode('sqlite3 -header -column "$DB" "$ROWS"', None),
    )

    def make_tables(self):
        database = self.directory / "shop.db"
        run("sqlite3", database, "".join(statements("CAST(x'{}' AS text)")))
        return {"DB": str(database)}


class MariaDb(Dumps, unittest.TestCase):
    INTO = """mariadb -e "$ROWS INTO OUTFILE '$OUT' {}" """
    MODES = (
        Mode('mariadb -B -e "$ROWS"', "mysql"),
        Mode('mariadb -B --raw -e "$ROWS"', "plain"),
        Mode('''mariadb -BN -e "SELECT json_object('k', k, 'res', res) FROM ($ROWS) t"''', "escaped-jsonl"),
        Mode('mariadb --table -e "$ROWS"', None),
        Mode(INTO.format(""), "mysql", has_header=False),
        Mode(INTO.format("FIELDS TERMINATED BY ','"), "mysql", has_header=False),
        Mode(INTO.format(r"""FIELDS ENCLOSED BY '\"'"""), "mysql-quoted", has_header=False),
        Mode(INTO.format(r"""FIELDS TERMINATED BY ',' ENCLOSED BY '\"'"""), "mysql-quoted", has_header=False),
        Mode(
            INTO.format(r"""FIELDS TERMINATED BY ';' OPTIONALLY ENCLOSED BY '\"' LINES TERMINATED BY '\r\n'"""),
            "mysql-quoted",
            has_header=False,
        ),
    )

    def make_tables(self):
        env = self.enterContext(servers.mariadb())
        run("mariadb", "-e", "".join(statements("CONVERT(x'{}' USING utf8mb4)")), env=env)
        return env
