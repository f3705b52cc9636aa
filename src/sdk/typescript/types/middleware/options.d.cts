export type Maybe<T> = T | null | undefined | Promise<T | null | undefined>;
export type Id = string | number | bigint;
export type KeyPlace = `${"header" | "json" | "form" | "path"}:${string}`;
export type OwnOptions<R> = {
    /**
     * The authenticated owner of the key; "one" if all clients share their keys.
     */
    caller: "one" | ((request: R) => Maybe<Id>);
    /**
     * By default, one that reads the environment.
     */
    client?: Client | undefined;
    /**
     * Callers get tenants below it. By default, the client's.
     */
    tenant?: string | undefined;
    /**
     * Routes with the same one share their keys and their policy; "http".
     */
    operation?: string | undefined;
    /**
     * The methods to protect; POST and PATCH.
     */
    methods?: readonly string[] | undefined;
    /**
     * Whether to leave a request alone.
     */
    exempt?: ((request: R) => boolean) | undefined;
    /**
     * What a request does if no node answers; "refuse".
     */
    unavailable?: "refuse" | "pass" | undefined;
    /**
     * By default, `Idempotency-Key`.
     */
    key_from?: `header:${string}` | `path:${string}` | `form:${string}` | `json:${string}` | ((request: R, body: Buffer) => Maybe<Id | Uint8Array>) | undefined;
    /**
     * In observe mode, adds `Hapax-Would` to a response that `enforce` would have stopped.
     */
    warn?: boolean | undefined;
    /**
     * Errors that mean that nothing happened.
     */
    retryable?: Retryable | readonly Retryable[] | undefined;
    /**
     * May also throw `NothingHappened`.
     */
    recover?: ((request: R, doubt: Doubt, body: Buffer) => Maybe<Response | void>) | undefined;
    /**
     * How long a key is in doubt before `recover` is asked.
     */
    recover_after_ms?: number | undefined;
    /**
     * What is at stake, such as `12.34EUR`.
     */
    value?: ((request: R, body: Buffer) => Maybe<string>) | undefined;
    /**
     * A note for operators.
     */
    label?: ((request: R, body: Buffer) => Maybe<string>) | undefined;
    /**
     * The time of the first attempt.
     */
    first_sent?: ((request: R, body: Buffer) => Maybe<import("../first-sent.cjs").Time>) | undefined;
};
export type Options<R> = OwnOptions<R> & import("./route.cjs").Route;
export type Settings = ReturnType<typeof settingsOf>;
/** @import { Retryable } from "../client.cjs" */
/** @import { Doubt } from "../recover.cjs" */
/** @template T @typedef {T | null | undefined | Promise<T | null | undefined>} Maybe */
/** @typedef {string | number | bigint} Id */
/** @typedef {`${"header" | "json" | "form" | "path"}:${string}`} KeyPlace */
/**
 * @template R The framework's request.
 * @typedef {object} OwnOptions
 * @property {"one" | ((request: R) => Maybe<Id>)} caller The authenticated owner of the key; "one" if all clients share their keys.
 * @property {Client} [client] By default, one that reads the environment.
 * @property {string} [tenant] Callers get tenants below it. By default, the client's.
 * @property {string} [operation] Routes with the same one share their keys and their policy; "http".
 * @property {readonly string[]} [methods] The methods to protect; POST and PATCH.
 * @property {(request: R) => boolean} [exempt] Whether to leave a request alone.
 * @property {"refuse" | "pass"} [unavailable] What a request does if no node answers; "refuse".
 * @property {KeyPlace | ((request: R, body: Buffer) => Maybe<Id | Uint8Array>)} [key_from] By default, `Idempotency-Key`.
 * @property {boolean} [warn] In observe mode, adds `Hapax-Would` to a response that `enforce` would have stopped.
 * @property {Retryable | readonly Retryable[]} [retryable] Errors that mean that nothing happened.
 * @property {(request: R, doubt: Doubt, body: Buffer) => Maybe<Response | void>} [recover] May also throw `NothingHappened`.
 * @property {number} [recover_after_ms] How long a key is in doubt before `recover` is asked.
 * @property {(request: R, body: Buffer) => Maybe<string>} [value] What is at stake, such as `12.34EUR`.
 * @property {(request: R, body: Buffer) => Maybe<string>} [label] A note for operators.
 * @property {(request: R, body: Buffer) => Maybe<import("../first-sent.cjs").Time>} [first_sent] The time of the first attempt.
 */
/** @template R @typedef {OwnOptions<R> & import("./route.cjs").Route} Options */
/** @typedef {ReturnType<typeof settingsOf>} Settings */
/** @param {Options<any>} options */
export function settingsOf(options: Options<any>): {
    caller: "one" | ((request: any) => Maybe<Id>);
    client: Client | undefined;
    tenant: string | undefined;
    operation: string;
    methods: string[];
    exempt: ((request: any) => boolean) | undefined;
    unavailable: "refuse" | "pass";
    key: {
        place: string;
        name: string;
        find?: Function;
    };
    route: {
        key_from: string | undefined;
        /**
         * Whether a request without a key is refused; true. Otherwise it runs unprotected.
         */
        required?: boolean | undefined;
        /**
         * The sender. Needs `on_failure` and its own `operation`.
         */
        webhook?: "stripe" | "github" | "shopify" | "standard" | undefined;
        /**
         * Whether a webhook runs again after a failure.
         */
        on_failure?: "in_doubt" | "retry" | undefined;
        /**
         * Where a request says when it was first sent.
         */
        first_sent_from?: "key" | `header:${string}` | "header" | undefined;
        /**
         * JSON pointers to the members of the body that are compared.
         */
        only?: readonly string[] | undefined;
        /**
         * JSON pointers to members that are not.
         */
        ignore?: readonly string[] | undefined;
        /**
         * Request headers that are compared, too.
         */
        fingerprint_headers?: readonly string[] | undefined;
        /**
         * Further response headers to replay.
         */
        keep_headers?: readonly string[] | undefined;
        /**
         * Response headers not to replay.
         */
        drop_headers?: readonly string[] | undefined;
        /**
         * What a status means.
         */
        outcomes?: Record<number, "rejected" | "release" | "success" | "error" | "in_doubt"> | undefined;
        /**
         * A 408 or 503 within this time releases the key; 500.
         */
        shed_within_ms?: number | undefined;
    };
    warn: boolean;
    isRetryable: import("../options.cjs").ErrorTest;
    recovery: import("../options.cjs").Recovery | undefined;
    value: ((request: any, body: Buffer) => Maybe<string>) | undefined;
    label: ((request: any, body: Buffer) => Maybe<string>) | undefined;
    first_sent: ((request: any, body: Buffer) => Maybe<import("../first-sent.cjs").Time>) | undefined;
};
import { Client } from "../client.cjs";
import type { Retryable } from "../client.cjs";
import type { Doubt } from "../recover.cjs";
