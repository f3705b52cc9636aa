/** Runs an operation once per key, over any number of processes and machines, and gives every retry the first result. */
"use strict";
const { Client, idempotent } = require("./client.cjs");
const { HapaxError, InDoubt, InFlight, LostLease, Mismatch, Rejected, Spent, TryAgain } = require("./errors.cjs");
const { NothingHappened, Reject, RevisionConflict, Superseded, Unavailable, Unrecorded } = require("./errors.cjs");
const { flow } = require("./flows/flow.cjs");
const { FlowRun } = require("./flows/flow-run.cjs");
const { Worker } = require("./flows/worker.cjs");
const { Run } = require("./run.cjs");

/** @typedef {import("./calls.cjs").Answer} Answer */
/** @typedef {import("./calls.cjs").Key} Key */
/** @typedef {import("./calls.cjs").Verb} Verb */
/** @typedef {import("./client.cjs").Options} Options */
/** @typedef {import("./client.cjs").Retryable} Retryable */
/** @template {any[]} A @typedef {import("./client.cjs").PerCall<A>} PerCall */
/** @template [T=any] @typedef {import("./flows/databases.cjs").Database<T>} Database */
/** @template {any[]} [A=any[]] @typedef {import("./flows/flow.cjs").FlowOptions<A>} FlowOptions */
/** @typedef {import("./flows/steps.cjs").StepOptions} StepOptions */
/** @typedef {import("./reconcile.cjs").Reconciled} Reconciled */
/** @typedef {import("./recover.cjs").Doubt} Doubt */
/** @typedef {import("./revisions.cjs").Revision} Revision */
/** @template T @typedef {import("./run.cjs").Executed<T>} Executed */

// Node finds the names for `import` only in a plain list.
module.exports = {
  Client,
  Run,
  idempotent,
  flow,
  FlowRun,
  Worker,
  HapaxError,
  InDoubt,
  InFlight,
  LostLease,
  Mismatch,
  Rejected,
  RevisionConflict,
  Spent,
  Superseded,
  TryAgain,
  Unavailable,
  Unrecorded,
  NothingHappened,
  Reject,
};
