/** What the faulty shops share. `src/sdk/README.md` says what they do. Their database is the script's. */
const { BANK, SCRIPT } = process.env;

export const HOST = "127.0.0.1";
export const PORT = Number(process.env.PORT);
export const ONE = { caller: "one" };
export const TIMEOUT_MS = 1000;
export const PLACES = ["before", "after", "commit", "hook", "stream-before", "stream-after", "answered"];
export const EVENTS = { "content-type": "text/event-stream" };

/** An exception that the application's error handler turns into `answer`. */
export class Failure extends Error {
  constructor(answer = 500) {
    super("as instructed");
    this.answer = answer;
  }
}

export const statusOf = (error) => error.answer ?? error.status ?? 500;
export const rowsOf = async (order) => (await fetch(`${SCRIPT}/rows/${order}`)).json();

async function post(url, body, signal) {
  const headers = { "content-type": "application/json" };
  const response = await fetch(url, { method: "POST", headers, body: JSON.stringify(body), signal });
  if (!response.ok) throw new Failure();
  return response.json();
}

/** One request, with its transaction. */
export class Order {
  #run;
  #isOpen = false;
  #hasRun = false;
  #violates = false;

  /** `timedPlaces` are those that the framework's timeout does not cover. */
  constructor(name, path, timedPlaces) {
    this.name = name;
    this.timedPlaces = path.startsWith("/timed") ? timedPlaces : [];
  }

  /** The handler. Returns its status. */
  async place(run) {
    this.#run = run;
    return (await this.#at("before")) ?? (await this.#charge()) ?? (await this.#at("after")) ?? 201;
  }

  async *events(run) {
    this.#run = run;
    yield "data: start\n\n";
    await this.#at("stream-before");
    await this.#charge();
    await this.#at("stream-after");
    await this.#commit();
    yield "data: paid\n\n";
  }

  /** Commits after a success of the handler. */
  async commit(status) {
    if (!this.#isOpen || status >= 400) return;
    await this.#at("commit");
    await this.#commit();
    this.#hasRun = true;
  }

  /** Returns the status that replaces the handler's, if any. */
  async hook() {
    return this.#hasRun ? this.#at("hook") : undefined;
  }

  answered() {
    if (this.#hasRun) this.#at("answered").catch(console.error);
  }

  async #charge() {
    await post(`${BANK}/charges`, { order: this.name, amount: 1 });
    await post(`${SCRIPT}/insert`, { order: this.name });
    this.#isOpen = true;
  }

  async #commit() {
    this.#isOpen = false;
    await post(`${SCRIPT}/commit`, { order: this.name, violate: this.#violates });
  }

  async #at(place) {
    const signal = this.timedPlaces.includes(place) ? AbortSignal.timeout(TIMEOUT_MS) : undefined;
    const instruction = await post(`${SCRIPT}/at`, { order: this.name, place }, signal).catch(() => Promise.reject(new Failure(503)));
    if (instruction.mark) await this.#run.mark();
    if (instruction.raise) throw new Failure(instruction.status);
    this.#violates ||= instruction.violate;
    return instruction.status;
  }
}

/** On SIGTERM, running requests finish. No connection outlives its request, so the process then ends. */
export function stopGracefully(server, close = () => server.close()) {
  server.prependListener("request", (_req, res) => res.setHeader("connection", "close"));
  process.once("SIGTERM", close);
}
