export type Crash = import("./flows/crashes.cjs").Crash;
export type TestNode = {
    /**
     * Its HTTP API.
     */
    url: string;
    /**
     * Returns a client with a tenant of its own.
     */
    client: () => Client;
    /**
     * As `client`. That also becomes the client of wrappers and middleware without one.
     */
    useFreshTenant: () => Client;
    /**
     * Ends the node, and deletes its data.
     */
    stop: () => Promise<void>;
};
import { crashEverywhere } from "./flows/crashes.cjs";
/**
 * Starts `program`: by default that in HAPAX_PROGRAM, or else `hapax` on the PATH.
 * @param {{ program?: string }} [options] @returns {Promise<TestNode>}
 */
export function startNode({ program }?: {
    program?: string;
}): Promise<TestNode>;
import { Client } from "./client.cjs";
export { crashEverywhere };
