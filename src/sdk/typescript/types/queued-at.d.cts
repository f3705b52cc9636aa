/**
 * `queued_at: undefined` is an error: it must not turn the protection off.
 * @param {Record<string, any>} members @returns {{ queued_at?: undefined, queued_at_ms?: number }}
 */
export function queuedAtMembers(members: Record<string, any>): {
    queued_at?: undefined;
    queued_at_ms?: number;
};
