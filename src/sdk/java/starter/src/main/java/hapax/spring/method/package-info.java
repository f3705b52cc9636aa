/** How an annotated method is checked, advised and run. Not for applications. */
package hapax.spring.method;
