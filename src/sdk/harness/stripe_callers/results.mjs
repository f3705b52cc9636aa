// Makes one charge twice with Stripe's client, as the work of one key: `results.mjs URL SDK`. Prints both results.

import { createRequire } from "node:module";

import Stripe from "stripe";

const { idempotent } = createRequire(import.meta.url)(process.argv[3]);
const { hostname: host, port } = new URL(process.argv[2]);
const stripe = new Stripe("sk_test_1", { host, port, protocol: "http", telemetry: false });

const charge = idempotent("payments.charge", { key: (order) => order }, (run, order) => stripe.charges.create({ order, amount: 1 }));
console.log(JSON.stringify([await charge("result"), await charge("result")]));
