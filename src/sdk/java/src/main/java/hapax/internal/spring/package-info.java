/** What the SDK knows of Spring's transactions. It is loaded only if Spring is there, and is not an API. */
package hapax.internal.spring;
