/** How transactions really end, and what that means for a claim. Not for applications. */
package hapax.spring.transaction;
