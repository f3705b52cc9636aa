export class Ranks {
    /** The header for a request. It is empty until an answer has had a rank. */
    header: string;
    /** Takes the header of an answer. @param {string} rank @returns {void} */
    note(rank: string): void;
    #private;
}
