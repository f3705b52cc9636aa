/**
 * Claims the key of an HTTP request, and sets the mark.
 *
 * Contract: steps 5 and 6 of the middleware protocol. Once a node has said anything about the key, the request no longer runs
 * unprotected, whatever `unavailable` says.
 */
"use strict";
const { HOLDER } = require("../bodies.cjs");
const { HOLD_MS, now } = require("../calls.cjs");
const { noteClaim } = require("../inner-claims.cjs");
const { nameOf, warn } = require("../log.cjs");
const { Moment } = require("../moment.cjs");
const { isDue, recover } = require("../recover.cjs");
const { Run } = require("../run.cjs");
const { Attempt, CALL_TIMEOUT_MS } = require("./attempt.cjs");
const { claimOnce } = require("./marking.cjs");
const { notClaimed, unavailable, withRetryAfter } = require("./refusals.cjs");
const { fromWire, responseStore } = require("./responses.cjs");

/** @import { Answer } from "../calls.cjs" */
/** @import { Settings } from "./options.cjs" */
/**
 * With `answer`, send that and do not run the handler. Otherwise run it: as `attempt`, or unprotected if there is none.
 * @typedef {{ answer?: import("./responses.cjs").Message, attempt?: Attempt }} Admission
 */

const LEASE_MS = 10_000;
/** A claim ends only if its grant was lost for a whole lease, so a series of them means an outage. */
const ENDED_MAX = 3;

/**
 * @param {import("../client.cjs").Client} calls @param {Settings} settings @param {Answer} members
 * @param {() => Answer} http Makes the request anew for each call, so that no copy of the body outlives it.
 * @param {(doubt: import("../recover.cjs").Doubt) => unknown} lookUp @returns {Promise<Admission>}
 */
async function claim(calls, settings, members, http, lookUp) {
  noteClaim();
  const common = { ...members, holder: HOLDER, repeat_within_ms: settings.repeat_within_ms, lease_ms: LEASE_MS, timeout_ms: CALL_TIMEOUT_MS };
  const mark = marks(settings);
  let [recovery, mayPass, ended] = [settings.recovery, settings.unavailable === "pass", 0];
  /** @type {{ until: number, refusal: Answer } | undefined} */
  let waiting;
  const passes = (/** @type {any} */ error) => mayPass && isOutage(error.answer ?? {});
  for (; ended < ENDED_MAX; mayPass = false) {
    const sent = new Moment();
    const leftMs = waiting ? Math.max(Math.floor(waiting.until - now()), 0) : 0;
    /** @type {Answer} */
    let answer;
    try {
      answer = await claimOnce(calls, { ...common, http: http(), wait_ms: Math.min(leftMs, HOLD_MS) }, mark && !waiting, passes);
    } catch (/** @type {any} */ error) {
      if (error.reply !== "ended") return waiting ? { answer: fromWire(waiting.refusal) } : withoutClaim(members, error, passes(error));
      answer = error.answer;
    }
    const named = { ...common, key: answer.key, key_encoding: answer.key_encoding, _alone: true };
    if (answer.reply === "granted") return begin(calls, settings, named, answer, sent);
    if (answer.reply === "without_key") return {};
    if (answer.reply === "ended") {
      ended += 1;
    } else if (answer.reply === "in_flight" && (waiting ? leftMs > HOLD_MS : settings.wait_ms > 0)) {
      waiting ??= { until: now() + settings.wait_ms, refusal: answer.http };
    } else {
      const isRecoverable = answer.reply === "in_doubt" && recovery && isDue(answer, recovery.after_ms);
      const isResolved = isRecoverable && (await recover(calls, named, answer, lookUp, responseStore(calls, settings.route)));
      if (!isResolved) return { answer: responseOf(answer, settings) };
      recovery = waiting = undefined;
    }
  }
  return { answer: unavailable() };
}

/**
 * The node's replay or refusal. A retry resolves a doubt once the lookup is due, so that refusal says when.
 * @param {Answer} answer @param {Settings} settings @returns {import("./responses.cjs").Message}
 */
function responseOf({ reply, http, witness, since_ms }, { recovery }) {
  if (reply !== "in_doubt" || !recovery) return fromWire(http);
  const ageMs = Math.max((witness?.time_ms ?? 0) - since_ms, 0);
  return withRetryAfter(fromWire(http), recovery.after_ms - ageMs);
}

/** Whether a failure of the handler may leave a doubt. @param {Settings} settings @returns {boolean} */
const marks = ({ route, isRepeatable }) => route.on_failure !== "retry" && !isRepeatable;

/** @param {Answer} failure @returns {boolean} */
const isOutage = (failure) => (failure.obstacle ?? failure).reply === "unavailable" && failure.outage !== false && failure.field !== "gap";

/** @param {Answer} members @param {import("../errors.cjs").HapaxError} error @param {boolean} passes @returns {Admission} */
function withoutClaim({ tenant, operation }, error, passes) {
  const { reply, http } = error.answer.obstacle ?? error.answer;
  warn(`a request for ${nameOf({ tenant, operation })} ${passes ? "runs unprotected" : "is refused"}`, error);
  if (passes) return {};
  if (http) return { answer: fromWire(http) };
  return { answer: reply === "unavailable" ? unavailable() : notClaimed(reply) };
}

/**
 * @param {import("../client.cjs").Client} calls @param {Settings} settings @param {Answer} members @param {Answer} grant
 * @param {Moment} sent @returns {Promise<Admission>}
 */
async function begin(calls, settings, members, grant, sent) {
  const run = new Run(calls, members, grant, sent, CALL_TIMEOUT_MS);
  try {
    await run._begin(marks(settings));
  } catch (error) {
    warn(`a request for ${nameOf(members)} is refused`, error);
    void run._release("the handler did not begin", true); // The refusal need not wait for a silent cluster again.
    return { answer: unavailable() };
  }

  const attempt = new Attempt(calls, settings, members, grant, run);
  if (!attempt.isShadow) void calls._closeAfter(attempt.over, "");
  return { attempt };
}

module.exports = { claim };
