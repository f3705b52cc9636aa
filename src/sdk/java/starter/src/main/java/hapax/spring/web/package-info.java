/** The filter under Spring MVC. Not for applications. */
package hapax.spring.web;
