// Charges the order that its argument names, once, and prints the receipt.
import { idempotent } from "hapax";

const options = { key: (order) => order, request: (order) => order };
const charge = idempotent("payments.charge", options, async (_run, order) => {
  console.log("charging");
  return `receipt for ${order}`;
});

console.log(await charge(process.argv[2]));
