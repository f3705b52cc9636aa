/**
 * The modules of Node that the package uses.
 *
 * A bundle in the format of an ES module, as esbuild makes it, cannot `require` them.
 */
"use strict";

const asyncHooks = process.getBuiltinModule("node:async_hooks");
const buffer = process.getBuiltinModule("node:buffer");
const crypto = process.getBuiltinModule("node:crypto");
const diagnostics = process.getBuiltinModule("node:diagnostics_channel");
const events = process.getBuiltinModule("node:events");
const fs = process.getBuiltinModule("node:fs");
const http = process.getBuiltinModule("node:http");
const https = process.getBuiltinModule("node:https");
const modules = process.getBuiltinModule("node:module");
const os = process.getBuiltinModule("node:os");
const path = process.getBuiltinModule("node:path");
const stream = process.getBuiltinModule("node:stream");
const timers = process.getBuiltinModule("node:timers/promises");
const tls = process.getBuiltinModule("node:tls");
const url = process.getBuiltinModule("node:url");
const util = process.getBuiltinModule("node:util");

module.exports = { asyncHooks, buffer, crypto, diagnostics, events, fs, http, https, modules, os, path, stream, timers, tls, url, util };
