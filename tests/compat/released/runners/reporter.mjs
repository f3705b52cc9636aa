/** A reporter for `node --test` that prints what `unit_tests.py` prints. */
import { basename } from "node:path";
import { inspect } from "node:util";

export default async function* report(events) {
  const names = [];
  for await (const { type, data } of events) {
    if (type === "test:start") names.splice(data.nesting, Infinity, data.name === data.file ? "loads" : data.name);
    if (type === "test:stderr") yield `${data.message}\n`;
    if (type !== "test:pass" && type !== "test:fail") continue;

    // A parent only repeats the verdicts of its tests, and a file without tests is no test.
    const { error, type: kind } = data.details;
    if (error ? error.failureType === "subtestsFailed" : (kind === "suite" && !data.skip) || data.name === data.file) continue;

    const name = `${basename(data.file)}: ${names.slice(0, data.nesting + 1).join(" / ")}`;
    const verdict = error ? "failed" : data.skip ? "skipped" : "passed";
    yield `VERDICT ${JSON.stringify({ name, verdict, detail: error ? inspect(error.cause ?? error) : "" })}\n`;
  }
  yield "FINISHED\n";
}
