export type Use = {
    operation?: string;
    recover?: unknown;
};
export class Operations {
    /** Throws if a route with `recover` shares its operation. @param {unknown} route @param {string} name @param {Use} use @returns {void} */
    add(route: unknown, name: string, { operation, recover }: Use): void;
    #private;
}
/** @param {boolean} isOnOneRoute @returns {void} */
export function demandOneRoute(isOnOneRoute: boolean): void;
