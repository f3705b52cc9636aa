// Charges the order that its argument names, once, and prints the receipt.
import { idempotent } from "hapax";

const charge = idempotent("payments.charge", { key: (order) => order }, async (_run, order) => {
  console.log("charging");
  return `receipt for ${order}`;
});

console.log(await charge(process.argv[2]));
