/** Calls of the node that `src/sdk/check` starts. */
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { Client } from "hapax";

assert.ok(process.env.HAPAX_NODES, "run these tests with src/sdk/check: they must not write to whatever has the default port");

export const OPERATION = "sdk.typescript";
export const client = new Client();
export const never = () => assert.fail("the work ran");

/** A key of its own. */
export class Key {
  key = randomUUID();
  execute = (request, work, options) => client.execute(OPERATION, this.key, request, work, options);
  get = (members) => client.call("get", OPERATION, this.key, members);
  state = async () => (await this.get()).state;

  /** Without this package, as version 0.1.0 and other languages call: `members` is JSON text. */
  async post(verb, members) {
    const body = `{"operation":"${OPERATION}","key":"${this.key}",${members}}`;
    const headers = { "Content-Type": "application/json" };
    return (await fetch(`${process.env.HAPAX_NODES}/v1/${verb}`, { method: "POST", headers, body })).text();
  }

  /** Stores a record with `post`. */
  async store(claimMembers, completeMembers) {
    const { token } = JSON.parse(await this.post("claim", claimMembers));
    assert.equal(JSON.parse(await this.post("complete", `"token":"${token}",${completeMembers}`)).reply, "completed");
  }

  /** What the first caller gets, and what a retry gets. */
  async twice(work, options) {
    const [first, retry] = [await this.execute(1, work, options), await this.execute(1, never, options)];
    assert.deepEqual([first.replayed, retry.replayed], [false, true]);
    return [first.value, retry.value];
  }
}
