export type Route = {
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
/** Response headers that never leave the application. */
export const SECRET_HEADERS: string[];
/** What a node reads to check a signature. */
export const SIGNATURE_HEADERS: string[];
export namespace WEBHOOK_KEYS {
    let stripe: string;
    let github: string;
    let shopify: string;
    let standard: string;
    let svix: string;
    let twilio: string;
    let adyen: string;
}
/** Returns a copy, with header names in lower case. @param {Route} route @returns {Route} */
export function checkRoute(route: Route): Route;
/** The header that `first_sent_from` names, or none. @param {unknown} source @returns {string[]} */
export function firstSentHeaders(source: unknown): string[];
/** Whether it can name a header or a method. @param {unknown} name @returns {boolean} */
export function isToken(name: unknown): boolean;
/** @param {string} option @param {readonly string[] | undefined} list @returns {string[] | undefined} */
export function requestHeaders(option: string, list: readonly string[] | undefined): string[] | undefined;
