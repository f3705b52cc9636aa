export type Holding = {
    address: string;
    isHeld: boolean;
};
/**
 * One text for each record, however its key is given. Its revisions share it, because they wait for each other.
 * @param {Record<string, any>} claim @param {string} clientTenant @returns {string}
 */
export function addressOf({ tenant, operation, key, key_encoding }: Record<string, any>, clientTenant: string): string;
/** @param {string} address @returns {boolean} */
export function isHeldByCaller(address: string): boolean;
/**
 * Runs `work` as the holder of `address`. What it leaves running after its end holds nothing.
 * @template T @param {string} address @param {() => Promise<T>} work @returns {Promise<T>}
 */
export function asHolder<T>(address: string, work: () => Promise<T>): Promise<T>;
