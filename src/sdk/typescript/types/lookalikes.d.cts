/**
 * An instance of a class in a request.
 */
export type Instance = {
    path: string;
    className: string;
    members: string[];
};
/** @param {string} operation @param {Instance[]} instances @returns {void} */
export function reportLookalikes(operation: string, instances: Instance[]): void;
