/* Linked into the instrumented program only.
 *
 * That program keeps functions that nothing calls. Those for the speed of a terminal name versioned symbols of glibc, which a
 * static link does not find. */

#include <stdlib.h>

void unused_terminal_speed(void) {
    abort();
}

/* The versions of x86_64 and aarch64. */
#define DEFINE(name)                                                 \
    __asm__(".symver unused_terminal_speed, " #name "@GLIBC_2.2.5"); \
    __asm__(".symver unused_terminal_speed, " #name "@GLIBC_2.17")

DEFINE(cfgetispeed);
DEFINE(cfgetospeed);
DEFINE(cfsetispeed);
DEFINE(cfsetospeed);
DEFINE(cfsetspeed);
