export type Form = null | boolean | number | bigint | string | Raw | Tagged | FormList | FormObject;
export type FormList = Form[];
/**
 * A member that is undefined is absent.
 */
export type FormObject = {
    [name: string]: Form | undefined;
};
/** @typedef {null | boolean | number | bigint | string | Raw | Tagged | FormList | FormObject} Form */
/** @typedef {Form[]} FormList */
/** A member that is undefined is absent. @typedef {{ [name: string]: Form | undefined }} FormObject */
/** JSON text that is already written. */
export class Raw {
    /** @param {string} text */
    constructor(text: string);
    text: string;
}
/** A value of a type that JSON lacks. It is written as `{"$tag": content}`. */
export class Tagged {
    /** @param {string} tag @param {Form} content */
    constructor(tag: string, content: Form);
    tag: string;
    content: Form;
}
/**
 * - `plain`: for forms without tags.
 * - `tagged`: a name that begins with `$` gets a second one, so that no object passes for a tag.
 * - `canonical`: as `tagged`, and what has no meaningful order is sorted. Fingerprints depend on it: it never changes.
 * @param {Form} form @param {"plain" | "tagged" | "canonical"} style @returns {string}
 */
export function write(form: Form, style: "plain" | "tagged" | "canonical"): string;
/**
 * A number that a double would round becomes a BigInt if it is written as an integer, otherwise a string with its digits.
 * @param {string} text @returns {any}
 */
export function parse(text: string): any;
