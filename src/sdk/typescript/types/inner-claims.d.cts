/** @returns {void} */
export function noteClaim(): void;
/** Follows `handle` across `await` and timers. @template T @param {() => void} onClaim @param {() => T} handle @returns {T} */
export function watchClaims<T>(onClaim: () => void, handle: () => T): T;
