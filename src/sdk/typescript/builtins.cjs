/**
 * The modules of Node that the package uses.
 *
 * A bundle in the format of an ES module, as esbuild makes it, cannot `require` them. Node before 20.16 has no other way.
 */
"use strict";

const asyncHooks = process.getBuiltinModule?.("node:async_hooks") ?? require("node:async_hooks");
const buffer = process.getBuiltinModule?.("node:buffer") ?? require("node:buffer");
const crypto = process.getBuiltinModule?.("node:crypto") ?? require("node:crypto");
const diagnostics = process.getBuiltinModule?.("node:diagnostics_channel") ?? require("node:diagnostics_channel");
const events = process.getBuiltinModule?.("node:events") ?? require("node:events");
const fs = process.getBuiltinModule?.("node:fs") ?? require("node:fs");
const https = process.getBuiltinModule?.("node:https") ?? require("node:https");
const modules = process.getBuiltinModule?.("node:module") ?? require("node:module");
const path = process.getBuiltinModule?.("node:path") ?? require("node:path");
const stream = process.getBuiltinModule?.("node:stream") ?? require("node:stream");
const timers = process.getBuiltinModule?.("node:timers/promises") ?? require("node:timers/promises");
const tls = process.getBuiltinModule?.("node:tls") ?? require("node:tls");
const url = process.getBuiltinModule?.("node:url") ?? require("node:url");
const util = process.getBuiltinModule?.("node:util") ?? require("node:util");

module.exports = { asyncHooks, buffer, crypto, diagnostics, events, fs, https, modules, path, stream, timers, tls, url, util };
