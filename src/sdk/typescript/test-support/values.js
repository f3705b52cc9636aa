/** Seeded values of JavaScript's ordinary types, and a comparison that shares no code with the package. */

/** Few names and leaves, so that values often differ in one detail only. Some names are those of tags. */
const NAMES = ["a", "b", "0", "$map", "$$map", "$set", "$bigint", "$opaque", "__proto__", "é😀"];
const LEAVES = [null, true, false, 0, 1, 10, 1.5, -1e-7, 2 ** 53 - 1, "", "1", "10", "a", "null", '"\\', "AQ==", "€ 😀"];

export class Values {
  #state;

  constructor(seed) {
    this.#state = seed;
  }

  /** From 0 up to, but not including, `limit`. */
  below(limit) {
    this.#state = (Math.imul(this.#state, 1_664_525) + 1_013_904_223) >>> 0;
    return Math.floor((this.#state / 2 ** 32) * limit);
  }

  pick = (choices) => choices[this.below(choices.length)];
  some = (make) => Array.from({ length: this.below(3) }, make);
  digits = (count) => Array.from({ length: count }, (_, index) => (index === 0 ? 1 + this.below(9) : this.below(10))).join("");
  #bytes = () => Uint8Array.from(this.some(() => this.pick([0, 1, 255])));
  #pairs = () => this.some(() => [this.pick(["a", "b"]), this.pick(["", "1", "a&b=1"])]);

  /** What `JSON.stringify` has always kept. */
  json(depth = 3) {
    const inner = () => this.json(depth - 1);
    const members = () => Object.fromEntries(this.some(() => [this.pick(NAMES), this.below(8) === 0 ? undefined : inner()]));
    const leaves = [
      () => this.pick(LEAVES),
      () => this.pick(LEAVES),
      () => new Date(this.below(1e9)),
      () => this.pick([-0, 1e21, 2 ** 60, 5e-324, 0.1 + 0.2, Object(1), Object("a"), new URL("https://example.com/a")]),
    ];
    const parents = [
      () => this.some(inner),
      () => [undefined, this.#bytes(), Buffer.from(this.#bytes()), Float64Array.of(1.5)].slice(this.below(4)),
      members,
      () => Object.setPrototypeOf(members(), this.pick([null, Order.prototype])),
      () => new Converted(inner()),
    ];
    return this.pick(depth > 0 ? [...leaves, ...parents, ...parents] : leaves)();
  }

  /** JSON data, and the containers that count by content. */
  any(depth = 3) {
    const inner = () => this.any(depth - 1);
    const leaves = [
      () => this.pick(LEAVES),
      () => this.pick(LEAVES),
      () => this.pick([2n ** 53n + 1n, 2n ** 53n + 3n, -(2n ** 63n)]),
      () => this.#bytes().buffer,
      () => new DataView(Uint8Array.of(9, ...this.#bytes()).buffer, 1),
      () => new Blob([this.#bytes()], { type: this.pick(["", "text/plain"]) }),
      () => new File([this.#bytes()], this.pick(["a", "b"]), { lastModified: 1 }),
      () => new URLSearchParams(this.#pairs()),
      () => new Headers(this.#pairs()),
      () => this.#pairs().reduce((form, pair) => (form.append(...pair), form), new FormData()),
    ];
    const parents = [
      () => this.some(inner),
      () => Object.fromEntries(this.some(() => [this.pick(NAMES), inner()])),
      () => new Map(this.some(() => [inner(), this.pick([inner, inner, () => undefined, () => Buffer.from(this.#bytes())])()])),
      () => new Set(this.some(inner)),
    ];
    return this.pick(depth > 0 ? [...leaves, ...parents, ...parents, ...parents] : leaves)();
  }

  /** Both kinds within each other, and now and then a part that has no form, or hides something. */
  mixed(depth = 3) {
    const inner = () => this.mixed(depth - 1);
    const members = () => Object.fromEntries(this.some(() => [this.pick([...NAMES, "toJSON", "rawJSON", "pipe", "on"]), inner()]));
    const circle = (object) => Object.assign(object, { b: [object] });
    const odd = [
      () => this.pick([NaN, Infinity, undefined, Symbol.iterator, () => 1, new Date(NaN), "\ud83d", JSON.rawJSON("null"), 5n]),
      () => Object.defineProperty(members(), "hidden", { value: this.pick([1, "a", {}, null]) }),
      () => Object.defineProperty(members(), "read", { get: () => 1, enumerable: this.below(2) === 0 }),
      () => Object.defineProperty(members(), Symbol.toStringTag, { value: this.pick(["Response", "Map"]) }),
      () => Object.assign(members(), { [Symbol.for("a")]: this.pick([1, undefined, () => 1]) }),
      () => Object.assign(this.some(inner), { name: 1 }),
      () => Object.assign(Object.create({ inherited: 1 }), members()),
      () => Object.setPrototypeOf(members(), Order.prototype),
      () => ({ pipe() {}, on() {}, a: 1 }),
      () => circle({}),
    ];
    const leaves = [() => this.pick(LEAVES), () => this.pick(LEAVES), () => this.json(1), () => this.any(1)];
    const parents = [members, members, () => this.some(inner)];
    return this.pick(depth > 0 ? [...leaves, ...parents, ...parents, ...parents, this.pick(odd), this.pick(odd)] : leaves)();
  }
}

class Order {
  total() {}
}

class Converted {
  #value;

  constructor(value) {
    this.#value = value;
  }

  toJSON() {
    return [this.#value];
  }
}

/** The type and all content of a value, as text. With `sorted`, orders that mean nothing in a request are left out. */
export async function contentOf(value, sorted = false) {
  if (typeof value !== "object" || value === null) return `${typeof value} ${JSON.stringify(String(value))}`;
  const all = (items) => Promise.all(Array.from(items, (item) => contentOf(item, sorted)));
  let parts;
  if (value instanceof Blob) parts = await all([value.type, value.name, await value.arrayBuffer()]);
  else if (value instanceof ArrayBuffer) parts = [...new Uint8Array(value)];
  else if (value instanceof DataView) parts = [...new Uint8Array(value.buffer, value.byteOffset, value.byteLength)];
  else if (value instanceof URLSearchParams || value instanceof FormData) {
    parts = await all(sorted ? [...value].sort(([a], [b]) => a.localeCompare(b)) : value);
  } else parts = await all(Symbol.iterator in value ? value : Object.entries(value));
  const type = Object.getPrototypeOf(value).constructor.name;
  return `${type}(${sorted && ["Object", "Map", "Set"].includes(type) ? parts.sort() : parts})`;
}
