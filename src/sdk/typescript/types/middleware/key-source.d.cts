export type KeySource = {
    /**
     * `header`, `json`, `form`, `path`, `function`, or `list` for several places.
     */
    place: string;
    name: string;
    find?: Function | undefined;
    /**
     * The value of `route.key_from`, unless the middleware finds the key.
     */
    forNode?: string | string[] | undefined;
    /**
     * Those that the node reads.
     */
    headers: string[];
    /**
     * Those of the path that the node reads.
     */
    parameters?: string[] | undefined;
    /**
     * Whether the node reads the body.
     */
    isInBody: boolean;
};
/**
 * @typedef {object} KeySource
 * @property {string} place `header`, `json`, `form`, `path`, `function`, or `list` for several places.
 * @property {string} name
 * @property {Function} [find]
 * @property {string | string[]} [forNode] The value of `route.key_from`, unless the middleware finds the key.
 * @property {string[]} headers Those that the node reads.
 * @property {string[]} [parameters] Those of the path that the node reads.
 * @property {boolean} isInBody Whether the node reads the body.
 */
/** @param {unknown} given @returns {KeySource} */
export function keySource(given: unknown): KeySource;
