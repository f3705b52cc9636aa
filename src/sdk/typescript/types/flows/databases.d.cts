/**
 * Any driver, by the few things that Hapax needs of it. Statements have the placeholders of their dialect: `$1` or `?`.
 */
export type Database<T> = {
    dialect: "postgres" | "mysql" | "sqlite";
    /**
     * Commits when `work` has ended; rolls back and
     * rethrows if it throws.
     */
    transaction: (work: (db: T) => Promise<void>) => PromiseLike<unknown>;
    /**
     * Returns the rows, as objects.
     */
    query: (db: T, statement: string, values: unknown[]) => any[] | PromiseLike<any[]>;
    /**
     * Returns how
     * many rows have changed.
     */
    execute: (db: T, statement: string, values: unknown[]) => number | bigint | PromiseLike<number | bigint>;
    /**
     * False once a statement of the work has ended the transaction.
     */
    isOpen?: ((db: T) => boolean) | undefined;
};
export type PgPool = {
    query: Function;
    connect: Function;
    totalCount: number;
};
export type PgClient = {
    query: Function;
    escapeIdentifier: Function;
};
export type AnyDatabase = Database<any> | PgPool | PgClient;
/**
 * What the work gets.
 */
export type TransactionOf<D> = D extends Database<infer T> ? T : D extends {
    totalCount: number;
    connect(callback: (error: any, client: infer C, done: any) => void): void;
} ? NonNullable<C> : D;
/**
 * An open transaction. Each `?` in a statement stands for a value.
 */
export type Transaction = {
    handle: unknown;
    query: (statement: string, values?: unknown[]) => Promise<any[]>;
    execute: (statement: string, values?: unknown[]) => Promise<number>;
    isOpen: () => boolean;
};
/** A mistake in the use of a transaction. Its message holds no secret. */
export class Misuse extends Error {
}
/** Where transactions come from. */
export class Transactions {
    /** @param {Database<any>} database @param {object} [connection] Given if it takes one transaction at a time. */
    constructor(database: Database<any>, connection?: object);
    dialect: "postgres" | "mysql" | "sqlite";
    /** Commits after `work`, or rolls back. @template R @param {(transaction: Transaction) => Promise<R>} work @returns {Promise<R>} */
    run<R>(work: (transaction: Transaction) => Promise<R>): Promise<R>;
    #private;
}
/** Throws a TypeError for what is none. @param {any} given @returns {Transactions} */
export function databaseOf(given: any): Transactions;
/**
 * `collision` is a deadlock or a serialization failure. It reads the codes of PostgreSQL, MySQL and SQLite, also in a cause.
 * @param {any} thrown @returns {"duplicate" | "collision" | "constraint" | "no_table" | undefined}
 */
export function faultOf(thrown: any): "duplicate" | "collision" | "constraint" | "no_table" | undefined;
/** Throws within the work of a transaction. @returns {void} */
export function refuseOpenTransaction(): void;
