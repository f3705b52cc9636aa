export type Maybe<T> = T | null | undefined | Promise<T | null | undefined>;
export type Id = string | number | bigint;
export type Problem = {
    status: number;
    reply: string;
    title: string;
    detail?: string;
    [member: string]: unknown;
};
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
     * Those that need a key; POST and PATCH. Other unsafe ones are protected if they bring one.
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
    key_from?: `header:${string}` | `path:${string}` | `form:${string}` | `json:${string}` | readonly (`header:${string}` | `path:${string}` | `form:${string}` | `json:${string}`)[] | ((request: R, body: Buffer) => Maybe<Id | Uint8Array>) | undefined;
    /**
     * Checks the signature before the claim. Only true passes.
     */
    verify?: ((request: R, body: Buffer) => Maybe<boolean>) | undefined;
    /**
     * Says that a proxy has checked the signature of a webhook's sender.
     */
    verified_by_proxy?: boolean | undefined;
    /**
     * The largest body; 1 MiB.
     */
    request_bytes?: number | undefined;
    /**
     * How long a duplicate waits for the first request; 10 s.
     */
    wait_ms?: number | undefined;
    /**
     * Gives a refusal the format of your API.
     */
    refusal?: ((problem: Problem, request: R) => Maybe<Response>) | undefined;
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
     * Needs one route with an operation of its own.
     */
    recover?: ((request: R, doubt: Doubt, body: Buffer) => Maybe<Response | void>) | undefined;
    /**
     * How long a key is in doubt before `recover` is asked.
     */
    recover_after_ms?: number | undefined;
    /**
     * The handler is one call that gives `stepKey` to its provider. For so long, a retry runs it
     * again instead of meeting a doubt.
     */
    repeat_within_ms?: number | undefined;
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
/** The options of a route that has its own. @template {Options<any>} O @param {O} common @param {Partial<O>} [own] @returns {O} */
export function mergeOptions<O extends Options<any>>(common: O, own?: Partial<O>): O;
/** @param {Options<any>} options */
export function settingsOf(options: Options<any>): {
    caller: "one" | ((request: any) => Maybe<Id>);
    client: Client | undefined;
    tenant: string | undefined;
    operation: string;
    methods: string[];
    exempt: ((request: any) => boolean) | undefined;
    unavailable: "refuse" | "pass";
    key: import("./key-source.cjs").KeySource;
    route: {
        key_from: string | string[] | undefined;
        /**
         * Only `true`, which does nothing: a key is always released only on proof that nothing happened.
         */
        strict?: boolean | undefined;
        /**
         * Whether a request without a key is refused; true. Otherwise it runs unprotected.
         */
        required?: boolean | undefined;
        /**
         * The sender. Needs its own `operation`, and one of `secret`, `verify` and `verified_by_proxy`.
         */
        webhook?: "stripe" | "github" | "shopify" | "standard" | "svix" | "twilio" | "adyen" | undefined;
        /**
         * The secret with which a node checks the signature of a webhook's sender.
         */
        secret?: string | undefined;
        /**
         * Whether a webhook runs again after a failure; "in_doubt".
         */
        on_failure?: "in_doubt" | "retry" | undefined;
        /**
         * Whether a webhook's id at another path is the same event.
         */
        any_path?: boolean | undefined;
        /**
         * Whether a webhook's replay has the body of the first response. Needs `secret` or `verify`.
         */
        keep_body?: boolean | undefined;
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
         * Says that the handler has no effect outside its flows, so its failure leaves no doubt.
         */
        only_flows?: boolean | undefined;
        /**
         * What a status means.
         */
        outcomes?: Record<number, "rejected" | "release" | "success" | "error" | "in_doubt"> | undefined;
    };
    verify: ((request: any, body: Buffer) => Maybe<boolean>) | undefined;
    refusal: ((problem: Problem, request: any) => Maybe<Response>) | undefined;
    request_bytes: number;
    wait_ms: number;
    warn: boolean;
    isRetryable: import("../options.cjs").ErrorTest;
    recovery: import("../options.cjs").Recovery | undefined;
    repeat_within_ms: number | undefined;
    /** Whether a retry runs the handler again after any failure. */
    isRepeatable: boolean;
    value: ((request: any, body: Buffer) => Maybe<string>) | undefined;
    label: ((request: any, body: Buffer) => Maybe<string>) | undefined;
    first_sent: ((request: any, body: Buffer) => Maybe<import("../first-sent.cjs").Time>) | undefined;
};
/** The settings for an unsafe method that `methods` does not name. @param {Options<any>} options @returns {Settings} */
export function settingsOfOtherMethods(options: Options<any>): Settings;
import { Client } from "../client.cjs";
import type { Retryable } from "../client.cjs";
import type { Doubt } from "../recover.cjs";
