/** What listeners do with a failed message. Not for applications. */
package hapax.spring.consumer;
