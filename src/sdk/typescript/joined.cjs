/**
 * Errors that join the failures of several steps.
 *
 * Contract: one step's "nothing happened" never vouches for another step.
 */
"use strict";
const { NothingHappened } = require("./errors.cjs");

/** @import { ErrorTest } from "./options.cjs" */

/** Errors can form a cycle. One that is nested deeper than this does not match. */
const DEPTH_MAX = 16;

/** The name of the frame between the work and its caller. It is a property's, which a minifier keeps. */
const BOUNDARY = "hapaxWork";
const frames = {
  /** @template T @param {() => T} work @returns {T} */
  hapaxWork: (work) => work(),
};
const asyncFrames = {
  /** @template T @param {() => T | Promise<T>} work @returns {Promise<T>} */
  hapaxWork: async (work) => await work(),
};
/** Call the application's code, so that its stack traces show where it begins. */
const [callWork, awaitWork] = [frames.hapaxWork, asyncFrames.hapaxWork];

/**
 * Whether the work has passed it on from `Promise.all`, which shows only its first error while the other steps go on. V8 lists
 * that call in the stack of an error that is made after an `await`. For any other, nothing shows it.
 * @param {any} error @returns {boolean}
 */
function isOfOneStep(error) {
  try {
    return /^\s+at async Promise\.all \(/m.test(String(error?.stack).split(BOUNDARY)[0]);
  } catch {
    return false;
  }
}

/** Returns a test that also demands a match of every error that is joined in it. @param {ErrorTest} test @returns {ErrorTest} */
function ofEveryStep(test) {
  /** @param {any} error @param {number} depth @returns {Promise<boolean>} */
  async function matches(error, depth) {
    if (error instanceof NothingHappened) return true;
    if (depth > DEPTH_MAX || !(await test(error))) return false;
    for (const step of stepsOf(error)) if (!(await matches(step, depth + 1))) return false;
    return true;
  }
  return (error) => matches(error, 0).catch(() => false);
}

/** The errors that it joins, or that one of its causes does. @param {any} error @returns {unknown[]} */
function stepsOf(error) {
  const steps = [];
  for (const seen = new Set(); error && !seen.has(error); error = error.cause) {
    seen.add(error);
    if (error.name === "SuppressedError") steps.push(error.error, error.suppressed);
    const isAggregate = error instanceof AggregateError || error.name === "AggregateError";
    if (isAggregate && !isOneConnection(error.errors)) steps.push(...error.errors);
  }
  return steps;
}

/** Node joins its tries of one host's addresses. None of them has sent anything. @param {any[]} errors @returns {boolean} */
const isOneConnection = (errors) => errors.every((error) => error?.syscall === "connect");

module.exports = { awaitWork, callWork, isOfOneStep, ofEveryStep };
