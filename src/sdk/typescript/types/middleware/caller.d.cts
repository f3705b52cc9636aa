/** What is wrong with a caller, if anything. It never quotes the caller. @param {string} caller @returns {string | undefined} */
export function instabilityOf(caller: string): string | undefined;
