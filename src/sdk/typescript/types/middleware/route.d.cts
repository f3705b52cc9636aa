export type Route = {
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
/** Response headers that never leave the application. */
export const SECRET_HEADERS: string[];
export namespace WEBHOOK_KEYS {
    let stripe: string;
    let github: string;
    let shopify: string;
    let standard: string;
}
/** Returns a copy, with header names in lower case. @param {Route} route @returns {Route} */
export function checkRoute(route: Route): Route;
/** The header that `first_sent_from` names, or none. @param {unknown} source @returns {string[]} */
export function firstSentHeaders(source: unknown): string[];
/** Whether it can name a header or a method. @param {unknown} name @returns {boolean} */
export function isToken(name: unknown): boolean;
/** @param {string} option @param {readonly string[] | undefined} list @returns {string[] | undefined} */
export function requestHeaders(option: string, list: readonly string[] | undefined): string[] | undefined;
